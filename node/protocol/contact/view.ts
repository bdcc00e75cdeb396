/**
 * The active view: the few members with which a node of a large cluster keeps contact (ADR 67). All others are the
 * passive view. The node knows their names and perhaps their URLs, but it has no connection and no timer for them.
 *
 * The rings of neighbours.ts choose the active view, from up to three sets of members:
 *
 *   all members                   so that a dead neighbour is noticed when it returns
 *   those that are not down       so that the live members stay connected
 *   those with a known address    only while a living neighbour has none
 *
 * Gossip uses only some of these links. A node is fed by the member behind it on the first ring, so a message reaches
 * everybody. Every second node is also fed by the one behind it on the second ring, which makes the paths logarithmic.
 * The other links are lazy: they carry heartbeats, and anti-entropy when roots differ.
 *
 * @see Leitão, Pereira, Rodrigues: HyParView, DSN 2007, and Epidemic Broadcast Trees, SRDS 2007
 */
import type { NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import { zonedNeighboursOf, type Zoned } from './bridges.ts';
import type { ContactOptions } from './options.ts';
import type { Members } from './members.ts';
import { behind, placesOf, type Places } from './neighbours.ts';
import type { Reachability } from './reach.ts';

export interface ViewModules {
  readonly self: NodeId;
  readonly step: Step;
  readonly rng: () => number;
  readonly members: Members;
  readonly reach: Pick<Reachability, 'isLinked'>;
  readonly zoneOf: (id: NodeId) => string | null;
  readonly isOutsider: (id: NodeId) => boolean;
  /** this node or the rumours say that it is dead */
  readonly isSuspected: (id: NodeId) => boolean;
  readonly hasP2pLink: (id: NodeId) => boolean;
}

/** All times are ms, monotonic. */
export class PartialView {
  readonly #modules: ViewModules;
  readonly #options: ContactOptions;
  /** members whose URL the HTTP lung knows; it reports each of them once */
  readonly #urls = new Set<NodeId>();
  #places = new Map<NodeId, Places>();
  #active: ReadonlySet<NodeId> | null = null;
  /** the first one is behind this node on the first ring */
  #feeders: readonly NodeId[] = [];
  #isStale = true;
  #membersVersion = -1;
  /** since when a living neighbour has had no address; null: all have one */
  #lackingSince: number | null = null;
  #isFallingBack = false;
  /** since when no member has been down; null: one is down now */
  #wholeSince: number | null = null;
  #visitedAt = 0;

  constructor(modules: ViewModules, options: ContactOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  /** null: the cluster is small, and this node keeps contact with everybody */
  get active(): ReadonlySet<NodeId> | null {
    return this.#active;
  }

  isPassive(id: NodeId): boolean {
    return this.#active !== null && !this.#active.has(id);
  }

  get urls(): ReadonlySet<NodeId> {
    return this.#urls;
  }

  setUrl(id: NodeId, isKnown: boolean): void {
    if (isKnown) this.#urls.add(id);
    else this.#urls.delete(id);
    this.#isStale = true;
  }

  /** Whether enough members have answered to make the cluster large, while this node has no active view yet. */
  get isOutgrown(): boolean {
    return this.#active === null && this.#urls.size >= this.#options.fullMeshMax;
  }

  /** A P2P link, a zone or a suspicion has changed. */
  invalidate(): void {
    this.#isStale = true;
  }

  /** Whether the member is suspected or has announced its shutdown. */
  isDown(id: NodeId): boolean {
    return this.#modules.isSuspected(id) || this.#modules.members.hasStopped(id);
  }

  hasAddress(id: NodeId): boolean {
    return this.#urls.has(id) || this.#modules.hasP2pLink(id);
  }

  /** For how long no member has been down, in ms. */
  get wholeMs(): number {
    const { now } = this.#modules.step;
    return now - (this.#wholeSince ?? now);
  }

  /** Whether this member need not forward gossip to us. Without its first feeder, a node takes gossip from all. */
  isLazyWith(id: NodeId): boolean {
    const { self, reach, zoneOf } = this.#modules;
    const [first] = this.#feeders;
    if (first === undefined || !reach.isLinked(first)) return false;
    return !this.#feeders.includes(id) && zoneOf(id) === zoneOf(self);
  }

  /** Recomputes the view if anything has changed. @returns whether the active view changed */
  look(): boolean {
    const { step, members } = this.#modules;
    const lackingMs = step.now - (this.#lackingSince ?? step.now);
    const mustFallBack = lackingMs > step.scaledMs(this.#options.addressWaitMs);
    const isOld = members.version === this.#membersVersion && mustFallBack === this.#isFallingBack;
    if (isOld && !this.#isStale) return false;
    this.#isStale = false;
    this.#membersVersion = members.version;
    this.#isFallingBack = mustFallBack;
    const before = this.#active;
    const active = this.#choose();
    this.#active = active;
    if (before === null || active === null) return before !== active;
    return before.size !== active.size || [...before].some((id) => !active.has(id));
  }

  /**
   * A random passive member, if it is time to compare roots with one. This protects a node whose neighbours all lie.
   */
  nextVisit(): NodeId | null {
    const { step, rng, isOutsider } = this.#modules;
    if (this.#active === null || step.now - this.#visitedAt < this.#options.visitEveryMs) return null;
    this.#visitedAt = step.now;
    const id = [...this.#urls][Math.floor(rng() * this.#urls.size)];
    return id !== undefined && this.isPassive(id) && !isOutsider(id) ? id : null;
  }

  #choose(): ReadonlySet<NodeId> | null {
    const { self: id, step, members, zoneOf } = this.#modules;
    const all = this.#candidates();
    if (all === null) {
      this.#feeders = [];
      this.#lackingSince = null;
      return null;
    }
    const self = { id, places: placesOf(id), zone: zoneOf(id) };
    const living = all.filter((other) => !this.isDown(other.id));
    const nearest = zonedNeighboursOf(self, living);
    const isLacking = [...nearest].some((other) => !this.hasAddress(other));
    this.#lackingSince = isLacking ? (this.#lackingSince ?? step.now) : null;
    const isWhole = living.length === all.length && [...members.graced()].every((one) => members.counts(one));
    this.#wholeSince = isWhole ? (this.#wholeSince ?? step.now) : null;
    const usable = this.#isFallingBack ? living.filter((other) => this.hasAddress(other.id)) : living;
    this.#feeders = feedersOf(self, usable);
    return new Set([...zonedNeighboursOf(self, all), ...nearest, ...zonedNeighboursOf(self, usable)]);
  }

  /**
   * Members that count, and all nodes that have answered. Names that nobody has heard do not make a cluster large: a
   * liar can invent them.
   *
   * @returns null: the cluster is small
   */
  #candidates(): readonly Zoned[] | null {
    const { members, zoneOf, isOutsider } = this.#modules;
    const known = [...members.known()].filter(({ counts }) => counts);
    const urls = [...this.#urls].filter((id) => !isOutsider(id) && !members.hasStopped(id));
    const heard = new Set([...urls, ...known.flatMap(({ id, heardAtMs }) => (heardAtMs > 0 ? id : []))]);
    if (heard.size < this.#options.fullMeshMax) return null;
    const ids = [...new Set([...known.map(({ id }) => id), ...urls])];
    const all = ids.map((id) => ({ id, places: this.#places.get(id) ?? placesOf(id), zone: zoneOf(id) }));
    this.#places = new Map(all.map(({ id, places }) => [id, places]));
    return all;
  }
}

/** The members from which a node takes gossip. */
export function feedersOf(self: Zoned, others: readonly Zoned[]): readonly NodeId[] {
  const near = others.filter(({ zone }) => zone === self.zone);
  if (near.length === 0) return [];
  const rings = (self.places[2] ?? 0) % 2 === 0 ? [0] : [0, 1];
  return rings.map((ring) => behind(self.places, near, ring));
}
