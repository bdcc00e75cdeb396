/**
 * One session of anti-entropy, seen from the requester. A session repairs the difference between this node and one
 * peer, over one lung (one of the node's two transports, libp2p or HTTP). reconciler.ts starts the sessions and sends
 * their requests. The states of both nodes may change while a session runs.
 *
 * A dot identifies a write by its author and sequence number. A version vector is the set of dots that a node has seen.
 *
 * The session tries two strategies, and stops as soon as the Merkle roots of the two nodes are equal:
 *
 * - The delta (delta.ts) comes first. It exchanges the records that the version vectors show to be missing. A delta
 *   that fetches most of the state is reported as a snapshot.
 * - The descent (descent.ts) compares the two Merkle tries, and transfers.ts then exchanges the differing records. The
 *   descent runs if the delta has changed nothing but the roots still differ.
 *
 * While clients keep writing, the delta always changes something, so the descent would never run. The reconciler
 * therefore regularly forces a descent, which is called a full comparison.
 *
 * A session may end with different roots, so the caller has to compare them.
 */
import { always, sometimes } from '../assertions.ts';
import type { LungName, SyncStrategy } from '../events.ts';
import type { Digest, NodeId } from '../ids.ts';
import type { Dot, SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import { Delta, type ExchangedDots, type SessionShare } from './delta.ts';
import { Descent } from './descent.ts';
import type { TransferLimits } from './transfer-limits.ts';
import { ThroughputWindow } from './throughput-window.ts';
import { MAX_RECORDS_TO_ANNOUNCE, SUBTREE_RESPONSE_BYTES, type SessionOptions } from './options.ts';
import type { SyncResponse, SyncRequest } from './messages.ts';
import type { ComparisonResult } from './stability.ts';
import { Transfers } from './transfers.ts';

/** The conditions under which a session starts. */
export interface SessionStart {
  readonly peer: NodeId;
  readonly lung: LungName;
  /** When the session started, in milliseconds on the monotonic clock. */
  readonly startedAt: number;
  /** This node's Merkle root at that time, and the root that the peer had last reported. */
  readonly roots: { readonly local: Digest; readonly remote: Digest };
  /** The dots that the two nodes have exchanged so far, and the peer's version vector if it is known. */
  readonly exchangedDots: ExchangedDots;
  readonly limits: TransferLimits;
  /** This session's share of the work, if sessions with several peers run at the same time. */
  readonly share: SessionShare;
  /** True if the previous session ended with the same two roots, and made no progress. */
  readonly isStuck: boolean;
  /**
   * Present if a full comparison is due (see full-comparison.ts). With `after_delta`, the descent follows the delta.
   * With `at_once`, the delta is skipped, because gossip is delivering the records that the delta would fetch.
   */
  readonly fullComparison?: 'at_once' | 'after_delta';
  /**
   * Returns whether either node is garbage-collecting many tombstones, which are the records of deletes. The session
   * then avoids the descent, which would transfer tombstones that are about to be removed (see mass-collection.ts).
   * Default: neither node is.
   */
  readonly isMassCollecting?: () => boolean;
}

const NO_DOTS = new VersionVector();

/** A strategy that the session has chosen, with a code for the reason. */
interface StrategyChoice {
  readonly strategy: SyncStrategy;
  readonly reason: string;
}

/**
 * One run of anti-entropy. Send each request that `createNextRequest` returns, and pass its response to `onResponse`.
 */
export class Session {
  readonly start: SessionStart;
  readonly transfers: Transfers;
  readonly throughput: ThroughputWindow;
  /** The records that were new to this node. The list is empty if there were too many to announce to other members. */
  readonly recordsToAnnounce: SignedRecord[] = [];
  readonly #options: SessionOptions;
  readonly #delta: Delta;
  /** Null until the session switches to the descent. */
  #descent: Descent | null = null;
  /** The strategy is `equal` until the session has chosen its first strategy. */
  #currentChoice: StrategyChoice = { strategy: 'equal', reason: 'roots_equal' };
  readonly #unreportedChoices: StrategyChoice[] = [];
  /** At most two requests are pending: the current request, and a prefetch of the next page. */
  #pendingRequestCount = 0;
  /** How many records were merged early, while the rest of their response was still being verified. */
  #earlyRecordCount = 0;
  #newRecordCount = 0;
  /** The last serial number (position in the local store) when the session began. */
  #serialAtStart = 0;
  /** The result of the descent. It is set only when a descent finishes without skipping any record. */
  finishedComparison: ComparisonResult | null = null;
  /**
   * The caller sets this if this node's root has changed, and the peer cannot send requests to find that out. Once the
   * roots are equal, the session then sends one more request, which shows the new root to the peer.
   */
  mustSendRoot = false;
  roundTrips = 0;
  /** When a response or a part of a response last arrived, on the monotonic clock, or null if none has arrived. */
  lastResponseAt: number | null = null;
  /** The Merkle root in the peer's last response, or null before the first response. */
  peerRoot: Digest | null = null;

  constructor(start: SessionStart, options: SessionOptions) {
    this.start = start;
    this.#options = options;
    this.#delta = new Delta(options, start.exchangedDots, start.limits, start.share);
    this.transfers = new Transfers(options, start.limits);
    this.throughput = new ThroughputWindow(start.share.initialVector);
  }

  /** The strategy that the session has chosen most recently. */
  get strategy(): SyncStrategy {
    return this.#currentChoice.strategy;
  }

  get hasPendingRequest(): boolean {
    return this.#pendingRequestCount > 0;
  }

  /** True if the next page has been requested while the current response is still being processed. */
  get hasPendingPrefetch(): boolean {
    return this.#pendingRequestCount > 1;
  }

  /** Returns the dots of the records in the pending request, so that this node does not send them a second time. */
  getOutgoingDots(replica: Replica): VersionVector {
    return this.#delta.getOutgoingDots(replica);
  }

  /**
   * The dots that the delta still expects from the peer, or null if the peer's version vector is not known yet. The set
   * is empty once the descent has begun.
   */
  get incomingDots(): VersionVector | null {
    return this.#descent === null ? this.#delta.incomingDots : NO_DOTS;
  }

  /** Whether this session has left some records to other sessions, so that the roots may still differ. */
  hasDelegatedRecords(replica: Replica): boolean {
    return this.#delta.hasDelegatedRecords(replica);
  }

  /** True if the peer lacks too many records for this session to push, and is expected to fetch them itself. */
  get isPushLeftToPeer(): boolean {
    return this.#delta.isPushLeftToPeer;
  }

  /** True if the session has reached a limit, so that the peer may have records that it has not listed. */
  get isCutShort(): boolean {
    return this.roundTrips >= this.#options.maxRoundTrips || this.#descent?.isCutShort === true;
  }

  /** How many records the session has received. */
  get pulledCount(): number {
    return this.#delta.pulledCount + this.transfers.pulledCount;
  }

  /** How many records the session has delivered to the peer. */
  get pushedCount(): number {
    return this.#delta.pushedCount + this.transfers.pushedCount;
  }

  /**
   * Call this when this node refuses one of the peer's records. The session then removes no local records. Otherwise it
   * could remove a record that the peer has replaced, although this node has refused the replacement.
   */
  onRecordRefused(): void {
    this.transfers.hasSkippedRecords = true;
    this.transfers.hasRefusedRecords = true;
    this.#delta.hasSkippedRecords = true;
  }

  /**
   * Call this if the session has deliberately not requested some records, and they turn out to be needed. The session
   * then does not mark their dots as exchanged.
   */
  markIncomplete(): void {
    this.#delta.hasSkippedRecords = true;
  }

  /**
   * Call this with the received records that were new to this node.
   *
   * @param now Milliseconds on the monotonic clock.
   */
  onNewRecords(records: readonly SignedRecord[], now: number): void {
    this.throughput.add(records, now);

    this.#newRecordCount += records.length;
    if (this.#newRecordCount <= MAX_RECORDS_TO_ANNOUNCE) this.recordsToAnnounce.push(...records);
    else this.recordsToAnnounce.length = 0;
  }

  /** Counts records that were merged before `onResponse` gets the rest of their response. */
  countEarlyRecords(recordCount: number): void {
    this.#earlyRecordCount += recordCount;
    this.#delta.countPulledRecords(recordCount);
  }

  /** Returns the strategies that the session has chosen since the previous call. */
  drainStrategyChoices(): readonly StrategyChoice[] {
    return this.#unreportedChoices.splice(0);
  }

  /** Returns the next request, or null if the session has nothing more to send. */
  createNextRequest(replica: Replica): SyncRequest | null {
    if (this.roundTrips >= this.#options.maxRoundTrips) return null;

    if (this.peerRoot === replica.getRoot()) {
      if (!this.mustSendRoot) return null;

      // Every request contains this node's root, so the first request of a descent is enough to inform the peer.
      this.mustSendRoot = false;
      this.#startDescent('telling_root');
    }

    const request = this.#createStrategyRequest(replica);
    if (request !== null) this.#pendingRequestCount += 1;
    return request;
  }

  /**
   * Creates the request for the next page of the delta while the current page is still being verified.
   *
   * @param after The dot at which the current page ends.
   * @returns Null if such a request is already pending, or if a different request must come next.
   */
  createPrefetchRequest(after: Dot, replica: Replica): SyncRequest | null {
    const canPrefetch = this.#pendingRequestCount === 1 && this.#descent === null;
    // The pending request and the prefetch each take one round trip.
    const wouldExceedLimit = this.roundTrips + 2 > this.#options.maxRoundTrips;
    if (!canPrefetch || wouldExceedLimit) return null;

    const request = this.#delta.createPrefetchRequest(after, replica);
    if (request !== null) this.#pendingRequestCount += 1;
    return request;
  }

  /** Forgets a failed prefetch. The page is requested again once the current page has been processed. */
  onPrefetchFailed(): void {
    // `always` asserts an invariant, which its second argument states.
    always(this.hasPendingPrefetch, 'only a request that was sent ahead is forgotten');
    this.#pendingRequestCount -= 1;
  }

  /**
   * Processes the response to the oldest pending request. The caller must already have merged its records.
   *
   * @returns A code for why the session must end, or null if the caller should continue with `createNextRequest`.
   */
  onResponse(response: SyncResponse, replica: Replica): string | null {
    if (this.#pendingRequestCount === 0) return 'unasked_reply';
    this.#pendingRequestCount -= 1;
    this.roundTrips += 1;
    always(this.#pendingRequestCount <= 1, 'a session asks at most one page ahead');
    always(this.roundTrips <= this.#options.maxRoundTrips, 'a session has a limited number of round trips');

    if (response.type === 'refused') return `refused_${response.reason}`;
    this.peerRoot = response.root;

    if (this.transfers.hasPendingRequest) return this.transfers.onResponse(response);
    if (this.#descent !== null) return this.#descent.onResponse(response, replica);

    if (response.type === 'missing' && this.strategy === 'delta') this.#detectSnapshot(response, replica);
    return this.#delta.onResponse(response);
  }

  /** Reports the delta as a snapshot if it fetches most of the state. The exchange itself stays the same. */
  #detectSnapshot(response: SyncResponse & { type: 'missing' }, replica: Replica): void {
    const receivedCount = response.records.length + this.#earlyRecordCount;
    const countBeyondThisPage = response.left;
    const totalMissingCount = receivedCount + countBeyondThisPage;
    const previousRecordCount = replica.countRecords() - receivedCount;
    if (totalMissingCount > Math.max(this.#options.snapshotThreshold, previousRecordCount))
      this.#setStrategy('snapshot', 'far_behind');
  }

  #createStrategyRequest(replica: Replica): SyncRequest | null {
    if (this.strategy === 'equal') this.#chooseFirstStrategy(replica);

    if (this.#descent === null) {
      const deltaRequest = this.#delta.createNextRequest(replica);
      if (deltaRequest !== null) return deltaRequest;

      const descentReason = this.#findReasonForDescent(replica);
      if (descentReason === null) return null;
      this.#startDescent(descentReason);
    }

    // The records are transferred once the descent has compared all subtrees.
    const request = this.#descent?.createNextRequest(replica) ?? this.transfers.createNextRequest(replica);
    const { hasSkippedRecords, undeliveredIds } = this.transfers;
    if (request === null && !hasSkippedRecords)
      this.finishedComparison = { serial: this.#serialAtStart, undeliveredIds };
    return request;
  }

  #chooseFirstStrategy(replica: Replica): void {
    this.#serialAtStart = replica.lastSerial;

    // If the version vectors already agree, a delta would find nothing.
    if (this.#delta.areVectorsInSync(replica) && !this.#isMassCollecting())
      this.#startDescent('vectors_settled');
    else if (this.#delta.isVectorTooLong(replica)) this.#startDescent('vector_too_long');
    else if (this.start.fullComparison === 'at_once') this.#startDescent('full_comparison');
    else this.#setStrategy('delta', 'roots_unlike');
  }

  /** Returns a code for why a descent should follow the finished delta, or null if the session should end. */
  #findReasonForDescent(replica: Replica): string | null {
    if (this.#isMassCollecting()) return null;
    if (this.#delta.isExhausted(replica)) return 'vectors_do_not_explain';

    // If the peer's version vector is unknown, the delta could not tell which records the peer lacks. Only a full
    // comparison can then find them.
    const needsFullComparison =
      this.start.fullComparison !== undefined || this.start.exchangedDots.peerVector === null;
    if (needsFullComparison && !this.hasDelegatedRecords(replica)) return 'full_comparison';

    // The delta has made progress. The roots most likely still differ because both nodes have accepted new writes.
    return null;
  }

  #isMassCollecting(): boolean {
    return this.start.isMassCollecting?.() === true;
  }

  #startDescent(reason: string): void {
    this.#setStrategy('descent', reason);

    const subtreesThatFitResponse = Math.ceil(this.start.limits.maxPullBytes / SUBTREE_RESPONSE_BYTES);
    this.#descent = new Descent(
      this.transfers,
      Math.min(this.#options.maxSubtreesPerRequest, subtreesThatFitResponse),
    );
  }

  #setStrategy(strategy: SyncStrategy, reason: string): void {
    this.#currentChoice = { strategy, reason };
    // `sometimes` marks a rare case for the coverage report, and does nothing at run time.
    sometimes(strategy === 'snapshot', 'a node fetches a snapshot');
    sometimes(
      reason === 'vectors_do_not_explain',
      'a descent of the tries finds what version vectors do not show',
    );
    sometimes(reason === 'full_comparison', 'a routine comparison descends the tries');
    this.#unreportedChoices.push(this.#currentChoice);
  }
}
