/**
 * Generates two kinds of write load for the cluster benchmarks. In a closed loop, each client waits for a response
 * before it sends its next write. In an open loop, writes are sent at a fixed rate without waiting for responses.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { computeQuantile } from '../../chaos/core/util/quantile.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { readProcessCpuMs } from '../process-stats.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';

const CONVERGENCE_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 20;
/**
 * Timing a write adds load to the servers, so only every sixth write is timed. The number must not be a multiple of
 * five. Writes may rotate over five servers, and all timed writes would then go to the same server.
 */
const WRITES_PER_TIMED_WRITE = 6;
/** Between two polls, a reader waits for this fraction of the write's age, so that it does not flood a slow server. */
const READ_DELAY_FRACTION = 0.1;

let createdKeyCount = 0;

/** Creates a key that has not been used before, so that a write does not replace an earlier write. */
export function createUniqueKey(): string {
  createdKeyCount += 1;
  return `bench-${createdKeyCount}`;
}

interface LoadResult {
  /** The number of acknowledged writes. */
  readonly writeCount: number;
  /** The time from the first write until the last acknowledgement. */
  readonly writingSeconds: number;
  /** The time from the first write until all servers held the same data. */
  readonly convergedSeconds: number;
  /** The latency of each acknowledged write. */
  readonly latenciesMs: readonly number[];
  /** The CPU time that all servers used from the first write until they held the same data. */
  readonly cpuMs: number;
}

/**
 * Runs concurrent clients that each send one write after another, and then waits until all servers hold the same data.
 *
 * @param serverIndexByClient Has one element for each client, which is the index of the server that it writes to.
 * @param chooseKey Returns the key for the next write.
 */
export async function runClosedLoop(
  cluster: ClusterUnderTest,
  serverIndexByClient: readonly number[],
  durationMs: number,
  chooseKey: () => string = createUniqueKey,
): Promise<LoadResult> {
  const cpuMsBefore = readClusterCpuMs(cluster);
  const startedAt = performance.now();
  const writers = serverIndexByClient.map((serverIndex) => () => cluster.put(serverIndex, chooseKey()));
  const latenciesMs = await runCallers(writers, durationMs);
  const writingSeconds = (performance.now() - startedAt) / 1_000;

  await waitForConvergence(cluster);
  return {
    writeCount: latenciesMs.length,
    writingSeconds,
    convergedSeconds: (performance.now() - startedAt) / 1_000,
    latenciesMs,
    cpuMs: readClusterCpuMs(cluster) - cpuMsBefore,
  };
}

/**
 * Runs the callers concurrently, and repeats each caller as soon as its previous call has ended.
 *
 * @param maxCalls The load also ends when all callers together have started this many calls.
 * @returns The latency of each call in ms.
 * @throws If a call fails.
 */
export async function runCallers(
  callers: readonly (() => Promise<void>)[],
  durationMs: number,
  maxCalls = Infinity,
): Promise<readonly number[]> {
  const endsAt = performance.now() + durationMs;
  const latenciesMs: number[] = [];
  let startedCount = 0;

  const repeat = async (call: () => Promise<void>): Promise<void> => {
    let sentAt = performance.now();
    while (sentAt < endsAt && startedCount < maxCalls) {
      startedCount += 1;
      await call();
      const endedAt = performance.now();
      latenciesMs.push(endedAt - sentAt);
      sentAt = endedAt;
    }
  };
  await Promise.all(callers.map(repeat));
  return latenciesMs;
}

/** Calls `action` at a fixed interval for the given duration, without waiting for any work that it starts. */
export async function repeatAtInterval(
  action: () => void,
  intervalMs: number,
  durationMs: number,
): Promise<void> {
  const startedAt = performance.now();
  for (let dueAt = startedAt; dueAt < startedAt + durationMs; dueAt += intervalMs) {
    await sleep(Math.max(0, dueAt - performance.now()));
    action();
  }
}

/**
 * Starts writes at a fixed interval for the given duration, and then waits until all writes have finished.
 *
 * @param write Performs one write. The first write has the index 0.
 * @throws If a write has failed.
 */
