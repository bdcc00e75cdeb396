/**
 * Three benchmarks of `npm run sim -- scale`. They simulate large clusters, in which each node keeps links to only a
 * few neighbours, called its active view (ADR 67).
 * - `views` measures the traffic and the latency at several cluster sizes.
 * - `churn` measures writes while members keep leaving and joining.
 * - `partition` measures a network partition and the recovery from it.
 *
 * All times are virtual. The traffic counters call a heartbeat `beat`, and a request `ask`.
 */
import { haveEqualRoots } from './cluster.ts';
import type { Host } from './host.ts';
import { areUnited, CALM_AFTER_MS, msUntil, split, startLattice, writeAndWait } from './large.ts';
import { below, type Rng } from './rng.ts';
import { difference, mean, totals } from './scale-measure.ts';
import { one, table, whole, type Part, type ReportProgress } from './scale-part.ts';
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
  readonly acks: number;
  readonly ms: number;
  /** The number of messages with acknowledgements that were sent to the writer. */
  readonly toWriter: number;
  /** The number of requests that were sent in the cluster during the write. */
  readonly asks: number;
}

export interface ViewCosts {
  readonly nodes: number;
  /** The largest number of P2P links that any node has. */
  readonly links: number;
  /** The largest number of peers that any node keeps track of. */
  readonly contacts: number;
  /** The number of heartbeats that an idle node sends per second. */
  readonly beats: number;
  /** The number of HTTP polls that an idle node sends per second. */
  readonly polls: number;
  /** The mean number of hops that a write needs to reach the farthest node. */
  readonly hops: number;
  /** The mean number of gossip messages per write, divided by the number of nodes. */
  readonly copies: number;
  readonly majority: MajorityWriteCosts;
  /** The time from killing a member until all nodes consider it down, or null if that never happened. */
  readonly deathMs: number | null;
  /** Whether all writes have reached all nodes. */
  readonly isEverywhere: boolean;
}

/** The label of a row of the table, and a function that returns the row's value for one cluster size. */
type TableRow = readonly [label: string, getValue: (costs: ViewCosts) => number];

const VIEWS_TABLE_ROWS: readonly TableRow[] = [
  ['P2P links of a node, at most', (costs) => costs.links],
  ['members that a tick looks at, at most', (costs) => costs.contacts],
  ['idle: heartbeats per node and second', (costs) => costs.beats],
  ['idle: HTTP polls per node and second', (costs) => costs.polls],
  ['a write: hops to the last node', (costs) => costs.hops],
  ['a write: copies per node', (costs) => costs.copies],
  ['`w=majority`: acknowledgements', (costs) => costs.majority.acks],
  ['`w=majority`: messages to the writer', (costs) => costs.majority.toWriter],
  ['`w=majority`: questions by the writer', (costs) => costs.majority.asks],
  ['`w=majority`: time, ms', (costs) => Math.round(costs.majority.ms)],
  ['a kill → all take it for down, s', (costs) => toSeconds(costs.deathMs)],
];

/** Measures the costs of each cluster size up to `maxNodes`. The table has one column per size. */
export function views(maxNodes: number, reportProgress: ReportProgress): Part {
  const sizes = CLUSTER_SIZES.filter((nodeCount) => nodeCount <= maxNodes);
  const columns = sizes.map((nodeCount) => {
    reportProgress(`${nodeCount} nodes`);
    return viewCosts(nodeCount);
  });

  const headers = ['nodes', ...sizes.map(whole)];
  const rows = VIEWS_TABLE_ROWS.map(([label, getValue]) => {
    const cells = columns.map((costs) => one(getValue(costs)));
    return [label, ...cells];
  });

  const failures: string[] = [];
  for (const costs of columns) {
    const hasReachedMajority = costs.majority.acks > costs.nodes / 2;
    const hasPassed = costs.isEverywhere && hasReachedMajority && costs.deathMs !== null;
    if (!hasPassed) failures.push(`${costs.nodes} nodes: a write or a death was missed`);
  }
  return { text: table(headers, rows), failures };
}

