/**
 * Pure functions that build and query network partitions.
 *
 * A partition is a set of drop rules, which map each node to the nodes whose packets it drops. Two separated nodes drop
 * each other's packets, unless the partition works in only one direction. Every node has an entry in the rules, in the
 * order in which the nodes were given.
 */
import type { DropRules } from './fault-spec.ts';

/** With three nodes, every node on a ring is a neighbour of both others, so nothing could be cut. */
const MIN_RING_NODES = 4;

/** Separates one node from all others, in both directions. */
export function isolateNode(nodes: readonly string[], isolatedNode: string): DropRules {
  requireKnownNode(nodes, isolatedNode);
  return createDropRules(nodes, (receiver, sender) => receiver === isolatedNode || sender === isolatedNode);
}

/** Makes the affected nodes drop the packets of all other nodes. The packets that they send still arrive. */
export function cutIncomingTraffic(nodes: readonly string[], ...affectedNodes: readonly string[]): DropRules {
  for (const node of affectedNodes) requireKnownNode(nodes, node);
  return createDropRules(
    nodes,
    (receiver, sender) => affectedNodes.includes(receiver) && !affectedNodes.includes(sender),
  );
}

/** Separates the given groups from each other. A node that is in no group is isolated. */
export function splitNodes(nodes: readonly string[], groups: readonly (readonly string[])[]): DropRules {
  const groupIndexByNode = new Map<string, number>();
  for (const [groupIndex, group] of groups.entries()) {
    for (const node of group) {
      requireKnownNode(nodes, node);
      groupIndexByNode.set(node, groupIndex);
    }
  }

  return createDropRules(nodes, (receiver, sender) => {
    const receiverGroup = groupIndexByNode.get(receiver);
    return receiverGroup === undefined || receiverGroup !== groupIndexByNode.get(sender);
  });
}

/** Separates the first half of the nodes from the second half. With an odd number, the second half is larger. */
export function splitIntoHalves(nodes: readonly string[]): DropRules {
  const middle = Math.floor(nodes.length / 2);
  return splitNodes(nodes, [nodes.slice(0, middle), nodes.slice(middle)]);
}

/** Separates the first third of the nodes from all others. The third is rounded down, but has at least one node. */
export function splitOffMinorityThird(nodes: readonly string[]): DropRules {
  const minoritySize = Math.max(1, Math.floor(nodes.length / 3));
  return splitNodes(nodes, [nodes.slice(0, minoritySize), nodes.slice(minoritySize)]);
}

/**
 * Creates a partition in which every node reaches a majority, but no two nodes reach the same majority. The nodes form
 * a ring in the given order, and each node reaches only its nearest neighbours. This is Jepsen's `majorities-ring`.
 *
 * @throws RangeError if there are fewer than four nodes.
 */
export function createMajoritiesRing(nodes: readonly string[]): DropRules {
  if (nodes.length < MIN_RING_NODES) {
    throw new RangeError(`a ring of majorities needs at least 4 nodes, but there are ${nodes.length}`);
  }

  // A node forms a majority together with this many other nodes.
  const neighboursNeeded = Math.floor(nodes.length / 2);
  const neighboursPerSide = Math.ceil(neighboursNeeded / 2);

  return createDropRules(nodes, (receiver, sender) => {
    const indexDistance = Math.abs(nodes.indexOf(receiver) - nodes.indexOf(sender));
    const ringDistance = Math.min(indexDistance, nodes.length - indexDistance);
    return ringDistance > neighboursPerSide;
  });
}

/** Separates two halves of the nodes from each other, while the bridge node can still communicate with all nodes. */
export function createBridgePartition(nodes: readonly string[], bridgeNode: string): DropRules {
  requireKnownNode(nodes, bridgeNode);
  const otherNodes = nodes.filter((node) => node !== bridgeNode);
  const firstHalf = new Set(otherNodes.slice(0, Math.floor(otherNodes.length / 2)));

  return createDropRules(nodes, (receiver, sender) => {
    if (receiver === bridgeNode || sender === bridgeNode) return false;
    return firstHalf.has(receiver) !== firstHalf.has(sender);
  });
}

/** Checks whether `receiver` drops all packets from `sender`. */
export function dropsPacketsFrom(dropRules: DropRules, receiver: string, sender: string): boolean {
  return Object.hasOwn(dropRules, receiver) && dropRules[receiver]?.includes(sender) === true;
}

/** Checks whether the traffic between two nodes is dropped in at least one direction. */
export function isCut(dropRules: DropRules, a: string, b: string): boolean {
  return dropsPacketsFrom(dropRules, a, b) || dropsPacketsFrom(dropRules, b, a);
}

/** Checks whether all traffic that is dropped in one direction is also dropped in the opposite direction. */
export function isMutual(dropRules: DropRules): boolean {
  return Object.entries(dropRules).every(([node, droppedPeers]) =>
    droppedPeers.every((peer) => dropsPacketsFrom(dropRules, peer, node)),
  );
}

function requireKnownNode(nodes: readonly string[], name: string): void {
  if (!nodes.includes(name)) throw new RangeError(`${name} is not among the nodes`);
}

/** Builds drop rules by calling `shouldDrop` for each ordered pair of different nodes. */
function createDropRules(
  nodes: readonly string[],
  shouldDrop: (receiver: string, sender: string) => boolean,
): DropRules {
  const entries = nodes.map((receiver) => {
    const droppedSenders = nodes.filter((sender) => sender !== receiver && shouldDrop(receiver, sender));
    return [receiver, droppedSenders] as const;
  });
  return Object.fromEntries(entries);
}
