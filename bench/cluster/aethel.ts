/**
 * Starts a cluster of five Aethel nodes (this project's server program) for the benchmarks.
 *
 * By default, a node confirms a write once the write is on three disks, which is the guarantee that etcd gives. With
 * the query parameter `w=1`, its own disk is enough.
 */
import { randomUUID } from 'node:crypto';
import { API_TOKEN, getNodeUrl, startNodes, type NodeBuild, type ClusterOptions } from '../nodes.ts';
import type { Sandbox } from '../sandbox.ts';
import {
  getElementAt,
  SERVER_COUNT,
  SAMPLE_VALUE_JSON,
  type ListeningCluster,
  type SwapResult,
} from './cluster-under-test.ts';
import { assertWriteConfirmed, getSuccessBody, HttpPool } from './http-pool.ts';

export const STATE_PATH = '/api/lattice/state';

/**
 * Starts the five nodes.
 *
 * @returns Three handles to the same cluster, each with its own connections. The first handle sends writes with `w=1`,
 *   the second with `w=majority`, and the third without `w`.
 */
export async function startAethel(
  build: NodeBuild,
  sandbox: Sandbox,
  options?: ClusterOptions,
): Promise<readonly [ListeningCluster, ListeningCluster, ListeningCluster]> {
  const nodes = await startNodes(build, SERVER_COUNT, sandbox, options);

  const createHandle = (writeQuery: string): ListeningCluster => {
    const pools = nodes.map(
      ({ ports }) => new HttpPool(ports.http, { authorization: `Bearer ${API_TOKEN}` }),
    );
    return {
      name: `aethel${writeQuery}`,
      servers: nodes.map(({ child }) => child),
      urls: nodes.map(({ ports }) => getNodeUrl(ports)),
      pools,
      put: async (serverIndex, key, valueJson = SAMPLE_VALUE_JSON) => {
        const pool = getElementAt(pools, serverIndex);
        const response = await pool.request(
          'PUT',
          `${STATE_PATH}/${key}${writeQuery}`,
          `{"value":${valueJson}}`,
        );
        assertWriteConfirmed(response);
      },
      compareAndSet: (serverIndex, key, expectedVersion, valueJson) =>
        compareAndSet(getElementAt(pools, serverIndex), `${STATE_PATH}/${key}`, expectedVersion, valueJson),
      hasKey: async (serverIndex, key) => {
        const pool = getElementAt(pools, serverIndex);
        const response = await pool.request('GET', `${STATE_PATH}/${key}`);
        return response.status === 200;
      },
      isConverged: async () => {
        const roots = await Promise.all(pools.map(fetchMerkleRoot));
        return new Set(roots).size === 1;
      },
      // Aethel has no leader, so the first node stands in for one.
      findLeader: async () => 0,
      close: () => pools.forEach((pool) => pool.close()),
    };
  };

  return [createHandle('?w=1'), createHandle('?w=majority'), createHandle('')];
}

/** The write has an idempotency key, as it would from the client library, so the cluster must remember its outcome. */
async function compareAndSet(
  pool: HttpPool,
  path: string,
  expectedVersion: string | null,
  valueJson: string,
): Promise<SwapResult> {
  const condition =
    expectedVersion === null ? { 'if-none-match': '*' } : { 'if-match': `"${expectedVersion}"` };
  const headers = { ...condition, 'idempotency-key': randomUUID() };
  const response = await pool.request('PUT', `${path}?w=majority`, `{"value":${valueJson}}`, headers);

  if (response.status !== 412) {
    const { version } = JSON.parse(getSuccessBody(response)) as { readonly version: string };
    return { isWritten: true, version, valueJson };
  }

  // A refusal has no value, so a client must read the key again.
  const currentResponse = await pool.request('GET', path);
  const { version, value } = JSON.parse(getSuccessBody(currentResponse)) as {
    readonly version: string;
    readonly value: unknown;
  };
  return { isWritten: false, version, valueJson: JSON.stringify(value) };
}

/** Fetches the hash of all data that a node holds. Nodes with equal data have equal hashes. */
async function fetchMerkleRoot(pool: HttpPool): Promise<string> {
  const response = await pool.request('GET', STATE_PATH);
  const state = JSON.parse(getSuccessBody(response)) as { readonly merkle_root: string };
  return state.merkle_root;
}