/** Starts a cluster of the given size. Measures it while idle, during writes, and after one member is killed. */
export function viewCosts(nodeCount: number): ViewCosts {
  const { world, hosts } = startLattice(SEED, nodeCount);
  const [victim, writer] = hosts;
  if (victim === undefined || writer === undefined) throw new RangeError('too few nodes');
  world.runTo(CALM_AFTER_MS);

  const trafficBeforeIdle = totals(world);
  world.runTo(world.now + IDLE_PHASE_MS);
  const idleTraffic = difference(totals(world), trafficBeforeIdle);
  const links = computeMaxLinkCount(hosts);
  const contacts = Math.max(...hosts.map(({ core }) => core.peers().length));

  for (let writeIndex = 0; writeIndex < WRITE_COUNT; writeIndex += 1) {
    const host = hosts[below(world.rng, nodeCount)];
    host?.write([{ key: `key/${writeIndex}`, value: '1' }], () => undefined);
    world.runTo(world.now + WRITE_INTERVAL_MS);
  }
  // A spread records how far one batch of gossip has travelled. The copy excludes the batches of the later phases.
  const spreads = [...world.traffic.spreads];
  const isEverywhere = haveEqualRoots(hosts) && writer.core.state.size() === WRITE_COUNT;

  const majority = measureMajorityWrite(world, writer);
  const hops = mean(spreads.map((spread) => spread.hops));
  const copies = mean(spreads.map((spread) => spread.carried)) / nodeCount;
  return {
    nodes: nodeCount,
    links,
    contacts,
    beats: (1_000 * idleTraffic.beat.messages) / nodeCount / IDLE_PHASE_MS,
    polls: (1_000 * idleTraffic.poll.messages) / nodeCount / IDLE_PHASE_MS,
    hops,
    copies,
    majority,
    deathMs: measureFailureDetection(world, victim, hosts.slice(1)),
    isEverywhere,
  };
}

function measureMajorityWrite(world: World, writer: Host): MajorityWriteCosts {
  let ackMessageCount = 0;
  world.traffic.tap = (kind, _bytes, _from, to) => {
    if (kind === 'ack' && to === writer.number) ackMessageCount += 1;
  };
  const earlierRequestCount = world.traffic.counts.ask.messages;

  const { outcome, tookMs } = writeAndWait(world, writer, 'majority');
  return {
    acks: outcome?.ok === true ? outcome.acks : 0,
    ms: tookMs,
    toWriter: ackMessageCount,
    asks: world.traffic.counts.ask.messages - earlierRequestCount,
  };
}

