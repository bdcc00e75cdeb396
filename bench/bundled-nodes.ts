/**
 * Nodes as the image runs them: bundled, with its memory settings, as processes on loopback. Each is told the addresses
 * of others.
 */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { poll } from '../chaos/kernel/poll.ts';
import { LatticeClient } from '../chaos/backends/client.ts';
import { isLinkedWithAll } from '../chaos/backends/linked.ts';
import { freePorts } from '../chaos/backends/processes/free-ports.ts';
import { CLUSTER_KEY } from '../test/support/cluster-keys.ts';

/** Where a node listens on loopback. */
export interface Place {
  readonly http: number;
  readonly p2p: number;
}

const BUILD = fileURLToPath(new URL('../scripts/build.ts', import.meta.url));
export const PROGRAM = fileURLToPath(new URL('../dist/aethel-node.mjs', import.meta.url));
const IMAGE = fileURLToPath(new URL('../Dockerfile', import.meta.url));
/** V8 flags from the Dockerfile. The size of the young generation affects how long many nodes take to start. */
export const AS_IN_THE_IMAGE = ['--min-semi-space-size=4', '--max-semi-space-size=4'];
/** Each poll queries every node, which adds load. */
const LOOK_EVERY_MS = 1_000;
const ANSWER_MS = 10_000;
const WARM_UP_MS = 30_000;

export function bundleNode(): void {
  execFileSync(process.execPath, [BUILD]);
}

export async function findPlaces(count: number): Promise<readonly Place[]> {
  const ports = await freePorts(2 * count);
  return Array.from({ length: count }, (_, i) => ({ http: ports[2 * i] ?? 0, p2p: ports[2 * i + 1] ?? 0 }));
}

/** @param directory for its state; compiled code is shared with nodes in sibling directories */
export function startBundledNode(
  place: Place,
  others: readonly Place[],
  directory: string,
  settings: Readonly<Record<string, string>> = {},
  identity: { readonly gid?: number } = {},
): ChildProcess {
  mkdirSync(directory, { recursive: true });
  return spawn(process.execPath, [...AS_IN_THE_IMAGE, PROGRAM], {
    ...identity,
    cwd: directory,
    env: {
      ...imageSettings(),
      PATH: process.env['PATH'] ?? '',
      NODE_COMPILE_CACHE: join(directory, '..', 'compiled'),
      AETHEL_CLUSTER_KEY: CLUSTER_KEY,
      AETHEL_HTTP_PORT: String(place.http),
      AETHEL_P2P_LISTEN: `/ip4/127.0.0.1/tcp/${place.p2p}`,
      AETHEL_STATE_DIR: join(directory, 'state'),
      AETHEL_LATTICE_NODES: others.map(({ http }) => `http://127.0.0.1:${http}`).join(','),
      AETHEL_P2P_BOOTSTRAP: others.map(({ p2p }) => `/ip4/127.0.0.1/tcp/${p2p}`).join(','),
      AETHEL_LOG_LEVEL: 'error',
      ...settings,
    },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
}

/** The image holds compiled code. Here, one start fills the compile cache for all nodes below `directory`. */
export async function warmUp(directory: string, signal?: AbortSignal): Promise<void> {
  const places = await findPlaces(1);
  const nodes = places.map((place) => startBundledNode(place, [], join(directory, 'first')));
  try {
    if (!(await untilUnited(places, WARM_UP_MS, signal))) throw new Error('the first node did not start');
  } finally {
    await endNodes(nodes);
  }
}

/** The memory settings of the image: its NODE_OPTIONS. */
export function imageSettings(): Readonly<Record<string, string>> {
  const found = readFileSync(IMAGE, 'utf8').matchAll(/\b(NODE_OPTIONS)="([^"]*)"/g);
  return Object.fromEntries(Array.from(found, ([, name = '', value = '']) => [name, value]));
}

/**
 * Waits until each node has all its P2P links and all have the same root.
 *
 * @returns whether that happened within the limit
 */
export async function untilUnited(
  places: readonly Pick<Place, 'http'>[],
  limitMs: number,
  signal?: AbortSignal,
): Promise<boolean> {
  const clients = places.map(
    ({ http }) => new LatticeClient(() => `http://127.0.0.1:${http}`, null, { timeoutMs: ANSWER_MS }),
  );
  const look = async (): Promise<true | null> => {
    const states = await Promise.all(clients.map((client) => client.status().catch(() => null)));
    const isWhole = states.every(
      (state) =>
        state !== null &&
        (places.length === 1 || state.sync_mode === 'P2P') &&
        state.started &&
        isLinkedWithAll(state, places.length),
    );
    return isWhole && new Set(states.map((state) => state?.merkle_root)).size === 1 ? true : null;
  };
  try {
    return (
      (await poll(look, { everyMs: LOOK_EVERY_MS, budgetMs: limitMs, ...(signal && { signal }) })) === true
    );
  } finally {
    for (const client of clients) client.close();
  }
}

export async function endNodes(
  nodes: readonly ChildProcess[],
  signal: NodeJS.Signals = 'SIGTERM',
): Promise<void> {
  await Promise.all(
    nodes.map(async (node) => {
      if (node.exitCode !== null || node.signalCode !== null) return;
      const ended = once(node, 'exit');
      node.kill(signal);
      await ended;
    }),
  );
}
