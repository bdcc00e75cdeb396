/**
 * Three benchmarks of `npm run sim -- scale`. They simulate large clusters, in which each node keeps links to only a
 * few neighbours, called its active view (ADR 67).
 * - `views` measures the traffic and the latency at several cluster sizes.
 * - `churn` measures writes while members keep leaving and joining.
 * - `partition` measures a network partition and the recovery from it.
 *
 * A `World` is one simulation, and a `Host` is a simulated machine that runs one node. All times are virtual. The
 * traffic counters call a heartbeat `beat`, a request `ask`, and a gossip message `batch`.
 */
import { haveEqualRoots } from './cluster.ts';
import type { Host } from './host.ts';
import {
  areConvergedAndConnected,
  CLUSTER_SETTLE_MS,
  measureTimeUntil,
  partitionNetwork,
  startLargeCluster,
  writeAndWait,
} from './large-cluster.ts';
import { pickIntegerBelow, type Rng } from './rng.ts';
import { subtractTraffic, computeMean, snapshotTraffic } from './scale-measurement.ts';
import {
  formatDecimal,
  formatTable,
  formatInteger,
  type ScaleBenchmarkResult,
  type ProgressReporter,
} from './scale-report.ts';
import type { World } from './world.ts';

const SEED = 1;
const CONVERGENCE_TIMEOUT_MS = 120_000;
/** This interval is long, because checking which members each of n hosts can reach takes n² steps. */
const CONVERGENCE_CHECK_INTERVAL_MS = 500;

// ── The benchmark `views` ────────────────────────────────────────────────────────────────────────────────────────────

const CLUSTER_SIZES = [30, 100, 300, 1_000];
const IDLE_PHASE_MS = 10_000;
const WRITE_COUNT = 10;
const WRITE_INTERVAL_MS = 200;

/** The costs of one write that waits for the acknowledgements of a majority. */
interface MajorityWriteCosts {
  /** The number of acknowledgements, or 0 if the write failed. */
  readonly ackCount: number;
  readonly latencyMs: number;
  /** The number of messages with acknowledgements that were sent to the writer. */
  readonly ackMessageCount: number;
  /** The number of requests that were sent in the cluster during the write. */
  readonly requestCount: number;
}

export interface ViewCosts {
  readonly nodeCount: number;
  /** The largest number of P2P links that any node has. */
  readonly maxLinkCount: number;
  /** The largest number of peers that any node keeps track of. */
  readonly maxPeerCount: number;
  /** The number of heartbeats that an idle node sends per second. */
  readonly heartbeatsPerSecond: number;
  /** The number of HTTP polls that an idle node sends per second. */
  readonly pollsPerSecond: number;
  /** The mean number of hops that a write needs to reach the farthest node. */
  readonly meanHops: number;
  /** The mean number of gossip messages per write, divided by the number of nodes. */
  readonly copiesPerNode: number;
  readonly majorityWrite: MajorityWriteCosts;
  /** The time from killing a member until all nodes consider it down, or null if that never happened. */
  readonly failureDetectionMs: number | null;
  /** Whether all writes have reached all nodes. */
  readonly areWritesReplicated: boolean;
}

/** The label of a row of the table, and a function that returns the row's value for one cluster size. */
type TableRow = readonly [label: string, getValue: (costs: ViewCosts) => number];

const VIEWS_TABLE_ROWS: readonly TableRow[] = [
  ['P2P links of a node, at most', (costs) => costs.maxLinkCount],
  ['members that a tick looks at, at most', (costs) => costs.maxPeerCount],
  ['idle: heartbeats per node and second', (costs) => costs.heartbeatsPerSecond],
  ['idle: HTTP polls per node and second', (costs) => costs.pollsPerSecond],
  ['a write: hops to the last node', (costs) => costs.meanHops],
  ['a write: copies per node', (costs) => costs.copiesPerNode],
  ['`w=majority`: acknowledgements', (costs) => costs.majorityWrite.ackCount],
  ['`w=majority`: messages to the writer', (costs) => costs.majorityWrite.ackMessageCount],
  ['`w=majority`: questions by the writer', (costs) => costs.majorityWrite.requestCount],
  ['`w=majority`: time, ms', (costs) => Math.round(costs.majorityWrite.latencyMs)],
  ['a kill → all take it for down, s', (costs) => toSeconds(costs.failureDetectionMs)],
];

