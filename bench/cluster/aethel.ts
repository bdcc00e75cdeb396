/**
 * Starts a cluster of five Aethel nodes (this project's server program) for the benchmarks.
 *
 * By default, a node acknowledges a write as soon as the write is on its own disk, and the other nodes receive the
 * write a moment later. With the query parameter `w=majority`, the write must first be on three disks, which is the
 * guarantee that etcd gives.
 */
import { startNodes, type Build, type ClusterOptions } from '../nodes.ts';
import type { Sandbox } from '../sandbox.ts';
import { memberOf, SERVERS, VALUE, type Contender } from './contender.ts';
import { assertSuccess, bodyOf, HttpPool } from './http-pool.ts';

const STATE_PATH = '/api/lattice/state';

/**
 * Starts the five nodes.
 *
 * @returns Two handles to the same cluster, each with its own connections. The first handle sends default writes,
 *   and the second sends writes with `w=majority`.
 */
export async function startAethel(
  build: Build,
  sandbox: Sandbox,
  options?: ClusterOptions,
): Promise<readonly [Contender, Contender]> {
  const nodes = await startNodes(build, SERVERS, sandbox, options);

  const createHandle = (writeQuery: string): Contender => {
    const pools = nodes.map(({ ports }) => new HttpPool(ports.http));
    return {
      name: `aethel${writeQuery}`,
      servers: nodes.map(({ child }) => child),
      put: async (serverIndex, key) => {
        const pool = memberOf(pools, serverIndex);
        const response = await pool.request('PUT', `${STATE_PATH}/${key}${writeQuery}`, `{"value":${VALUE}}`);
        assertSuccess(response);
      },
      has: async (serverIndex, key) => {
        const pool = memberOf(pools, serverIndex);
        const response = await pool.request('GET', `${STATE_PATH}/${key}`);
        return response.status === 200;
      },
      isConverged: async () => {
        const roots = await Promise.all(pools.map(fetchMerkleRoot));
        return new Set(roots).size === 1;
      },
      // Aethel has no leader, so the first node stands in for one.
      leader: async () => 0,
      close: () => pools.forEach((pool) => pool.close()),
    };
  };

  return [createHandle(''), createHandle('?w=majority')];
}

/** Fetches the hash of all data that a node holds. Nodes with equal data have equal hashes. */
async function fetchMerkleRoot(pool: HttpPool): Promise<string> {
  const response = await pool.request('GET', STATE_PATH);
  const state = JSON.parse(bodyOf(response)) as { readonly merkle_root: string };
  return state.merkle_root;
}
