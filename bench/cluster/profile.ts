/**
 * Where the processor time of one acknowledged write goes, over all five nodes. The main thread of each node is sampled
 * by V8's profiler; its shares are applied to the time that Linux counts for that thread. Other threads are reported by
 * name. Sampling itself costs time, so the sum is above what the other parts of this suite find.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { endNodes, imageSettings } from '../bundled-nodes.ts';
import { threadCpuMsOf } from '../proc.ts';
import type { Row } from '../suite.ts';
import { startAethel } from './aethel.ts';
import { SERVERS, type Contender } from './contender.ts';
import { sharesOf, type CpuProfile } from './cpu-profile.ts';
import { Ground } from './ground.ts';
import { drive } from './load.ts';

const CLIENTS = 64;
const WARM_MS = 3_000;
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

export async function profileRows(say: (line: string) => void, signal: AbortSignal): Promise<readonly Row[]> {
  const ground = new Ground(signal);
  try {
    const directory = join(ground.directory, 'profiles');
    const options = `${imageSettings()['NODE_OPTIONS'] ?? ''} --cpu-prof --cpu-prof-dir=${directory}`;
    const [ours] = await startAethel(ground, { NODE_OPTIONS: options });
    const loads: Load[] = [];
    for (const [name, serverOf] of Object.entries(LOADS)) {
      say(`writes ${name}`);
      const servers = Array.from({ length: CLIENTS }, (_, client) => serverOf(client));
      await drive(ours, servers, WARM_MS);
      loads.push(await measure(ours, name, servers));
    }
    ours.close();
    // A node writes its profile only when it exits normally.
    await endNodes(ours.servers);
    return rowsOf(
      loads,
      ours.servers.map(({ pid }) => profileOf(directory, pid)),
    );
  } finally {
    await ground.close();
  }
}

async function measure(ours: Contender, name: string, servers: readonly number[]): Promise<Load> {
  const before = ours.servers.map(({ pid }) => threadCpuMsOf(pid));
  const fromUs = monotonicUs();
  const { writes } = await drive(ours, servers, LOAD_MS);
  const toUs = monotonicUs();
  const threads = ours.servers.map(({ pid }, server) => {
    const used = Array.from(
      threadCpuMsOf(pid),
      ([thread, ms]) => [thread, ms - (before[server]?.get(thread) ?? 0)] as const,
    );
    return new Map(used);
  });
  return { name, writes, fromUs, toUs, threads };
}

function monotonicUs(): number {
  return Number(process.hrtime.bigint() / 1_000n);
}

function profileOf(directory: string, pid: number | undefined): CpuProfile {
  // CPU.<date>.<time>.<process>.<thread>.<number>.cpuprofile; the main thread is 0
  const file = readdirSync(directory).find((name) => name.includes(`.${pid}.0.`));
  if (file === undefined) throw new Error(`process ${pid} left no profile`);
  return JSON.parse(readFileSync(join(directory, file), 'utf8')) as CpuProfile;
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
