/**
 * Decides when a node has caught up with the cluster after its start. Until then, the node must not report that a key
 * is absent or that its state is complete. A node that has caught up stays that way, so that no peer can take it out
 * of service. Only its very first contact with a peer can reverse the decision (see `onBeacon`).
 *
 * Usually the node has caught up when it has fetched all records of one peer that has caught up itself. When a whole
 * cluster starts, there is no such peer. The node then needs the records of all online peers, and waits a while for the
 * offline members.
 *
 * A node whose store has lost records is called "healing". It can catch up only with a member that knew it before the
 * loss, because any other member may never have had the lost records (ADR 19).
 */
import type { Beacon, RecordLoss } from '../inputs-effects.ts';
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import { isReserved } from '../state/reserved.ts';
import type { VersionVector } from '../state/version-vector.ts';
import type { Step } from '../step.ts';
import { FetchProgress } from './fetch-progress.ts';
import type { PeerSyncState } from './peer-state.ts';

/**
 * `alone` means that the node has been a member before, but now reaches no peer. It has not caught up, but has no
 * source of newer data either.
 */
export type InitialSyncState = 'running' | 'alone' | 'done';

export interface InitialSyncDependencies {
  /** The current time, the settings, and the output for effects, which all modules of the protocol core share. */
  readonly step: Step;
  readonly self: NodeId;
  /** Returns the certificates by which the cluster's operator has admitted this node. */
  readonly listAdmissions: () => readonly SignedRecord[];
  readonly replica: Replica;
  readonly members: {
    /** The number of other members. */
    readonly size: number;
    has(id: NodeId): boolean;
  };
  /** `lacksSpace` is true if this node has refused records because its store had no space for them. */
  readonly refusals: { readonly lacksSpace: boolean };
  /** `countsForQuorum` is false while this node recovers from a loss of records and may not acknowledge writes. */
  readonly recovery: { readonly hasMemberList: boolean; readonly countsForQuorum: boolean };
  /** Whether a message from the peer has arrived recently. This file calls such a peer online. */
  readonly wasSeenRecently: (id: NodeId) => boolean;
  readonly listPeers: () => Iterable<PeerSyncState>;
}

/**
 * If no peer has caught up, this node waits for a quiet period in which no old record arrives. It then counts as caught
 * up. A record is old if it was written before this node's start. These are the lengths of the period, all estimates.
 */
const QUIET_PERIOD_MS = {
  /** All members are online, but one of them may still be fetching records from a node that this node does not know. */
  allOnline: 1_000,
  /** Some members are offline, and this node has been a member before. */
  returningMember: 1_500,
  /** Any other case. Offline members may have all the data, or this node cannot fetch all records of some peer. */
  uncertain: 10_000,
} as const;

/**
 * Members of a new cluster differ by a few certificates and writes. If a peer has more extra records than this, the
 * cluster has existed before this node started.
 */
const MAX_RECORD_LEAD_IN_NEW_CLUSTER = 64;

/** What a peer has reported about itself, and this node's progress in fetching that peer's records. */
interface SourcePeer {
  readonly hasCaughtUp: boolean;
  readonly progress: FetchProgress;
  /** True once this node has fetched the peer's records. */
  isFetched: boolean;
  /** True if the peer has been healing ever since it first contacted this node. */
  isHealingSinceFirstContact: boolean;
  /** True if the peer knows of a node that is offline. */
  isWaitingForOfflineNode: boolean;
}

/** The situation in which this node started. */
interface StartInfo {
  readonly monotonicMs: number;
  readonly wallMs: number;
  /** True if the node remembers members from before the start. */
  readonly isReturningMember: boolean;
  /** True if the node has never caught up, or has no values. */
  readonly isNewNode: boolean;
}