/** Kills the victim. Returns the time until all survivors consider it down, or null if they never do. */
function measureFailureDetection(world: World, victim: Host, survivors: readonly Host[]): number | null {
  victim.kill();
  return measureConvergence(world, () => areUnited(survivors));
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
export function churn(maxNodes: number, reportProgress: ReportProgress, durationMinutes = 60): Part {
  const nodeCount = Math.min(maxNodes, MAX_CHURN_NODES);
  const spareHostCount = durationMinutes;
  const { world, hosts, join } = startLattice(SEED, nodeCount, { admission: 'key' }, spareHostCount);
  const listRunningHosts = (): readonly Host[] => hosts.filter((host) => host.isUp);
  world.runTo(CALM_AFTER_MS);

  const successfulLatenciesMs: number[] = [];
  let failedCount = 0;
  let maxLinkCount = 0;
  for (let minute = 0; minute < durationMinutes; minute += 1) {
    if (minute % MINUTES_PER_PROGRESS_MESSAGE === 0) reportProgress(`minute ${minute}`);

    const leavingHost = pickHost(world.rng, listRunningHosts());
    const remainingHosts = listRunningHosts().filter((host) => host !== leavingHost);
    if (minute % 2 === 0) leavingHost.stop('left');
    else leavingHost.kill();
    join();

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

  const hasConverged = measureConvergence(world, () => areUnited(listRunningHosts())) !== null;
  // Each write creates a new key, so a host with fewer keys than there were successful writes has lost some writes.
  const successfulCount = successfulLatenciesMs.length;
  const missingKeyCounts = listRunningHosts().map(({ core }) => successfulCount - core.state.size());
  const lostCount = Math.max(0, ...missingKeyCounts);

  const values = [
    nodeCount,
    durationMinutes,
    successfulCount + failedCount,
    failedCount,
    lostCount,
    mean(successfulLatenciesMs),
    Math.max(...successfulLatenciesMs),
    maxLinkCount,
  ];
  const hasPassed = hasConverged && failedCount === 0 && lostCount === 0;
  return {
    text: table(CHURN_TABLE_HEADERS, [values.map(whole)]),
    failures: hasPassed ? [] : ['churn: a write failed, or the nodes disagree'],
  };
}

function pickHost(rng: Rng, hosts: readonly Host[]): Host {
  const host = hosts[below(rng, hosts.length)];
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
export function partition(maxNodes: number, reportProgress: ReportProgress): Part {
  const nodeCount = Math.min(maxNodes, MAX_PARTITION_NODES);
  const { world, hosts } = startLattice(SEED, nodeCount);
  const getSideNumber = (hostNumber: number): number => hostNumber % SIDE_NUMBERS.length;
  const sides = SIDE_NUMBERS.map((sideNumber) =>
    hosts.filter((host) => getSideNumber(host.number) === sideNumber),
  );
  world.runTo(CALM_AFTER_MS);

  const rows: string[][] = [];
  const failures: string[] = [];
  const measureStage = (stageName: string, isStageDone: () => boolean): void => {
    const trafficBefore = totals(world);
    const durationMs = measureConvergence(world, isStageDone);
    const stageTraffic = difference(totals(world), trafficBefore);
    if (durationMs === null) failures.push(`partition: not reached: ${stageName}`);

    const gossipPerNode = stageTraffic.batch.messages / nodeCount;
    const requestsPerNode = stageTraffic.ask.messages / nodeCount;
    rows.push([stageName, one(toSeconds(durationMs)), one(gossipPerNode), one(requestsPerNode)]);
    reportProgress(stageName);
  };

  const healPartition = split(world, getSideNumber);
  for (const [sideNumber, sideHosts] of sides.entries()) {
    sideHosts[0]?.write([{ key: `side/${sideNumber}`, value: '1' }], () => undefined);
  }
  measureStage('cut → every side has its write', () => sides.every((side) => haveKeyCount(side, 1)));
  measureStage('→ every side has one root, and knows who is down', () => sides.every(areUnited));

  healPartition();
  measureStage('heal → all have the three writes', () => haveKeyCount(hosts, SIDE_NUMBERS.length));
  measureStage('→ one root, and all are up', () => areUnited(hosts));

  const headers = [
    `${whole(nodeCount)} nodes, three sides`,
    's',
    'gossip messages per node',
    'questions per node',
  ];
  return { text: table(headers, rows), failures };
}

/** Returns whether each of the hosts has exactly this many keys. */
function haveKeyCount(hosts: readonly Host[], keyCount: number): boolean {
  return hosts.every(({ core }) => core.state.size() === keyCount);
}

// ── Shared helpers ───────────────────────────────────────────────────────────────────────────────────────────────────

/** Runs the world until `isConverged` returns true. Returns the elapsed time, or null after a timeout. */
function measureConvergence(world: World, isConverged: () => boolean): number | null {
  return msUntil(world, isConverged, CONVERGENCE_TIMEOUT_MS, CONVERGENCE_CHECK_INTERVAL_MS);
}

function computeMaxLinkCount(hosts: readonly Host[]): number {
  return Math.max(...hosts.map((host) => host.p2p.linkCount));
}

/** Converts a measured duration to seconds. A missing measurement becomes NaN. */
function toSeconds(durationMs: number | null): number {
  return durationMs === null ? NaN : durationMs / 1_000;
}
