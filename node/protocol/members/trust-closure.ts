/**
 * The list of members as one node sees it: itself, whom it admitted, whom those admitted, and so on. Nodes that
 * admitted each other, directly or through others, have the same list if they have the same certificates.
 *
 * A node that was not admitted can write certificates too, but no chain leads from this node to them.
 */
import type { NodeId } from '../ids.ts';
import { LEFT_TIMES } from './options.ts';

/**
 * @param admitted whom each node admitted
 * @param max members on the list. Those with a shorter chain of certificates from this node come first, so a member
 *   that admits too many displaces nobody
 * @param hasLeft whether this member does not count any more. It still links this node to the members that it admitted
 */
export function trustClosureOf(
  self: NodeId,
  admitted: ReadonlyMap<NodeId, ReadonlySet<NodeId>>,
  max: number,
  hasLeft: (id: NodeId) => boolean = () => false,
): ReadonlySet<NodeId> {
  const closure = new Set([self]);
  let there = 1;
  // A set is walked in the order of insertion, members added meanwhile included: breadth first.
  for (const admitter of closure) {
    for (const member of [...(admitted.get(admitter) ?? [])].toSorted()) {
      if (there >= max || closure.size >= LEFT_TIMES * max) return closure;
      if (!closure.has(member) && !hasLeft(member)) there += 1;
      closure.add(member);
    }
  }
  return closure;
}
