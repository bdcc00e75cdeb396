/**
 * The delta strategy, with which two nodes find and exchange the records that either of them lacks. It compares version
 * vectors, so its cost does not depend on the size of the state.
 *
 * A *dot* identifies a write by its author and sequence number. A *version vector* is the set of dots that a node has
 * seen. It stores them as ranges, so `rangeCount === 0` means that it is empty. A record is *live* until a later write
 * replaces it.
 *
 * The requester sends its vector. The peer responds with its own vector, and with the live records that the requester
 * lacks (a *pull*). The requester then sends the records that the peer lacks (a *push*). Records travel in pages. One
 * run through all pages in both directions is a *pass*, and a *session* (session.ts) may make several passes.
 *
 * `always` asserts an invariant. `sometimes` only marks a case that the tests should reach.
 */
import { always, sometimes } from '../assertions.ts';
import type { Digest } from '../ids.ts';
import { isBodyAvailable } from '../state/memory/record-bodies.ts';
import { hashLeaf } from '../state/merkle.ts';
import { RecordListSizeEstimator } from '../record-list.ts';
import type { Replica } from '../state/replica.ts';
import type { Dot, SignedRecord } from '../state/record.ts';
import { VersionVector } from '../state/version-vector.ts';
import type { TransferLimits } from './transfer-limits.ts';
import type { DeltaOptions } from './options.ts';
import type { SyncResponse, SyncRequest } from './messages.ts';
import { PushRejections } from './push-rejections.ts';

/**
 * Tracks which dots this node and one peer have exchanged. The information is lost when either of them restarts.
 *
 * Replaced records are never sent, so two nodes with the same live records can still have different vectors. Without
 * this class, every session would look up the replaced records again.
 */
export class ExchangedDots {
  #peerVector: VersionVector | null = null;
  /** The peer's Merkle root at the time when it reported `#peerVector`. */
  #peerRoot: Digest | null = null;
  /** The dots that the peer has seen and whose live records it has sent to this node. */
  pulledDots = new VersionVector();
  /**
   * The part of `pulledDots` that is only assumed to be pulled, because the peer's Merkle root equalled this node's
   * root. That root may have come in a delayed message, so the peer may have newer records that this node lacks.
   */
  #assumedDots = new VersionVector();
  /** The dots that this node has seen and whose live records the peer has accepted. */
  pushedDots = new VersionVector();

  /** The version vector that the peer last reported, or null if the peer currently reports none. */
  get peerVector(): VersionVector | null {
    return this.#peerVector;
  }

  /**
   * Whether the peer's state is unchanged since the peer reported its version vector.
   *
   * @param latestPeerRoot The Merkle root that the peer reported most recently.
   */
  isPeerVectorCurrent(latestPeerRoot: Digest | null): boolean {
    return this.#peerRoot !== null && this.#peerRoot === latestPeerRoot;
  }

  /**
   * Returns the dots among `peerDots` whose records this node has not received. A record counts as received if this
   * node has merged it, or if a complete pass omitted it because it had been replaced.
   */
  computeUnreceived(peerDots: VersionVector, localVector: VersionVector): VersionVector {
    // Subtracting `pulledDots` first is faster, because it leaves few dots to compare with the fragmented local vector.
    return peerDots.subtract(this.pulledDots).subtract(localVector);
  }

