/**
 * Five bare nodes (bare-node.ts): the lower bound for the time and memory of our nodes. They are bundled like ours, and
 * use the native packages next to our bundle, so ours must be bundled first.
 */
import { spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { poll } from '../../chaos/kernel/poll.ts';
import { AS_IN_THE_IMAGE, findPlaces, imageSettings } from '../bundled-nodes.ts';
import type { BarePlace } from './bare-node.ts';
import { memberOf, SERVERS, VALUE, type Contender } from './contender.ts';
import type { Ground } from './ground.ts';
import { bodyOf, HTTP } from './http.ts';
import { Pool } from './pool.ts';

const SOURCE = fileURLToPath(new URL('./bare-node.ts', import.meta.url));
const PROGRAM = fileURLToPath(new URL('../../dist/bare-node.mjs', import.meta.url));
const START_LIMIT_MS = 30_000;
const LOOK_EVERY_MS = 100;

export async function startBare(ground: Ground): Promise<Contender> {
  await build({
    entryPoints: [SOURCE],
    outfile: PROGRAM,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node24',
    minifyWhitespace: true,
    external: ['fs-native-extensions', 'lmdb', 'sodium-native'],
    // CommonJS packages inside the bundle call require(), which an ES module does not have.
    banner: {
      js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);",
    },
    logLevel: 'warning',
  });
  const places = await findPlaces(SERVERS);
  const servers = places.map(({ http }, number) => {
    const directory = join(ground.directory, `bare-${number}`);
    mkdirSync(directory);
    const place: BarePlace = { number, http, p2p: places.map(({ p2p }) => p2p), directory };
    const env = {
      ...imageSettings(),
      PATH: process.env['PATH'] ?? '',
      NODE_COMPILE_CACHE: join(ground.directory, 'compiled'),
    };
    const args = [...AS_IN_THE_IMAGE, PROGRAM, JSON.stringify(place)];
    return ground.adopt(spawn(process.execPath, args, { env, stdio: ['ignore', 'ignore', 'inherit'] }));
  });
  const pools = places.map(({ http }) => new Pool(http, HTTP));
  const stateOf = async (pool: (typeof pools)[number]): Promise<string> =>
    bodyOf(await pool.ask({ method: 'GET', path: '/' }));
  const states = (): Promise<readonly string[]> => Promise.all(pools.map(stateOf));
  const isReady = async (): Promise<true | null> =>
    (await states().catch(() => [''])).every((state) => state.includes('"isReady":true')) ? true : null;
  const waiting = { everyMs: LOOK_EVERY_MS, budgetMs: START_LIMIT_MS, signal: ground.signal };
  if ((await poll(isReady, waiting)) === null) throw new Error('the bare nodes do not find each other');
  return {
    name: 'bare',
    about: 'the least: HTTP, a flush, gossipsub, signed commits, the Merkle trie and LMDB',
    servers,
    put: async (server, key) => {
      bodyOf(await memberOf(pools, server).ask({ method: 'PUT', path: `/${key}`, body: VALUE }));
    },
    has: async (server, key) =>
      (await memberOf(pools, server).ask({ method: 'GET', path: `/${key}` })).status === 200,
    isSettled: async () => new Set(await states()).size === 1,
    leader: async () => 0,
    close: () => pools.forEach((pool) => pool.close()),
  };
}
