/**
 * Computes the member list of a cluster in which the members admit each other, for certificate-index.ts. As one node
 * sees it, the list consists of the node itself, the nodes that it has admitted, the nodes that those have admitted,
 * and so on. Nodes that have admitted each other, directly or indirectly, compute the same list from the same
 * certificates (the signed records of admissions).
 *
 * A node that was never admitted can sign certificates too. They have no effect, because no chain of admissions leads
 * from this node to their signer.
 */
import type { NodeId } from '../ids.ts';
import { VISITED_NODES_FACTOR } from './options.ts';

/**
 * Returns the nodes that can be reached from `self` by following admissions, including members that have left.
 *
 * @param admissions Maps each node to the nodes that it has admitted.
 * @param maxMembers The search ends when it has found this many current members. It prefers the members with the
 *   shortest chains of admissions.
 * @param hasLeft Returns whether a node is no longer a member. Such a node does not count towards `maxMembers`, but the
 *   search still follows its admissions.
 */
export function computeTrustClosure(
  self: NodeId,
  admissions: ReadonlyMap<NodeId, ReadonlySet<NodeId>>,
  maxMembers: number,
  hasLeft: (id: NodeId) => boolean = () => false,
): ReadonlySet<NodeId> {
  // Members that have left do not count towards `maxMembers`, so a second limit bounds the search.
  const maxVisitedNodes = VISITED_NODES_FACTOR * maxMembers;
  const closure = new Set([self]);
  let currentMemberCount = 1;

  // Iterating over a set also visits the elements that are added meanwhile, in order, so the search is breadth first.
  for (const admitter of closure) {
    const admittedNodes = [...(admissions.get(admitter) ?? [])];
    // Sorting makes the result independent of the order in which the admissions arrived, even if a limit is reached.
    for (const member of admittedNodes.toSorted()) {
      if (currentMemberCount >= maxMembers || closure.size >= maxVisitedNodes) return closure;
      if (!closure.has(member) && !hasLeft(member)) currentMemberCount += 1;
      closure.add(member);
    }
  }
  return closure;
}
