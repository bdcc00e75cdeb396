/** What is measured of each cluster, one function for each value of `--only`. */
import { randomInt } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { quantile } from '../../chaos/checkers/quantile.ts';
import { residentBytesOf } from '../proc.ts';
import { memberOf, SERVERS, type Contender } from './contender.ts';
import type { Figures } from './figures.ts';
import { cpuOf, drive, newKey, pace, untilSettled } from './load.ts';

const CLIENTS = 64;
const LOAD_MS = 2_000;
/** V8 compiles the code of our nodes while it runs; until then, a write costs them several times as much. */
const WARM_MS = 8_000;
const ALONE_MS = 1_000;
const READ_EVERY_MS = 1;
/** In all, 100 writes a second. */
const WRITE_EVERY_MS = 10;
/** To each of the four others: 200 writes a second in all. */
const WRITE_EVERY_STRUCK_MS = 20;
/** Polling for a write loads the servers, so only every fifth write is tracked. */
const LOOK_FOR_EVERY = 5;
const FEW_KEYS = 1_000;
const OVERWRITTEN_KEYS = 5_000;
/** Time for our nodes to start resting. */
const REST_MS = 8_000;
const IDLE_MS = 10_000;
/** etcd elects a leader after 1 to 2 s without one. */
const STRUCK_MS = 4_000;
const STEADY_MS = 1_000;

/** All clusters are idle at the same time. */
export async function idle(contenders: readonly Contender[]): Promise<readonly Figures[]> {
  for (const contender of contenders) {
    for (let i = 0; i < FEW_KEYS; i += CLIENTS)
      await Promise.all(
        Array.from({ length: Math.min(CLIENTS, FEW_KEYS - i) }, () => contender.put(0, newKey())),
      );
    await untilSettled(contender);
  }
  await pause(REST_MS);
  const before = contenders.map(cpuOf);
  const startedAt = performance.now();
  await pause(IDLE_MS);
  const tookMs = performance.now() - startedAt;
  return contenders.map((contender, i) => ({
    idlePercent: (100 * (cpuOf(contender) - memberOf(before, i))) / tookMs / SERVERS,
    memoryMb: Math.max(...contender.servers.map(({ pid }) => residentBytesOf(pid))) / 1e6,
  }));
}

/** 64 clients of one server: the leader, where there is one. */
export async function one(contender: Contender): Promise<Figures> {
  const leader = await contender.leader();
  const { writes, seconds, settledSeconds, cpuMs } = await drive(
    contender,
    Array.from({ length: CLIENTS }, () => leader),
    LOAD_MS,
  );
  return { one: writes / seconds, oneSettled: writes / settledSeconds, oneCpuUs: (1_000 * cpuMs) / writes };
}

/** Like `one`, for keys that exist, in random order: balances or sessions. The warm-up writes each key first. */
export async function overwrite(contender: Contender): Promise<Figures> {
  const leader = await contender.leader();
  const servers = Array.from({ length: CLIENTS }, () => leader);
  let count = 0;
  const nextKey = (): string => `account-${count < OVERWRITTEN_KEYS ? count++ : randomInt(OVERWRITTEN_KEYS)}`;
  await drive(contender, servers, WARM_MS, nextKey);
  const { writes, seconds, cpuMs } = await drive(contender, servers, 2 * LOAD_MS, nextKey);
  return { overwrite: writes / seconds, overwriteCpuUs: (1_000 * cpuMs) / writes };
}

const SPREAD = Array.from({ length: CLIENTS }, (_, i) => i % SERVERS);

export async function warmUp(contender: Contender): Promise<void> {
  await drive(contender, SPREAD, WARM_MS);
}

/** 64 clients, spread over all servers. */
export async function spread(contender: Contender): Promise<Figures> {
  const { writes, seconds, settledSeconds, cpuMs } = await drive(contender, SPREAD, LOAD_MS);
  return {
    spread: writes / seconds,
    spreadSettled: writes / settledSeconds,
    spreadCpuUs: (1_000 * cpuMs) / writes,
  };
}

export async function alone(contender: Contender): Promise<Figures> {
  const { latenciesMs } = await drive(contender, [await contender.leader()], ALONE_MS);
  return { aloneP50: quantile(latenciesMs, 0.5), aloneP99: quantile(latenciesMs, 0.99) };
}

/** Measures the time from sending a write to one server until it is readable on all. */
export async function readable(contender: Contender): Promise<Figures> {
  const { has } = contender;
  if (has === null) return {};
  const leader = await contender.leader();
  const seen: Promise<number>[] = [];
  const isOn = async (server: number, key: string): Promise<void> => {
    while (!(await has(server, key))) await pause(READ_EVERY_MS);
  };
  const follow = async (key: string): Promise<number> => {
    const sentAt = performance.now();
    await contender.put(leader, key);
    await Promise.all(contender.servers.map((_, server) => isOn(server, key)));
    return performance.now() - sentAt;
  };
  let count = 0;
  const others: Promise<void>[] = [];
  const write = (): void => {
    count += 1;
    if (count % LOOK_FOR_EVERY === 0) seen.push(follow(newKey()));
    else others.push(contender.put(leader, newKey()));
  };
  await pace(write, WRITE_EVERY_MS, LOAD_MS);
  await Promise.all(others);
  return { readable: quantile(await Promise.all(seen), 0.5) };
}

/**
 * Freezes the leader, also under full load, and then kills the leader, while clients write to the others. The gap is
 * the longest time in which the clients of one server got no write acknowledged.
 */
export async function gap(contender: Contender): Promise<Figures> {
  return {
    calmGap: await gapAfter(contender, null),
    frozenGap: await gapAfter(contender, 'SIGSTOP'),
    busyGap: await gapAfter(contender, 'SIGSTOP', CLIENTS),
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
  await untilSettled(contender);
  const victim = await contender.leader();
  const others = contender.servers.map((_, server) => server).filter((server) => server !== victim);
  let isStruck = false;
  const lastMs = new Map(others.map((server) => [server, performance.now()]));
  let longestMs = 0;
  const tell = (server: number): void => {
    const now = performance.now();
    if (isStruck) longestMs = Math.max(longestMs, now - (lastMs.get(server) ?? now));
    lastMs.set(server, now);
  };
  // A failed write counts as not acknowledged.
  const put = (server: number): Promise<void> =>
    contender.put(server, newKey()).then(
      () => tell(server),
      () => pause(WRITE_EVERY_STRUCK_MS),
    );
  const write = (): void => others.forEach((server) => void put(server));
  const endsAt = performance.now() + STEADY_MS + STRUCK_MS;
  const client = async (server: number): Promise<void> => {
    while (performance.now() < endsAt) await put(server);
  };
  // Nobody waits for the clients: a write that went to a frozen leader may never be answered.
  for (let i = 0; i < clients; i += 1) void client(memberOf(others, i % others.length));
  await pace(write, WRITE_EVERY_STRUCK_MS, STEADY_MS);
  if (signal !== null) memberOf(contender.servers, victim).kill(signal);
  isStruck = true;
  await pace(write, WRITE_EVERY_STRUCK_MS, STRUCK_MS);
  others.forEach(tell);
  if (signal === 'SIGSTOP') memberOf(contender.servers, victim).kill('SIGCONT');
  return longestMs;
}
