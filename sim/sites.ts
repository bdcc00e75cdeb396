/**
 * Simulates a cluster that is spread over several sites with a slow and lossy network between them, and measures the
 * traffic on that network (ADR 58). zones.slow.test.ts uses it. All times are virtual.
 */
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import { areAllInMode, haveEqualRoots, createHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { createTopology } from './topology.ts';
import type { MessageKind } from './traffic.ts';
import { World, WORLD_DEFAULTS, type DeliveryRule } from './world.ts';

/** The link between two sites. `afterMs` is its one-way delay, and `loss` is the fraction of messages that it loses. */
export const INTER_SITE_LINK = { afterMs: 80, loss: 0.01 } as const;

export interface MultiSiteOptions {
  readonly seed: number;
  readonly siteCount: number;
  readonly nodesPerSite: number;
  /** Whether each node is configured with its site as its zone. Otherwise, the nodes do not know about the sites. */
  readonly hasZones: boolean;
}

export interface MultiSiteCluster {
  readonly world: World;
  readonly hosts: readonly Host[];
  readonly getSiteNumber: (hostNumber: number) => number;
  /** The network's behaviour without faults. A test that cuts some links can apply it to all other links. */
  readonly decideNormalDelivery: DeliveryRule;
}

/** The traffic between sites in bytes per second, for each kind of message. */
export type InterSiteTraffic = Readonly<Record<MessageKind, number>>;

const STARTUP_TIMEOUT_MS = 30_000;
const STARTUP_CHECK_INTERVAL_MS = 50;
/** The wait before the measurement. It is long enough for idle nodes to slow down their heartbeats. */
const SETTLE_MS = 10_000;
const MEASUREMENT_MS = 60_000;

/**
 * Starts the hosts, and runs the world until they have formed one cluster.
 *
 * @throws Error if the hosts do not form one cluster in time.
 */
export function startMultiSiteCluster({
  seed,
  siteCount,
  nodesPerSite,
  hasZones,
}: MultiSiteOptions): MultiSiteCluster {
  const nodeCount = siteCount * nodesPerSite;
  const getSiteNumber = (hostNumber: number): number => Math.floor(hostNumber / nodesPerSite);

  const world = new World({ ...WORLD_DEFAULTS, seed });
  const decideNormalDelivery: DeliveryRule = (from, to) => {
    if (getSiteNumber(from) === getSiteNumber(to)) return 'pass';

    const isLost = world.rng() < INTER_SITE_LINK.loss;
    // The world reads only `afterMs` from the returned link, and delays the packet by that time.
    return isLost ? 'drop' : INTER_SITE_LINK;
  };
  world.decideDelivery = decideNormalDelivery;

  const siteNames = Array.from({ length: nodeCount }, (_, hostNumber) => `site-${getSiteNumber(hostNumber)}`);
  const hosts = createHosts(world, {
    seed,
    // Each host flushes its disk in 1 ms, and has an exact clock.
    hosts: Array.from({ length: nodeCount }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    // Null links every host with every other host.
    topology: createTopology(seed, nodeCount, null),
    // Messages are passed as objects instead of being encoded, which is faster.
    wire: false,
    core: CORE_DEFAULTS,
    zones: hasZones ? siteNames : [],
    plantedBugs: {},
    observer: null,
    keepsEvents: false,
  });
  for (const host of hosts) host.start();

  const isOneCluster = (): boolean => areAllInMode(hosts, 'P2P') && haveEqualRoots(hosts);
  const hasFormed = world.pollUntil(isOneCluster, STARTUP_TIMEOUT_MS, STARTUP_CHECK_INTERVAL_MS);
  if (!hasFormed) throw new Error(`the sites of seed ${seed} did not become one cluster`);
  return { world, hosts, getSiteNumber, decideNormalDelivery };
}

/** Starts a cluster, and measures its total traffic between sites for one minute while the hosts write in turn. */
export function measureInterSiteTraffic(
  options: MultiSiteOptions,
  writesPerSecond: number,
): InterSiteTraffic {
  const { world, hosts, getSiteNumber } = startMultiSiteCluster(options);
  world.runTo(world.now + SETTLE_MS);

  // `beat` is a heartbeat, and `batch` is gossip. `ask` and `answer` are the requests and responses of state repair.
  const bytesPerSecond = { beat: 0, batch: 0, ack: 0, ask: 0, answer: 0, poll: 0 };
  world.traffic.onMessage = (kind, bytes, from, to) => {
    if (getSiteNumber(from) !== getSiteNumber(to)) bytesPerSecond[kind] += (bytes * 1_000) / MEASUREMENT_MS;
  };

  const writeCount = (writesPerSecond * MEASUREMENT_MS) / 1_000;
  for (let writeIndex = 0; writeIndex < writeCount; writeIndex += 1) {
    const writer = hosts[writeIndex % hosts.length];
    const entry = { key: `k/${writeIndex}`, value: `${writeIndex}` };
    const delayMs = (writeIndex * 1_000) / writesPerSecond;
    world.scheduleAfter(delayMs, () => writer?.write([entry], () => {}));
  }

  world.runTo(world.now + MEASUREMENT_MS);
  return bytesPerSecond;
}
