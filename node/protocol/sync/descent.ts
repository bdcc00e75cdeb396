/**
 * The strategy for what version vectors cannot explain: a hole, a restored backup, a damaged disk, an equivocating
 * author. It walks both Merkle tries down to where they differ. Its cost is proportional to the difference times
 * the depth of the trie.
 *
 *     compare '' → children that differ → … → ids in buckets that differ
 */
import { sometimes } from '../assertions.ts';
import type { Replica } from '../state/replica.ts';
import { DESCENT_LISTED_MAX, DESCENT_STEP_KEYS } from './options.ts';
import type { Difference, Subtree, SyncReply, SyncRequest } from './messages.ts';
import type { Transfers } from './transfers.ts';

/** SHA-256 has 64 nibbles; a peer that answers "children" below that is broken. */
const PREFIX_NIBBLES_MAX = 64;
const NIBBLES = '0123456789abcdef';

/** One session's walk of the tries. It lists the differences in `Transfers`. */
export class Descent {
  readonly #transfers: Transfers;
  readonly #subtreesMax: number;
  /** subtrees still to be compared */
  readonly #frontier: string[] = [''];
  #asked: readonly string[] | null = null;
  /** ids that the peer has listed and that are not here */
  #wanted = 0;
  /** how many more keys we have than the current reply has listed so far */
  #surplus = 0;
  /** some subtrees were left to the next session */
  isCutShort = false;

  /** @param subtreesMax in one question */
  constructor(transfers: Transfers, subtreesMax: number) {
    this.#transfers = transfers;
    this.#subtreesMax = subtreesMax;
  }

  next(replica: Replica): SyncRequest | null {
    if (this.#frontier.length === 0) return null;
    const prefixes = this.#frontier.slice(0, this.#subtreesMax);
    this.#asked = prefixes;
    const subtrees: Subtree[] = prefixes.map((prefix) => ({ prefix, digest: replica.trie.digest(prefix) }));
    return { type: 'compare', root: replica.root(), subtrees };
  }

  /** @returns what is wrong with the reply; null when nothing is */
  onReply(reply: SyncReply, replica: Replica): string | null {
    const asked = this.#asked;
    this.#asked = null;
    if (asked === null || reply.type !== 'differences') return 'wrong_reply_type';
    if (reply.answered < 1 || reply.answered > asked.length) return 'wrong_answered_count';
    const covered = new Set(asked.slice(0, reply.answered));
    this.#frontier.splice(0, reply.answered);
    this.#surplus = 0;
    for (const difference of reply.differences) {
      if (!covered.delete(difference.prefix)) return 'unasked_prefix';
      const wrong = this.#descend(difference, replica);
      if (wrong !== null) return wrong;
    }
    // A liar could go on for ever. What an honest peer has beyond these limits comes in the next session.
    const kept = this.#wanted > DESCENT_LISTED_MAX ? 0 : DESCENT_LISTED_MAX;
    if (this.#frontier.splice(kept).length > 0) this.isCutShort = true;
    this.#transfers.hasGaps ||= this.isCutShort;
    return null;
  }

  #descend(difference: Difference, replica: Replica): string | null {
    const { prefix } = difference;
    switch (difference.kind) {
      case 'children':
        if (prefix.length >= PREFIX_NIBBLES_MAX) return 'prefix_too_deep';
        difference.digests.forEach((digest, i) => {
          const child = prefix + NIBBLES.charAt(i);
          if (replica.trie.digest(child) !== digest) this.#frontier.push(child);
        });
        return null;
      case 'entries': {
        // A nearly empty peer lists a whole subtree in a few bytes, and ours may be too large for one step.
        const surplus = Math.max(0, replica.trie.count(prefix) - difference.ids.length);
        if (this.#surplus + surplus > DESCENT_STEP_KEYS) {
          const isSplit = surplus > DESCENT_STEP_KEYS;
          this.#frontier.push(...(isSplit ? Array.from(NIBBLES, (nibble) => prefix + nibble) : [prefix]));
          return null;
        }
        this.#surplus += surplus;
        const theirs = new Set(difference.ids);
        const ours = new Set(replica.trie.ids(prefix, Number.MAX_SAFE_INTEGER));
        const wanted = difference.ids.filter((id) => !ours.has(id));
        this.#wanted += wanted.length;
        sometimes(
          prefix.length > 0 && wanted.length > 0,
          'a descent finds a missing record below the top of the trie',
        );
        for (const id of wanted) this.#transfers.listTheirs(id);
        for (const id of ours) if (!theirs.has(id)) this.#transfers.listOurs(id);
        return null;
      }
    }
  }
}
