/**
 * The benchmark suite `scale`, which runs a large cluster of real nodes on this machine. The nodes join the
 * cluster, sit idle, receive writes, are partitioned, are killed, and recover. The suite measures time, CPU use and
 * memory. For much larger clusters, `npm run sim -- scale` counts the messages in a simulation.
 *
 * The nodes have converged when they are all connected over their P2P transport and have the same Merkle root, which is
 * a hash of all their data.
 *
 * In this folder, fleet.ts defines how the suite controls the nodes, and writer.ts generates the writes.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Option } from 'commander';
import { computeQuantile } from '../../chaos/core/util/quantile.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { hasAllP2pLinks } from '../../gate/cluster/p2p-links.ts';
import { waitForAll } from '../../chaos/core/util/promises.ts';
import type { StatusResponse } from '../../node/http/schemas.ts';
import { createWholeNumberOption } from '../../chaos/core/util/whole-number.ts';
import { parseMemoryBytes } from '../process-stats.ts';
import type { SuiteContext, ResultRow, Suite } from '../suite.ts';
import { createContainerFleet } from './containers.ts';
import type { Fleet, FleetNode } from './fleet.ts';
import { createProcessFleet } from './processes.ts';
import { Writer } from './writer.ts';

const FLEET_FACTORIES = { containers: createContainerFleet, processes: createProcessFleet };
/** The minority is the group of nodes that is partitioned and later killed. It is at most a third of the cluster. */
const MAX_MINORITY_SIZE = 10;
const WRITES_PER_SECOND = 20;
const WRITE_SECONDS = 15;
/** The time that the nodes get to calm down before their idle CPU use is measured. */
const SETTLE_MS = 20_000;
const IDLE_MS = 15_000;
const CONVERGENCE_TIMEOUT_MS = 600_000;

// Each status poll costs every node a few milliseconds, so a larger cluster is polled less often.
const MIN_POLL_INTERVAL_MS = 2_000;
const POLL_INTERVAL_PER_NODE_MS = 80;

interface Options {
  /** The number of nodes. */
  readonly nodes: number;
  /** Whether the nodes run in containers or as local processes. */
  readonly cluster: keyof typeof FLEET_FACTORIES;
  /** The number of nodes that start at the same time. */
  readonly wave: number;
  /** The value of each node's setting AETHEL_SUSPICION_MS, which is the timeout of its failure detector. */
  readonly suspicionMs: number;
}

export const scaleSuite: Suite<Options> = {
  name: 'scale',
  description:
    'measure a large cluster of real nodes as it starts, accepts ' +
    'writes, and recovers from a partition and kills',
  options: [
    createWholeNumberOption('--nodes <n>', 'number of nodes in the cluster', 6, 200).default(20),
    new Option('--cluster <backend>', 'where the nodes run; processes need root and nftables')
      .choices(Object.keys(FLEET_FACTORIES))
      .default('containers'),
    createWholeNumberOption(
      '--wave <n>',
      'number of nodes that start together; each group waits until the previous group is connected',
      2,
      200,
    ).default(5),
    createWholeNumberOption(
      '--suspicion-ms <n>',
      "the nodes' AETHEL_SUSPICION_MS; the heartbeat interval is a quarter of this value",
      1_000,
      20_000,
    ).default(1_000),
  ],
  run,
};

/** What each phase of the benchmark works with. */
interface PhaseContext {
  readonly fleet: Fleet;
  /** The nodes that are partitioned from the others, and later killed. */
  readonly minority: readonly FleetNode[];
  readonly majority: readonly FleetNode[];
  /** The number of nodes that start at the same time. */
  readonly waveSize: number;
  readonly writer: Writer;
  readonly signal: AbortSignal;
  readonly reportProgress: (line: string) => void;
}

/** The phases, in the order in which they run on the same cluster. */
const PHASES = [measureJoin, measureIdle, measureWrites, measurePartition, measureKill, auditCluster];

