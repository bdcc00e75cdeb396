/**
 * Decides which peers are this node's neighbours. A neighbour gets every heartbeat and has short timeouts in the
 * failure detector. The other peers get heartbeats in rotation. contact.ts uses this class.
 *
 * The hash rings of neighbours.ts select the regular neighbours twice. They first select from all known peers, so that
 * the start and the end of a network partition are noticed. They then select from the peers that are not dead, so that
 * the remaining nodes stay connected. A node that has a zone (a site or rack) prefers neighbours in that zone
 * (bridges.ts). In a large cluster, the regular neighbours are the active view, which view.ts selects with the same
 * rings. The members outside that view are called passive.
 *
 * Three kinds of peers are neighbours temporarily:
 * - A peer that monitors this node. Two nodes may briefly select different neighbours.
 * - A peer that has failed to respond to a request.
 * - A passive member or a member of another zone whose state differs from this node's. These occasional "spot checks"
 *   keep the cluster in sync even if all regular links between its parts fail.
 */
import type { Digest, NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import { zonedNeighboursOf } from './bridges.ts';
import type { FailureDetector } from './detector.ts';
import { EVERYBODY_MAX, type ContactOptions } from './options.ts';
import type { Peer, Peers } from './peers.ts';
import { placesOf, type Places } from './neighbours.ts';
import type { PartialView } from './view.ts';

export interface NeighbourSelectorModules {
  readonly self: NodeId;
  readonly step: Step;
  readonly peers: Peers;
  /** The detector stores which peers are neighbours, because its timeouts depend on that. */
  readonly detector: FailureDetector;
  readonly view: Pick<PartialView, 'active' | 'isPassive'>;
  /** Returns the zone of a node, or null if none is known. */
  readonly zoneOf: (id: NodeId) => string | null;
  /** Returns the Merkle root of this node's state. */
  readonly root: () => Digest;
}

/** Selects the peers that get every heartbeat, and rotates through the other peers. */
export class NeighbourSelector {
  readonly #dependencies: NeighbourSelectorModules;
  readonly #options: ContactOptions;
  readonly #ownRingPositions: Places;
  /** Whether the regular neighbours must be selected again. */
  #isSelectionStale = true;
  #nonNeighbours: readonly NodeId[] = [];
  /** The index of the non-neighbour that had the latest turn in the rotation. */
  #rotationIndex = 0;
  #lastSpotCheckAt = -Infinity;

  constructor(dependencies: NeighbourSelectorModules, options: ContactOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#ownRingPositions = placesOf(dependencies.self);
  }

  /** Treats a new peer as a neighbour until the next selection, unless it is a passive member. */
  meet(id: NodeId): void {
    const { peers, view, detector } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined) return;

    peer.isChosen = !view.isPassive(id);
    detector.setWatched(id, peer.isChosen);
    this.#isSelectionStale = true;
  }

  /** Makes `updateNeighbours` select again, because a peer has left or its link, health or zone has changed. */
  invalidate(): void {
    this.#isSelectionStale = true;
  }

  /** Makes the peer a neighbour for a while, for example because its health is uncertain. */
  doubt(id: NodeId): void {
    const { peers, step } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined) return;

    const { doubtBeats, beatMs } = this.#options;
    peer.doubtedUntil = step.now + doubtBeats * beatMs;
  }

  /** Makes the peer a neighbour for a while, because the peer has reported that it monitors this node. */
  answerTo(id: NodeId): void {
    const { peers, step } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined) return;

    const { watchingBeats, restBeatMs } = this.#options;
    peer.watchesUntil = step.now + watchingBeats * restBeatMs;
  }

  /** Decides from the Merkle root that the peer has reported whether the peer needs a spot check. */
  onRoot(id: NodeId, peerRoot: Digest): void {
    const { peers, view, root } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined) return;

    const isEligibleForSpotCheck = this.isFar(id) || view.isPassive(id);
    peer.isFarAndUnlike = isEligibleForSpotCheck && peerRoot !== root();
  }

  /** Returns whether the peer is a passive member that is only briefly in contact, and whose health is not tracked. */
  isGuest(id: NodeId): boolean {
    const { view, detector } = this.#dependencies;
    return view.isPassive(id) && !detector.isWatched(id);
  }

  /** Returns whether this node has a zone, and the given member is not in that zone. */
  isFar(id: NodeId): boolean {
    const { self, zoneOf } = this.#dependencies;
    const ownZone = zoneOf(self);
    return ownZone !== null && zoneOf(id) !== ownZone;
  }

  /**
   * Returns whether this node wants to get each of the peer's heartbeats. This is false if the peer is a neighbour only
   * because the peer monitors this node.
   */
  isWatching(id: NodeId): boolean {
    const { peers, step } = this.#dependencies;
    const peer = peers.get(id);
    return peer !== undefined && (peer.isChosen || step.now < peer.doubtedUntil);
  }

  /**
   * Updates the regular and temporary neighbours, and passes the result to the failure detector.
   *
   * @returns The peers that have become neighbours or have stopped being neighbours.
   */
  look(): readonly NodeId[] {
    const { peers, detector, step, view } = this.#dependencies;
    const isEveryPeerNeighbour = view.active === null && peers.size <= EVERYBODY_MAX;
    if (isEveryPeerNeighbour && !this.#isSelectionStale) return [];

    if (this.#isSelectionStale) this.#selectRegularNeighbours();
    this.#startSpotCheckIfDue();

    const changedPeers: NodeId[] = [];
    for (const peer of peers.all()) {
      const isTemporaryNeighbour = step.now < peer.watchesUntil || step.now < peer.doubtedUntil;
      const shouldBeNeighbour = peer.isChosen || isTemporaryNeighbour;
      if (shouldBeNeighbour === detector.isWatched(peer.id)) continue;

      detector.setWatched(peer.id, shouldBeNeighbour);
      changedPeers.push(peer.id);
    }

    if (this.#isSelectionStale || changedPeers.length > 0) {
      this.#nonNeighbours = [...peers.ids()].filter((id) => !detector.isWatched(id));
    }
    this.#isSelectionStale = false;
    return changedPeers;
  }

  get nonNeighbourCount(): number {
    return this.#nonNeighbours.length;
  }

  /** Advances the rotation to the next non-neighbour that has a P2P link. Returns that peer, or null if none has. */
  nextNonNeighbour(): NodeId | null {
    const candidateCount = this.#nonNeighbours.length;
    for (let attempt = 0; attempt < candidateCount; attempt += 1) {
      this.#rotationIndex = (this.#rotationIndex + 1) % candidateCount;
      const id = this.#nonNeighbours[this.#rotationIndex];
      if (id !== undefined && this.#dependencies.peers.isUp(id, 'p2p')) return id;
    }
    return null;
  }

  #startSpotCheckIfDue(): void {
    const { self, zoneOf, step, view } = this.#dependencies;
    const usesSpotChecks = zoneOf(self) !== null || view.active !== null;
    if (!usesSpotChecks) return;
    if (step.now - this.#lastSpotCheckAt < this.#options.visitEveryMs) return;

    const target = this.#findSpotCheckTarget();
    if (target === null) return;

    this.#lastSpotCheckAt = step.now;
    target.visitedAt = step.now;
    target.isFarAndUnlike = false;
    this.doubt(target.id);
  }

  /** Prefers the peer whose last spot check is oldest, so that a malicious member cannot attract all spot checks. */
  #findSpotCheckTarget(): Peer | null {
    let target: Peer | null = null;
    for (const peer of this.#dependencies.peers.all()) {
      const isCandidate = peer.isFarAndUnlike && !peer.isChosen && this.#hasUsableLink(peer.id);
      if (!isCandidate) continue;
      if (target === null || peer.visitedAt < target.visitedAt) target = peer;
    }
    return target;
  }

  #selectRegularNeighbours(): void {
    const { peers, view } = this.#dependencies;
    const allPeers = [...peers.all()];
    const selectedIds = view.active ?? this.#selectFromRings(allPeers);
    for (const peer of allPeers) peer.isChosen = selectedIds.has(peer.id);
  }

  #selectFromRings(allPeers: readonly Peer[]): ReadonlySet<NodeId> {
    const { self, zoneOf } = this.#dependencies;
    const thisNode = { id: self, places: this.#ownRingPositions, zone: zoneOf(self) };
    const candidates = allPeers.map((peer) => ({ id: peer.id, places: peer.places, zone: zoneOf(peer.id) }));
    const reachableCandidates = candidates.filter((candidate) => this.#hasUsableLink(candidate.id));

    const neighboursAmongAll = zonedNeighboursOf(thisNode, candidates);
    const neighboursAmongReachable = zonedNeighboursOf(thisNode, reachableCandidates);
    return new Set([...neighboursAmongAll, ...neighboursAmongReachable]);
  }

  /** Returns whether the peer has a link on at least one transport that is not known to be dead. */
  #hasUsableLink(id: NodeId): boolean {
    const { peers, detector } = this.#dependencies;
    return (['p2p', 'http'] as const).some(
      (lung) => peers.isUp(id, lung) && detector.health(id, lung).state !== 'dead',
    );
  }
}
