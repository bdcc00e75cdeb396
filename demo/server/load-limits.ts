/**
 * Scales the demo's own load to the size of its cluster, so that a large cluster still works on a small machine.
 *
 * - The demo polls each node's status, and each status lists the node's peers. The cost of polling is therefore the
 *   number of nodes times the number of peers. The poll interval grows with that cost. A node that responds slowly is
 *   also polled less often.
 * - Every node must process every write, so the cost of payments is the write rate times the number of nodes. The
 *   simulated payers slow down to keep this cost constant, up to a limit.
 */

/**
 * A cluster of up to this size is polled at the full rate. In measurements, five nodes and the demo's server together
 * used a small share of two slow cores.
 */
const BASELINE_NODE_COUNT = 5;
/** A status lists no more peers than this, because the nodes of a larger cluster track only a limited set of peers. */
const MAX_PEERS_IN_STATUS = 20;
/** A healthy node responds within a few milliseconds. A client that has waited this long tries another node. */
const BASE_RESPONSE_TIMEOUT_MS = 2000;
/** Up to this many nodes on two cores respond within `BASE_RESPONSE_TIMEOUT_MS`. */
const MAX_SMALL_CLUSTER_NODES = 10;
const MAX_NODES_WITH_DEFAULT_HEARTBEATS = 20;
/** The delay before the next poll is at least this multiple of the time that the last response took. */
const RESPONSE_TIME_MULTIPLIER = 4;
const MAX_PAYER_SLOWDOWN = 2.5;

/**
 * Returns how long to wait before polling a node's status again.
 *
 * @param baseIntervalMs The poll interval in a cluster of the baseline size.
 * @param lastResponseTimeMs How long the node's last response took.
 */
export function computePollDelayMs(
  baseIntervalMs: number,
  nodeCount: number,
  lastResponseTimeMs: number,
): number {
  const peersPerStatus = Math.min(nodeCount, MAX_PEERS_IN_STATUS);
  const costRelativeToBaseline = (nodeCount * peersPerStatus) / BASELINE_NODE_COUNT ** 2;
  const scaledIntervalMs = baseIntervalMs * Math.max(1, costRelativeToBaseline);
  return Math.max(scaledIntervalMs, RESPONSE_TIME_MULTIPLIER * lastResponseTimeMs);
}

/** Returns whether a cluster of this size saturates a small machine whenever its nodes have work to do. */
export function isLargeCluster(nodeCount: number): boolean {
  return nodeCount > MAX_SMALL_CLUSTER_NODES;
}

/**
 * Returns additional environment variables for the nodes. Heartbeats cause most of an idle node's load, so the nodes of
 * a cluster with more than twenty nodes send only a quarter as many.
 */
export function getNodeEnvironment(nodeCount: number): Readonly<Record<string, string>> {
  if (nodeCount <= MAX_NODES_WITH_DEFAULT_HEARTBEATS) return {};
  return { AETHEL_HEARTBEAT_INTERVAL_MS: '1000', AETHEL_SUSPICION_MS: '4000' };
}

/**
 * Returns how long a request to a node waits for its response. The timeout is longer in a large cluster, where early
 * retries would only add to the load. With fifty nodes, it is 20 s.
 */
export function computeResponseTimeoutMs(nodeCount: number): number {
  if (!isLargeCluster(nodeCount)) return BASE_RESPONSE_TIMEOUT_MS;
  return (BASE_RESPONSE_TIMEOUT_MS * nodeCount) / BASELINE_NODE_COUNT;
}

/**
 * Returns the factor by which the simulated payers lengthen the time between two payments. The factor is 1 with five
 * nodes, and grows with the cluster up to `MAX_PAYER_SLOWDOWN`.
 */
export function computePayerSlowdown(nodeCount: number): number {
  const sizeRelativeToBaseline = nodeCount / BASELINE_NODE_COUNT;
  return Math.max(1, Math.min(MAX_PAYER_SLOWDOWN, sizeRelativeToBaseline));
}
