/**
 * The descent, which is the second strategy of an anti-entropy session (see session.ts). It finds differences that
 * the first strategy, a comparison of version vectors, cannot show. Their cause may be a gap in a vector, a restored
 * backup, a damaged disk, or an author that has signed two records with the same sequence number.
 *
 * The descent compares the Merkle tries of the two nodes. It starts at the root, continues with the children whose
 * digests differ, and ends with the record ids in the leaves that differ. Its cost is proportional to the size of the
 * difference times the depth of the trie. A subtree is identified by its prefix, the hex digits that lead to it.
 */
import { sometimes } from '../assertions.ts';
import type { RecordId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import { MAX_DESCENT_LIST_LENGTH, MAX_DESCENT_KEYS_PER_RESPONSE } from './options.ts';
import type { SubtreeDifference, Subtree, SyncResponse, SyncRequest } from './messages.ts';
import type { Transfers } from './transfers.ts';

/** A SHA-256 hash has 64 hex digits, so a peer that reports children below that depth is faulty. */
const MAX_PREFIX_DIGITS = 64;
const HEX_DIGITS = '0123456789abcdef';

/** Runs the descent for one session, and adds each record that only one node has to the session's `Transfers`. */
export class Descent {
  readonly #transfers: Transfers;
  readonly #maxSubtreesPerRequest: number;
  /** The subtrees that still have to be compared. The empty prefix stands for the whole trie. */
  readonly #queuedPrefixes: string[] = [''];
  /** The subtrees in the pending request, or null if no request is pending. */
  #requestedPrefixes: readonly string[] | null = null;
  /** How many of the ids that the peer has listed are missing on this node. */
  #missingIdCount = 0;
  /** A subtree's surplus is how many more keys this node has there than the peer. This is the sum for one response. */
  #surplusKeyCount = 0;
  /** True if the descent has reached a limit and has left some subtrees to the next session. */
  isCutShort = false;

  constructor(transfers: Transfers, maxSubtreesPerRequest: number) {
    this.#transfers = transfers;
    this.#maxSubtreesPerRequest = maxSubtreesPerRequest;
  }

  /** Returns the next request, or null if all subtrees have been compared. */
  createNextRequest(replica: Replica): SyncRequest | null {
    if (this.#queuedPrefixes.length === 0) return null;

    const prefixes = this.#queuedPrefixes.slice(0, this.#maxSubtreesPerRequest);
    this.#requestedPrefixes = prefixes;
    const subtrees: Subtree[] = prefixes.map((prefix) => ({
      prefix,
      digest: replica.trie.getDigest(prefix),
    }));
    return { type: 'compare', root: replica.getRoot(), subtrees };
  }

  /** Processes a response. Returns a code for what is wrong with the response, or null if the response is valid. */
  onResponse(response: SyncResponse, replica: Replica): string | null {
    const requestedPrefixes = this.#requestedPrefixes;
    this.#requestedPrefixes = null;
    if (requestedPrefixes === null || response.type !== 'differences') return 'wrong_reply_type';

    // The peer may stop partway through the requested subtrees. The rest stay in the queue for the next request.
    const comparedCount = response.answered;
    if (comparedCount < 1 || comparedCount > requestedPrefixes.length) return 'wrong_answered_count';
    const allowedPrefixes = new Set(requestedPrefixes.slice(0, comparedCount));
    this.#queuedPrefixes.splice(0, comparedCount);

    this.#surplusKeyCount = 0;
    for (const difference of response.differences) {
      // Each prefix is removed from the set, so that a repeated prefix is rejected too.
      const wasAllowed = allowedPrefixes.delete(difference.prefix);
      if (!wasAllowed) return 'unasked_prefix';

      const problem = this.#processDifference(difference, replica);
      if (problem !== null) return problem;
    }

    this.#truncateQueue();
    return null;
  }

  /**
   * Limits the work, because a malicious peer could report differences forever. If an honest peer has more differences
   * than the limit allows, the next session finds the rest.
   */
  #truncateQueue(): void {
    // Once too many records are missing, the descent ends. Until then, only the length of the queue is limited.
    const hasTooManyMissingIds = this.#missingIdCount > MAX_DESCENT_LIST_LENGTH;
    const maxQueueLength = hasTooManyMissingIds ? 0 : MAX_DESCENT_LIST_LENGTH;
    const droppedPrefixes = this.#queuedPrefixes.splice(maxQueueLength);

    if (droppedPrefixes.length > 0) this.isCutShort = true;
    if (this.isCutShort) this.#transfers.hasSkippedRecords = true;
  }

  /** Returns a code for what is wrong with the difference, or null if the difference is valid. */
  #processDifference(difference: SubtreeDifference, replica: Replica): string | null {
    const { prefix } = difference;
    switch (difference.kind) {
      case 'children':
        if (prefix.length >= MAX_PREFIX_DIGITS) return 'prefix_too_deep';
        difference.digests.forEach((peerDigest, childIndex) => {
          const childPrefix = prefix + HEX_DIGITS.charAt(childIndex);
          if (replica.trie.getDigest(childPrefix) !== peerDigest) this.#queuedPrefixes.push(childPrefix);
        });
        return null;
      case 'entries':
        this.#compareRecordIds(prefix, difference.ids, replica);
        return null;
    }
  }

  /** Compares the ids in one subtree, and queues the records that only one of the two nodes has for transfer. */
  #compareRecordIds(prefix: string, peerIds: readonly RecordId[], replica: Replica): void {
    // Listing many keys would block other work. That can happen if the peer has few keys in a subtree and this node has
    // many, so the surplus is limited.
    const surplusKeyCount = Math.max(0, replica.trie.countKeys(prefix) - peerIds.length);
    if (this.#surplusKeyCount + surplusKeyCount > MAX_DESCENT_KEYS_PER_RESPONSE) {
      this.#postponeSubtree(prefix, surplusKeyCount);
      return;
    }
    this.#surplusKeyCount += surplusKeyCount;

    const peerIdSet = new Set(peerIds);
    const localIdSet = new Set(replica.trie.listRecordIds(prefix, Number.MAX_SAFE_INTEGER));
    const missingIds = peerIds.filter((id) => !localIdSet.has(id));
    this.#missingIdCount += missingIds.length;
    sometimes(
      prefix.length > 0 && missingIds.length > 0,
      'a descent finds a missing record below the top of the trie',
    );

    for (const id of missingIds) this.#transfers.queuePull(id);
    for (const id of localIdSet) {
      if (!peerIdSet.has(id)) this.#transfers.queuePush(id);
    }
  }

  /**
   * Leaves a subtree to a later request, because the current response has too many surplus keys. If the subtree alone
   * exceeds that limit, its children are queued instead.
   */
  #postponeSubtree(prefix: string, surplusKeyCount: number): void {
    if (surplusKeyCount > MAX_DESCENT_KEYS_PER_RESPONSE) {
      for (const digit of HEX_DIGITS) this.#queuedPrefixes.push(prefix + digit);
    } else {
      this.#queuedPrefixes.push(prefix);
    }
  }
}
