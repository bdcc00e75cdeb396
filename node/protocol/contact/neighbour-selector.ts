/**
 * Which members this node watches: its neighbours, and whose turn it is among the others.
 *
 * The rings choose neighbours from all known members, so that a partition and its heal are noticed, and again from
 * those that are not dead, so that the rest stays connected. Two more kinds of members are neighbours temporarily:
 * those that watch us (views can differ briefly), and those that owe us an answer. The detector stores the result
 * (`isWatched`), because it uses shorter timeouts for neighbours.
 *
 * A node with a zone prefers neighbours in it (bridges.ts). Now and then it also watches a member of another zone whose
 * root differs, so that the zones stay in sync even if all bridges fail.
 *
 * In a large cluster the active view is what the rings chose (view.ts), and passive members are visited in the same
 * way.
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
  readonly detector: FailureDetector;
  readonly view: Pick<PartialView, 'active' | 'isPassive'>;
  readonly zoneOf: (id: NodeId) => string | null;
  readonly root: () => Digest;
}

/** Chooses the members that get every heartbeat, and takes the others in turn. */
export class NeighbourSelector {
  readonly #modules: NeighbourSelectorModules;
  readonly #options: ContactOptions;
  readonly #places: Places;
  #isStale = true;
  #nonNeighbours: readonly NodeId[] = [];
  #turn = 0;
  #visitedAt = -Infinity;

  constructor(modules: NeighbourSelectorModules, options: ContactOptions) {
    this.#modules = modules;
    this.#options = options;
    this.#places = placesOf(modules.self);
  }

  meet(id: NodeId): void {
    const { peers, view, detector } = this.#modules;
    const peer = peers.get(id);
    if (peer === undefined) return;
    peer.isChosen = !view.isPassive(id);
    detector.setWatched(id, peer.isChosen);
    this.#isStale = true;
  }

  /** A member left, or its link, health or zone changed: neighbours are recomputed by the next `look`. */
  invalidate(): void {
    this.#isStale = true;
  }

  /** Watches a member for a while, because its health is in doubt. */
  doubt(id: NodeId): void {
    const member = this.#modules.peers.get(id);
    const { doubtBeats, beatMs } = this.#options;
    if (member !== undefined) member.doubtedUntil = this.#modules.step.now + doubtBeats * beatMs;
  }

  /** The member reports that it watches us. */
  answerTo(id: NodeId): void {
    const member = this.#modules.peers.get(id);
    const { watchingBeats, restBeatMs } = this.#options;
    if (member !== undefined) member.watchesUntil = this.#modules.step.now + watchingBeats * restBeatMs;
  }

  /** The member reported its root. */
  onRoot(id: NodeId, theirs: Digest): void {
    const member = this.#modules.peers.get(id);
    const isFar = this.isFar(id) || this.#modules.view.isPassive(id);
    if (member !== undefined) member.isFarAndUnlike = isFar && theirs !== this.#modules.root();
  }

  /** Whether this is a passive member in brief contact. This node does not track its health. */
  isGuest(id: NodeId): boolean {
    return this.#modules.view.isPassive(id) && !this.#modules.detector.isWatched(id);
  }

  /** This node has a zone, and that member is not in it. */
  isFar(id: NodeId): boolean {
    const { self, zoneOf } = this.#modules;
    const own = zoneOf(self);
    return own !== null && zoneOf(id) !== own;
  }

  /** Whether we want to hear from this member as often as it hears from us. */
  isWatching(id: NodeId): boolean {
    const member = this.#modules.peers.get(id);
    return member !== undefined && (member.isChosen || this.#modules.step.now < member.doubtedUntil);
  }

  /** @returns members that became neighbours, or ceased to be */
  look(): readonly NodeId[] {
    const { detector, step, view } = this.#modules;
    if (this.#isStale) this.#choose([...this.#modules.peers.all()]);
    else if (view.active === null && this.#modules.peers.size <= EVERYBODY_MAX) return [];
    this.#visit();
    const changed: NodeId[] = [];
    for (const { id, isChosen, watchesUntil, doubtedUntil } of this.#modules.peers.all()) {
      const isNeighbour = isChosen || step.now < watchesUntil || step.now < doubtedUntil;
      if (isNeighbour === detector.isWatched(id)) continue;
      detector.setWatched(id, isNeighbour);
      changed.push(id);
    }
    if (this.#isStale || changed.length > 0)
      this.#nonNeighbours = [...this.#modules.peers.ids()].filter((id) => !detector.isWatched(id));
    this.#isStale = false;
    return changed;
  }

  /** Known members that are not neighbours. */
  get nonNeighbourCount(): number {
    return this.#nonNeighbours.length;
  }

  /** The next non-neighbour, in round-robin order, that has a P2P link. */
  nextNonNeighbour(): NodeId | null {
    for (let tries = this.#nonNeighbours.length; tries > 0; tries -= 1) {
      this.#turn = (this.#turn + 1) % this.#nonNeighbours.length;
      const id = this.#nonNeighbours[this.#turn];
      if (id !== undefined && this.#modules.peers.isUp(id, 'p2p')) return id;
    }
    return null;
  }

  /** The least recently visited member goes first, so a liar cannot take all visits. */
  #visit(): void {
    const { self, zoneOf, step, view } = this.#modules;
    if (
      (zoneOf(self) === null && view.active === null) ||
      step.now - this.#visitedAt < this.#options.visitEveryMs
    )
      return;
    let next: Peer | null = null;
    for (const member of this.#modules.peers.all()) {
      const isDue = member.isFarAndUnlike && !member.isChosen && this.#isPresent(member.id);
      if (isDue && (next === null || member.visitedAt < next.visitedAt)) next = member;
    }
    if (next === null) return;
    this.#visitedAt = step.now;
    next.visitedAt = step.now;
    next.isFarAndUnlike = false;
    this.doubt(next.id);
  }

  #choose(members: readonly Peer[]): void {
    const chosen = this.#modules.view.active ?? this.#amongAll(members);
    for (const member of members) member.isChosen = chosen.has(member.id);
  }

  #amongAll(members: readonly Peer[]): ReadonlySet<NodeId> {
    const { self: id, zoneOf } = this.#modules;
    const self = { id, places: this.#places, zone: zoneOf(id) };
    const others = members.map((member) => ({
      id: member.id,
      places: member.places,
      zone: zoneOf(member.id),
    }));
    const present = others.filter((other) => this.#isPresent(other.id));
    return new Set([...zonedNeighboursOf(self, others), ...zonedNeighboursOf(self, present)]);
  }

  /** Not known to be dead on both lungs. */
  #isPresent(id: NodeId): boolean {
    const { peers, detector } = this.#modules;
    return (['p2p', 'http'] as const).some(
      (lung) => peers.isUp(id, lung) && detector.health(id, lung).state !== 'dead',
    );
  }
}
