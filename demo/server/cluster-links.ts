/**
 * Waits until the nodes of a large, newly started cluster have connected to their peers. The demo waits for that before
 * it opens its page. Connecting takes minutes on a machine with two cores, and might never finish if the demo's clients
 * were already loading the nodes.
 */
import type { RealCluster } from '../../gate/cluster/open.ts';
import { hasAllP2pLinks } from '../../gate/cluster/p2p-links.ts';
import { NodeClients } from './node-clients.ts';
import { waitUntil } from './wait-helpers.ts';

const POLL_INTERVAL_MS = 10_000;
/** Three times the measured time: on two cores, a cluster of fifty nodes needed 10 s per node. */
const TIMEOUT_PER_NODE_MS = 30_000;

/**
 * Resolves when all nodes have their peer-to-peer links. It also resolves, without an error, if the time runs out or
 * the signal is aborted.
 *
 * @param onProgress Is called after each poll with the number of nodes that have their links.
 */
export async function waitForClusterLinks(
  cluster: RealCluster,
  onProgress: (linkedCount: number) => void,
  signal: AbortSignal,
): Promise<void> {
  const { nodes } = cluster;
  const clients = new NodeClients(cluster);

  const areAllNodesLinked = async (): Promise<boolean> => {
    const requests = nodes.map((node) => clients.getClient(node).fetchStatus());
    const statuses = await Promise.all(requests.map((request) => request.catch(() => null)));
    const linkedCount = statuses.filter(
      (status) => status !== null && hasAllP2pLinks(status, nodes.length),
    ).length;
    onProgress(linkedCount);
    return linkedCount === nodes.length;
  };

  // Closing the clients cancels the requests that are in flight.
  signal.addEventListener('abort', () => clients.close(), { once: true });

  const timeoutMs = nodes.length * TIMEOUT_PER_NODE_MS;
  try {
    await waitUntil(areAllNodesLinked, { everyMs: POLL_INTERVAL_MS, budgetMs: timeoutMs, signal });
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    clients.close();
  }
}
