/**
 * Partitions as pure functions from node names to grudges: for each node, the nodes whose packets it drops. Both ends
 * hold a grudge unless the partition is one-way. Every node has an entry, in the order of the names.
 */
import type { Grudges } from './fault-spec.ts';

/** One node against all others, both ways. */
export function isolate(nodes: readonly string[], victim: string): Grudges {
  known(nodes, victim);
  return grudgesOf(nodes, (node, other) => node === victim || other === victim);
}

/** These nodes receive nothing from the others; their own packets still arrive. */
export function oneWay(nodes: readonly string[], ...victims: readonly string[]): Grudges {
  for (const victim of victims) known(nodes, victim);
  return grudgesOf(nodes, (node, other) => victims.includes(node) && !victims.includes(other));
}

/** Cuts the cluster into groups. A node in no group is isolated. */
export function splitNodes(nodes: readonly string[], groups: readonly (readonly string[])[]): Grudges {
  const groupOf = new Map(groups.flatMap((group, i) => group.map((node) => [node, i] as const)));
  for (const node of groupOf.keys()) known(nodes, node);
  return grudgesOf(nodes, (node, other) => {
    const group = groupOf.get(node);
    return group === undefined || group !== groupOf.get(other);
  });
}

/** Two halves in the given order; with an odd number of nodes, the second half is larger. */
export function halves(nodes: readonly string[]): Grudges {
  const middle = Math.floor(nodes.length / 2);
  return splitNodes(nodes, [nodes.slice(0, middle), nodes.slice(middle)]);
}

/** The first third (rounded down, at least one node) against all others. */
export function minorityThird(nodes: readonly string[]): Grudges {
  const third = Math.max(1, Math.floor(nodes.length / 3));
  return splitNodes(nodes, [nodes.slice(0, third), nodes.slice(third)]);
}

/**
 * Every node reaches a majority, each a different one: its nearest neighbours on a ring in the given order (Jepsen's
 * majorities-ring). Needs four nodes; with three, every node is a neighbour of both others.
 */
export function majoritiesRing(nodes: readonly string[]): Grudges {
  if (nodes.length < 4) throw new RangeError(`a ring of majorities needs 4 nodes, not ${nodes.length}`);
  const reach = Math.ceil(Math.floor(nodes.length / 2) / 2);
  return grudgesOf(nodes, (node, other) => {
    const steps = Math.abs(nodes.indexOf(node) - nodes.indexOf(other));
    return Math.min(steps, nodes.length - steps) > reach;
  });
}

/** Two halves that do not hear each other, and one node between them that hears and is heard by all. */
export function bridge(nodes: readonly string[], between: string): Grudges {
  known(nodes, between);
  const rest = nodes.filter((node) => node !== between);
  const left = new Set(rest.slice(0, Math.floor(rest.length / 2)));
  return grudgesOf(
    nodes,
    (node, other) => node !== between && other !== between && left.has(node) !== left.has(other),
  );
}

/** true when `node` drops all packets from `other` */
export function dropsPacketsFrom(grudges: Grudges, node: string, other: string): boolean {
  return Object.hasOwn(grudges, node) && grudges[node]?.includes(other) === true;
}

/** true if at least one end receives no packet of the other */
export function isCut(grudges: Grudges, a: string, b: string): boolean {
  return dropsPacketsFrom(grudges, a, b) || dropsPacketsFrom(grudges, b, a);
}

/** true if every grudge is mutual */
export function isMutual(grudges: Grudges): boolean {
  return Object.entries(grudges).every(([node, others]) =>
    others.every((other) => dropsPacketsFrom(grudges, other, node)),
  );
}

function known(nodes: readonly string[], name: string): void {
  if (!nodes.includes(name)) throw new RangeError(`${name} is not among the nodes`);
}

function grudgesOf(nodes: readonly string[], drops: (node: string, other: string) => boolean): Grudges {
  return Object.fromEntries(
    nodes.map((node) => [node, nodes.filter((other) => other !== node && drops(node, other))]),
  );
}
