/**
 * Five nodes of ours. By default, a write is acknowledged when it is on the disk of the node that took it, and the
 * others have it a moment later. With `w=majority` it is on three disks first, which is what etcd promises.
 */
import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { bundleNode, findPlaces, startBundledNode, untilUnited } from '../bundled-nodes.ts';
import { memberOf, SERVERS, VALUE, type Contender } from './contender.ts';
import type { Ground } from './ground.ts';
import { bodyOf, HTTP } from './http.ts';
import { Pool } from './pool.ts';

export const START_LIMIT_MS = 30_000;
const STATE = '/api/lattice/state';

type Settings = Readonly<Record<string, string>>;

/** How clients use the nodes. */
interface Way extends Pick<Contender, 'name' | 'about'> {
  /** query string for writes */
  readonly query?: string;
  /** bearer token for writes */
  readonly token?: string;
  /** the CA of the nodes' certificate; absent: plain HTTP */
  readonly ca?: string;
}

/** @returns the same cluster twice: as clients use it by default, and with `w=majority` */
export async function startAethel(
  ground: Ground,
  settings: Settings = {},
): Promise<readonly [Contender, Contender]> {
  const used = await startNodes(ground, SERVERS, settings);
  return [
    used({ name: 'ours', about: 'a write is acknowledged when it is synced to the disk of its node' }),
    used({
      name: 'ours, w=majority',
      about: 'synced to the disks of three of five nodes',
      query: '?w=majority',
    }),
  ];
}

/** @returns a factory for contenders that use these nodes, each with its own connections */
export async function startNodes(
  ground: Ground,
  count: number,
  settings: Settings,
): Promise<(way: Way) => Contender & { readonly urls: readonly string[] }> {
  bundleNode();
  const places = await findPlaces(count);
  const servers = places.map((place) => {
    const others = places.filter((other) => other !== place);
    return ground.adopt(
      startBundledNode(place, others, join(ground.directory, `aethel-${place.http}`), settings),
    );
  });
  if (!(await untilUnited(places, START_LIMIT_MS))) throw new Error('our nodes did not find each other');
  return (way) => contenderAt(places, servers, way);
}

/** @param places the nodes' ports on 127.0.0.1 */
export function contenderAt(
  places: readonly { readonly http: number }[],
  servers: readonly ChildProcess[],
  { name, about, query = '', token, ca }: Way,
): Contender & { readonly urls: readonly string[] } {
  const pools = places.map(({ http }) => new Pool(http, HTTP, ca));
  const rootOf = async (pool: (typeof pools)[number]): Promise<unknown> => {
    const state = JSON.parse(bodyOf(await pool.ask({ method: 'GET', path: STATE }))) as object;
    return 'merkle_root' in state ? state.merkle_root : null;
  };
  return {
    name,
    about,
    servers,
    urls: places.map(({ http }) => `http://127.0.0.1:${http}`),
    put: async (server, key) => {
      const request = {
        method: 'PUT',
        path: `${STATE}/${key}${query}`,
        body: `{"value":${VALUE}}`,
        token,
      } as const;
      bodyOf(await memberOf(pools, server).ask(request));
    },
    has: async (server, key) => {
      const answer = await memberOf(pools, server).ask({ method: 'GET', path: `${STATE}/${key}` });
      return answer.status === 200;
    },
    isSettled: async () => new Set(await Promise.all(pools.map(rootOf))).size === 1,
    leader: async () => 0,
    close: () => pools.forEach((pool) => pool.close()),
  };
}