  /** Returns the dots that the peer has and this node lacks, or null if the peer's vector is unknown. */
  computeMissingLocally(localVector: VersionVector): VersionVector | null {
    if (this.#peerVector === null) return null;
    return this.computeUnreceived(this.#peerVector, localVector);
  }

  /** Returns the dots among `localDots` that the peer lacks. The result is empty if the peer's vector is unknown. */
  computeMissingOnPeer(localDots: VersionVector): VersionVector {
    if (this.#peerVector === null) return new VersionVector();
    return localDots.subtract(this.pushedDots).subtract(this.#peerVector);
  }

  /** Marks all dots as exchanged, because equal Merkle roots show that both nodes have the same live records. */
  onEqualRoots(localVector: VersionVector, root: Digest): void {
    this.pushedDots = localVector.clone();
    if (this.#peerVector === null) return;

    // All of the peer's dots now count as pulled. That is certain if the peer reported its vector together with this
    // root. Otherwise, a dot is certain only if it was certain before or if this node has seen it. The rest are
    // assumed.
    const certainDots = this.isPeerVectorCurrent(root)
      ? this.#peerVector
      : this.pulledDots.subtract(this.#assumedDots);
    this.#assumedDots = this.#peerVector.subtract(certainDots).subtract(localVector);
    this.pulledDots = this.#peerVector.clone();
  }

  /** Whether the peer has certainly sent the live records of all these dots. */
  hasPulled(dots: VersionVector): boolean {
    return dots.isSubsetOf(this.pulledDots) && dots.intersect(this.#assumedDots).rangeCount === 0;
  }

  /**
   * Removes the dots that were only assumed to be pulled from `pulledDots`.
   *
   * @returns Whether there were any such dots.
   */
  forgetAssumedDots(): boolean {
    if (this.#assumedDots.rangeCount === 0) return false;

    this.pulledDots = this.pulledDots.subtract(this.#assumedDots);
    this.#assumedDots = new VersionVector();
    return true;
  }

  /**
   * Stores the version vector that the peer has reported.
   *
   * @param peerVector The vector, or null if the peer has reported none.
   * @param peerRoot The peer's Merkle root in the same report.
   */
  onPeerVector(peerVector: VersionVector | null, peerRoot: Digest): void {
    sometimes(peerVector === null, 'a member states no version vector');

    // A vector shrinks if the peer has restored a backup. The peer may then have lost the records that were pushed.
    const hasShrunk =
      peerVector !== null && this.#peerVector !== null && !this.#peerVector.isSubsetOf(peerVector);
    if (hasShrunk) this.pushedDots = new VersionVector();

    this.#peerVector = peerVector;
    this.#peerRoot = peerRoot;
  }
}

/** The part of the missing records that fits into one message. */
export interface DeltaPage {
  /** The records, sorted by author and then by sequence number. */
  readonly records: readonly SignedRecord[];
  /** The dot after which the next page starts, or null if this is the last page. */
  readonly continueAfter: Dot | null;
  /** How many missing dots follow this page, including the dots of replaced records. */
  readonly remainingDotCount: number;
  /** True if the page omits records because they may not be sent now, or because their bytes are unreadable. */
  readonly hasWithheldRecords: boolean;
}

export interface DeltaPageLimits {
  /** Maximum total size of the records. The first record is included even if it is larger. */
  readonly maxBytes: number;
  /** How many records are looked up at most, including withheld records. 10,000 lookups take up to 0.1 s. */
  readonly maxRecords: number;
}

/** Determines which records a page withholds. By default, all readable records are included. */
interface PageFilter {
  readonly canPush?: TransferLimits['canPush'];
  readonly rejections?: PushRejections;
}

/**
 * Reads one page of the live records whose dots are in `missingDots`. Dots of replaced records cost no time.
 *
 * @param after The dot at which the previous page ended, or null for the first page.
 */
export function readDeltaPage(
  replica: Pick<Replica, 'iterateLiveDots' | 'getRecordsByDot'>,
  missingDots: VersionVector,
  after: Dot | null,
  { maxBytes, maxRecords }: DeltaPageLimits,
  filter: PageFilter = {},
): DeltaPage {
  const { canPush = () => true, rejections } = filter;
  const records: SignedRecord[] = [];
  const sizeEstimator = new RecordListSizeEstimator();
  let totalBytes = 0;
  let lookupCount = 0;
  let hasWithheldRecords = false;

  // A dot normally has one record. It has several if its author has signed conflicting records.
  for (const dot of replica.iterateLiveDots(missingDots, after)) {
    always(missingDots.has(dot), 'a page has only records that the member lacks');

    // `rejections` remembers which kinds of record the peer keeps refusing, and such records are not sent. The check
    // reads only stubs (records without their values), to avoid reading large values from the disk.
    const isExcluded =
      rejections?.isEmpty === false &&
      replica.getRecordsByDot(dot, 'stub').every((stub) => rejections.shouldSkip(stub));
    const candidates = isExcluded ? [] : replica.getRecordsByDot(dot);
    const sendableRecords = candidates.filter((record) => isBodyAvailable(record) && canPush(record));
    for (const record of sendableRecords) totalBytes += sizeEstimator.add(record);

    const isPageFull = lookupCount >= maxRecords || (records.length > 0 && totalBytes > maxBytes);
    if (isPageFull) {
      const lastDot = missingDots.findDotBefore(dot);
      always(lastDot !== null || lookupCount === 0, 'a full page says where the next one begins');
      sometimes(true, 'a page is full');
      return {
        records,
        continueAfter: lastDot,
        remainingDotCount: missingDots.countDotsAfter(lastDot),
        hasWithheldRecords,
      };
    }

    records.push(...sendableRecords);
    if (isExcluded || sendableRecords.length < candidates.length) hasWithheldRecords = true;
    lookupCount += 1;
  }
  return { records, continueAfter: null, remainingDotCount: 0, hasWithheldRecords };
}

/** The Merkle root of a node without records. */
const EMPTY_STATE_ROOT = hashLeaf([]);
const EMPTY_PAGE: DeltaPage = {
  records: [],
  continueAfter: null,
  remainingDotCount: 0,
  hasWithheldRecords: false,
};
const NO_DOTS = new VersionVector();

/** One session's share of the work if sessions with several peers run at the same time (see donor-selector.ts). */
export interface SessionShare {
  /** This node's version vector when the session began. */
  readonly initialVector: VersionVector;
  /** True if the peer's state is unchanged since the peer reported its version vector. */
  readonly isPeerVectorCurrent: boolean;
  /** Returns the dots that other peers are delivering, which this peer therefore need not send. */
  readonly getDotsFromOtherPeers: () => VersionVector;
  /** Returns whether other peers are delivering a large number of records. */
  readonly isLargeFetchRunning: () => boolean;
  /** Returns the maximum total size of the records in the next page, given how many pages were requested before. */
  readonly getMaxPageBytes: (requestedPageCount: number) => number;
  /** Returns how many records the session may push. A peer that lacks more records has to fetch them itself. */
  readonly getMaxPushCount: () => number;
}

/** The share of a session if no other session is running. */
export const SOLE_SESSION_SHARE: SessionShare = {
  initialVector: NO_DOTS,
  isPeerVectorCurrent: true,
  getDotsFromOtherPeers: () => NO_DOTS,
  isLargeFetchRunning: () => false,
  getMaxPageBytes: () => Number.POSITIVE_INFINITY,
  getMaxPushCount: () => Number.POSITIVE_INFINITY,
};

/**
 * Runs the delta strategy for one session. Call `createNextRequest` and `onResponse` alternately. Each request pushes a
 * page of this node's records to the peer, and each response pulls a page of the peer's records.
 */
export class Delta {
  readonly #options: DeltaOptions;
  readonly #exchangedDots: ExchangedDots;
  readonly #limits: TransferLimits;
  readonly #share: SessionShare;
  readonly #rejections = new PushRejections();
  #passCount = 0;
  /** The dot after which the peer's next page starts, or null at the start of a pass. */
  #pullCursor: Dot | null = null;
  #isPullFinished = false;
  /** The peer's vector in the first response of this pass. It becomes empty if a later response has no vector. */
  #peerVectorAtPassStart: VersionVector | null = null;
  /** The next page to push, if it has already been read. */
  #cachedPushPage: DeltaPage | null = null;
  /** The dot after which this node's next page starts, or null at the start of a pass. */
  #pushCursor: Dot | null = null;
  #isPushFinished = false;
  #localVectorAtPassStart = NO_DOTS;
  /** The records in the request that is waiting for its response. */
  #outgoingRecords: readonly SignedRecord[] = [];
  #requestedPageCount = 0;
  #hasReceivedResponse = false;
  /** The vector in the latest request, which lists the dots that the peer need not send. */
  #lastSentVector = NO_DOTS;
  /** The dots that this pass has not requested because other peers are delivering them. */
  #dotsFromOtherPeers = NO_DOTS;
  /** True if the peer lacks too many records for this pass to push, and is expected to fetch them itself. */
  isPushLeftToPeer = false;
  /** True if this pass has changed the state of either node. */
  #hasMadeProgress = false;
  /** This node's Merkle root when the pass began. Known or refused records do not change the root. */
  #rootAtPassStart: Digest | null = null;
  /** True if either node has withheld or refused a record. The session then marks no dots as exchanged. */
  hasSkippedRecords = false;
  pushedCount = 0;
  pulledCount = 0;

  constructor(
    options: DeltaOptions,
    exchangedDots: ExchangedDots,
    limits: TransferLimits,
    share: SessionShare,
  ) {
    this.#options = options;
    this.#exchangedDots = exchangedDots;
    this.#limits = limits;
    this.#share = share;
  }

  /** The peer's version vector, or null if the vector is unknown or out of date. */
  get #currentPeerVector(): VersionVector | null {
    const isUpToDate = this.#share.isPeerVectorCurrent || this.#hasReceivedResponse;
    return isUpToDate ? this.#exchangedDots.peerVector : null;
  }

  /** The dots that the peer is expected to deliver, or null if the peer's version vector is not known yet. */
  get incomingDots(): VersionVector | null {
    if (this.#isPullFinished) return NO_DOTS;
    return this.#currentPeerVector?.subtract(this.#lastSentVector) ?? null;
  }

  /**
   * Returns the dots that this node is already pushing to the peer. Responses to the peer's own requests leave these
   * records out, to avoid sending them twice.
   *
   * A record that conflicts with a tombstone (the record of a delete) is worth sending twice, so its dot is not
   * returned. The push may get lost, and the peer must have that record before it garbage-collects the tombstone.
   */
  getOutgoingDots(replica: Replica): VersionVector {
    const dots = new VersionVector();
    // Siblings are the losing records of conflicts. Without them or without tombstones, the lookups can be skipped.
    const canHaveTombstoneConflict = replica.tombstoneCount > 0 && replica.countSiblings() > 0;
    for (const { dot, key } of this.#outgoingRecords) {
      // A stub is a record that is read without fetching its value from the disk. A tombstone has the value null.
      const liveRecords = canHaveTombstoneConflict ? replica.getLiveRecords(key, 'stub') : [];
      const hasTombstoneConflict = liveRecords.length >= 2 && liveRecords.some(({ value }) => value === null);
      if (!hasTombstoneConflict) dots.add(dot);
    }
    return dots;
  }

  /** Whether the version vectors show that neither node lacks a record, apart from records that this node refuses. */
  areVectorsInSync(replica: Replica): boolean {
    const peerVector = this.#currentPeerVector;
    if (peerVector === null) return false;

    const missingDots = this.#exchangedDots.computeUnreceived(peerVector, replica.vector);
    if (!missingDots.isSubsetOf(this.#limits.unwantedDots)) return false;

    return this.#exchangedDots.computeMissingOnPeer(replica.vector).rangeCount === 0;
  }

  /**
   * Whether the version vector for a request would have too many ranges. A request carries the unneeded dots, which are
   * this node's vector with some gaps filled. The first comparison is a cheap test that usually avoids computing them.
   */
  isVectorTooLong(replica: Replica): boolean {
    const { maxVectorRanges } = this.#options;
    return (
      replica.vector.rangeCount > maxVectorRanges &&
      this.#computeUnneededDots(replica).rangeCount > maxVectorRanges
    );
  }

  /** Whether the last pass achieved nothing, which means that version vectors do not explain why the roots differ. */
  isExhausted(replica: Replica): boolean {
    return !this.#hasMadeProgress && !this.hasDelegatedRecords(replica);
  }

  /** Whether either node still lacks records that this session has left to other sessions. */
  hasDelegatedRecords(replica: Replica): boolean {
    if (this.isPushLeftToPeer) return true;

    const missingDots = this.#exchangedDots.computeMissingLocally(replica.vector);
    return missingDots !== null && missingDots.intersect(this.#dotsFromOtherPeers).rangeCount > 0;
  }

  /** Returns the next request, or null if the last pass has ended and no further pass is worthwhile. */
  createNextRequest(replica: Replica): SyncRequest | null {
    if (this.#passCount === 0) {
      this.#beginPass(replica);
    } else if (this.#tryFinishPass(replica)) {
      if (replica.getRoot() !== this.#rootAtPassStart) this.#hasMadeProgress = true;
      if (!this.#isAnotherPassUseful(replica)) return null;
      this.#beginPass(replica);
    }

    const page = this.#readPushPage(replica);
    if (page.hasWithheldRecords) this.hasSkippedRecords = true;
    this.#cachedPushPage = null;
    this.#pushCursor = page.continueAfter;
    this.#isPushFinished = page.continueAfter === null && this.#currentPeerVector !== null;
    this.#outgoingRecords = page.records;
    return this.#createRequest(replica, this.#pullCursor, page.records);
  }

  /**
   * Creates the request for the next page while the signatures in the current page are still being verified.
   *
   * @param after The dot at which the current page ends. The next page starts there, so no record is sent twice.
   * @returns Null if there are still records to push, because each push has to wait for the previous response.
   */
  createPrefetchRequest(after: Dot, replica: Replica): SyncRequest | null {
    if (this.#outgoingRecords.length > 0 || !isAfterCursor(after, this.#pullCursor)) return null;

    const hasNothingToPush = this.#currentPeerVector === null || this.#tryFinishPush(replica);
    return hasNothingToPush ? this.#createRequest(replica, after, []) : null;
  }

  countPulledRecords(recordCount: number): void {
    this.pulledCount += recordCount;
  }

  /**
   * Processes a response. The caller must already have merged the records in the response.
   *
   * @returns A code for what is wrong with the response, or null if the response is valid.
   */
  onResponse(response: SyncResponse): string | null {
    // The response to a delta request has the type `missing`, because it carries the records that this node lacks.
    if (response.type !== 'missing') return 'wrong_reply_type';
    const { vector, records, after, root } = response;
    if (after !== null && !isAfterCursor(after, this.#pullCursor)) return 'no_progress';

    // A peer omits its vector by sending an empty one. It does so if its store accepts no writes, if it cannot read a
    // record, or if the vector is too long.
    const isVectorOmitted = vector.rangeCount === 0 && root !== EMPTY_STATE_ROOT;
    const peerVector = isVectorOmitted ? null : vector;
    this.#exchangedDots.onPeerVector(peerVector, root);
    this.#hasReceivedResponse = true;

    this.#recordPushOutcome(peerVector);
    this.countPulledRecords(records.length);

    // At the end of the pull, the vector of the first page counts as pulled. But a page with an omitted vector may lack
    // records. Its empty vector is then stored instead, so that nothing counts as pulled.
    if (this.#peerVectorAtPassStart === null || isVectorOmitted) this.#peerVectorAtPassStart = vector;
    this.#pullCursor = after;
    this.#isPullFinished = after === null;
    if (this.#isPullFinished && !this.hasSkippedRecords) {
      // The pulled dots are replaced rather than extended, so that dots invented by a faulty peer do not accumulate.
      this.#exchangedDots.pulledDots = this.#peerVectorAtPassStart.subtract(this.#dotsFromOtherPeers);
    }
    return null;
  }

  /** Counts a pushed record as accepted if the version vector in the peer's response contains its dot. */
  #recordPushOutcome(peerVector: VersionVector | null): void {
    const refusedRecords = this.#outgoingRecords.filter(({ dot }) => peerVector?.has(dot) !== true);
    const acceptedCount = this.#outgoingRecords.length - refusedRecords.length;

    if (refusedRecords.length > 0) this.hasSkippedRecords = true;
    sometimes(refusedRecords.length > 0, 'a member does not take a record of a session');
    if (peerVector !== null) this.#rejections.add(refusedRecords);

    this.#outgoingRecords = [];
    this.pushedCount += acceptedCount;
    if (acceptedCount > 0) this.#hasMadeProgress = true;
  }

  #createRequest(replica: Replica, after: Dot | null, records: readonly SignedRecord[]): SyncRequest {
    const dotsFromOtherPeers = this.#share.getDotsFromOtherPeers();
    this.#dotsFromOtherPeers.join(dotsFromOtherPeers);

    const vector = this.#computeUnneededDots(replica);
    vector.join(dotsFromOtherPeers);
    this.#lastSentVector = vector.clone();

    const maxBytes = Math.min(
      this.#options.maxPullBytes,
      this.#limits.maxPullBytes,
      this.#share.getMaxPageBytes(this.#requestedPageCount),
    );
    this.#requestedPageCount += 1;
    return { type: 'delta', root: replica.getRoot(), vector, after, bytesMax: maxBytes, records };
  }

  #beginPass(replica: Replica): void {
    this.#passCount += 1;

    this.#pullCursor = null;
    this.#isPullFinished = false;
    this.#peerVectorAtPassStart = null;

    this.#cachedPushPage = null;
    this.#pushCursor = null;
    this.#isPushFinished = false;
    this.#localVectorAtPassStart = replica.vector.clone();

    this.#dotsFromOtherPeers = new VersionVector();
    this.isPushLeftToPeer = false;
    this.#rootAtPassStart = replica.getRoot();
    this.#hasMadeProgress = false;
  }

  #isAnotherPassUseful(replica: Replica): boolean {
    if (!this.#hasMadeProgress || this.#passCount >= this.#options.maxPasses) return false;

    // While other peers deliver a large backlog, another pass would only fetch recent writes, which arrive by gossip
    // anyway.
    const isWaitingForLargeFetch = this.hasDelegatedRecords(replica) && this.#share.isLargeFetchRunning();
    return !isWaitingForLargeFetch;
  }

  /** Finishes the pass if nothing remains to be pulled or pushed. Returns whether the pass is finished. */
  #tryFinishPass(replica: Replica): boolean {
    if (!this.#isPullFinished) return false;
    // Without the peer's vector, this node cannot determine what to push.
    if (this.#currentPeerVector === null) return true;
    if (!this.#tryFinishPush(replica)) return false;

    const hasPushedEverything = !this.hasSkippedRecords && !this.isPushLeftToPeer;
    if (hasPushedEverything) this.#exchangedDots.pushedDots.join(this.#localVectorAtPassStart);
    return true;
  }

  /** Finishes the push if the next page is empty, and otherwise caches that page. Returns whether it is finished. */
  #tryFinishPush(replica: Replica): boolean {
    if (this.#isPushFinished) return true;

    const page = this.#readPushPage(replica);
    this.#cachedPushPage = page;
    if (page.records.length > 0 || page.continueAfter !== null) return false;

    if (page.hasWithheldRecords) this.hasSkippedRecords = true;
    this.#isPushFinished = true;
    return true;
  }

  #readPushPage(replica: Replica): DeltaPage {
    if (this.#cachedPushPage !== null) return this.#cachedPushPage;
    if (this.#currentPeerVector === null || this.#isPushFinished) return EMPTY_PAGE;

    const maxBytes = Math.min(this.#options.maxPushBytes, this.#limits.maxPushBytes);

    // Writes that arrive during the pass are not pushed. Otherwise a pass would last for as long as clients write.
    const missingOnPeer = this.#exchangedDots.computeMissingOnPeer(this.#localVectorAtPassStart);
    if (missingOnPeer.dotCount > this.#share.getMaxPushCount()) {
      this.isPushLeftToPeer = true;
      return EMPTY_PAGE;
    }

    const pageLimits = { maxBytes, maxRecords: this.#options.maxPushRecords };
    const filter = { canPush: this.#limits.canPush, rejections: this.#rejections };
    return readDeltaPage(replica, missingOnPeer, this.#pushCursor, pageLimits, filter);
  }

  /** Returns the dots that this node has seen, has already pulled, or would refuse. */
  #computeUnneededDots(replica: Replica): VersionVector {
    const dots = replica.vector.clone();
    dots.join(this.#exchangedDots.pulledDots);
    dots.join(this.#limits.unwantedDots);
    return dots;
  }
}

/** Whether `dot` sorts after `cursor`, by author and then by sequence number. A null cursor precedes all dots. */
function isAfterCursor(dot: Dot, cursor: Dot | null): boolean {
  if (cursor === null || dot.author > cursor.author) return true;
  return dot.author === cursor.author && dot.sequence > cursor.sequence;
}