/** Measures the costs of each cluster size up to `maxNodes`. The table has one column per size. */
export function runViewsBenchmark(maxNodes: number, reportProgress: ProgressReporter): ScaleBenchmarkResult {
  const sizes = CLUSTER_SIZES.filter((nodeCount) => nodeCount <= maxNodes);
  const columns = sizes.map((nodeCount) => {
    reportProgress(`${nodeCount} nodes`);
    return measureViewCosts(nodeCount);
  });

  const headers = ['nodes', ...sizes.map(formatInteger)];
  const rows = VIEWS_TABLE_ROWS.map(([label, getValue]) => {
    const cells = columns.map((costs) => formatDecimal(getValue(costs)));
    return [label, ...cells];
  });

  const failures: string[] = [];
  for (const costs of columns) {
    const hasReachedMajority = costs.majorityWrite.ackCount > costs.nodeCount / 2;
    const hasPassed = costs.areWritesReplicated && hasReachedMajority && costs.failureDetectionMs !== null;
    if (!hasPassed) failures.push(`${costs.nodeCount} nodes: a write or a death was missed`);
  }
  return { markdown: formatTable(headers, rows), failures };
}

/** Starts a cluster of the given size. Measures it while idle, during writes, and after one member is killed. */
export function measureViewCosts(nodeCount: number): ViewCosts {
  const { world, hosts } = startLargeCluster(SEED, nodeCount);
  const [victim, writer] = hosts;
  if (victim === undefined || writer === undefined) throw new RangeError('too few nodes');
  world.runTo(CLUSTER_SETTLE_MS);

  const trafficBeforeIdle = snapshotTraffic(world);
  world.runTo(world.now + IDLE_PHASE_MS);
  const idleTraffic = subtractTraffic(snapshotTraffic(world), trafficBeforeIdle);
  const maxLinkCount = computeMaxLinkCount(hosts);
  const maxPeerCount = Math.max(...hosts.map(({ core }) => core.getPeerReports().length));

  for (let writeIndex = 0; writeIndex < WRITE_COUNT; writeIndex += 1) {
    const host = hosts[pickIntegerBelow(world.rng, nodeCount)];
    host?.write([{ key: `key/${writeIndex}`, value: '1' }], () => undefined);
    world.runTo(world.now + WRITE_INTERVAL_MS);
  }
  // A spread records how far one gossip message has travelled. The list is copied now, so that later writes are not
  // counted.
  const spreads = [...world.traffic.spreads];
  const areWritesReplicated = haveEqualRoots(hosts) && writer.core.state.countKeys() === WRITE_COUNT;

  const majorityWrite = measureMajorityWrite(world, writer);
  const meanHops = computeMean(spreads.map((spread) => spread.maxHops));
  const copiesPerNode = computeMean(spreads.map((spread) => spread.transmissionCount)) / nodeCount;
  return {
    nodeCount,
    maxLinkCount,
    maxPeerCount,
    heartbeatsPerSecond: (1_000 * idleTraffic.beat.messages) / nodeCount / IDLE_PHASE_MS,
    pollsPerSecond: (1_000 * idleTraffic.poll.messages) / nodeCount / IDLE_PHASE_MS,
    meanHops,
    copiesPerNode,
    majorityWrite,
    failureDetectionMs: measureFailureDetection(world, victim, hosts.slice(1)),
    areWritesReplicated,
  };
}

