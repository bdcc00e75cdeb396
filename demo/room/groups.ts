/**
 * Groups nodes by state, for the colours of the graph.
 *
 * While clients write, a root lasts only some milliseconds, and nodes rarely have the same one at the same instant.
 * Nodes therefore form a group if they shared a root within the last `LAG_MS`. A node that is cut off leaves its group
 * after that time.
 */
import type { ClusterView, NodeView } from '../view.ts';

/**
 * Far above the time a write needs to arrive (DESIGN: 1 s at worst with one lung cut), but short enough to notice a
 * difference soon.
 */
const LAG_MS = 3000;

export interface Group {
  readonly nodes: readonly string[];
}

/** Groups the nodes that answer, the largest group first. Equal groups are in the order of their first nodes. */
export function groupsOf(view: ClusterView): readonly Group[] {
  const answering = view.nodes.filter((node) => node.reach === 'up' && node.said !== null);
  const parents = answering.map((_, index) => index);
  const find = (index: number): number => {
    let at = index;
    while (parents[at] !== at) at = parents[at] ?? at;
    return at;
  };
  const firstWith = new Map<string, number>();
  for (const [index, node] of answering.entries()) {
    for (const root of lately(node, view.now)) {
      const first = firstWith.get(root);
      if (first === undefined) firstWith.set(root, index);
      else parents[find(index)] = find(first);
    }
  }
  const groups = new Map<number, string[]>();
  for (const [index, node] of answering.entries()) {
    const root = find(index);
    groups.set(root, [...(groups.get(root) ?? []), node.name]);
  }
  const order = new Map(answering.map((node, index) => [node.name, index]));
  const first = (nodes: readonly string[]): number => order.get(nodes[0] ?? '') ?? 0;
  return [...groups.values()]
    .toSorted((a, b) => b.length - a.length || first(a) - first(b))
    .map((nodes) => ({ nodes }));
}

/** The roots that the node had within the last `LAG_MS`. Each root is valid until the next one. */
function lately(node: NodeView, now: number): readonly string[] {
  return node.roots
    .filter((_, index) => (node.roots[index + 1]?.at ?? now) >= now - LAG_MS)
    .map(({ root }) => root);
}
