/**
 * Measures one simulated cluster with a fixed topology: its traffic while idle, the traffic that a write causes, and
 * the hops and the time that a write needs to reach all nodes. Messages are counted at the sender, with their encoded
 * size. scale.slow.test.ts compares the results with the formulas in scale-formulas.ts.
 *
 * The other scale-*.ts files use the helpers at the end of this file. Times are virtual unless stated otherwise.
 */
import type { WriteOutcome } from '../node/protocol/inputs-effects.ts';
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import { haveEqualRoots, createHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { pickIntegerBelow, createSeededRng } from './rng.ts';
import { createPartialMesh, createTopology, type Topology } from './topology.ts';
import type { MessageTotals, MessageKind } from './traffic.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

/**
 * Determines which nodes know each other.
 * - `all`: Every node is linked with every other node, as in a real cluster of up to AETHEL_FULL_MESH_MAX nodes.
 * - `mesh`: Every node knows only a few other nodes, and knows the same nodes over P2P and over HTTP.
 * - `strangers`: Every node has a few P2P links, and knows a different set of nodes over HTTP. Its gossip reaches those
 *   nodes only by being forwarded.
 */
type TopologyKind = 'all' | 'mesh' | 'strangers';

export interface ClusterMeasurementOptions {
  readonly topologyKind: TopologyKind;
  readonly nodeCount: number;
  /** The number of links per node. The topology `all` ignores it. */
  readonly degree: number;
  readonly seed: number;
  /**
   * How long the cluster runs before the measurement begins. The nodes need this time to connect and to settle. They
   * slow down their heartbeats only after 5 idle seconds.
   */
  readonly warmUpMs: number;
  /** The duration of the phase without writes. */
  readonly idleMs: number;
  /** The duration of the phase with writes. */
  readonly busyMs: number;
  readonly writeCount: number;
}

export interface ClusterMeasurement {
  readonly options: ClusterMeasurementOptions;
  /** The mean number of P2P links per node. */
  readonly meanLinkCount: number;
  /** The mean number of members that a node knows only over HTTP. */
  readonly meanHttpOnlyPeerCount: number;
  /** The traffic of one node in one second of the idle phase. */
  readonly idle: { readonly heartbeats: number; readonly polls: number; readonly bytes: number };
  /**
   * The traffic of the whole cluster for one write. A batch is a gossip message with new records, and an exchange is a
   * request with its response.
   */
  readonly perWrite: { readonly batches: number; readonly bytes: number; readonly exchanges: number };
  /** The number of acknowledgements reported for one write that waited for a majority, or 0 if that write failed. */
  readonly majorityAcks: number;
  /** The number of hops that a write needed to reach the farthest node, as the mean and the maximum of all writes. */
  readonly hops: { readonly mean: number; readonly max: number };
  /** The longest time that any write needed to reach all nodes. */
  readonly maxDeliveryMs: number;
  /** Whether all writes were acknowledged, and all nodes ended up with all of them. */
  readonly areWritesReplicated: boolean;
  /** The real time that the measurement took. */
  readonly elapsedMs: number;
}

type TrafficTotals = Readonly<Record<MessageKind, MessageTotals>>;

const MAJORITY_WRITE_TIMEOUT_MS = 1_000;
const DISK_FLUSH_MS = 1;
/** The value of every write. With its two quotation marks, it has 100 bytes. */
const SAMPLE_VALUE = JSON.stringify('v'.repeat(98));

/** Starts a cluster, lets it idle, writes to it, and returns the measurements. */
export function measureCluster(options: ClusterMeasurementOptions): ClusterMeasurement {
  const { nodeCount, warmUpMs, idleMs, writeCount } = options;
  const startedAt = performance.now();
  const world = new World({ ...WORLD_DEFAULTS, seed: options.seed });
  const topology = createMeasuredTopology(options);
  const hosts = startCluster(world, topology, options.seed);
  world.runTo(warmUpMs);

  const trafficBeforeIdle = snapshotTraffic(world);
  world.runTo(world.now + idleMs);
  const idleTraffic = subtractTraffic(snapshotTraffic(world), trafficBeforeIdle);
  const idleSeconds = idleMs / 1_000;

  const earlierBatchCount = world.traffic.spreads.length;
  const trafficBeforeWrites = snapshotTraffic(world);
  const acknowledgedCount = runWritePhase(world, hosts, options);
  const writeTraffic = subtractTraffic(snapshotTraffic(world), trafficBeforeWrites);
  const hasFirstHostAllKeys = hosts[0]?.core.state.countKeys() === writeCount;
  const areWritesReplicated =
    acknowledgedCount === writeCount && hasFirstHostAllKeys && haveEqualRoots(hosts);

  // A spread records how far and how fast one batch of gossip has travelled.
  const spreads = world.traffic.spreads.slice(earlierBatchCount);
  const hopCounts = spreads.map((spread) => spread.maxHops);
  const deliveryTimesMs = spreads.map((spread) => spread.lastDeliveryAt - spread.publishedAt);

  // This runs the world further, so it must come after all other measurements.
  const majorityAcks = measureMajorityAcks(world, hosts);

  // The traffic counters call a heartbeat `beat`, a request `ask`, and a response `answer`.
  return {
    options,
    meanLinkCount: computeMean(topology.p2p.map((peers) => peers.length)),
    meanHttpOnlyPeerCount: computeMeanHttpOnlyPeers(topology),
    idle: {
      heartbeats: idleTraffic.beat.messages / nodeCount / idleSeconds,
      polls: idleTraffic.poll.messages / nodeCount / idleSeconds,
      bytes: (idleTraffic.beat.bytes + idleTraffic.poll.bytes) / nodeCount / idleSeconds,
    },
    perWrite: {
      batches: writeTraffic.batch.messages / writeCount,
      bytes: (writeTraffic.batch.bytes + writeTraffic.ask.bytes + writeTraffic.answer.bytes) / writeCount,
      exchanges: writeTraffic.ask.messages / writeCount,
    },
    hops: { mean: computeMean(hopCounts), max: Math.max(...hopCounts) },
    maxDeliveryMs: Math.max(...deliveryTimesMs),
    majorityAcks,
    areWritesReplicated,
    elapsedMs: performance.now() - startedAt,
  };
}

/** Performs evenly spaced writes on random hosts, and returns how many of them were acknowledged. */
function runWritePhase(
  world: World,
  hosts: readonly Host[],
  { nodeCount, writeCount, busyMs }: ClusterMeasurementOptions,
): number {
  let acknowledgedCount = 0;
  const handleOutcome = (outcome: WriteOutcome): void => {
    if (outcome.ok) acknowledgedCount += 1;
  };

  for (let writeIndex = 0; writeIndex < writeCount; writeIndex += 1) {
    // The `+ 1` leaves extra time after the last write, in which that write can spread.
    const delayMs = (writeIndex * busyMs) / (writeCount + 1);
    world.scheduleAfter(delayMs, () => {
      const host = hosts[pickIntegerBelow(world.rng, nodeCount)];
      host?.write([{ key: `key/${writeIndex}`, value: SAMPLE_VALUE }], handleOutcome);
    });
  }

  world.runTo(world.now + busyMs);
  return acknowledgedCount;
}

/** Performs one write that waits for a majority. Returns its number of acknowledgements, or 0 if it fails. */
function measureMajorityAcks(world: World, hosts: readonly Host[]): number {
  let ackCount = 0;
  const handleOutcome = (outcome: WriteOutcome): void => {
    if (outcome.ok) ackCount = outcome.acks;
  };

  const entry = { key: 'majority', value: SAMPLE_VALUE };
  hosts[0]?.write([entry], handleOutcome, { need: 'majority', timeoutMs: MAJORITY_WRITE_TIMEOUT_MS });
  world.runUntil(() => ackCount > 0, world.now + MAJORITY_WRITE_TIMEOUT_MS);
  return ackCount;
}

function computeMeanHttpOnlyPeers(topology: Topology): number {
  const countsByHost = topology.http.map((httpPeers, hostNumber) => {
    const p2pPeers = topology.p2p[hostNumber] ?? [];
    return httpPeers.filter((peer) => !p2pPeers.includes(peer)).length;
  });
  return computeMean(countsByHost);
}

function createMeasuredTopology({
  topologyKind,
  nodeCount,
  degree,
  seed,
}: ClusterMeasurementOptions): Topology {
  switch (topologyKind) {
    case 'all':
      // Without a degree, the topology is a full mesh.
      return createTopology(seed, nodeCount, null);
    case 'mesh':
      return createTopology(seed, nodeCount, degree);
    case 'strangers':
      // The P2P links and the HTTP links are chosen independently, each with this degree.
      return createPartialMesh(nodeCount, degree, degree, createSeededRng(seed));
  }
}

/** Starts one host (a simulated machine with a node) for each position in the topology. All clocks are exact. */
function startCluster(world: World, topology: Topology, seed: number): readonly Host[] {
  const hosts = createHosts(world, {
    seed,
    hosts: topology.p2p.map(() => ({ flushMs: DISK_FLUSH_MS, driftPpm: 0, offsetMs: 0 })),
    topology,
    // Messages are passed as objects instead of being encoded and decoded, which is faster.
    wire: false,
    core: CORE_DEFAULTS,
    plantedBugs: {},
    observer: null,
    keepsEvents: false,
  });

  for (const host of hosts) host.start();
  return hosts;
}

/** Returns a copy of the world's traffic counters. */
export function snapshotTraffic(world: World): TrafficTotals {
  return structuredClone(world.traffic.counts);
}

/** Returns the traffic between two snapshots of the counters. */
export function subtractTraffic(later: TrafficTotals, earlier: TrafficTotals): TrafficTotals {
  const computeIncrease = (kind: MessageKind): MessageTotals => ({
    messages: later[kind].messages - earlier[kind].messages,
    bytes: later[kind].bytes - earlier[kind].bytes,
  });

  return {
    beat: computeIncrease('beat'),
    batch: computeIncrease('batch'),
    ack: computeIncrease('ack'),
    ask: computeIncrease('ask'),
    answer: computeIncrease('answer'),
    poll: computeIncrease('poll'),
  };
}

export function computeMean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
