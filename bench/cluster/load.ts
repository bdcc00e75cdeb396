/** Two kinds of load: clients that wait for each answer, and writes at a fixed rate that do not wait for answers. */
import { setTimeout as pause } from 'node:timers/promises';
import { poll } from '../../chaos/kernel/poll.ts';
import { cpuMsOf } from '../proc.ts';
import type { Contender } from './contender.ts';

const CONVERGE_LIMIT_MS = 30_000;
const POLL_EVERY_MS = 20;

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

export async function untilConverged(contender: Contender): Promise<void> {
  const check = async (): Promise<true | null> => ((await contender.isConverged()) ? true : null);
  const converged = await poll(check, { everyMs: POLL_EVERY_MS, budgetMs: CONVERGE_LIMIT_MS });
  if (converged === null) throw new Error(`${contender.name}: the servers did not converge`);
}

export function cpuOf({ servers }: Contender): number {
  return servers.reduce((sum, { pid }) => sum + cpuMsOf(pid), 0);
}