function measureMajorityWrite(world: World, writer: Host): MajorityWriteCosts {
  let ackMessageCount = 0;
  world.traffic.onMessage = (kind, _bytes, _from, to) => {
    if (kind === 'ack' && to === writer.number) ackMessageCount += 1;
  };
  const earlierRequestCount = world.traffic.counts.ask.messages;

  const { outcome, tookMs } = writeAndWait(world, writer, 'majority');
  return {
    ackCount: outcome?.ok === true ? outcome.acks : 0,
    latencyMs: tookMs,
    ackMessageCount,
    requestCount: world.traffic.counts.ask.messages - earlierRequestCount,
  };
}

/** Kills the victim. Returns the time until all survivors consider it down, or null if they never do. */
function measureFailureDetection(world: World, victim: Host, survivors: readonly Host[]): number | null {
  victim.kill();
  return measureConvergence(world, () => areConvergedAndConnected(survivors));
}

// ── The benchmark `churn` ────────────────────────────────────────────────────────────────────────────────────────────

const MAX_CHURN_NODES = 100;
const CHURN_WRITE_INTERVAL_MS = 10_000;
const MINUTE_MS = 60_000;
const MINUTES_PER_PROGRESS_MESSAGE = 10;

const CHURN_TABLE_HEADERS = [
  'nodes',
  'minutes',
  'writes with `w=majority`',
  'failed',
  'lost',
  'mean, ms',
  'slowest, ms',
  'links, at most',
];

/**
 * Replaces one member with a new member every minute, while the remaining members perform writes that wait for a
 * majority. The replaced members alternately leave gracefully and are killed.
 */
export function runChurnBenchmark(
  maxNodes: number,
  reportProgress: ProgressReporter,
  durationMinutes = 60,
): ScaleBenchmarkResult {
  const nodeCount = Math.min(maxNodes, MAX_CHURN_NODES);
  // Each minute needs one spare host as the new member.
  const spareHostCount = durationMinutes;
  const { world, hosts, startSpareHost } = startLargeCluster(
    SEED,
    nodeCount,
    // As with real nodes, a new node must be admitted by a member. Simulations skip that by default.
    { admission: 'key' },
    spareHostCount,
  );
  const listRunningHosts = (): readonly Host[] => hosts.filter((host) => host.isUp);
  world.runTo(CLUSTER_SETTLE_MS);

  const successfulLatenciesMs: number[] = [];
  let failedCount = 0;
  let maxLinkCount = 0;
  for (let minute = 0; minute < durationMinutes; minute += 1) {
    if (minute % MINUTES_PER_PROGRESS_MESSAGE === 0) reportProgress(`minute ${minute}`);

    const leavingHost = pickHost(world.rng, listRunningHosts());
    const remainingHosts = listRunningHosts().filter((host) => host !== leavingHost);
    if (minute % 2 === 0) leavingHost.leave();
    else leavingHost.kill();
    startSpareHost();

    const minuteEndsAt = world.now + MINUTE_MS;
    while (world.now < minuteEndsAt) {
      const writer = pickHost(world.rng, remainingHosts);
      const { outcome, tookMs } = writeAndWait(world, writer, 'majority');
      if (outcome?.ok === true) successfulLatenciesMs.push(tookMs);
      else failedCount += 1;

      world.runTo(Math.min(minuteEndsAt, world.now + CHURN_WRITE_INTERVAL_MS));
      maxLinkCount = Math.max(maxLinkCount, computeMaxLinkCount(listRunningHosts()));
    }
  }

  const hasConverged = measureConvergence(world, () => areConvergedAndConnected(listRunningHosts())) !== null;
  // Each write creates a new key, so a host with fewer keys than there were successful writes has lost some writes.
  const successfulCount = successfulLatenciesMs.length;
  const missingKeyCounts = listRunningHosts().map(({ core }) => successfulCount - core.state.countKeys());
  const lostCount = Math.max(0, ...missingKeyCounts);

  const values = [
    nodeCount,
    durationMinutes,
    successfulCount + failedCount,
    failedCount,
    lostCount,
    computeMean(successfulLatenciesMs),
    Math.max(...successfulLatenciesMs),
    maxLinkCount,
  ];
  const hasPassed = hasConverged && failedCount === 0 && lostCount === 0;
  return {
    markdown: formatTable(CHURN_TABLE_HEADERS, [values.map(formatInteger)]),
    failures: hasPassed ? [] : ['churn: a write failed, or the nodes disagree'],
  };
}