async function run(
  options: Options,
  { sandbox, signal, reportProgress }: SuiteContext,
): Promise<readonly ResultRow[]> {
  const env = {
    AETHEL_SUSPICION_MS: `${options.suspicionMs}`,
    AETHEL_HEARTBEAT_INTERVAL_MS: `${Math.floor(options.suspicionMs / 4)}`,
  };
  const minoritySize = Math.min(MAX_MINORITY_SIZE, Math.floor(options.nodes / 3));
  const createFleet = FLEET_FACTORIES[options.cluster];
  const fleet = await createFleet({ nodeCount: options.nodes, minoritySize, env, sandbox });

  try {
    const context: PhaseContext = {
      fleet,
      minority: fleet.nodes.slice(0, minoritySize),
      majority: fleet.nodes.slice(minoritySize),
      waveSize: options.wave,
      writer: new Writer(WRITES_PER_SECOND, signal),
      signal,
      reportProgress,
    };

    const rows: ResultRow[] = [];
    for (const runPhase of PHASES) {
      const phaseRows = await runPhase(context);
      for (const { name, value, unit } of phaseRows) reportProgress(`${name}: ${Math.round(value)} ${unit}`);
      rows.push(...phaseRows);
    }
    return rows;
  } finally {
    for (const { client } of fleet.nodes) client.close();
    await fleet.close();
  }
}

/** Starts the nodes in waves, and measures the time until the whole cluster has converged. */
async function measureJoin(context: PhaseContext): Promise<readonly ResultRow[]> {
  const { fleet, waveSize, reportProgress } = context;
  const startedAt = performance.now();

  for (let waveStart = 0; waveStart < fleet.nodes.length; waveStart += waveSize) {
    const waveEnd = waveStart + waveSize;
    await startAll(fleet.nodes.slice(waveStart, waveEnd));

    const runningNodes = fleet.nodes.slice(0, waveEnd);
    await waitForConvergence(context, runningNodes, runningNodes.length);
    reportProgress(
      `${runningNodes.length} nodes are connected after ${Math.round(getSecondsSince(startedAt))} s`,
    );
  }

  return [createRow('first start → all linked, one root', getSecondsSince(startedAt), 's')];
}

/** Measures the CPU use of the cluster without any writes. */
async function measureIdle({ fleet, signal }: PhaseContext): Promise<readonly ResultRow[]> {
  await sleep(SETTLE_MS, undefined, { signal });
  const { cpuPercent } = await measureCpuDuring(fleet.nodes, () => sleep(IDLE_MS, undefined, { signal }));
  return [createRow('idle, all nodes together', cpuPercent, '% of a core')];
}

/** Measures the CPU use and the latency of writes, and the time until the cluster has converged afterwards. */
async function measureWrites(context: PhaseContext): Promise<readonly ResultRow[]> {
  const { fleet, writer } = context;
  const writeToAllNodes = (): Promise<readonly number[]> => writer.write(fleet.nodes, WRITE_SECONDS);
  const { cpuPercent, result: latenciesMs } = await measureCpuDuring(fleet.nodes, writeToAllNodes);

  return [
    createRow(`${WRITES_PER_SECOND} writes/s, all nodes together`, cpuPercent, '% of a core'),
    createRow('a write, p50', computeQuantile(latenciesMs, 0.5), 'ms'),
    createRow('a write, p99', computeQuantile(latenciesMs, 0.99), 'ms'),
    createRow('then → one root', await waitForConvergence(context, fleet.nodes), 's'),
  ];
}

