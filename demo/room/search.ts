/** Searches the nodes of a large cluster by what the page shows about them, and counts the nodes per label. */

/** A node, and the words by which it can be found. */
export interface Findable {
  readonly name: string;
  /** its zone, and its mode or what is wrong with it: words that many nodes share */
  readonly labels: readonly string[];
  /** its peer id and its root */
  readonly codes: readonly string[];
}

/** A shorter text would match too many peer ids by chance. */
const CODE_CHARS_MIN = 4;

/** Whether a label is the text, the name contains it, or a code begins or ends with it. An empty text matches all. */
export function isFound({ name, labels, codes }: Findable, search: string): boolean {
  const text = search.trim().toLowerCase();
  if (name.toLowerCase().includes(text) || labels.some((label) => label.toLowerCase() === text)) return true;
  const lower = text.length < CODE_CHARS_MIN ? [] : codes.map((code) => code.toLowerCase());
  return lower.some((code) => code.startsWith(text) || code.endsWith(text));
}

/** How many nodes have each label: first labels before second ones, and each kind sorted. */
export function countLabels(nodes: readonly Findable[]): ReadonlyMap<string, number> {
  const labels = nodes.flatMap((node) => node.labels.map((label, rank) => ({ label, rank })));
  const counts = new Map<string, number>();
  for (const { label } of labels.toSorted((a, b) => a.rank - b.rank || a.label.localeCompare(b.label)))
    counts.set(label, (counts.get(label) ?? 0) + 1);
  return counts;
}
