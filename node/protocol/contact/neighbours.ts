/**
 * Chooses the members that a node watches: all others in a cluster of nine or fewer, and at most six in a larger one,
 * so that the cost of an idle node does not grow with the cluster.
 *
 * All members are placed on three rings, in an order that follows from their names and differs from ring to ring. A
 * node's neighbours are those before and after it on each ring. So watching is mutual, each ring alone connects
 * everybody, and the three together are an expander: cutting off any group of members cuts many of these pairs, and
 * news crosses the cluster in O(log n) hops. A member that comes or goes changes six pairs.
 *
 * @see Suresh et al.: Stable and Consistent Membership at Scale with Rapid, USENIX ATC 2018, section 4.1
 */
import type { NodeId } from '../ids.ts';
import { EVERYBODY_MAX, RINGS } from './options.ts';

/** Neighbours in a larger cluster. */
export const NEIGHBOURS_MAX = 2 * RINGS;

/** A member's position on each ring, from 0 to below 2^32. */
export type Places = readonly number[];

/** A member, or a zone (bridges.ts). */
export interface Placed<Id extends string = NodeId> {
  readonly id: Id;
  readonly places: Places;
}

/** The ring positions of a member or zone, derived from its name. */
export function placesOf(id: string): Places {
  return Array.from({ length: RINGS }, (_, ring) => hashOf(id, ring));
}

/** @param others without this node itself */
export function neighboursOf<Id extends string>(
  self: Places,
  others: readonly Placed<Id>[],
): ReadonlySet<Id> {
  if (others.length <= EVERYBODY_MAX) return new Set(others.map(({ id }) => id));
  const chosen = new Set<Id>();
  self.forEach((own, ring) => {
    for (const direction of [1, -1]) chosen.add(nearest(others, (place) => direction * (place - own), ring));
  });
  return chosen;
}

/** The member behind this node on one ring. @param others at least one */
export function behind(self: Places, others: readonly Placed[], ring: number): NodeId {
  return nearest(others, (place) => (self[ring] ?? 0) - place, ring);
}

function nearest<Id extends string>(
  others: readonly Placed<Id>[],
  ahead: (place: number) => number,
  ring: number,
): Id {
  const [first] = others;
  if (first === undefined) throw new RangeError('nobody is on the ring');
  let best = first.id;
  let least = CIRCUMFERENCE;
  for (const { id, places } of others) {
    const distance = (ahead(places[ring] ?? 0) + CIRCUMFERENCE) % CIRCUMFERENCE;
    if (distance > least || (distance === least && id >= best)) continue;
    best = id;
    least = distance;
  }
  return best;
}

const CIRCUMFERENCE = 2 ** 32;

/**
 * FNV-1a over the ring's number and the name, then murmur3's finalizer, which spreads the last characters over all
 * bits.
 */
function hashOf(id: string, ring: number): number {
  let hash = Math.imul(0x811c_9dc5 ^ ring, 0x0100_0193);
  for (let i = 0; i < id.length; i += 1) hash = Math.imul(hash ^ id.charCodeAt(i), 0x0100_0193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
