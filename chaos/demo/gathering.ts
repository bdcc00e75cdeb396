/**
 * Waits until a crowd of new nodes is one lattice. Joining takes them minutes on two cores, and the control room's own
 * load would prolong that without end.
 */
import type { Cluster } from '../faults/cluster.ts';
import { isLinkedWithAll } from '../worlds/linked.ts';
import { Clients } from './clients.ts';
import { until } from './patience.ts';

const LOOK_EVERY_MS = 10_000;
/** Fifty nodes took 10 s each on two cores. */
const BUDGET_PER_NODE_MS = 30_000;

/** Returns when all have their links, or when the budget is used up. @param tell gets how many have them */
export async function gather(
  cluster: Cluster,
  tell: (linked: number) => void,
  signal: AbortSignal,
): Promise<void> {
  const { nodes } = cluster;
  const clients = new Clients(cluster);
  const areLinked = async (): Promise<boolean> => {
    const asked = nodes.map((node) => clients.to(node).status());
    const statuses = await Promise.all(asked.map((status) => status.catch(() => null)));
    const linked = statuses.filter((status) => status !== null && isLinkedWithAll(status, nodes.length));
    tell(linked.length);
    return linked.length === nodes.length;
  };
  // Closing ends the questions that are under way.
  signal.addEventListener('abort', () => clients.close(), { once: true });
  try {
    await until(areLinked, { everyMs: LOOK_EVERY_MS, budgetMs: nodes.length * BUDGET_PER_NODE_MS, signal });
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    clients.close();
  }
}