/** Writes to both sides of a network partition, and measures the time to converge after the partition has ended. */
async function measurePartition(context: PhaseContext): Promise<readonly ResultRow[]> {
  const { fleet, minority, majority, writer, reportProgress } = context;
  const healPartition = await fleet.startPartition();
  await writer.write(fleet.nodes, WRITE_SECONDS);

  // If the partition works, each side has keys that the other side lacks.
  const [minorityEntries, majorityEntries] = await Promise.all([
    fetchFirstNodeEntries(minority),
    fetchFirstNodeEntries(majority),
  ]);
  const hasMinorityOnlyKeys = [...minorityEntries.keys()].some((key) => !majorityEntries.has(key));
  const hasMajorityOnlyKeys = [...majorityEntries.keys()].some((key) => !minorityEntries.has(key));
  if (!hasMinorityOnlyKeys || !hasMajorityOnlyKeys)
    throw new Error(
      'the network partition had no effect: at least one side has all the keys of the other side, so the ' +
        'results would be meaningless. Check that the firewall rules work here, or try another --cluster',
    );

  const droppedPacketCount = await healPartition();
  reportProgress(`the partition dropped ${droppedPacketCount} packets`);

  const convergenceSeconds = await waitForConvergence(context, fleet.nodes);
  return [createRow('cut lifted → all linked, one root', convergenceSeconds, 's')];
}

/** Kills the minority, and measures the time to converge without these nodes and again after their restart. */
async function measureKill(context: PhaseContext): Promise<readonly ResultRow[]> {
  const { minority, majority, waveSize, writer } = context;

  // The minority receives writes until it is killed, so the last of these writes may exist only on its disks.
  const finalWriteSeconds = 1;
  await writer.write(minority, finalWriteSeconds);
  await Promise.all(minority.map((node) => node.kill()));

  await writer.write(majority, WRITE_SECONDS);
  const majorityConvergenceSeconds = await waitForConvergence(context, majority);

  const restartedAt = performance.now();
  for (let waveStart = 0; waveStart < minority.length; waveStart += waveSize) {
    const waveEnd = waveStart + waveSize;
    await startAll(minority.slice(waveStart, waveEnd));

    const runningNodes = [...majority, ...minority.slice(0, waveEnd)];
    await waitForConvergence(context, runningNodes);
  }

  return [
    createRow('killed, last write → one root of the others', majorityConvergenceSeconds, 's'),
    createRow('started again → all linked, one root', getSecondsSince(restartedAt), 's'),
  ];
}

/** Counts the writes that failed or were lost in the earlier phases, and reads the nodes' memory use. */
async function auditCluster({
  fleet,
  minority,
  writer,
  reportProgress,
}: PhaseContext): Promise<readonly ResultRow[]> {
  // All nodes have converged by now, so it is enough to read one node. The value of each write equals its key.
  const storedEntries = await fetchFirstNodeEntries(minority);
  const lostKeys = [...writer.acknowledgedKeys].filter((key) => storedEntries.get(key) !== key);
  for (const reason of new Set(writer.failureReasons)) reportProgress(`a write failed: ${reason}`);

  // In /proc/PID/status, `VmHWM` is the peak of the resident memory. `RssAnon` is the current resident memory without
  // mapped files.
  const statusTexts = await Promise.all(fleet.nodes.map((node) => node.readProcStatus()));
  const computeMaxMb = (field: 'RssAnon' | 'VmHWM'): number => {
    const bytesByNode = statusTexts.map((statusText) => parseMemoryBytes(statusText, field));
    return Math.max(...bytesByNode) / 1e6;
  };

  return [
    { ...createRow('writes that failed', writer.failureReasons.length, 'writes'), threshold: { atMost: 0 } },
    {
      ...createRow('acknowledged writes that are lost', lostKeys.length, 'writes'),
      threshold: { atMost: 0 },
    },
    createRow('resident memory, highest peak of a node', computeMaxMb('VmHWM'), 'MB'),
    createRow('anonymous memory at the end, largest node', computeMaxMb('RssAnon'), 'MB'),
  ];
}

/** Starts the nodes at the same time. */
function startAll(nodes: readonly FleetNode[]): Promise<unknown> {
  return waitForAll(nodes.map((node) => node.start()));
}

/**
 * Waits until the given nodes have all their P2P connections and the same Merkle root.
 *
 * @param expectedMemberCount The number of cluster members that each node must know.
 * @returns The time that the wait took, in seconds.
 */
