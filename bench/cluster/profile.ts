/**
 * Where the processor time of one acknowledged write goes, over all five nodes. The main thread of each node is sampled
 * by V8's profiler; its shares are applied to the time that Linux counts for that thread. Other threads are reported by
 * name. Sampling itself costs time, so the sum is above what the other parts of this suite find.
 */
import type { Row } from '../suite.ts';
import { SERVERS } from './contender.ts';
import { sharesOf, type CpuProfile } from './cpu-profile.ts';
import { drive } from './load.ts';
import type { Profiled, ProfiledWorld } from './profiled.ts';

const CLIENTS = 64;
const WARM_MS = 8_000;
const LOAD_MS = 4_000;

/** By the server that each client writes to. */
const LOADS = {
  'through one node': () => 0,
  'spread over five': (client: number) => client % SERVERS,
} as const;

const OTHER_THREADS: Readonly<Record<string, string>> = {
  WorkerThread: 'threads that verify and write',
  V8Worker: "V8's threads: garbage collection, compilation",
  'libuv-worker': 'thread pool: flushes',
};
/** The profiler's own thread. */
const PROFILER = 'v8:ProfEvntProc';

interface Load {
  readonly name: string;
  readonly writes: number;
  readonly fromUs: number;
  readonly toUs: number;
  /** for each server, ms by the name of the thread */
  readonly threads: readonly ReadonlyMap<string, number>[];
}

export function profileRows(
  world: ProfiledWorld,
  say: (line: string) => void,
  signal: AbortSignal,
): Promise<readonly Row[]> {
  return world(signal, async (nodes) => {
    signal.throwIfAborted();
    signal.addEventListener('abort', () => nodes.contender.close());
    const loads: Load[] = [];
    for (const [name, serverOf] of Object.entries(LOADS)) {
      say(`writes ${name}`);
      const servers = Array.from({ length: CLIENTS }, (_, client) => serverOf(client));
      await drive(nodes.contender, servers, WARM_MS);
      loads.push(await measure(nodes, name, servers));
    }
    nodes.contender.close();
    const profiles = (await nodes.profiles()).map((text) => JSON.parse(text) as CpuProfile);
    return rowsOf(loads, profiles);
  });
}

async function measure(nodes: Profiled, name: string, servers: readonly number[]): Promise<Load> {
  const before = await nodes.threads();
  const fromUs = monotonicUs();
  const { writes } = await drive(nodes.contender, servers, LOAD_MS);
  const toUs = monotonicUs();
  const threads = (await nodes.threads()).map((after, server) => {
    const used = Array.from(
      after,
      ([thread, ms]) => [thread, ms - (before[server]?.get(thread) ?? 0)] as const,
    );
    return new Map(used);
  });
  return { name, writes, fromUs, toUs, threads };
}

function monotonicUs(): number {
  return Number(process.hrtime.bigint() / 1_000n);
}

/** µs per write; the most expensive first. */
function rowsOf(loads: readonly Load[], profiles: readonly CpuProfile[]): readonly Row[] {
  return loads.flatMap((load) => {
    const spent = new Map<string, number>();
    const add = (what: string, ms: number): void => void spent.set(what, (spent.get(what) ?? 0) + ms);
    load.threads.forEach((threads, server) => {
      const profile = profiles[server];
      if (profile === undefined) return;
      for (const [thread, ms] of threads) {
        if (thread === PROFILER) continue;
        if (thread !== 'MainThread') add(OTHER_THREADS[thread] ?? `thread ${thread}`, ms);
        else for (const [layer, share] of sharesOf(profile, load)) add(layer, ms * share);
      }
    });
    add(
      'all',
      Array.from(spent.values()).reduce((sum, ms) => sum + ms, 0),
    );
    return Array.from(spent)
      .toSorted(([, one], [, other]) => other - one)
      .map(([what, ms]): Row => ({
        what: `${load.name}: ${what}`,
        unit: 'µs',
        better: 'lower',
        ours: (1_000 * ms) / load.writes,
        peers: {},
      }));
  });
}
