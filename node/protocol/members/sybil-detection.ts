/**
 * Detects a possible Sybil attack, in which a malicious member admits fake nodes to the cluster. A member from which
 * this node has never received a message (an unseen member) may be fake. This file finds the members that are
 * responsible for many unseen members, so that the roster (roster.ts) can name them in a warning.
 *
 * Fake members can admit further nodes, so the search follows chains of admissions. The node at which a chain begins is
 * called its source. The search takes linear time in the number of admissions.
 */
import type { NodeId } from '../ids.ts';

export interface SuspiciousAdmitter {
  readonly id: NodeId;
  /** The number of unseen members that are on the member list only because of this admitter. */
  readonly members: number;
}

/** Describes the members, and who has admitted whom. */
export interface AdmissionGraph {
  /** The members from which this node has received a message, and this node itself. */
  readonly seenMembers: ReadonlySet<NodeId>;
  readonly unseenMembers: ReadonlySet<NodeId>;
  readonly getNodesAdmittedBy: (admitter: NodeId) => Iterable<NodeId>;
}

/** Stored instead of a source if chains from more than one source lead to a member. */
const SEVERAL_SOURCES = null;

/** The node at which the chains of admissions to a member begin. */
type Source = NodeId | typeof SEVERAL_SOURCES;

/**
 * Finds the members whose revocation would remove at least `minUnseenMembers` unseen members, highest count first.
 *
 * A gateway is an unseen member that a seen member has admitted directly. Suppose that the seen member A admits the
 * gateway G, and G admits many fake nodes. The result then names G and not A, because A may be honest.
 */
export function findSuspiciousAdmitters(
  graph: AdmissionGraph,
  minUnseenMembers: number,
): readonly SuspiciousAdmitter[] {
  const { seenMembers, unseenMembers } = graph;
  const seenSourceByMember = traceSources(seenMembers, graph);
  const gatewayByMember = traceSources(findGateways(graph), graph);
  // These two functions return null if no chain leads to the member, or if chains from several sources do.
  const findSoleSeenSource = (id: NodeId): NodeId | null => seenSourceByMember.get(id) ?? null;
  const findSoleGateway = (id: NodeId): NodeId | null => gatewayByMember.get(id) ?? null;

  const suspiciousGateways = findFrequentSources([...unseenMembers].map(findSoleGateway), minUnseenMembers);
  const suspiciousGatewayIds = new Set<NodeId | null>(suspiciousGateways.map(({ id }) => id));

  // Only the unseen members that no suspicious gateway accounts for are attributed to seen members.
  const unexplainedMembers = [...unseenMembers].filter(
    (id) => !suspiciousGatewayIds.has(id) && !suspiciousGatewayIds.has(findSoleGateway(id)),
  );
  const seenSources = unexplainedMembers.map(findSoleSeenSource);
  const suspiciousSeenMembers = findFrequentSources(seenSources, minUnseenMembers);

  return [...suspiciousGateways, ...suspiciousSeenMembers].sort((a, b) => b.members - a.members);
}

/** Finds the unseen members that a seen member has admitted directly. */
function findGateways({
  seenMembers,
  unseenMembers,
  getNodesAdmittedBy,
}: AdmissionGraph): ReadonlySet<NodeId> {
  const gateways = new Set<NodeId>();
  for (const admitter of seenMembers) {
    for (const member of getNodesAdmittedBy(admitter)) {
      if (unseenMembers.has(member)) gateways.add(member);
    }
  }
  return gateways;
}

/**
 * Follows the admissions from each of the sources through unseen members, breadth first.
 *
 * @returns A map from each unseen member that was reached to the source from which it was reached.
 */
function traceSources(
  sources: ReadonlySet<NodeId>,
  { unseenMembers, getNodesAdmittedBy }: AdmissionGraph,
): ReadonlyMap<NodeId, Source> {
  const sourceByMember = new Map<NodeId, Source>();
  const queue = Array.from(sources, (id): { admitter: NodeId; source: Source } => ({
    admitter: id,
    source: id,
  }));

  // The loop also visits the entries that it appends to the queue.
  for (const { admitter, source } of queue) {
    for (const member of getNodesAdmittedBy(admitter)) {
      if (!unseenMembers.has(member) || sources.has(member)) continue;

      const previousSource = sourceByMember.get(member);
      if (previousSource === SEVERAL_SOURCES || previousSource === source) continue;

      // A member is queued at most twice: when it is first reached, and when a second source reaches it.
      const newSource = previousSource === undefined ? source : SEVERAL_SOURCES;
      sourceByMember.set(member, newSource);
      queue.push({ admitter: member, source: newSource });
    }
  }
  return sourceByMember;
}

/** Returns the nodes that occur at least `minCount` times in the list, with their counts. Nulls are ignored. */
function findFrequentSources(
  sources: readonly (NodeId | null)[],
  minCount: number,
): readonly SuspiciousAdmitter[] {
  const countBySource = new Map<NodeId, number>();
  for (const source of sources) {
    if (source !== null) countBySource.set(source, (countBySource.get(source) ?? 0) + 1);
  }

  const admitters = Array.from(countBySource, ([id, count]) => ({ id, members: count }));
  return admitters.filter((admitter) => admitter.members >= minCount);
}
