/**
 * Decides which peers are this node's neighbours. A neighbour gets every heartbeat and has short timeouts in the
 * failure detector. The other peers get heartbeats in rotation. contact.ts uses this class.
 *
 * The regular neighbours depend on the size of the cluster:
 * - In a small cluster, they are the peers next to this node on several hash rings (neighbours.ts). A node that has a
 *   zone (a site or rack) prefers neighbours in that zone.
 * - In a large cluster, a node links with only a few members, called its active view (view.ts). These members are its
 *   regular neighbours. All other members are called passive.
 *
 * Three kinds of peers are neighbours temporarily:
 * - A peer that treats this node as its neighbour, and therefore monitors it.
 * - A peer that has failed to respond to a request.
 * - A peer whose state differs from this node's, if the peer is passive or in another zone. These occasional "spot
 *   checks" keep the cluster in sync even if all regular links between its parts fail.
 */
import type { Digest, NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import { selectZoneAwareNeighbours } from './bridges.ts';
import type { FailureDetector } from './detector.ts';
import { MAX_PEERS_FOR_FULL_MONITORING, type ContactOptions } from './options.ts';
import type { Peer, PeerTable } from './peers.ts';
import { computeRingPositions, type RingPositions } from './neighbours.ts';
import type { PartialView } from './view.ts';

export interface NeighbourSelectorDependencies {
  readonly self: NodeId;
  /** Supplies the current time. */
  readonly step: Step;
  readonly peers: PeerTable;
  /** The detector stores which peers are neighbours, because its timeouts depend on that. */
  readonly detector: FailureDetector;
  /** `activeMembers` is the active view, or null if the cluster is small. */
  readonly view: Pick<PartialView, 'activeMembers' | 'isPassive'>;
  /** Returns the zone of a node, or null if none is known. */
  readonly findZone: (id: NodeId) => string | null;
  /** Returns the Merkle root of this node's state. */
  readonly getRoot: () => Digest;
}

/** Selects the peers that get every heartbeat, and rotates through the other peers. */
export class NeighbourSelector {
  readonly #dependencies: NeighbourSelectorDependencies;
  readonly #options: ContactOptions;
  readonly #ownRingPositions: RingPositions;
  /** Whether the regular neighbours must be selected again. */
  #isSelectionStale = true;
  #nonNeighbours: readonly NodeId[] = [];
  /** The index of the non-neighbour that had the latest turn in the rotation. */
  #rotationIndex = 0;
  #lastSpotCheckAt = -Infinity;

  constructor(dependencies: NeighbourSelectorDependencies, options: ContactOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#ownRingPositions = computeRingPositions(dependencies.self);
  }

  /** Treats a new peer as a neighbour until the next selection, unless it is a passive member. */
  addPeer(id: NodeId): void {
    const { peers, view, detector } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined) return;

    peer.isRegularNeighbour = !view.isPassive(id);
    detector.setNeighbour(id, peer.isRegularNeighbour);
    this.#isSelectionStale = true;
  }

  /** Makes `updateNeighbours` select again, because a peer has left or its link, health or zone has changed. */
  invalidate(): void {
    this.#isSelectionStale = true;
  }

  /** Makes the peer a neighbour for a while, for example because its health is uncertain. */
  monitorTemporarily(id: NodeId): void {
    const { peers, step } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined) return;

    const { temporaryMonitoringHeartbeats, beatMs: heartbeatIntervalMs } = this.#options;
    peer.monitoredUntil = step.now + temporaryMonitoringHeartbeats * heartbeatIntervalMs;
  }

  /** Makes the peer a neighbour for a while, because the peer has reported that it monitors this node. */
  monitorInReturn(id: NodeId): void {
    const { peers, step } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined) return;

    const { mutualMonitoringHeartbeats, idleHeartbeatMs } = this.#options;
    peer.monitorsThisNodeUntil = step.now + mutualMonitoringHeartbeats * idleHeartbeatMs;
  }

  /** Decides from the Merkle root that the peer has reported whether the peer needs a spot check. */
  handleReportedRoot(id: NodeId, peerRoot: Digest): void {
    const { peers, view, getRoot } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined) return;

    const isEligibleForSpotCheck = this.isInOtherZone(id) || view.isPassive(id);
    peer.needsSpotCheck = isEligibleForSpotCheck && peerRoot !== getRoot();
  }

  /** Returns whether the peer is a passive member that is only briefly in contact, and whose health is not tracked. */
  isTemporaryContact(id: NodeId): boolean {
    const { view, detector } = this.#dependencies;
    return view.isPassive(id) && !detector.isNeighbour(id);
  }

  /** Returns whether this node has a zone, and the given member is not in that zone. */
  isInOtherZone(id: NodeId): boolean {
    const { self, findZone } = this.#dependencies;
    const ownZone = findZone(self);
    return ownZone !== null && findZone(id) !== ownZone;
  }

  /**
   * Returns whether this node wants to get each of the peer's heartbeats. This is false if the peer is a neighbour only
   * because the peer monitors this node.
   */
  wantsHeartbeatsFrom(id: NodeId): boolean {
    const { peers, step } = this.#dependencies;
    const peer = peers.get(id);
    return peer !== undefined && (peer.isRegularNeighbour || step.now < peer.monitoredUntil);
  }

  /**
   * Updates the regular and temporary neighbours, and passes the result to the failure detector.
   *
   * @returns The peers that have become neighbours or have stopped being neighbours.
   */
  updateNeighbours(): readonly NodeId[] {
    const { peers, detector, step, view } = this.#dependencies;
    const isEveryPeerNeighbour = view.activeMembers === null && peers.size <= MAX_PEERS_FOR_FULL_MONITORING;
    if (isEveryPeerNeighbour && !this.#isSelectionStale) return [];

    if (this.#isSelectionStale) this.#selectRegularNeighbours();
    this.#startSpotCheckIfDue();

    const changedPeers: NodeId[] = [];
    for (const peer of peers.listPeers()) {
      const isTemporaryNeighbour = step.now < peer.monitorsThisNodeUntil || step.now < peer.monitoredUntil;
      const shouldBeNeighbour = peer.isRegularNeighbour || isTemporaryNeighbour;
      if (shouldBeNeighbour === detector.isNeighbour(peer.id)) continue;

      detector.setNeighbour(peer.id, shouldBeNeighbour);
      changedPeers.push(peer.id);
    }

    if (this.#isSelectionStale || changedPeers.length > 0) {
      this.#nonNeighbours = [...peers.listIds()].filter((id) => !detector.isNeighbour(id));
    }
    this.#isSelectionStale = false;
    return changedPeers;
  }

  get nonNeighbourCount(): number {
    return this.#nonNeighbours.length;
  }

  /** Advances the rotation to the next non-neighbour that has a P2P link. Returns that peer, or null if none has. */
  pickNextNonNeighbour(): NodeId | null {
    const candidateCount = this.#nonNeighbours.length;
    for (let attempt = 0; attempt < candidateCount; attempt += 1) {
      this.#rotationIndex = (this.#rotationIndex + 1) % candidateCount;
      const id = this.#nonNeighbours[this.#rotationIndex];
      if (id !== undefined && this.#dependencies.peers.isUp(id, 'p2p')) return id;
    }
    return null;
  }

  #startSpotCheckIfDue(): void {
    const { self, findZone, step, view } = this.#dependencies;
    const usesSpotChecks = findZone(self) !== null || view.activeMembers !== null;
    if (!usesSpotChecks) return;
    if (step.now - this.#lastSpotCheckAt < this.#options.spotCheckIntervalMs) return;

    const target = this.#findSpotCheckTarget();
    if (target === null) return;

    this.#lastSpotCheckAt = step.now;
    target.lastSpotCheckAt = step.now;
    target.needsSpotCheck = false;
    this.monitorTemporarily(target.id);
  }

  /** Prefers the peer whose last spot check is oldest, so that a malicious member cannot attract all spot checks. */
  #findSpotCheckTarget(): Peer | null {
    let target: Peer | null = null;
    for (const peer of this.#dependencies.peers.listPeers()) {
      const isCandidate = peer.needsSpotCheck && !peer.isRegularNeighbour && this.#hasUsableLink(peer.id);
      if (!isCandidate) continue;
      if (target === null || peer.lastSpotCheckAt < target.lastSpotCheckAt) target = peer;
    }
    return target;
  }

  #selectRegularNeighbours(): void {
    const { peers, view } = this.#dependencies;
    const allPeers = [...peers.listPeers()];
    const selectedIds = view.activeMembers ?? this.#selectFromRings(allPeers);
    for (const peer of allPeers) peer.isRegularNeighbour = selectedIds.has(peer.id);
  }

  #selectFromRings(allPeers: readonly Peer[]): ReadonlySet<NodeId> {
    const { self, findZone } = this.#dependencies;
    const thisNode = { id: self, ringPositions: this.#ownRingPositions, zone: findZone(self) };
    const candidates = allPeers.map((peer) => ({
      id: peer.id,
      ringPositions: peer.ringPositions,
      zone: findZone(peer.id),
    }));
    const reachableCandidates = candidates.filter((candidate) => this.#hasUsableLink(candidate.id));

    // Neighbours among all peers, even unreachable ones, reveal when a network partition starts and ends. Neighbours
    // among the reachable peers keep the remaining nodes connected.
    const neighboursAmongAll = selectZoneAwareNeighbours(thisNode, candidates);
    const neighboursAmongReachable = selectZoneAwareNeighbours(thisNode, reachableCandidates);
    return new Set([...neighboursAmongAll, ...neighboursAmongReachable]);
  }

  /** Returns whether the peer's P2P link or HTTP link is up and not known to be dead. */
  #hasUsableLink(id: NodeId): boolean {
    const { peers, detector } = this.#dependencies;
    return (['p2p', 'http'] as const).some(
      (transport) => peers.isUp(id, transport) && detector.getLinkHealth(id, transport).state !== 'dead',
    );
  }
}
