/**
 * Implements the check of `npm run twin -- --once`. The script `twin` starts two local nodes, A and B. The check passes
 * if:
 *
 * - the two nodes are connected over the peer-to-peer (P2P) transport,
 * - a write to node A appears on node B, and
 * - both nodes then have the same Merkle root, which is the hash of a node's whole state.
 */
import { HttpNodeClient, NodeUnreachableError } from '../../gate/cluster/client.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { NodeEndedError } from './node-process.ts';
import type { NodeProcess } from './node-process.ts';
import { getNodeUrl } from './settings.ts';
import type { TwinSettings } from './settings.ts';

export type ReplicationCheckResult =
  | { readonly ok: true; readonly root: string }
  | {
      readonly ok: false;
      readonly reason:
        | 'the nodes did not connect over P2P in time'
        | 'node A refused the test write'
        | 'the nodes did not reach the same state after the test write';
    };

/** The time limit for each of the two waits: for the connection, and for the replication of the write. */
const WAIT_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 100;
const REQUEST_TIMEOUT_MS = 2000;
const TEST_KEY = 'twin/met';

/**
 * Waits until the nodes are connected, writes to node A, and waits until node B has the same state.
 *
 * @throws NodeEndedError if a node exits before the nodes are connected
 */
export async function checkReplication(
  settings: TwinSettings,
  [tokenA = null, tokenB = null]: readonly (string | null)[],
  children: readonly NodeProcess[],
  signal: AbortSignal,
): Promise<ReplicationCheckResult> {
  const clientOptions = { timeoutMs: REQUEST_TIMEOUT_MS };
  const clientA = new HttpNodeClient(() => getNodeUrl(settings.a), tokenA, clientOptions);
  const clientB = new HttpNodeClient(() => getNodeUrl(settings.b), tokenB, clientOptions);
  const pollOptions = { everyMs: POLL_INTERVAL_MS, budgetMs: WAIT_TIMEOUT_MS, signal };
  // The value differs in each run, so that the data of an earlier run cannot satisfy the check.
  const testValue = new Date().toISOString();

  // The next two functions are for `poll`, which retries for as long as a function returns null.
  const checkConnection = async (): Promise<true | null> => {
    if (children.some((child) => child.hasExited))
      throw new NodeEndedError(
        'A node exited before the two nodes were connected. See the logs of the nodes.',
      );

    const statuses = await Promise.all([clientA.fetchStatus(), clientB.fetchStatus()]);
    const areConnected = statuses.every((status) => status.sync_mode === 'P2P' && status.peer_count === 1);
    return areConnected ? true : null;
  };

  const fetchCommonRoot = async (): Promise<string | null> => {
    const [statusA, statusB, entryOnB] = await Promise.all([
      clientA.fetchStatus(),
      clientB.fetchStatus(),
      clientB.get(TEST_KEY),
    ]);
    const isReplicated = entryOnB?.value === testValue && statusA.merkle_root === statusB.merkle_root;
    return isReplicated ? statusA.merkle_root : null;
  };

  try {
    const connectionResult = await poll(ignoreUnreachableNodes(checkConnection), pollOptions);
    if (connectionResult === null) return { ok: false, reason: 'the nodes did not connect over P2P in time' };

    const writeResult = await clientA.put(TEST_KEY, testValue);
    if (writeResult.outcome !== 'ok') return { ok: false, reason: 'node A refused the test write' };

    const root = await poll(ignoreUnreachableNodes(fetchCommonRoot), pollOptions);
    if (root === null)
      return { ok: false, reason: 'the nodes did not reach the same state after the test write' };
    return { ok: true, root };
  } finally {
    clientA.close();
    clientB.close();
  }
}

/** Wraps a check so that it returns null if a node is unreachable. Polling then continues, and does not fail. */
function ignoreUnreachableNodes<T>(check: () => Promise<T | null>): () => Promise<T | null> {
  return async () => {
    try {
      return await check();
    } catch (error) {
      if (error instanceof NodeUnreachableError) return null;
      throw error;
    }
  };
}
