/** Two kinds of load: clients that wait for each answer, and writes at a fixed rate that do not wait for answers. */
import { setTimeout as pause } from 'node:timers/promises';
import { poll } from '../../chaos/kernel/poll.ts';
import { cpuMsOf } from '../proc.ts';
import type { Contender } from './contender.ts';

const SETTLE_LIMIT_MS = 30_000;
const LOOK_EVERY_MS = 20;

let keys = 0;

/** No two writes have the same key: none replaces another. */
export function newKey(): string {
  keys += 1;
  return `bench-${keys}`;
}

export interface Driven {
  readonly writes: number;
  readonly seconds: number;
  /** from the first write until all servers held the same */
  readonly settledSeconds: number;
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
): Promise<Driven> {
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
  await untilSettled(contender);
  return {
    writes: latenciesMs.length,
    seconds,
    settledSeconds: (performance.now() - startedAt) / 1_000,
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

export async function untilSettled(contender: Contender): Promise<void> {
  const look = async (): Promise<true | null> => ((await contender.isSettled()) ? true : null);
  const settled = await poll(look, { everyMs: LOOK_EVERY_MS, budgetMs: SETTLE_LIMIT_MS });
  if (settled === null) throw new Error(`${contender.name}: the servers did not converge`);
}

export function cpuOf({ servers }: Contender): number {
  return servers.reduce((sum, { pid }) => sum + cpuMsOf(pid), 0);
}
