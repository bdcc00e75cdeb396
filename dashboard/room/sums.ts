/** Whether the accounts add up to the amount issued. Without a node to read, nobody knows. */
import type { NodeBooks } from './model.ts';

export function verdictOnSums(
  nodes: readonly Pick<NodeBooks, 'sum'>[],
  issued: number,
): 'good' | 'bad' | 'unknown' {
  if (nodes.length === 0) return 'unknown';
  return nodes.every(({ sum }) => sum === issued) ? 'good' : 'bad';
}
