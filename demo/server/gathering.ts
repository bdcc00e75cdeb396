/**
 * Waits until the nodes of a large new cluster are linked. Joining takes minutes on two cores, and the control room's
 * own load would prolong that indefinitely.
 */
import type { RealCluster } from '../../gate/cluster/open.ts';
import { isLinkedWithAll } from '../../gate/cluster/linked.ts';
import { Clients } from './clients.ts';
import { until } from './patience.ts';

const LOOK_EVERY_MS = 10_000;
/** Fifty nodes took 10 s each on two cores. */
const BUDGET_PER_NODE_MS = 30_000;

/** Returns when all nodes are linked, or the budget is used up. @param progress gets the number of linked nodes */
export async function gather(
  cluster: RealCluster,
  progress: (linked: number) => void,
  signal: AbortSignal,
): Promise<void> {
  const { nodes } = cluster;
  const clients = new Clients(cluster);
  const areLinked = async (): Promise<boolean> => {
    const asked = nodes.map((node) => clients.to(node).status());
    const statuses = await Promise.all(asked.map((status) => status.catch(() => null)));
    const linked = statuses.filter((status) => status !== null && isLinkedWithAll(status, nodes.length));
    progress(linked.length);
    return linked.length === nodes.length;
  };
  // Closing the clients cancels the requests in flight.
  signal.addEventListener('abort', () => clients.close(), { once: true });
  try {
    await until(areLinked, { everyMs: LOOK_EVERY_MS, budgetMs: nodes.length * BUDGET_PER_NODE_MS, signal });
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    clients.close();
  }
}
