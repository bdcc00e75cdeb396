/**
 * Measures clusters under a light load, for the cluster benchmark. The load is 50 writes per second, spread over all
 * five servers and sent without waiting for responses.
 *
 * At this rate, the servers can rarely combine writes into batches. The result therefore shows what a single write
 * costs on each lung (one of our node's two transports, P2P or HTTP). Each measured cluster is newly started, and no
 * other cluster runs at the same time.
 *
 * Linux divides CPU time between Unix sessions first, and then between the processes of each session. Each server and
 * each competing busy loop therefore runs in its own session, so that it competes as a separate service would.
 */
import { spawnBusyProcess } from '../../gate/cluster/processes/busy-process.ts';
import type { NodeBuild } from '../nodes.ts';
import { runInSandbox, type Sandbox } from '../sandbox.ts';
import type { SuiteContext, ResultRow } from '../suite.ts';
import { startAethel } from './aethel.ts';
import { SERVER_COUNT, type ClusterUnderTest } from './cluster-under-test.ts';
import { startEtcd } from './etcd.ts';
import {
  readClusterCpuMs,
  createUniqueKey,
  runOpenLoop,
  measureReplicationMs,
  waitForConvergence,
} from './load.ts';
import { createMetricRow } from './metrics.ts';

const WRITE_INTERVAL_MS = 20;
/** The warm-up writes at four times the measured rate, so that V8 compiles the node's code sooner. */
const WARM_UP_WRITE_INTERVAL_MS = 5;

// The durations of the four phases of a measurement, in the order in which they run.
const WARM_UP_MS = 8_000;
const CPU_PHASE_MS = 10_000;
const REPLICATION_PHASE_MS = 4_000;
const BUSY_PHASE_MS = 10_000;

/** The number of processes that do nothing but use CPU time during the last phase. */
const BUSY_LOOP_COUNT = 6;
/** A busy loop exits by itself after this time. The benchmark normally kills it much earlier. */
const MAX_BUSY_LOOP_MS = 120_000;
/** Starts a process in a Unix session of its own. */
const SEPARATE_SESSION_OPTIONS = { detached: true };

interface LightLoadCost {
  /** The CPU time of all five servers per unit of time. The value 1 equals one fully used core. */
  readonly cores: number;
  /** The median time from sending a write until it is readable on all servers. */
  readonly readableMs: number;
  /** The same time as `readableMs`, while the busy loops compete for the CPUs. */
  readonly busyReadableMs: number;
}

/** Measures our nodes on each lung, and then etcd if it is installed. */
export async function measureLightLoad(
  build: NodeBuild,
  hasEtcd: boolean,
  context: SuiteContext,
): Promise<readonly ResultRow[]> {
  const startAndMeasure = (
    name: string,
    startCluster: (sandbox: Sandbox) => Promise<ClusterUnderTest>,
  ): Promise<LightLoadCost> => {
    context.reportProgress(`light load, ${name}`);
    return runInSandbox(context.signal, async (sandbox) => {
      const cluster = await startCluster(sandbox);
      return measureCost(cluster, sandbox);
    });
  };

  const measureLung = (lung: 'P2P' | 'HTTP'): Promise<LightLoadCost> =>
    startAndMeasure(lung, async (sandbox) => {
      const [cluster] = await startAethel(build, sandbox, { ...SEPARATE_SESSION_OPTIONS, lung });
      return cluster;
    });

  const measureEtcd = (): Promise<LightLoadCost> =>
    startAndMeasure('etcd', (sandbox) => startEtcd(sandbox, SEPARATE_SESSION_OPTIONS));

  const costByLung = { P2P: await measureLung('P2P'), HTTP: await measureLung('HTTP') };
  const etcdCost = hasEtcd ? await measureEtcd() : null;

  const lungRows = Object.entries(costByLung).flatMap(([lung, cost]) => createLungRows(lung, cost, etcdCost));
  const cpuRatio = costByLung.HTTP.cores / costByLung.P2P.cores;
  const cpuRatioRow = {
    name: '50 writes/s: processor time over HTTP / over P2P',
    unit: '×',
    value: cpuRatio,
  };
  return [...lungRows, cpuRatioRow];
}

/** Creates the result rows for one lung. `etcdCost` is null if etcd is not installed. */
function createLungRows(
  lung: string,
  cost: LightLoadCost,
  etcdCost: LightLoadCost | null,
): readonly ResultRow[] {
  const createRow = (field: keyof LightLoadCost, name: string, unit: string): ResultRow => {
    const reference = etcdCost === null ? null : { name: 'etcd', value: etcdCost[field] };
    return createMetricRow({ name, unit }, cost[field], reference);
  };

  return [
    createRow('cores', `50 writes/s over ${lung}: processor time of all five`, 'cores'),
    createRow('readableMs', '… sent → readable on all five, p50', 'ms'),
    createRow('busyReadableMs', '… the same beside six busy loops', 'ms'),
  ];
}

/** Runs the four phases on a cluster, and then closes the connections to it. */
async function measureCost(cluster: ClusterUnderTest, sandbox: Sandbox): Promise<LightLoadCost> {
  const chooseServer = (writeIndex: number): number => writeIndex % SERVER_COUNT;
  const writeNewKey = (writeIndex: number): Promise<void> =>
    cluster.put(chooseServer(writeIndex), createUniqueKey());
  const writeAndConverge = async (intervalMs: number, durationMs: number): Promise<void> => {
    // An open loop sends its writes at a fixed rate, without waiting for responses.
    await runOpenLoop(writeNewKey, intervalMs, durationMs);
    await waitForConvergence(cluster);
  };

  try {
    await writeAndConverge(WARM_UP_WRITE_INTERVAL_MS, WARM_UP_MS);

    // This phase has no readers, because serving them would add CPU time. It ends when the servers have converged,
    // so work that a cluster postpones until after the last write counts too.
    const cpuMsBefore = readClusterCpuMs(cluster);
    await writeAndConverge(WRITE_INTERVAL_MS, CPU_PHASE_MS);
    const cores = (readClusterCpuMs(cluster) - cpuMsBefore) / CPU_PHASE_MS;

    const quietReadableMs = await measureReplicationMs(
      cluster,
      chooseServer,
      WRITE_INTERVAL_MS,
      REPLICATION_PHASE_MS,
    );

    for (let i = 0; i < BUSY_LOOP_COUNT; i += 1)
      sandbox.registerProcess(spawnBusyProcess(MAX_BUSY_LOOP_MS, SEPARATE_SESSION_OPTIONS));
    const busyReadableMs = await measureReplicationMs(
      cluster,
      chooseServer,
      WRITE_INTERVAL_MS,
      BUSY_PHASE_MS,
    );

    return { cores, readableMs: quietReadableMs, busyReadableMs };
  } finally {
    cluster.close();
  }
}