async function waitForConvergence(
  { fleet, signal, reportProgress }: PhaseContext,
  nodes: readonly FleetNode[],
  expectedMemberCount = fleet.nodes.length,
): Promise<number> {
  const startedAt = performance.now();
  const nodeCount = nodes.length;

  const isLinked = (status: StatusResponse): boolean =>
    status.sync_mode === 'P2P' && hasAllP2pLinks(status, nodeCount);
  const hasFullyJoined = (status: StatusResponse): boolean =>
    status.members?.admitted === expectedMemberCount;

  // `poll` repeats this check for as long as it returns null.
  const checkConvergence = async (): Promise<true | null> => {
    const statuses = await fetchAvailableStatuses(nodes);
    const upCount = statuses.length;
    const linkedCount = statuses.filter(isLinked).length;
    const joinedCount = statuses.filter(hasFullyJoined).length;
    const rootCount = new Set(statuses.map((status) => status.merkle_root)).size;

    const isConverged = linkedCount === nodeCount && joinedCount === nodeCount && rootCount === 1;
    if (isConverged) return true;

    reportProgress(
      `${upCount} of ${nodeCount} nodes respond, ${linkedCount} are connected, ` +
        `${joinedCount} know all members; ${rootCount} different Merkle roots`,
    );
    return null;
  };

  const everyMs = Math.max(MIN_POLL_INTERVAL_MS, POLL_INTERVAL_PER_NODE_MS * nodeCount);
  const pollResult = await poll(checkConvergence, { everyMs, budgetMs: CONVERGENCE_TIMEOUT_MS, signal });
  if (pollResult === null)
    throw new Error(
      'the nodes did not all connect and reach the same data within ' +
        `${CONVERGENCE_TIMEOUT_MS / 1000} s. If the machine is overloaded, lower --nodes or raise ` +
        '--suspicion-ms',
    );
  return getSecondsSince(startedAt);
}

function getSecondsSince(startedAt: number): number {
  return (performance.now() - startedAt) / 1000;
}

/** Fetches all keys and values that the first of the given nodes has stored. */
async function fetchFirstNodeEntries(nodes: readonly FleetNode[]): Promise<ReadonlyMap<string, unknown>> {
  const entries = new Map<string, unknown>();
  const [firstNode] = nodes;
  if (firstNode === undefined) return entries;

  for await (const { key, value } of firstNode.client.createKeyValueClient().list()) entries.set(key, value);
  return entries;
}

/** Fetches the status of each node, and leaves out the nodes that do not respond. */
async function fetchAvailableStatuses(nodes: readonly FleetNode[]): Promise<readonly StatusResponse[]> {
  const responses = await Promise.all(nodes.map(({ client }) => client.fetchStatus().catch(() => null)));
  return responses.filter((status) => status !== null);
}

/**
 * Calls `work`, and measures the CPU use of the nodes until it has finished.
 *
 * @returns The CPU use of all nodes together as a percentage of one core, and the result of `work`.
 */
async function measureCpuDuring<T>(
  nodes: readonly FleetNode[],
  work: () => Promise<T>,
): Promise<{ readonly cpuPercent: number; readonly result: T }> {
  const readCpuSample = async (node: FleetNode) => {
    const cpuMs = await node.readCpuMs();
    return { cpuMs, sampledAt: performance.now() };
  };

  const samplesBefore = await Promise.all(nodes.map(readCpuSample));
  const result = await work();
  const samplesAfter = await Promise.all(nodes.map(readCpuSample));

  const usedCoresByNode = samplesAfter.map((sampleAfter, nodeIndex) => {
    const sampleBefore = samplesBefore[nodeIndex];
    if (sampleBefore === undefined) return NaN;

    const usedCpuMs = sampleAfter.cpuMs - sampleBefore.cpuMs;
    const elapsedMs = sampleAfter.sampledAt - sampleBefore.sampledAt;
    return usedCpuMs / elapsedMs;
  });
  const usedCores = usedCoresByNode.reduce((total, cores) => total + cores, 0);
  return { cpuPercent: 100 * usedCores, result };
}

function createRow(name: string, value: number, unit: string): ResultRow {
  return { name, unit, value };
}