function pickHost(rng: Rng, hosts: readonly Host[]): Host {
  const host = hosts[pickIntegerBelow(rng, hosts.length)];
  if (host === undefined) throw new RangeError('nobody runs');
  return host;
}

// ── The benchmark `partition` ────────────────────────────────────────────────────────────────────────────────────────

const MAX_PARTITION_NODES = 1_000;
const SIDE_NUMBERS = [0, 1, 2];

/**
 * Splits a cluster into three sides, writes one key on each side, and heals the partition. The table has the time and
 * the traffic of each stage.
 */
export function runPartitionBenchmark(
  maxNodes: number,
  reportProgress: ProgressReporter,
): ScaleBenchmarkResult {
  const nodeCount = Math.min(maxNodes, MAX_PARTITION_NODES);
  const { world, hosts } = startLargeCluster(SEED, nodeCount);
  const getSideNumber = (hostNumber: number): number => hostNumber % SIDE_NUMBERS.length;
  const sides = SIDE_NUMBERS.map((sideNumber) =>
    hosts.filter((host) => getSideNumber(host.number) === sideNumber),
  );
  world.runTo(CLUSTER_SETTLE_MS);

  const rows: string[][] = [];
  const failures: string[] = [];
  const measureStage = (stageName: string, isStageDone: () => boolean): void => {
    const trafficBefore = snapshotTraffic(world);
    const durationMs = measureConvergence(world, isStageDone);
    const stageTraffic = subtractTraffic(snapshotTraffic(world), trafficBefore);
    if (durationMs === null) failures.push(`partition: not reached: ${stageName}`);

    const gossipPerNode = stageTraffic.batch.messages / nodeCount;
    const requestsPerNode = stageTraffic.ask.messages / nodeCount;
    rows.push([
      stageName,
      formatDecimal(toSeconds(durationMs)),
      formatDecimal(gossipPerNode),
      formatDecimal(requestsPerNode),
    ]);
    reportProgress(stageName);
  };

  const healPartition = partitionNetwork(world, getSideNumber);
  for (const [sideNumber, sideHosts] of sides.entries()) {
    sideHosts[0]?.write([{ key: `side/${sideNumber}`, value: '1' }], () => undefined);
  }
  measureStage('cut → every side has its write', () => sides.every((side) => haveKeyCount(side, 1)));
  measureStage('→ every side has one root, and knows who is down', () =>
    sides.every(areConvergedAndConnected),
  );

  healPartition();
  measureStage('heal → all have the three writes', () => haveKeyCount(hosts, SIDE_NUMBERS.length));
  measureStage('→ one root, and all are up', () => areConvergedAndConnected(hosts));

  const headers = [
    `${formatInteger(nodeCount)} nodes, three sides`,
    's',
    'gossip messages per node',
    'questions per node',
  ];
  return { markdown: formatTable(headers, rows), failures };
}

/** Returns whether each of the hosts has exactly this many keys. */
function haveKeyCount(hosts: readonly Host[], keyCount: number): boolean {
  return hosts.every(({ core }) => core.state.countKeys() === keyCount);
}

// ── Shared helpers ───────────────────────────────────────────────────────────────────────────────────────────────────

/** Runs the world until `isConverged` returns true. Returns the elapsed time, or null after a timeout. */
function measureConvergence(world: World, isConverged: () => boolean): number | null {
  return measureTimeUntil(world, isConverged, CONVERGENCE_TIMEOUT_MS, CONVERGENCE_CHECK_INTERVAL_MS);
}

function computeMaxLinkCount(hosts: readonly Host[]): number {
  return Math.max(...hosts.map((host) => host.p2p.linkCount));
}

/** Converts a measured duration to seconds. A missing measurement becomes NaN. */
function toSeconds(durationMs: number | null): number {
  return durationMs === null ? NaN : durationMs / 1_000;
}
