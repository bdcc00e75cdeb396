/** What is measured of each cluster, one function for each value of `--only`. */
import { randomInt } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { quantile } from '../../chaos/core/util/quantile.ts';
import { residentBytesOf } from '../proc.ts';
import { memberOf, SERVERS, type Contender } from './contender.ts';
import type { Sample } from './metrics.ts';
import { cpuOf, drive, newKey, pace, readableMs, untilConverged } from './load.ts';

const CLIENTS = 64;
const LOAD_MS = 2_000;
const OVERWRITE_WARM_MS = 8_000;
const ONE_CLIENT_MS = 1_000;
/** In all, 100 writes a second. */
const WRITE_EVERY_MS = 10;
/** To each of the four others: 200 writes a second in all. */
const OUTAGE_WRITE_EVERY_MS = 20;
const FEW_KEYS = 1_000;
const OVERWRITTEN_KEYS = 5_000;
/** In the first half of this time, our nodes slow their heartbeats and V8 shrinks their heaps. */
const IDLE_MS = 20_000;
/** etcd elects a leader after 1 to 2 s without one. */
const FAULT_MS = 4_000;
const STEADY_MS = 1_000;

/** All clusters are idle at the same time. Processor time is that of the second half; memory is read at the end. */
export async function idle(contenders: readonly Contender[], ms = IDLE_MS): Promise<readonly Sample[]> {
  for (const contender of contenders) {
    for (let i = 0; i < FEW_KEYS; i += CLIENTS)
      await Promise.all(
        Array.from({ length: Math.min(CLIENTS, FEW_KEYS - i) }, () => contender.put(0, newKey())),
      );
    await untilConverged(contender);
  }
  await pause(ms / 2);
  const before = contenders.map(cpuOf);
  const startedAt = performance.now();
  await pause(ms / 2);
  const tookMs = performance.now() - startedAt;
  return contenders.map((contender, i) => ({
    idlePercent: (100 * (cpuOf(contender) - memberOf(before, i))) / tookMs / SERVERS,
    memoryMb: Math.max(...contender.servers.map(({ pid }) => residentBytesOf(pid))) / 1e6,
  }));
}

/** 64 clients of one server: the leader, where there is one. */
export async function oneNode(
  contender: Contender,
  ms = LOAD_MS,
): Promise<Sample & { readonly oneNode: number }> {
  const leader = await contender.leader();
  const { writes, seconds, convergedSeconds, cpuMs } = await drive(
    contender,
    Array.from({ length: CLIENTS }, () => leader),
    ms,
  );
  return {
    oneNode: writes / seconds,
    oneNodeConverged: writes / convergedSeconds,
    oneNodeCpuUs: (1_000 * cpuMs) / writes,
  };
}

/** Like `oneNode`, for keys that exist, in random order: balances or sessions. The warm-up writes each key first. */
export async function overwrite(contender: Contender): Promise<Sample> {
  const leader = await contender.leader();
  const servers = Array.from({ length: CLIENTS }, () => leader);
  let count = 0;
  const nextKey = (): string => `account-${count < OVERWRITTEN_KEYS ? count++ : randomInt(OVERWRITTEN_KEYS)}`;
  await drive(contender, servers, OVERWRITE_WARM_MS, nextKey);
  const { writes, seconds, cpuMs } = await drive(contender, servers, 2 * LOAD_MS, nextKey);
  return { overwrite: writes / seconds, overwriteCpuUs: (1_000 * cpuMs) / writes };
}

const SPREAD = Array.from({ length: CLIENTS }, (_, i) => i % SERVERS);

/** 64 clients, spread over all servers. */
export async function spread(
  contender: Contender,
  ms = LOAD_MS,
): Promise<Sample & { readonly spread: number }> {
  const { writes, seconds, convergedSeconds, cpuMs } = await drive(contender, SPREAD, ms);
  return {
    spread: writes / seconds,
    spreadConverged: writes / convergedSeconds,
    spreadCpuUs: (1_000 * cpuMs) / writes,
  };
}

export async function oneClient(contender: Contender): Promise<Sample> {
  const { latenciesMs } = await drive(contender, [await contender.leader()], ONE_CLIENT_MS);
  return { oneClientP50: quantile(latenciesMs, 0.5), oneClientP99: quantile(latenciesMs, 0.99) };
}

/** Measures the time from sending a write to one server until it is readable on all. */
export async function readable(contender: Contender): Promise<Sample> {
  const leader = await contender.leader();
  return { readable: await readableMs(contender, () => leader, WRITE_EVERY_MS, LOAD_MS) };
}

/**
 * Freezes the leader, also under full load, and then kills the leader, while clients write to the others. The gap is
 * the longest time in which the clients of one server got no write acknowledged.
 */
export async function outage(contender: Contender): Promise<Sample> {
  return {
    healthyGap: await gapAfter(contender, null),
    frozenGap: await gapAfter(contender, 'SIGSTOP'),
    frozenBusyGap: await gapAfter(contender, 'SIGSTOP', CLIENTS),
    killedGap: await gapAfter(contender, 'SIGKILL'),
  };
}

/**
 * @param signal null: no fault is injected. A frozen server runs again afterwards
 * @param clients they write as fast as they get answers, beside the writes at a fixed rate
 * @returns ms
 */
async function gapAfter(
  contender: Contender,
  signal: 'SIGSTOP' | 'SIGKILL' | null,
  clients = 0,
): Promise<number> {
  await untilConverged(contender);
  const victim = await contender.leader();
  const others = contender.servers.map((_, server) => server).filter((server) => server !== victim);
  let isFaulty = false;
  const lastMs = new Map(others.map((server) => [server, performance.now()]));
  let longestMs = 0;
  const recordAck = (server: number): void => {
    const now = performance.now();
    if (isFaulty) longestMs = Math.max(longestMs, now - (lastMs.get(server) ?? now));
    lastMs.set(server, now);
  };
  // A failed write counts as not acknowledged.
  const put = (server: number): Promise<void> =>
    contender.put(server, newKey()).then(
      () => recordAck(server),
      () => pause(OUTAGE_WRITE_EVERY_MS),
    );
  const write = (): void => others.forEach((server) => void put(server));
  const endsAt = performance.now() + STEADY_MS + FAULT_MS;
  const client = async (server: number): Promise<void> => {
    while (performance.now() < endsAt) await put(server);
  };
  // Nobody waits for the clients: a write that went to a frozen leader may never be answered.
  for (let i = 0; i < clients; i += 1) void client(memberOf(others, i % others.length));
  await pace(write, OUTAGE_WRITE_EVERY_MS, STEADY_MS);
  if (signal !== null) memberOf(contender.servers, victim).kill(signal);
  isFaulty = true;
  await pace(write, OUTAGE_WRITE_EVERY_MS, FAULT_MS);
  others.forEach(recordAck);
  if (signal === 'SIGSTOP') memberOf(contender.servers, victim).kill('SIGCONT');
  return longestMs;
}
