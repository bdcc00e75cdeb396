/**
 * Five nodes of ours. By default, a write is acknowledged when it is on the disk of the node that took it, and the
 * others have it a moment later. With `w=majority` it is on three disks first, which is what etcd promises.
 */
import { startNodes, type Build, type ClusterOptions } from '../nodes.ts';
import type { Sandbox } from '../sandbox.ts';
import { memberOf, SERVERS, VALUE, type Contender } from './contender.ts';
import { bodyOf, HttpPool } from './http-pool.ts';

const STATE = '/api/lattice/state';

/** @returns the same cluster twice, with separate connections: as clients use it by default, and with `w=majority` */
export async function startAethel(
  build: Build,
  sandbox: Sandbox,
  options?: ClusterOptions,
): Promise<readonly [Contender, Contender]> {
  const nodes = await startNodes(build, SERVERS, sandbox, options);
  const contender = (query: string): Contender => {
    const pools = nodes.map(({ ports }) => new HttpPool(ports.http));
    return {
      name: `aethel${query}`,
      servers: nodes.map(({ child }) => child),
      put: async (server, key) => {
        bodyOf(await memberOf(pools, server).request('PUT', `${STATE}/${key}${query}`, `{"value":${VALUE}}`));
      },
      has: async (server, key) =>
        (await memberOf(pools, server).request('GET', `${STATE}/${key}`)).status === 200,
      isConverged: async () => new Set(await Promise.all(pools.map(rootOf))).size === 1,
      leader: async () => 0,
      close: () => pools.forEach((pool) => pool.close()),
    };
  };
  return [contender(''), contender('?w=majority')];
}

async function rootOf(pool: HttpPool): Promise<string> {
  return (JSON.parse(bodyOf(await pool.request('GET', STATE))) as { readonly merkle_root: string })
    .merkle_root;
}
