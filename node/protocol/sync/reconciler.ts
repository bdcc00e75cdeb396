/**
 * Schedules and runs this node's anti-entropy sessions. A session compares the states of two nodes and repairs the
 * difference, so that a record arrives even if gossip has missed it.
 *
 * Each peer regularly sends a beacon with the Merkle root of its state, and usually with its version vector. A dot
 * identifies a write by its author and sequence number. A version vector is the set of dots that a node has seen.
 *
 * A session is due once the two roots have differed for a while. It is due at once after the first contact, and after a
 * lung has failed or recovered. A lung is one of the node's two transports, libp2p or HTTP. Only one of the two nodes
 * starts the session. It does one or both of these things:
 *
 * - A "delta" exchanges the records that the version vectors show as missing.
 * - A "full comparison" descends the two Merkle tries, and also finds differences that the vectors do not show.
 *
 * Further terms:
 *
 * - A dot is "pulled" once this node no longer needs to request it from the peer.
 * - A session is "stuck" if it changes neither root although the roots differ.
 * - A session "delegates" records if it leaves them to the sessions with other peers.
 *
 * messages.ts describes the protocol. session.ts implements the requester's side, and responder.ts the other side.
 */
import { always, sometimes } from '../assertions.ts';
import type { Beacon } from '../inputs-effects.ts';
import type { LungName } from '../events.ts';
import type { Digest, NodeId } from '../ids.ts';
import type { PeerReport } from '../read-view.ts';
import type { Dot, SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import { addJitter, type Step } from '../step.ts';
import { CatchUpMonitor } from './catch-up-monitor.ts';
import { SupersededPruner } from './superseded-pruner.ts';
import { createPeerSyncState, type PeerSyncState } from './peer-state.ts';
import type { Exchanges } from './exchanges.ts';
import {
  MAX_BEACON_AUTHORS,
  MAX_BEACON_RANGES,
  MAX_BEACON_WRITERS,
  EQUAL_ROOTS_WAIT_MS,
  type SessionOptions,
  SESSION_JITTER,
  NO_REQUEST_TIMEOUT_MS,
  type SyncOptions,
} from './options.ts';
import type { SyncResponse, SyncRequest } from './messages.ts';
import { Session, type SessionStart } from './session.ts';
import { DonorSelector, type SyncTask } from './donor-selector.ts';

export interface ReconcilerDependencies {
  /** The current step of the protocol core. It provides the time, and emits events. */
  readonly step: Step;
  readonly self: NodeId;
  readonly rng: () => number;
  readonly replica: Replica;
  /** Sends the requests of sessions. */
  readonly exchanges: Exchanges;
  readonly reach: {
    /** Returns the lung over which the peer can be reached, or null if it cannot be reached. */
    chooseLung(id: NodeId): LungName | null;
    /** Whether records travel to and from this peer over HTTP instead of by gossip. */
    isServedByHttp(id: NodeId): boolean;
  };
  /** Whether this node monitors the member closely. In a large cluster, only some members are neighbours. */
  readonly isNeighbour: (id: NodeId) => boolean;
  /**
   * Whether all members are linked with each other. If so, a tombstone (the record of a delete) is garbage-collected
   * only when every member has it. A larger cluster collects tombstones by age.
   */
  readonly isFullMesh: () => boolean;
  /** Returns the usual round-trip time to the peer, or 0 if none has been measured. */
  readonly getRttMs: (id: NodeId, lung: LungName) => number;
  /** The records that this node has refused for now, for example for lack of space (see ../upkeep/refusals.ts). */
  readonly refusals: {
    readonly dots: VersionVector;
    readonly lacksSpace: boolean;
    forgetSpaceRefusals(): void;
    markPeerFreeOfRefusedRecords(id: NodeId): void;
    isPeerFreeOfRefusedRecords(id: NodeId): boolean;
  };
  /** The progress of fetching the member list and lost records (see recovery.ts). */
  readonly recovery: { readonly hasMemberList: boolean; needsRecordsFrom(id: NodeId): boolean };
  /** Announces the records that a session has fetched to the other members, which may lack them too. */
  readonly announce: (records: readonly SignedRecord[], from: NodeId) => void;
  /** Called while a peer's root differs from this node's root. The duration is Infinity if a session is urgent. */
  readonly onDifferentRoot: (durationMs: number) => void;
  /** Whether this author's records may reach this node only when this node polls for them over HTTP. */
  readonly dependsOnPolls: (author: NodeId) => boolean;
}

const NO_DOTS = new VersionVector();

type ReconcilerOptions = SyncOptions & { readonly session: SessionOptions };

/** Whether a due session includes a full comparison of the Merkle tries. An empty object means that it does not. */
type SessionPlan = Pick<SessionStart, 'fullComparison'>;

/** Starts, continues and ends the anti-entropy sessions in which this node is the requester. */
export class Reconciler {
  readonly #dependencies: ReconcilerDependencies;
  readonly #options: ReconcilerOptions;
  readonly #peers = new Map<NodeId, PeerSyncState>();
  readonly #sessions = new Map<NodeId, Session>();
  /** Decides which peer sends which records if several peers have the records that this node lacks. */
  readonly #donorSelector: DonorSelector;
  readonly pruner: SupersededPruner;

  constructor(dependencies: ReconcilerDependencies, options: ReconcilerOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.pruner = new SupersededPruner(dependencies.replica);
    this.#donorSelector = new DonorSelector(
      { ...dependencies, listSessions: () => this.#sessions.values() },
      options,
    );
  }

  get peers(): Iterable<PeerSyncState> {
    return this.#peers.values();
  }

  addPeer(id: NodeId): void {
    this.#peers.set(id, createPeerSyncState(id, this.#dependencies.step, this.#options));
  }

  forget(id: NodeId): void {
    this.#peers.delete(id);
    for (const lung of ['p2p', 'http'] as const) this.abortSession(id, lung, 'forgotten');
  }

  /**
   * Returns the summary of this node's state for a heartbeat to this peer. The version vector is omitted if it is too
   * long, or if the peer has the same root.
   */
  createBeaconState(id: NodeId): Pick<Beacon, 'root' | 'records' | 'vector'> {
    const { replica } = this.#dependencies;
    const { vector } = replica;
    const root = replica.getRoot();

    // The vector may have up to `MAX_BEACON_AUTHORS` authors in a small, fully linked cluster. In any other cluster,
    // the lower limit `MAX_BEACON_WRITERS` applies.
    const isSmallCluster = this.#dependencies.isFullMesh() && this.#peers.size < MAX_BEACON_WRITERS;
    const maxAuthors = isSmallCluster ? MAX_BEACON_AUTHORS : MAX_BEACON_WRITERS;
    const isVectorShortEnough = vector.authorCount <= maxAuthors && vector.rangeCount <= MAX_BEACON_RANGES;
    const shouldSendVector = isVectorShortEnough && this.#peers.get(id)?.root !== root;

    return { root, records: replica.countRecords(), vector: shouldSendVector ? vector.clone() : null };
  }

  /** True if none of the sessions that this node has started is running. */
  get isIdle(): boolean {
    return this.#sessions.size === 0;
  }

  /** Returns what is known about the peer's state, for status reports. */
  getPeerReport(id: NodeId): Pick<PeerReport, 'root' | 'isHealing' | 'stableSerial'> {
    const peer = this.#peers.get(id);
    return {
      root: peer?.root ?? null,
      isHealing: peer?.isHealing ?? null,
      stableSerial: this.getStableSerial(id),
    };
  }

  /**
   * Whether this node has the author's writes in this inclusive range of sequence numbers, or the writes that replaced
   * them. A replaced write may never arrive. Only the author is trusted to confirm that no write is missing.
   */
  hasWrites(author: NodeId, firstSequence: number, lastSequence: number): boolean {
    const { replica, refusals } = this.#dependencies;
    const peer = this.#peers.get(author);
    // This node has all writes that the author had made when their two roots were last equal.
    const firstUncertainSequence = Math.max(firstSequence, (peer?.peerSequenceAtEqualRoots ?? 0) + 1);
    const unseenDots = VersionVector.fromRange(author, firstUncertainSequence, lastSequence).subtract(
      replica.vector,
    );
    if (unseenDots.rangeCount === 0) return true;

    // Refused records also count as pulled, although this node lacks them. `hasPulled` is therefore reliable only if
    // there are no refusals.
    return refusals.dots.rangeCount === 0 && peer?.exchangedDots.hasPulled(unseenDots) === true;
  }

  /** Returns the serial number (a position in the local store) up to which the peer has all of this node's records. */
  getStableSerial(id: NodeId): number {
    return this.#peers.get(id)?.stability.stableSerial ?? 0;
  }

  /** Whether any peer may lack the record with this dot, according to the peer's last root and version vector. */
  isMissingOnAnyPeer(dot: Dot): boolean {
    const localRoot = this.#dependencies.replica.getRoot();
    for (const peer of this.#peers.values()) {
      if (peer.root !== localRoot && peer.exchangedDots.peerVector?.has(dot) !== true) return true;
    }
    return false;
  }

  /** Returns the dots of the records that this node's session with the peer is sending right now. */
  getOutgoingDots(id: NodeId): VersionVector {
    return this.#sessions.get(id)?.getOutgoingDots(this.#dependencies.replica) ?? NO_DOTS;
  }

  onBeacon(id: NodeId, { root, records, vector, isHealing }: Beacon): void {
    const { step, replica } = this.#dependencies;
    const peer = this.#peers.get(id);
    if (peer === undefined) return;

    peer.isHealing = isHealing ?? false;
    peer.beaconAt = step.now;
    // A falling record count reveals a "mass collection", in which a node garbage-collects many tombstones at once.
    peer.massCollection.onPeerRecordCount(records, replica, step.now);
    if (vector !== null) {
      peer.exchangedDots.onPeerVector(vector, root);
      this.detectRestoredBackup(id, vector);
    }
    this.onPeerRoot(id, root);
  }

  /** Call this whenever a peer reports its Merkle root, whether in a beacon, a request or a response. */
  onPeerRoot(id: NodeId, root: Digest): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;

    peer.root = root;
    if (root === this.#dependencies.replica.getRoot()) this.#onEqualRoots(peer, root);
    else this.#updateStabilityFromVectors(peer);
  }

  #onEqualRoots(peer: PeerSyncState, root: Digest): void {
    const { replica } = this.#dependencies;
    this.#endSpaceShortageIfResolved();

    const hasStoredNewRecords = peer.serialAtEqualRoots < replica.lastSerial;
    if (hasStoredNewRecords) peer.exchangedDots.onEqualRoots(replica.vector, root);
    peer.serialAtEqualRoots = replica.lastSerial;
    peer.peerSequenceAtEqualRoots = replica.vector.getLastSequence(peer.id);
    peer.stability.onEqualRoots(replica.lastSerial);
    peer.fullComparison.onEqualRoots();

    peer.isUrgent = false;
    peer.rootsDifferSince = null;
    peer.catchUpMonitor = null;
    peer.backoffMs = this.#options.minSessionBackoffMs;
  }

  /**
   * Determines from the version vectors which of this node's records the peer has. Such records are called stable. A
   * tombstone may be garbage-collected only when it is stable.
   */
  #updateStabilityFromVectors({ id, rootsDifferSince, stability, exchangedDots }: PeerSyncState): void {
    const { step, replica, refusals, isNeighbour, isFullMesh } = this.#dependencies;

    // For a neighbour, the vectors are used only if the roots stay different for a while. For any other member, they
    // are used only in a full mesh.
    const hasWaitedForEqualRoots =
      rootsDifferSince !== null && step.now - rootsDifferSince >= EQUAL_ROOTS_WAIT_MS;
    const shouldUseVectors = isNeighbour(id) ? hasWaitedForEqualRoots : isFullMesh();
    if (!shouldUseVectors) return;

    // Refused records count as pulled until `retryRefusedRecords` is called. One of them may conflict with a tombstone,
    // so no tombstone may become stable while there are refusals.
    if (refusals.dots.rangeCount > 0) return;

    // Some dots count as pulled only because the roots were once equal. That is too uncertain for this purpose.
    const hadAssumedDots = exchangedDots.forgetAssumedDots();
    if (hadAssumedDots) this.#sessions.get(id)?.markIncomplete();
    stability.onDifferentRoots(replica, exchangedDots, step.now);
  }

  /**
   * Forgets the records that were refused for lack of space, once no reachable neighbour has such records. All
   * neighbours have to be checked, because any single neighbour may be out of space too.
   */
  #endSpaceShortageIfResolved(): void {
    const { reach, replica, refusals, isNeighbour } = this.#dependencies;
    if (!refusals.lacksSpace) return;

    for (const { id, root } of this.#peers.values()) {
      const mayHaveRefusedRecords = root !== replica.getRoot() && !refusals.isPeerFreeOfRefusedRecords(id);
      if (mayHaveRefusedRecords && isNeighbour(id) && reach.chooseLung(id) !== null) return;
    }

    refusals.forgetSpaceRefusals();
    this.retryRefusedRecords();
  }

  /**
   * Emits `restored` if the peer has seen writes by this node that this node does not remember, which means that the
   * local store has been restored from a backup.
   */
  detectRestoredBackup(id: NodeId, peerVector: VersionVector): void {
    const { replica, self, step } = this.#dependencies;
    const sequence = peerVector.getLastSequence(self);
    const wasRestored = replica.observeOwnSequence(sequence, step.wallMs);
    if (wasRestored) step.emit({ type: 'restored', sequence, peer: id });
  }

  /**
   * Notes that the peer is running a session with this node. That session also pushes records to this node, so this
   * node starts its own session only if it lacks many records.
   *
   * @param request The peer's request, or null while the records in the request are still being verified.
   */
  onRequest(id: NodeId, request: SyncRequest | null = null): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;

    peer.lastRequestAt = this.#dependencies.step.now;
    if (request?.type !== 'delta') return;

    const missingDots = peer.exchangedDots.computeUnreceived(
      request.vector,
      this.#dependencies.replica.vector,
    );
    peer.isFarAhead = missingDots.dotCount > this.#options.largeDifferenceThreshold;
    if (!peer.isFarAhead) return;

    peer.isUrgent = true;
    this.startSessionIfDue(id);
  }

  /** Makes a session with this peer due as soon as the roots differ, without the usual delay. */
  markUrgent(id: NodeId): void {
    const peer = this.#peers.get(id);
    if (peer !== undefined) peer.isUrgent = true;
  }

  /**
   * Schedules a full comparison with the peer soon. Call this when the peer lacks a tombstone although the version
   * vectors show no difference. The comparison has to deliver the tombstone before this node garbage-collects it.
   */
  requestFullComparison(id: NodeId): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;

    const { now } = this.#dependencies.step;
    peer.fullComparison.request(now);
    peer.backoffMs = this.#options.minSessionBackoffMs;
    peer.nextSessionAllowedAt = Math.min(peer.nextSessionAllowedAt, now + peer.backoffMs);
  }

  /**
   * Resets the backoff. Call this when the health of a link to the peer changes, because earlier failures then no
   * longer matter.
   *
   * @param wasUnreachable True if the peer was unreachable before, and so may have restarted with another state.
   */
  resetSchedule(id: NodeId, wasUnreachable: boolean): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;

    const { now } = this.#dependencies.step;
    peer.isUrgent = true;
    peer.waitingForPeerSince = null;
    peer.catchUpMonitor = null;
    peer.backoffMs = this.#options.minSessionBackoffMs;
    peer.nextSessionAllowedAt = now;
    if (wasUnreachable) peer.fullComparison.onPeerReconnected(now);
  }

  /** Makes the next sessions request previously refused records from all peers, because they may be accepted now. */
  retryRefusedRecords(): void {
    for (const session of this.#sessions.values()) session.markIncomplete();
    for (const peer of this.#peers.values()) {
      peer.stuckRoots = null;
      peer.exchangedDots.pulledDots = new VersionVector();
      peer.isUrgent = true;
    }
  }

  startSessionIfDue(id: NodeId): void {
    const { step, replica, reach, recovery, exchanges, onDifferentRoot } = this.#dependencies;
    const peer = this.#peers.get(id);
    if (peer === undefined || !recovery.hasMemberList) return;

    const peerRoot = peer.root;
    if (!this.#isSyncPartner(peer) || peerRoot === null || peerRoot === replica.getRoot()) {
      peer.rootsDifferSince = null;
      return;
    }
    peer.rootsDifferSince ??= step.now;
    onDifferentRoot(peer.isUrgent ? Infinity : step.now - peer.rootsDifferSince);

    const lung = reach.chooseLung(id);
    const canStart = lung !== null && !exchanges.isLineBusy(id, lung);
    const plan = canStart ? this.#planSessionIfDue(peer, peer.rootsDifferSince) : null;
    const task = plan === null ? null : this.#chooseTask(peer);
    if (lung === null || plan === null || task === null) {
      peer.waitingForPeerSince = null;
      return;
    }

    if (this.#checkShouldWaitForPeer(peer, task, lung)) return;
    this.#startSession(peer, peerRoot, lung, task, plan);
  }

  /** Processes the response to a session's request. The caller must already have merged the records in it. */
  onResponse(session: Session, response: SyncResponse): void {
    const { replica, step } = this.#dependencies;
    session.lastResponseAt = step.now;

    // If this node revives a tombstone, its root changes, and the session must send that new root to the peer.
    if (response.type === 'transferred' && this.#shouldReviveTombstones(session.start)) {
      for (const record of response.records) {
        const wasRevived = replica.replacementChecker.revive(record);
        if (wasRevived) session.mustSendRoot = true;
      }
    }

    // mutation point: session-response
    const problem = session.onResponse(response, replica);
    if (problem === null) this.#continueSession(session);
    else this.#endSession(session, problem);
  }

  /**
   * Ends the session, unless the failed request was only a prefetch, which requests the next page of records in
   * advance.
   *
   * @param wasTooLarge True if the request was refused for its size. A new session with smaller requests may then start
   *   at once.
   */
  onRequestFailed(session: Session, reason: string, wasTooLarge: boolean): void {
    if (session.hasPendingPrefetch) {
      session.onPrefetchFailed();
      return;
    }

    this.#endSession(session, reason);
    const peer = this.#peers.get(session.start.peer);
    if (!wasTooLarge || peer === undefined) return;

    peer.isUrgent = true;
    peer.nextSessionAllowedAt = this.#dependencies.step.now;
  }

  /**
   * Ends the session with this peer if it uses the given lung. A session over a failing lung would delay a new session
   * over the other lung.
   */
  abortSession(id: NodeId, lung: LungName, reason: string): void {
    const session = this.#sessions.get(id);
    if (session === undefined || session.start.lung !== lung) return;
    this.#endSession(session, reason);
  }

  /**
   * Whether this node runs sessions with the peer at all. It normally does so only with neighbours. The known root of
   * any other member is stale, and that member's own neighbours send it what it lacks.
   *
   * There are two exceptions: the peer delays the collection of tombstones, or this node needs the peer to recover lost
   * records.
   */
  #isSyncPartner(peer: PeerSyncState): boolean {
    const { step, replica, recovery, isNeighbour, isFullMesh } = this.#dependencies;
    const isBlockingCollection =
      replica.tombstoneCount > 0 && isFullMesh() && peer.stability.isOverdue(step.now);
    return isNeighbour(peer.id) || isBlockingCollection || recovery.needsRecordsFrom(peer.id);
  }

  /**
   * Whether this node should restore the tombstones that it has garbage-collected and that the peer still sends.
   *
   * Normally the peer's own session tells it that they were collected. If the peer's requests do not reach this node,
   * that never happens, and this node's sessions are stuck. Restoring the tombstones makes the roots equal. Both nodes
   * can then collect them.
   */
  #shouldReviveTombstones(start: SessionStart): boolean {
    const peer = this.#peers.get(start.peer);
    const noRequestSince = Math.max(
      peer?.rootsDifferSince ?? start.startedAt,
      peer?.lastRequestAt ?? -Infinity,
    );
    return start.isStuck && start.startedAt - noRequestSince >= NO_REQUEST_TIMEOUT_MS;
  }

  /** Returns what the next session with the peer has to do, or null if no session is due or none may start now. */
  #planSessionIfDue(peer: PeerSyncState, rootsDifferSince: number): SessionPlan | null {
    const { step, replica, isNeighbour } = this.#dependencies;
    const { polledDeliveryMs, maxSessions } = this.#options;
    const { now } = step;

    // This early return avoids comparing long vectors, which would take milliseconds in every tick.
    const isBackingOff = now < peer.nextSessionAllowedAt;
    if (isBackingOff && replica.vector.rangeCount > MAX_BEACON_RANGES) return null;

    // `deliveryMs` is how long gossip may take to deliver a record. It is longer while this node is overloaded.
    const deliveryMs = step.scaleByLoad(this.#options.deliveryMs);
    const isGossipKeepingUp = peer.gossipProgress.checkIsKeepingUp(
      { now, rootsDifferSince, beaconAt: peer.beaconAt, deliveryMs },
      replica.vector,
      peer.exchangedDots,
      () => this.#donorSelector.getDotsFromOtherPeers(peer),
    );

    // A member that is not a neighbour gets only an occasional session, such as when it blocks the collection of
    // tombstones. That one session has to do everything.
    const isOneOffSession = !isNeighbour(peer.id);
    const mustFetch = this.#hasRecordsThatNobodyPushes(peer);
    const needsDelta = !isGossipKeepingUp || mustFetch || peer.isUrgent || isOneOffSession;

    const isComparedFrequently = this.#needsFrequentComparisons(peer);
    const isComparisonDue =
      isOneOffSession || peer.fullComparison.isDue(now, rootsDifferSince, isComparedFrequently);
    const needsComparison = isComparisonDue && !peer.massCollection.isInProgress(replica, now);

    // While this node may be far behind, a comparison would fetch the records that gossip is already delivering.
    const canRunComparisonAlone = needsComparison && !peer.gossipProgress.mayBeBehind;
    if (!needsDelta && !canRunComparisonAlone) return null;

    const usualDelayMs = mustFetch ? step.scaleByLoad(polledDeliveryMs) : deliveryMs;
    const delayMs = peer.isUrgent ? 0 : usualDelayMs;
    if (now - rootsDifferSince < delayMs || isBackingOff) return null;
    if (this.#sessions.has(peer.id) || this.#sessions.size >= maxSessions) return null;

    if (!needsComparison) return {};
    return { fullComparison: needsDelta ? 'after_delta' : 'at_once' };
  }

  /** Whether the peer has records that probably reach this node only if this node fetches them. */
  #hasRecordsThatNobodyPushes({ id, exchangedDots }: PeerSyncState): boolean {
    const { reach, replica, dependsOnPolls } = this.#dependencies;
    if (!reach.isServedByHttp(id)) return false;

    // Without the peer's version vector, the missing records are assumed to be the peer's own writes.
    const authorsOfMissingRecords = exchangedDots.computeMissingLocally(replica.vector)?.listAuthors() ?? [
      id,
    ];
    return authorsOfMissingRecords.some(dependsOnPolls);
  }

  /**
   * Whether full comparisons with the peer should be frequent. They are frequent in three cases:
   *
   * - The peer's version vector is unknown.
   * - This node has no space for more records.
   * - The peer is this node's successor. This gives each node at least one peer with frequent comparisons.
   */
  #needsFrequentComparisons(peer: PeerSyncState): boolean {
    return (
      peer.exchangedDots.peerVector === null ||
      this.#dependencies.refusals.lacksSpace ||
      this.#isSuccessor(peer.id)
    );
  }

  /**
   * Whether the candidate is this node's successor, which is the next reachable neighbour on a ring that is sorted by
   * id.
   */
  #isSuccessor(candidate: NodeId): boolean {
    const { self, reach, isNeighbour } = this.#dependencies;
    const wrapsAround = candidate <= self;
    for (const id of this.#peers.keys()) {
      const isBetween = wrapsAround ? self < id || id < candidate : self < id && id < candidate;
      if (isBetween && isNeighbour(id) && reach.chooseLung(id) !== null) return false;
    }
    return true;
  }

  /**
   * Returns what this node should do about its difference with the peer. Returns null while the peer is running its own
   * session, unless the task is `fetch`. The tasks are:
   *
   * - `fetch`: This node lacks many records, and starts a session at once.
   * - `leave`: The peer lacks many records, so this node leaves it to the peer to start a session.
   * - `wait`: Other peers are already delivering the records that this node lacks.
   * - `either`: The difference is small or unknown, so either node may start the session.
   */
  #chooseTask(peer: PeerSyncState): SyncTask | null {
    const suggestedTask = this.#donorSelector.chooseTask(peer);
    const task = suggestedTask === 'either' && peer.isFarAhead ? 'fetch' : suggestedTask;
    if (task === 'fetch') return task;

    const { now } = this.#dependencies.step;
    const isPeerRunningSession =
      peer.lastRequestAt !== null && now - peer.lastRequestAt < this.#options.peerSessionTimeoutMs;
    return isPeerRunningSession ? null : task;
  }

  /**
   * Checks whether to postpone a due session, because the peer may start a session itself or is fetching the records
   * from another node. Also updates the state that tracks this wait.
   */
  #checkShouldWaitForPeer(peer: PeerSyncState, task: SyncTask, lung: LungName): boolean {
    const { step, replica } = this.#dependencies;
    const isPeerFarBehind = task === 'leave';
    // If this node has requested a comparison, the peer does not know of the difference, and will not start a session.
    const hasRequestedComparison = peer.fullComparison.isRequested(peer.rootsDifferSince ?? step.now);
    // A catch-up monitor watches whether a peer that is far behind gets its records from other nodes. It is used only
    // if the peer can send requests, because otherwise the peer cannot switch to a faster source.
    const canPeerSendRequests =
      lung === 'p2p' || step.now - (peer.lastRequestAt ?? -Infinity) < NO_REQUEST_TIMEOUT_MS;

    if (task === 'either' || hasRequestedComparison || !canPeerSendRequests) peer.catchUpMonitor = null;
    if (isPeerFarBehind && hasRequestedComparison) return false;
    if (isPeerFarBehind && canPeerSendRequests)
      peer.catchUpMonitor ??= new CatchUpMonitor(peer.exchangedDots.computeMissingOnPeer(replica.vector));

    // A peer that is far behind should have sent a request by now. If it has not, this node waits only as long as for
    // the task `either`. The exception is an urgent session, because the peer may not have seen the difference yet.
    const hasPeerMissedItsTurn = isPeerFarBehind && !canPeerSendRequests && !peer.isUrgent;
    const waitMs = this.#getWaitForPeerMs(peer.id, hasPeerMissedItsTurn ? 'either' : task);
    peer.waitingForPeerSince ??= step.now;
    if (step.now - peer.waitingForPeerSince < waitMs) return true;

    // The wait is over, but starts again if the peer is catching up.
    peer.waitingForPeerSince = step.now;
    return isPeerFarBehind && peer.catchUpMonitor?.checkProgress(peer.exchangedDots) === true;
  }

  /**
   * Returns how long to wait for the peer to start the session. A session repairs a small difference in both
   * directions, so only the node with the smaller id needs to start one. A large difference is fetched by the node that
   * lacks the records.
   */
  #getWaitForPeerMs(id: NodeId, task: SyncTask): number {
    const { peerStartWaitMs, peerFetchWaitMs } = this.#options;
    switch (task) {
      case 'fetch':
        return 0;
      case 'leave':
      case 'wait':
        return peerFetchWaitMs;
      case 'either':
        return this.#dependencies.self > id ? peerStartWaitMs : 0;
    }
  }

  #startSession(
    peer: PeerSyncState,
    peerRoot: Digest,
    lung: LungName,
    task: SyncTask,
    plan: SessionPlan,
  ): void {
    const { step, replica, exchanges } = this.#dependencies;
    const { id, stuckRoots } = peer;
    peer.waitingForPeerSince = null;
    peer.isUrgent = false;
    peer.isFarAhead = false;
    peer.hasUnfinishedSession = true;

    const localRoot = replica.getRoot();
    const isOnlyPeer = this.#peers.size === 1;
    const start: SessionStart = {
      peer: id,
      lung,
      startedAt: step.now,
      roots: { local: localRoot, remote: peerRoot },
      exchangedDots: peer.exchangedDots,
      limits: exchanges.getLimits(id, lung),
      share: this.#donorSelector.createShare(peer, task, isOnlyPeer),
      isStuck: stuckRoots !== null && stuckRoots.local === localRoot && stuckRoots.remote === peerRoot,
      isMassCollecting: () => peer.massCollection.isInProgress(replica, step.now),
      ...plan,
    };
    const session = new Session(start, this.#options.session);

    // `always` asserts an invariant. `sometimes` only marks a rare case for the coverage report.
    always(!this.#sessions.has(id), 'a node has one session with a member at a time');
    always(this.#sessions.size < this.#options.maxSessions, 'the number of sessions is limited');
    sometimes(this.#sessions.size > 0, 'a node has sessions with several members at once');
    this.#sessions.set(id, session);

    // A routine comparison is no sign that any record is missing, so it is not reported as a divergence.
    const isRoutineComparison = plan.fullComparison === 'at_once';
    if (!isRoutineComparison)
      step.emit({ type: 'divergence', peer: id, lung, local: localRoot, remote: peerRoot });
    this.#continueSession(session);
  }

  /** Sends the session's next request, or ends the session if it has nothing to send and awaits no response. */
  #continueSession(session: Session): void {
    const { step, replica, exchanges } = this.#dependencies;
    const { peer, lung } = session.start;

    const request = session.hasPendingRequest ? null : session.createNextRequest(replica);
    for (const { strategy, reason } of session.drainStrategyChoices())
      step.emit({ type: 'strategy', peer, lung, strategy, reason });

    if (request !== null) exchanges.sendRequest(peer, lung, request, { kind: 'session', session });
    else if (!session.hasPendingRequest) this.#endSession(session, null);
  }

  /** @param failure A code for why the session has failed, or null if it has ended normally. */
  #endSession(session: Session, failure: string | null): void {
    const { replica, exchanges } = this.#dependencies;
    const { peer: id, roots: rootsAtStart } = session.start;
    always(this.#sessions.get(id) === session, 'a session ends once');
    sometimes(
      failure !== null && session.strategy === 'snapshot',
      'a snapshot is interrupted, and must be resumed',
    );

    this.#sessions.delete(id);
    exchanges.abandonSession(session);
    if (failure === null && !session.transfers.hasRefusedRecords) this.#pruneReplacedRecords(session);

    const localRoot = replica.getRoot();
    // The transferred records may all have been known already, so only a changed root shows that the session helped.
    const hasAnyRootChanged = localRoot !== rootsAtStart.local || session.peerRoot !== rootsAtStart.remote;
    const result: SessionResult = {
      failure,
      localRoot,
      areRootsEqual: session.peerRoot === localRoot,
      hasMadeProgress: hasAnyRootChanged || session.hasDelegatedRecords(replica),
    };

    this.#dependencies.announce(session.recordsToAnnounce, id);
    const peer = this.#peers.get(id);
    if (peer !== undefined) this.#updatePeerAfterSession(peer, session, result);
    this.#emitSessionResult(session, result);
  }

  #updatePeerAfterSession(peer: PeerSyncState, session: Session, result: SessionResult): void {
    const { step, replica } = this.#dependencies;
    const { failure, localRoot, areRootsEqual, hasMadeProgress } = result;

    if (failure === null && session.strategy === 'descent') this.#onComparisonFinished(peer, session);
    peer.hasUnfinishedSession = failure !== null;
    peer.stability.onSessionEnd(step.now);

    // The catch-up monitor would mistake the records that this session has pushed for records from another node.
    if (!session.isPushLeftToPeer) peer.catchUpMonitor = null;

    // If the session has left records to other sessions, the next check has to come soon, because they may fail.
    const shouldResetBackoff = areRootsEqual || (failure === null && session.hasDelegatedRecords(replica));
    this.#scheduleNextSession(peer, shouldResetBackoff);

    const isMassCollecting = session.start.isMassCollecting?.() === true;
    const { peerRoot } = session;
    const isStuck = !hasMadeProgress && !isMassCollecting && !areRootsEqual;
    peer.stuckRoots = isStuck && peerRoot !== null ? { local: localRoot, remote: peerRoot } : null;
  }

  #emitSessionResult(session: Session, result: SessionResult): void {
    const { step } = this.#dependencies;
    const { start } = session;
    const { failure, areRootsEqual } = result;
    const wasAlreadyInSync = areRootsEqual && session.pulledCount + session.pushedCount === 0;
    const reasonWithoutFailure = areRootsEqual ? 'roots_equal' : 'state_moved';

    step.emit({
      type: 'reconciliation',
      peer: start.peer,
      lung: start.lung,
      strategy: wasAlreadyInSync ? 'equal' : session.strategy,
      pulled: session.pulledCount,
      pushed: session.pushedCount,
      roundTrips: session.roundTrips,
      tookMs: Math.round(step.now - start.startedAt),
      outcome: getOutcomeLabel(result),
      reason: failure ?? reasonWithoutFailure,
    });
  }

  /** Records that a session has ended with a descent, which compares the two Merkle tries. */
  #onComparisonFinished(peer: PeerSyncState, session: Session): void {
    peer.fullComparison.onFinished(session.start.startedAt);
    peer.stability.onComparison(session.finishedComparison);

    const hasAllRecordsOfPeer = !session.transfers.hasRefusedRecords && !session.isCutShort;
    if (hasAllRecordsOfPeer) this.#dependencies.refusals.markPeerFreeOfRefusedRecords(peer.id);
    this.#endSpaceShortageIfResolved();
  }

  /** Starts the pause before the next session, and resets or doubles the length of the pause after that. */
  #scheduleNextSession(peer: PeerSyncState, shouldResetBackoff: boolean): void {
    const { minSessionBackoffMs, maxSessionBackoffMs } = this.#options;
    const { step, rng } = this.#dependencies;
    peer.nextSessionAllowedAt = step.now + addJitter(step.scaleByLoad(peer.backoffMs), SESSION_JITTER, rng);
    peer.backoffMs = shouldResetBackoff
      ? minSessionBackoffMs
      : Math.min(peer.backoffMs * 2, maxSessionBackoffMs);
  }

  /**
   * Removes the local records that the peer reports as replaced, if a signed record proves the replacement. A record
   * without such a proof is kept, and is noted as disputed.
   */
  #pruneReplacedRecords({ start, transfers }: Session): void {
    const disputedRecords = this.pruner.prune(transfers.idsReplacedOnPeer);

    // If some records did not arrive, the proof may be among them, so nothing counts as disputed.
    const hasReceivedEverything = !transfers.hasSkippedRecords && transfers.undeliveredIds.size === 0;
    if (hasReceivedEverything) this.#peers.get(start.peer)?.disputes.update(start.peer, disputedRecords);
  }
}

interface SessionResult {
  /** A code for why the session has failed, or null if it has ended normally. */
  readonly failure: string | null;
  readonly localRoot: Digest;
  readonly areRootsEqual: boolean;
  /** True if either root has changed, or if the session has left records to other sessions. */
  readonly hasMadeProgress: boolean;
}

/** Returns the `outcome` field of the `reconciliation` event, in which `unlike` means that the roots still differ. */
function getOutcomeLabel({ areRootsEqual, failure }: SessionResult): 'equal' | 'unlike' | 'failed' {
  if (areRootsEqual) return 'equal';
  return failure === null ? 'unlike' : 'failed';
}
