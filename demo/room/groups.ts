/**
 * Groups the nodes that hold the same records. The demo's page gives each group its own colour.
 *
 * Nodes with the same Merkle root hold the same records. While clients are writing, however, a root lasts only a few
 * milliseconds, and two nodes rarely have the same root at the same instant. Nodes therefore form a group if they have
 * shared a root within the last `ROOT_WINDOW_MS`. A node that is cut off leaves its group after that time.
 */
import { isResponding } from '../cluster-view.ts';
import type { ClusterView, NodeView } from '../cluster-view.ts';

/**
 * The window is far longer than the 1 s within which a write must reach all nodes (docs/DESIGN.md). It is still short
 * enough to show a divergence soon.
 */
const ROOT_WINDOW_MS = 3000;

export interface NodeGroup {
  /** The names of the group's nodes. */
  readonly nodes: readonly string[];
}

/**
 * Groups the responding nodes, and returns the largest group first. Groups of equal size are ordered by the position of
 * their first node in the cluster.
 */
export function groupNodesByState(view: ClusterView): readonly NodeGroup[] {
  const nodes = view.nodes.filter(isResponding);

  // The groups are kept in a union-find structure over the indexes of the nodes. A node that is its own parent is the
  // representative of its group.
  const parentIndexes = nodes.map((_, index) => index);
  const findRepresentative = (nodeIndex: number): number => {
    let index = nodeIndex;
    while (parentIndexes[index] !== index) index = parentIndexes[index] ?? index;
    return index;
  };

  // Merge the groups of all nodes that have recently shared a root.
  const firstIndexByRoot = new Map<string, number>();
  for (const [index, node] of nodes.entries()) {
    for (const root of listRecentRoots(node, view.now)) {
      const firstIndex = firstIndexByRoot.get(root);
      if (firstIndex === undefined) firstIndexByRoot.set(root, index);
      else parentIndexes[findRepresentative(index)] = findRepresentative(firstIndex);
    }
  }

  const namesByRepresentative = new Map<number, string[]>();
  for (const [index, node] of nodes.entries()) {
    const representative = findRepresentative(index);
    const names = namesByRepresentative.get(representative) ?? [];
    names.push(node.name);
    namesByRepresentative.set(representative, names);
  }

  // The map holds the groups in the order of their first nodes, and the sort keeps that order for equal sizes.
  const groups = Array.from(namesByRepresentative.values(), (names): NodeGroup => ({ nodes: names }));
  return groups.toSorted((a, b) => b.nodes.length - a.nodes.length);
}

/** Lists the roots that the node has had within the last `ROOT_WINDOW_MS`. A root lasts until the next root appears. */
function listRecentRoots(node: NodeView, now: number): readonly string[] {
  // `node.roots` lists the node's roots from oldest to newest. The field `at` is the time when a root appeared.
  const recentRoots = node.roots.filter((_, index) => {
    const validUntil = node.roots[index + 1]?.at ?? now;
    return validUntil >= now - ROOT_WINDOW_MS;
  });
  return recentRoots.map(({ root }) => root);
}
