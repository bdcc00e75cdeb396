/**
 * The search with which visitors of the demo's page find nodes in a large cluster. It matches a text against what the
 * page shows about each node, and counts the nodes for the filter buttons.
 */

/** The texts by which a node can be found. */
export interface SearchableNode {
  readonly name: string;
  /**
   * The texts that many nodes share. The node's zone comes first, followed by its problem or, if it has none, by the
   * transport that it uses.
   */
  readonly labels: readonly string[];
  /** The node's peer id and its Merkle root. */
  readonly identifiers: readonly string[];
}

/** A shorter search text is not matched against identifiers, because it would match too many of them by chance. */
const MIN_IDENTIFIER_SEARCH_LENGTH = 4;

/**
 * Returns whether the node's name contains the text, one of its labels equals the text, or one of its identifiers
 * begins or ends with the text. Case is ignored, and an empty text matches every node.
 */
export function matchesSearch(node: SearchableNode, searchText: string): boolean {
  const query = searchText.trim().toLowerCase();
  if (node.name.toLowerCase().includes(query)) return true;
  if (node.labels.some((label) => label.toLowerCase() === query)) return true;
  if (query.length < MIN_IDENTIFIER_SEARCH_LENGTH) return false;

  const lowerCaseIds = node.identifiers.map((id) => id.toLowerCase());
  return lowerCaseIds.some((id) => id.startsWith(query) || id.endsWith(query));
}

/**
 * Counts the nodes that have each label. The result is ordered by a label's position in `labels`, so that zones come
 * first, and then alphabetically.
 */
export function countLabels(nodes: readonly SearchableNode[]): ReadonlyMap<string, number> {
  const occurrences = nodes.flatMap((node) => node.labels.map((label, position) => ({ label, position })));
  const sortedOccurrences = occurrences.toSorted((a, b) => {
    if (a.position !== b.position) return a.position - b.position;
    return a.label.localeCompare(b.label);
  });

  const counts = new Map<string, number>();
  for (const { label } of sortedOccurrences) {
    counts.set(label, (counts.get(label) ?? 0) + 1);
  }
  return counts;
}
