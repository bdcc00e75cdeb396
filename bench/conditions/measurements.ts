/** Measures conditional writes under contention and faults, in the same way for our nodes and for etcd. */
import { computeQuantile } from '../../chaos/core/util/quantile.ts';
import { SAMPLE_VALUE_JSON, type ClusterUnderTest } from '../cluster/cluster-under-test.ts';
import { createUniqueKey, runClosedLoop, writeIfAbsent } from '../cluster/load.ts';
import { measureLongestGapMs } from '../cluster/measurements.ts';
import type { Sample } from '../cluster/metrics.ts';

const LOAD_MS = 2_000;

/**
 * Measures one client at each server, all of which increment the same counter.
 *
 * @throws If the counter differs from the number of acknowledged increments.
 */
export async function measureOneKey(cluster: ClusterUnderTest, durationMs = LOAD_MS): Promise<Sample> {
  const key = createUniqueKey();
  const initial = await cluster.compareAndSet(0, key, null, '0');
  const lastResults = cluster.servers.map(() => initial);

  const increment = async (serverIndex: number): Promise<void> => {
    let result = lastResults[serverIndex] ?? initial;
    do {
      const nextValueJson = String(Number(result.valueJson) + 1);
      result = await cluster.compareAndSet(serverIndex, key, result.version, nextValueJson);
    } while (!result.isWritten);
    lastResults[serverIndex] = result;
  };
  const { writeCount, writingSeconds, latenciesMs } = await runClosedLoop(
    { ...cluster, put: increment },
    [...cluster.servers.keys()],
    durationMs,
  );

  // This write is refused, and so returns the final value.
  const { valueJson: counter } = await cluster.compareAndSet(0, key, null, '0');
  if (Number(counter) !== writeCount)
    throw new Error(`${cluster.name}: the counter is ${counter} after ${writeCount} acknowledged increments`);

  return {
    oneKey: writeCount / writingSeconds,
    oneKeyP50: computeQuantile(latenciesMs, 0.5),
    oneKeyP99: computeQuantile(latenciesMs, 0.99),
  };
}

/** Measures how long conditional writes stall without a fault, and with a frozen and a killed leader. */
export async function measurePauses(cluster: ClusterUnderTest): Promise<Sample> {
  const conditionalCluster = withCreateOnly(cluster);
  return {
    healthyPause: await measureLongestGapMs(conditionalCluster, null),
    frozenPause: await measureLongestGapMs(conditionalCluster, 'SIGSTOP'),
    frozenRivalPause: await measureFrozenRivalMs(cluster),
    killedPause: await measureLongestGapMs(conditionalCluster, 'SIGKILL'),
  };
}

/** Freezes the leader while it writes the same key as the others. A refusal is a decision, so it ends a pause. */
async function measureFrozenRivalMs(cluster: ClusterUnderTest): Promise<number> {
  const key = createUniqueKey();
  let { version } = await cluster.compareAndSet(0, key, null, '0');
  const write = async (serverIndex: number): Promise<void> => {
    ({ version } = await cluster.compareAndSet(serverIndex, key, version, '0'));
  };

  const leaderIndex = await cluster.findLeader();
  let isLeaderWriting = false;
  const put = (serverIndex: number): Promise<void> => {
    if (!isLeaderWriting) {
      isLeaderWriting = true;
      // The write that the fault interrupts may fail.
      void write(leaderIndex)
        .catch(() => undefined)
        .finally(() => {
          isLeaderWriting = false;
        });
    }
    return write(serverIndex);
  };
  return measureLongestGapMs({ ...cluster, put }, 'SIGSTOP');
}

/** Returns a handle whose `put` has the condition that the key is new. */
function withCreateOnly(cluster: ClusterUnderTest): ClusterUnderTest {
  return {
    ...cluster,
    put: (serverIndex, key) => writeIfAbsent(cluster, serverIndex, key, SAMPLE_VALUE_JSON),
  };
}
