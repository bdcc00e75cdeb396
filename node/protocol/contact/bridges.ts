/**
 * Selects the neighbours (the closely monitored peers) of a node that is in a zone, which is a site or rack that may
 * fail as a whole. Most neighbours are in the node's own zone, and a few are in other zones (ADR 58).
 *
 * Within a zone, each member has a position on three hash rings, and its neighbours are the members next to it on each
 * ring (neighbours.ts). The same rings, applied to the names of the zones, decide which zones are adjacent. Two
 * adjacent zones are connected by two bridges. A bridge is a pair of neighbours with one member in each zone.
 *
 * As a result, the members of each zone are connected, and so are the zones. All nodes that know the same members
 * select the same bridges. The members that have no zone are treated as one additional zone.
 */
import type { NodeId } from '../ids.ts';
import { BRIDGES_PER_ZONE_PAIR, MAX_PEERS_FOR_FULL_MONITORING } from './options.ts';
import { selectRingNeighbours, computeRingPositions, type RingParticipant } from './neighbours.ts';

export interface ZonedRingParticipant extends RingParticipant {
  /** The member's zone, or null if it has none. */
  readonly zone: string | null;
}

/** The group name for members without a zone. No real zone has an empty name. */
const NO_ZONE = '';

/**
 * Selects the neighbours of a node. Zones are ignored if the node has no zone, or if the cluster is so small that all
 * peers are neighbours.
 *
 * @param candidates The possible neighbours, without the node itself.
 */
export function selectZoneAwareNeighbours(
  self: ZonedRingParticipant,
  candidates: readonly ZonedRingParticipant[],
): ReadonlySet<NodeId> {
  const ownZone = self.zone;
  if (ownZone === null || candidates.length <= MAX_PEERS_FOR_FULL_MONITORING)
    return selectRingNeighbours(self.ringPositions, candidates);

  const candidatesByZone = Map.groupBy(candidates, ({ zone }) => zone ?? NO_ZONE);
  const sameZoneCandidates = candidatesByZone.get(ownZone) ?? [];
  const neighbours = new Set(selectRingNeighbours(self.ringPositions, sameZoneCandidates));

  const otherZoneNames = [...candidatesByZone.keys()].filter((zone) => zone !== ownZone);
  const otherZones = otherZoneNames.map((zone) => ({ id: zone, ringPositions: computeRingPositions(zone) }));
  const adjacentZones = selectRingNeighbours(computeRingPositions(ownZone), otherZones);

  for (const adjacentZone of adjacentZones) {
    const pairHash = hashZonePair(ownZone, adjacentZone);
    const localEnds = selectBridgeEnds([self, ...sameZoneCandidates], pairHash);
    const remoteEnds = selectBridgeEnds(candidatesByZone.get(adjacentZone) ?? [], pairHash);

    // The two ends of a bridge have the same index. This node gains a neighbour for each bridge that ends at it.
    for (const [bridgeIndex, localEnd] of localEnds.entries()) {
      const remoteEnd = remoteEnds[bridgeIndex];
      if (localEnd === self.id && remoteEnd !== undefined) neighbours.add(remoteEnd);
    }
  }
  return neighbours;
}

/** Computes a 32-bit hash of two zone names that does not depend on their order. */
function hashZonePair(firstZone: string, secondZone: string): number {
  const pairName = [firstZone, secondZone].sort().join(' ');
  // A ring position is a hash of the name, so the first position serves as the hash.
  return computeRingPositions(pairName)[0] ?? 0;
}

/**
 * Selects the member of one zone at which each bridge ends. A zone with one member uses it for both bridges. The
 * entries are undefined only if the zone has no members.
 *
 * @param pairHash The hash of the two connected zones. The members nearest to this hash are selected, so that different
 *   pairs of zones use different members. The distance is the XOR of the hash and a member's first ring position.
 */
function selectBridgeEnds(
  zoneMembers: readonly RingParticipant[],
  pairHash: number,
): readonly (NodeId | undefined)[] {
  const computeDistance = (member: RingParticipant): number => {
    const position = member.ringPositions[0] ?? 0;
    // `>>> 0` turns the signed result of XOR into an unsigned number.
    return (position ^ pairHash) >>> 0;
  };
  const nearestFirst = zoneMembers.toSorted((a, b) => {
    const difference = computeDistance(a) - computeDistance(b);
    if (difference !== 0) return difference;
    return a.id < b.id ? -1 : 1;
  });

  return Array.from(
    { length: BRIDGES_PER_ZONE_PAIR },
    (_, bridgeIndex) => nearestFirst[bridgeIndex % nearestFirst.length]?.id,
  );
}
