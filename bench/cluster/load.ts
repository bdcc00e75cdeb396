/** Two kinds of load: clients that wait for each answer, and writes at a fixed rate that do not wait for answers. */
import { setTimeout as pause } from 'node:timers/promises';
import { quantile } from '../../chaos/core/util/quantile.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { cpuMsOf } from '../proc.ts';
import type { Contender } from './contender.ts';

const CONVERGE_LIMIT_MS = 30_000;
const POLL_EVERY_MS = 20;
/** Polling for a write loads the servers, so only every sixth is tracked. Six is coprime to the number of servers. */
const TRACK_EVERY = 6;
/** A reader pauses for this share of the write's age, so that it does not flood a slow server. */
const READ_PAUSE_SHARE = 0.1;

let keys = 0;

/** No two writes have the same key: none replaces another. */
export function newKey(): string {
  keys += 1;
  return `bench-${keys}`;
}

interface LoadResult {
  readonly writes: number;
  readonly seconds: number;
  /** from the first write until all servers held the same */
  readonly convergedSeconds: number;
  /** of each acknowledged write */
  readonly latenciesMs: readonly number[];
  /** processor time of all servers until all held the same */
  readonly cpuMs: number;
}

/** @param servers one for each client: where it writes. @param nextKey called for each write */
export async function drive(
  contender: Contender,
  servers: readonly number[],
  ms: number,
  nextKey: () => string = newKey,
): Promise<LoadResult> {
  const cpuBefore = cpuOf(contender);
  const startedAt = performance.now();
  const latenciesMs: number[] = [];
  const client = async (server: number): Promise<void> => {
    for (let at = performance.now(); at < startedAt + ms;) {
      await contender.put(server, nextKey());
      const now = performance.now();
      latenciesMs.push(now - at);
      at = now;
    }
  };
  await Promise.all(servers.map(client));
  const seconds = (performance.now() - startedAt) / 1_000;
  await untilConverged(contender);
  return {
    writes: latenciesMs.length,
    seconds,
    convergedSeconds: (performance.now() - startedAt) / 1_000,
    latenciesMs,
    cpuMs: cpuOf(contender) - cpuBefore,
  };
}

/** Calls `write` every `everyMs` without waiting for what it does. */
export async function pace(write: () => void, everyMs: number, ms: number): Promise<void> {
  const startedAt = performance.now();
  for (let next = startedAt; next < startedAt + ms; next += everyMs) {
    await pause(Math.max(0, next - performance.now()));
    write();
  }
}

/** Like `pace`, but then waits for all writes. @param write gets its number, from 0. @throws if one of them failed */
export async function openLoop(
  write: (count: number) => Promise<void>,
  everyMs: number,
  ms: number,
): Promise<void> {
  const writes: Promise<void>[] = [];
  const start = (): void => {
    const written = write(writes.length);
    // Its failure is thrown below, and must not end the process before.
    written.catch(() => undefined);
    writes.push(written);
  };
  await pace(start, everyMs, ms);
  await Promise.all(writes);
}

/**
 * The median time from sending a write to one server until it is readable on all, in an open loop.
 *
 * @param serverOf where the write with that number goes
 */
export async function readableMs(
  contender: Contender,
  serverOf: (count: number) => number,
  everyMs: number,
  ms: number,
): Promise<number> {
  const timesMs: number[] = [];
  const write = async (count: number): Promise<void> => {
    const [key, sentAt] = [newKey(), performance.now()];
    const untilOn = async (server: number): Promise<void> => {
      while (!(await contender.has(server, key))) {
        const ageMs = performance.now() - sentAt;
        if (ageMs > CONVERGE_LIMIT_MS)
          throw new Error(`${contender.name}: a write did not reach all servers`);
        await pause(READ_PAUSE_SHARE * ageMs);
      }
    };
    await contender.put(serverOf(count), key);
    if (count % TRACK_EVERY !== 0) return;
    await Promise.all(contender.servers.map((_, server) => untilOn(server)));
    timesMs.push(performance.now() - sentAt);
  };
  await openLoop(write, everyMs, ms);
  return quantile(timesMs, 0.5);
}

export async function untilConverged(contender: Contender): Promise<void> {
  const check = async (): Promise<true | null> => ((await contender.isConverged()) ? true : null);
  const converged = await poll(check, { everyMs: POLL_EVERY_MS, budgetMs: CONVERGE_LIMIT_MS });
  if (converged === null) throw new Error(`${contender.name}: the servers did not converge`);
}

export function cpuOf({ servers }: Contender): number {
  return servers.reduce((sum, { pid }) => sum + cpuMsOf(pid), 0);
}