export async function runOpenLoop(
  write: (writeIndex: number) => Promise<void>,
  intervalMs: number,
  durationMs: number,
): Promise<void> {
  const writePromises: Promise<void>[] = [];
  const startWrite = (): void => {
    const writePromise = write(writePromises.length);
    // `Promise.all` below reports a failure. Until then, this handler prevents an unhandled rejection.
    writePromise.catch(() => undefined);
    writePromises.push(writePromise);
  };

  await repeatAtInterval(startWrite, intervalMs, durationMs);
  await Promise.all(writePromises);
}

/**
 * Runs an open loop, and returns the median time from sending a write to one server until the write is readable on
 * all servers.
 *
 * @param chooseServer Returns the index of the server that receives a write.
 */
export async function measureReplicationMs(
  cluster: ClusterUnderTest,
  chooseServer: (writeIndex: number) => number,
  intervalMs: number,
  durationMs: number,
): Promise<number> {
  const replicationTimesMs: number[] = [];
  const write = async (writeIndex: number): Promise<void> => {
    const key = createUniqueKey();
    const sentAt = performance.now();
    await cluster.put(chooseServer(writeIndex), key);

    const isTimedWrite = writeIndex % WRITES_PER_TIMED_WRITE === 0;
    if (!isTimedWrite) return;

    await Promise.all(cluster.servers.map((_, serverIndex) => waitForKey(cluster, serverIndex, key, sentAt)));
    replicationTimesMs.push(performance.now() - sentAt);
  };

  await runOpenLoop(write, intervalMs, durationMs);
  return computeQuantile(replicationTimesMs, 0.5);
}

/** Writes on the condition that the key has no value, and throws if the cluster refuses that. */
export async function writeIfAbsent(
  cluster: ClusterUnderTest,
  serverIndex: number,
  key: string,
  valueJson: string,
): Promise<void> {
  const { isWritten } = await cluster.compareAndSet(serverIndex, key, null, valueJson);
  if (!isWritten) throw new Error(`${cluster.name} has refused to create the new key ${key}`);
}

/** Writes a new key to one server, and waits until another server has the key. */
export async function writeAndWaitUntilReadable(
  cluster: ClusterUnderTest,
  writerIndex: number,
  readerIndex: number,
): Promise<void> {
  const key = createUniqueKey();
  const sentAt = performance.now();
  await cluster.put(writerIndex, key);
  await waitForKey(cluster, readerIndex, key, sentAt);
}

/** Waits until all servers hold the same data, and throws if that takes too long. */
export async function waitForConvergence(cluster: ClusterUnderTest): Promise<void> {
  // `poll` repeats this check for as long as it returns null.
  const checkConvergence = async (): Promise<true | null> => {
    const isConverged = await cluster.isConverged();
    return isConverged ? true : null;
  };

  const pollOptions = { everyMs: POLL_INTERVAL_MS, budgetMs: CONVERGENCE_TIMEOUT_MS };
  const pollResult = await poll(checkConvergence, pollOptions);
  if (pollResult === null)
    throw new Error(
      `${cluster.name}: the servers still had different data after ${CONVERGENCE_TIMEOUT_MS / 1_000} s. Run ` +
        'the benchmark again on an idle machine. If this recurs, look for a bug in replication',
    );
}

/** Reads the total CPU time that the cluster's servers have used since they started. */
export function readClusterCpuMs({ servers }: ClusterUnderTest): number {
  return servers.reduce((totalMs, { pid }) => totalMs + readProcessCpuMs(pid), 0);
}

/** Polls a server until it has the key, whose write was sent at the time `sentAt`. */
async function waitForKey(
  cluster: ClusterUnderTest,
  serverIndex: number,
  key: string,
  sentAt: number,
): Promise<void> {
  while (!(await cluster.hasKey(serverIndex, key))) {
    const ageMs = performance.now() - sentAt;
    if (ageMs > CONVERGENCE_TIMEOUT_MS)
      throw new Error(
        `${cluster.name}: the key ${key} did not reach all servers within ${CONVERGENCE_TIMEOUT_MS / 1_000} s. ` +
          'Run the benchmark again on an idle machine. If this recurs, look for a bug in replication',
      );
    await sleep(READ_DELAY_FRACTION * ageMs);
  }
}
