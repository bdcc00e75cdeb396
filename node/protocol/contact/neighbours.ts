/**
 * Selects a node's neighbours, which are the peers that it monitors with every heartbeat. In a cluster of nine or fewer
 * nodes, all other nodes are neighbours. In a larger cluster, at most six are, so that the cost of an idle node does
 * not grow with the cluster.
 *
 * Every member has a position on each of three hash rings. The positions are derived from the member's id, and differ
 * from ring to ring. A node's neighbours are its predecessor and its successor on each ring. This has several benefits:
 * - Monitoring is mutual.
 * - Each ring alone connects all members.
 * - The three rings together form an expander graph. Separating any group of members from the rest breaks many
 *   neighbour pairs, and information crosses the cluster in O(log n) hops.
 * - A member that joins or leaves changes only six pairs.
 *
 * @see Suresh et al.: Stable and Consistent Membership at Scale with Rapid, USENIX ATC 2018, section 4.1
 */
import type { NodeId } from '../ids.ts';
import { MAX_PEERS_FOR_FULL_MONITORING, RING_COUNT } from './options.ts';

/** The maximum number of neighbours that the rings select in a larger cluster. */
export const MAX_RING_NEIGHBOURS = 2 * RING_COUNT;

/** The number of positions on a ring. */
const RING_SIZE = 2 ** 32;

const FORWARD = 1;
const BACKWARD = -1;
type Direction = typeof FORWARD | typeof BACKWARD;

const FNV_OFFSET_BASIS = 0x811c_9dc5;
const FNV_PRIME = 0x0100_0193;

/** A position on each ring. Each position is an integer from 0 to 2^32-1. */
export type RingPositions = readonly number[];

/**
 * Something that has positions on the rings. This is usually a member. bridges.ts also places whole zones (sites or
 * racks) on the rings.
 */
export interface RingParticipant<Id extends string = NodeId> {
  readonly id: Id;
  readonly ringPositions: RingPositions;
}

/** Computes the ring positions of a member or zone from its id. */
export function computeRingPositions(id: string): RingPositions {
  return Array.from({ length: RING_COUNT }, (_, ringIndex) => hashToRingPosition(id, ringIndex));
}

/**
 * Selects the neighbours of the node that has the given ring positions.
 *
 * @param candidates The possible neighbours, without the node itself.
 */
export function selectRingNeighbours<Id extends string>(
  ownPositions: RingPositions,
  candidates: readonly RingParticipant<Id>[],
): ReadonlySet<Id> {
  if (candidates.length <= MAX_PEERS_FOR_FULL_MONITORING) return new Set(candidates.map(({ id }) => id));

  const neighbours = new Set<Id>();
  for (const [ringIndex, ownPosition] of ownPositions.entries()) {
    neighbours.add(getNearest(candidates, ringIndex, ownPosition, FORWARD));
    neighbours.add(getNearest(candidates, ringIndex, ownPosition, BACKWARD));
  }
  return neighbours;
}

/**
 * Returns the member that precedes the node with the given positions on one ring.
 *
 * @param candidates The other members. The list must not be empty.
 */
export function getRingPredecessor(
  ownPositions: RingPositions,
  candidates: readonly RingParticipant[],
  ringIndex: number,
): NodeId {
  const ownPosition = ownPositions[ringIndex] ?? 0;
  return getNearest(candidates, ringIndex, ownPosition, BACKWARD);
}

/** Returns the first candidate that a walk around the ring reaches. In a tie, the smaller id wins. */
function getNearest<Id extends string>(
  candidates: readonly RingParticipant<Id>[],
  ringIndex: number,
  startPosition: number,
  direction: Direction,
): Id {
  const [firstCandidate] = candidates;
  if (firstCandidate === undefined) throw new RangeError('nobody is on the ring');

  let nearestId = firstCandidate.id;
  let nearestDistance = RING_SIZE;
  for (const { id, ringPositions } of candidates) {
    const position = ringPositions[ringIndex] ?? 0;
    // Adding the ring's size turns a negative difference into the distance around the end of the ring.
    const distance = (direction * (position - startPosition) + RING_SIZE) % RING_SIZE;

    const isNearer = distance < nearestDistance || (distance === nearestDistance && id < nearestId);
    if (isNearer) {
      nearestId = id;
      nearestDistance = distance;
    }
  }
  return nearestId;
}

function hashToRingPosition(id: string, ringIndex: number): number {
  // The first stage is the FNV-1a hash of the ring's index and the id.
  let hash = Math.imul(FNV_OFFSET_BASIS ^ ringIndex, FNV_PRIME);
  for (let index = 0; index < id.length; index += 1) {
    hash = Math.imul(hash ^ id.charCodeAt(index), FNV_PRIME);
  }

  // The second stage is the finalizer of MurmurHash3, which spreads the influence of the last characters over all bits.
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
