/**
 * Starts and drives large simulated clusters, for tests and for the measurements in scale-views.ts. A host is one
 * simulated node. The world is the simulation, with its virtual time and its network.
 *
 * In a cluster of more than 16 members, each node keeps links to only a few neighbours (ADR 67). Every host knows all
 * members and their URLs, and selects its neighbours as a real node does.
 */
import type { WriteOutcome } from '../node/protocol/inputs-effects.ts';
import { CORE_DEFAULTS, type Policy } from '../node/protocol/defaults.ts';
import { haveEqualRoots, createHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { createTopology } from './topology.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

export interface LargeCluster {
  readonly world: World;
  /** All hosts that have been started so far. The list grows when a spare host joins. */
  readonly hosts: readonly Host[];
  /** Starts the next spare host. The new host and the running hosts discover each other over HTTP. */
  readonly startSpareHost: () => Host;
}

/** The largest cluster in which all members link with each other. This is the default of AETHEL_FULL_MESH_MAX. */
const MAX_FULL_MESH_NODES = 16;

/**
 * The time after which a new cluster has settled. A node closes its surplus links after 5 s, and slows down its
 * heartbeats 5 s after the last change. The rest is a margin.
 */
export const CLUSTER_SETTLE_MS = 13_000;

const DEFAULT_CHECK_INTERVAL_MS = 50;

/**
 * Creates a simulated world, and starts `nodeCount` hosts in it.
 *
 * @param policy Overrides options of the protocol. By default, every node counts as a member without a certificate,
 *   because handling certificates would be most of the simulation's work.
 * @param spareCount The number of additional hosts that can join later. Until then, no other host knows them.
 */
export function startLargeCluster(
  seed: number,
  nodeCount: number,
  policy: Partial<Policy> = {},
  spareCount = 0,
): LargeCluster {
  const world = new World({ ...WORLD_DEFAULTS, seed });
  const totalCount = nodeCount + spareCount;
  // With `null` as its last argument, `createTopology` makes every host a peer of every other host. The HTTP lists
  // leave out the spare hosts, which `startSpareHost` adds later.
  const httpPeersByHost = [...createTopology(seed, nodeCount, null).http];
  const p2pPeersByHost = createTopology(seed, totalCount, null).p2p;
  const allHosts = createHosts(world, {
    seed,
    // All hosts have fast disks and exact clocks.
    hosts: Array.from({ length: totalCount }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    topology: { p2p: p2pPeersByHost, http: httpPeersByHost },
    // Messages are passed as objects and are not encoded, for speed.
    wire: false,
    core: {
      ...CORE_DEFAULTS,
      policy: { ...CORE_DEFAULTS.policy, fullMeshMax: MAX_FULL_MESH_NODES, ...policy },
    },
    plantedBugs: {},
    observer: null,
    keepsEvents: false,
  });

  const startedHosts = allHosts.slice(0, nodeCount);
  for (const host of startedHosts) host.start();

  const startSpareHost = (): Host => {
    const newHost = allHosts[startedHosts.length];
    if (newHost === undefined) throw new RangeError(`all ${spareCount} spare hosts have joined`);

    const runningHosts = startedHosts.filter((host) => host.isUp);
    httpPeersByHost[newHost.number] = runningHosts.map((host) => host.number);
    startedHosts.push(newHost);
    newHost.start();

    // Notify each running host that it can reach the new host. `step` delivers an event, and `lung` names the
    // transport.
    for (const host of runningHosts) {
      host.step({ type: 'link', peer: newHost.id, lung: 'http', state: 'up', reason: 'simulated' });
    }
    return newHost;
  };

  return { world, hosts: startedHosts, startSpareHost };
}

/**
 * Runs the world until `isDone` returns true.
 *
 * @returns The elapsed virtual time in ms, or null if `isDone` was still false after `timeoutMs`.
 */
export function measureTimeUntil(
  world: World,
  isDone: () => boolean,
  timeoutMs: number,
  checkIntervalMs = DEFAULT_CHECK_INTERVAL_MS,
): number | null {
  const startedAt = world.now;
  const isDoneInTime = world.pollUntil(isDone, startedAt + timeoutMs, checkIntervalMs);
  return isDoneInTime ? world.now - startedAt : null;
}

/** Returns whether all hosts have the same data, and each of them reaches all the others. */
export function areConvergedAndConnected(hosts: readonly Host[]): boolean {
  return (
    haveEqualRoots(hosts) && hosts.every(({ core }) => core.getMembersReport().reachable === hosts.length)
  );
}

/**
 * Writes a new key on the host, and runs the world until the write succeeds or fails.
 *
 * @param requiredAcks How many members must have stored the write.
 * @returns The outcome and the elapsed virtual time. The outcome is undefined if the host has not responded within
 *   twice the timeout.
 */
export function writeAndWait(
  world: World,
  host: Host,
  requiredAcks: number | 'majority' | 'all',
  timeoutMs = 5_000,
): { readonly outcome: WriteOutcome | undefined; readonly tookMs: number } {
  const startedAt = world.now;
  const entry = { key: `waits/${host.number}/${startedAt}`, value: '1' };
  const outcomes: WriteOutcome[] = [];
  host.write([entry], (outcome) => outcomes.push(outcome), { need: requiredAcks, timeoutMs });

  world.runUntil(() => outcomes.length > 0, startedAt + 2 * timeoutMs);
  return { outcome: outcomes[0], tookMs: world.now - startedAt };
}

/**
 * Partitions the network, so that all packets between hosts on different sides are dropped.
 *
 * @returns A function that heals the partition.
 */
export function partitionNetwork(world: World, getSide: (hostNumber: number) => number): () => void {
  world.decideDelivery = (from, to) => (getSide(from) === getSide(to) ? 'pass' : 'drop');

  return () => {
    world.decideDelivery = () => 'pass';
  };
}