/** Tracks whether this node has caught up since its start. */
export class InitialSync {
  readonly #dependencies: InitialSyncDependencies;
  readonly #sources = new Map<NodeId, SourcePeer>();
  #state: InitialSyncState = 'running';
  /** These values are placeholders until `start` is called. */
  #startInfo: StartInfo = { monotonicMs: 0, wallMs: 0, isReturningMember: false, isNewNode: false };
  /** What is known about the loss of records, or null if the node is not healing. */
  #loss: RecordLoss | null = null;
  /** When a record that was written before this node's start last arrived, on the monotonic clock. */
  #lastOldRecordAt = -Infinity;
  /** When this node last had no online peer, on the monotonic clock. */
  #lastAloneAt = 0;
  #isWaitingForOfflineNode = true;
  #hasReceivedBeacon = false;
  /**
   * True if this node had written records, but had met no member, before the loss. A member that has those records got
   * them after the loss, so they do not prove that it knew this node before.
   */
  #hasUnsharedRecords = false;

  constructor(dependencies: InitialSyncDependencies) {
    this.#dependencies = dependencies;
  }

  get state(): InitialSyncState {
    return this.#state;
  }

  get isHealing(): boolean {
    return this.#loss !== null;
  }

  /** The flags for this node's beacon. A beacon summarises a node's state in each heartbeat and poll. */
  get beaconFlags(): Pick<Beacon, 'isHealing' | 'isCatchingUp' | 'isWaiting'> {
    const { isHealing } = this;
    if (this.#state !== 'done')
      return { isHealing, isCatchingUp: true, isWaiting: this.#isWaitingForOfflineNode };

    // A node that has refused records for lack of space, or that is recovering, must not claim a complete state.
    const { refusals, recovery } = this.#dependencies;
    const mayLackRecords = refusals.lacksSpace || !recovery.countsForQuorum;
    return { isHealing, isCatchingUp: mayLackRecords, isWaiting: false };
  }

  /**
   * Starts the initial sync. Call this once, after the store has been loaded.
   *
   * @param loss What is known about a loss of records, or null if the store is intact.
   * @param isJoining True if the node has never caught up before.
   */
  start(loss: RecordLoss | null, isJoining = false): void {
    const { self, step, members, replica } = this.#dependencies;

    // `loss.members` lists the members that knew this node before the loss. A node that was still joining may have an
    // empty list. That list is treated as unknown (null), so that `#hasRecordsFromBeforeLoss` decides instead.
    const hasMetNobody = isJoining && loss?.members?.length === 0;
    this.#loss = hasMetNobody ? { ...loss, members: null } : loss;
    this.#hasUnsharedRecords = hasMetNobody && replica.vector.getLastSequence(self) > 0;

    this.#startInfo = {
      monotonicMs: step.now,
      wallMs: step.wallMs,
      isReturningMember: members.size > 0,
      isNewNode: isJoining || replica.countKeys() === 0,
    };
    this.update();
  }

  onBeacon(id: NodeId, beacon: Beacon): void {
    const { step, replica } = this.#dependencies;

    // A node that has no addresses of peers assumes that it starts a new cluster, and is done at once. If the first
    // peer that contacts it has many more records, the node actually replaces a lost member of an existing cluster.
    const isFirstBeacon = !this.#hasReceivedBeacon;
    if (isFirstBeacon && beacon.records > replica.countRecords() + MAX_RECORD_LEAD_IN_NEW_CLUSTER) {
      this.#state = 'running';
      this.#lastAloneAt = step.now;
    }
    this.#hasReceivedBeacon = true;
    if (this.#state === 'done') return;

    this.#updateSource(id, beacon);
    this.update();
  }

  /** Call this with the records of other nodes that have just been merged and were new to this node. */
  onNewRecords(newRecords: readonly SignedRecord[]): void {
    if (this.#state === 'done') return;

    // Reserved keys hold the cluster's own data, such as certificates, and do not count.
    const hasOldRecord = newRecords.some(
      ({ key, stamp }) => stamp.wallMs < this.#startInfo.wallMs && !isReserved(key),
    );
    if (hasOldRecord) this.#lastOldRecordAt = this.#dependencies.step.now;
  }

  /** Evaluates the state again, and emits `caught_up` when the initial sync is done. */
  update(): void {
    if (this.#state === 'done') return;

    const { step, wasSeenRecently, members } = this.#dependencies;
    const onlinePeers = this.#listUsableOnlinePeers();
    for (const id of this.#sources.keys()) {
      if (!wasSeenRecently(id) && !members.has(id)) this.#sources.delete(id);
    }
    // Seed nodes are the other nodes that the settings and DNS point to.
    const expectedPeerCount = Math.max(step.seedNodeCount, members.size);
    this.#isWaitingForOfflineNode = onlinePeers.length < expectedPeerCount;

    let recoveredFrom: NodeId | null = null;
    if (this.#loss !== null) {
      recoveredFrom = this.#findHealingSource(this.#loss, onlinePeers);
      this.#state = recoveredFrom === null ? 'running' : 'done';
    } else if (onlinePeers.length === 0) {
      this.#lastAloneAt = step.now;
      this.#state = this.#computeStateWithoutPeers();
    } else {
      this.#state = this.#hasCaughtUp(onlinePeers) ? 'done' : 'running';
    }
    if (this.#state !== 'done') return;

    this.#loss = null;
    this.#sources.clear();
    step.emit({ type: 'caught_up', recoveredFrom });
  }

  #updateSource(id: NodeId, beacon: Beacon): void {
    const { isCatchingUp = false, isHealing = false, isWaiting = false } = beacon;
    const hasCaughtUp = !isCatchingUp && !isHealing;
    const source = this.#sources.get(id);
    const isHealingSinceFirstContact =
      isHealing && (source === undefined || source.isHealingSinceFirstContact);

    if (source?.hasCaughtUp === hasCaughtUp) {
      source.isWaitingForOfflineNode = isWaiting;
      source.isHealingSinceFirstContact = isHealingSinceFirstContact;
      return;
    }

    // The peer is new or its status has changed, so the tracking starts again from its current state.
    this.#sources.set(id, {
      hasCaughtUp,
      isWaitingForOfflineNode: isWaiting,
      isHealingSinceFirstContact,
      progress: new FetchProgress(this.#dependencies.replica, beacon.records),
      isFetched: false,
    });
  }

  /**
   * Returns the online peers with which this node can catch up. The node fetches no records until it has the operator's
   * list of members, so until then there are normally no such peers.
   */
  #listUsableOnlinePeers(): readonly PeerSyncState[] {
    const { listPeers, wasSeenRecently, recovery, replica } = this.#dependencies;
    const onlinePeers = [...listPeers()].filter(({ id }) => wasSeenRecently(id));
    if (recovery.hasMemberList) return onlinePeers;

    // The nodes of a new cluster have nothing to fetch, and need not wait for the operator's first member list.
    const isNewCluster =
      replica.countRecords() === 0 && onlinePeers.every(({ root }) => root === replica.getRoot());
    return isNewCluster && recovery.countsForQuorum ? onlinePeers : [];
  }

  /** Finds a peer that has caught up, that knew this node before the loss, and whose records this node has fetched. */
  #findHealingSource(loss: RecordLoss, onlinePeers: readonly PeerSyncState[]): NodeId | null {
    for (const peer of onlinePeers) {
      const source = this.#sources.get(peer.id);
      if (source?.hasCaughtUp !== true) continue;

      const fetchedVector = source.progress.findFetchedVector(peer);
      if (fetchedVector === null) continue;

      const didKnowThisNode =
        loss.members === null
          ? this.#hasRecordsFromBeforeLoss(fetchedVector, loss)
          : loss.members.includes(peer.id);
      if (didKnowThisNode) return peer.id;
    }
    return null;
  }

  /**
   * Whether the peer has seen a record from before the loss that shows that it knew this node. Two kinds of record
   * qualify:
   *
   * - A record by this node. A healing node signs nothing, so all its records are from before the loss.
   * - The certificate by which the operator admitted this node.
   *
   * @param peerVector The set of writes that the peer has seen. Each write is identified by its `dot`.
   */
  #hasRecordsFromBeforeLoss(peerVector: VersionVector, loss: RecordLoss): boolean {
    const { self, listAdmissions, replica } = this.#dependencies;
    const hasRecordsByThisNode =
      replica.vector.getLastSequence(self) > 0 && peerVector.getLastSequence(self) > 0;
    if (hasRecordsByThisNode && !this.#hasUnsharedRecords) return true;

    return listAdmissions().some(({ dot, stamp }) => stamp.wallMs < loss.atMs && peerVector.has(dot));
  }

  #computeStateWithoutPeers(): InitialSyncState {
    const { step, members } = this.#dependencies;
    const isSingleNodeCluster = members.size === 0 && step.seedNodeCount === 0;
    if (isSingleNodeCluster) return 'done';
    if (!this.#startInfo.isReturningMember) return 'running';

    const quietSince = Math.max(this.#startInfo.monotonicMs, this.#lastOldRecordAt);
    if (step.now - quietSince < QUIET_PERIOD_MS.returningMember) return 'running';

    // If there is no other member any longer, all of them have left, or an operator has removed them.
    return members.size === 0 ? 'done' : 'alone';
  }

  #hasCaughtUp(onlinePeers: readonly PeerSyncState[]): boolean {
    const { step } = this.#dependencies;
    const { isNewNode, isReturningMember } = this.#startInfo;

    const fetchedPeers = onlinePeers.filter((peer) => this.#checkIsFetched(peer));
    if (fetchedPeers.some(({ id }) => this.#sources.get(id)?.hasCaughtUp)) return true;

    // A healing peer shows that the cluster is not new, so a new node must not assume that there is no data.
    if (isNewNode && onlinePeers.some(({ id }) => this.#sources.get(id)?.isHealingSinceFirstContact))
      return false;
    // A first-time member keeps waiting for a peer that is known to have more records, even while that peer is offline.
    if (!isReturningMember && this.#hasUnfetchedOfflineSource()) return false;

    const hasFetchedAllOnlinePeers = fetchedPeers.length === onlinePeers.length;
    if (hasFetchedAllOnlinePeers && !this.#isAnyNodeOffline(onlinePeers))
      return step.now - this.#lastOldRecordAt >= QUIET_PERIOD_MS.allOnline;

    // Records may fail to arrive only because every sync session fails or is slow. A quiet period then proves nothing.
    if (fetchedPeers.length === 0 && onlinePeers.every((peer) => peer.hasUnfinishedSession)) return false;

    const quietPeriodMs =
      hasFetchedAllOnlinePeers && isReturningMember
        ? QUIET_PERIOD_MS.returningMember
        : QUIET_PERIOD_MS.uncertain;
    const quietSince = Math.max(this.#lastOldRecordAt, this.#lastAloneAt);
    return step.now - quietSince >= step.scaleByLoad(quietPeriodMs);
  }

  /** Whether this node or any online peer knows of a node that is offline. */
  #isAnyNodeOffline(onlinePeers: readonly PeerSyncState[]): boolean {
    if (this.#isWaitingForOfflineNode) return true;
    return onlinePeers.some(({ id }) => this.#sources.get(id)?.isWaitingForOfflineNode);
  }

  /**
   * Checks whether this node has fetched everything that the peer had at some moment since this node's start. A
   * positive result is remembered.
   */
  #checkIsFetched(peer: PeerSyncState): boolean {
    const source = this.#sources.get(peer.id);
    // Without a beacon from the peer, only equal Merkle roots can show that nothing is left to fetch.
    if (source === undefined) return peer.root === this.#dependencies.replica.getRoot();

    if (!source.isFetched) source.isFetched = source.progress.findFetchedVector(peer) !== null;
    return source.isFetched;
  }

  /** Whether a peer with more records than this node went offline before this node had fetched them. */
  #hasUnfetchedOfflineSource(): boolean {
    const { replica, wasSeenRecently } = this.#dependencies;
    for (const [id, source] of this.#sources) {
      const hasUnfetchedRecords =
        !source.isFetched && source.progress.peerRecordCount > replica.countRecords();
      if (hasUnfetchedRecords && !wasSeenRecently(id)) return true;
    }
    return false;
  }
}
