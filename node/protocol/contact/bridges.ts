/**
 * Chooses the neighbours of a node that has a zone: most in its own zone, and a few in others (ADR 58).
 *
 * Within a zone, the rings of neighbours.ts choose the neighbours. The same rings, applied to zone names, decide which
 * zones are neighbours. Between two such zones, two pairs of members watch each other: the bridges. So every zone is
 * connected, the zones are connected, and all who know the same members choose the same pairs. Members without a zone
 * count as one extra zone.
 */
import type { NodeId } from '../ids.ts';
import { BRIDGES, EVERYBODY_MAX } from './options.ts';
import { neighboursOf, placesOf, type Placed } from './neighbours.ts';

export interface Zoned extends Placed {
  readonly zone: string | null;
}

/** No zone has this name. */
const NO_ZONE = '';

/** @param others without this node itself */
export function zonedNeighboursOf(self: Zoned, others: readonly Zoned[]): ReadonlySet<NodeId> {
  const own = self.zone;
  if (own === null || others.length <= EVERYBODY_MAX) return neighboursOf(self.places, others);
  const byZone = Map.groupBy(others, ({ zone }) => zone ?? NO_ZONE);
  const near = byZone.get(own) ?? [];
  byZone.delete(own);
  const chosen = new Set(neighboursOf(self.places, near));
  const zones = Array.from(byZone.keys(), (id) => ({ id, places: placesOf(id) }));
  for (const zone of neighboursOf(placesOf(own), zones)) {
    const [place = 0] = placesOf([own, zone].sort().join(' '));
    const theirs = endsOf(byZone.get(zone) ?? [], place);
    for (const [bridge, end] of endsOf([self, ...near], place).entries())
      if (end === self.id && theirs[bridge] !== undefined) chosen.add(theirs[bridge]);
  }
  return chosen;
}

/**
 * The end of each bridge in one zone. A zone with too few members uses one twice.
 *
 * @param place ring position of the pair of zones, so that each pair gets different members as bridges
 */
function endsOf(members: readonly Placed[], place: number): readonly (NodeId | undefined)[] {
  const distance = ({ places: [first = 0] }: Placed): number => (first ^ place) >>> 0;
  const nearest = members.toSorted((a, b) => distance(a) - distance(b) || (a.id < b.id ? -1 : 1));
  return Array.from({ length: BRIDGES }, (_, bridge) => nearest[bridge % nearest.length]?.id);
}
