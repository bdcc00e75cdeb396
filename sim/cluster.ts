/**
 * Creates a cluster of simulated nodes ("hosts") in a simulated world, which provides virtual time and the network.
 * This file also has helpers with which simulation runs and tests check the state of the whole cluster.
 */
import { CORE_DEFAULTS, type CoreOptions } from '../node/protocol/defaults.ts';
import type { SyncMode } from '../node/protocol/events.ts';
import { SharedRecords } from './shared-records.ts';
import { BatchRegistry } from './batch-registry.ts';
import {
  Host,
  type HostDependencies,
  type HostOptions,
  type HostObserver,
  type PlantedBugs,
} from './host.ts';
import type { ScheduleOptions } from './schedule.ts';
import { createTopology, type Topology } from './topology.ts';
import { Wire } from './wire.ts';
import type { World } from './world.ts';

export interface ClusterPlan {
  readonly seed: number;
  /** The disk speed and the clock errors of each host. */
  readonly hosts: ScheduleOptions['hosts'];
  readonly topology: Topology;
  /** Whether messages are really encoded, decoded and verified. If false, they are passed as objects, for speed. */
  readonly wire: boolean;
  /** The options of each host's core, which is the node's real protocol state machine. */
  readonly core: CoreOptions;
  /** The zone (site or rack) of each host, by host number. Hosts beyond the end of the list have no zone. */
  readonly zones?: readonly string[];
  readonly plantedBugs: PlantedBugs;
  /** Is notified of everything that the hosts do. Null if nothing observes the hosts. */
  readonly observer: HostObserver | null;
  /** Whether each host keeps a list of all events that its core emits. */
  readonly keepsEvents: boolean;
  /** The timeout of a request or poll. The default of 1 s is shorter than the 2 s of a real node. */
  readonly requestTimeoutMs?: number;
}

/** How often a host tries to reconnect to a lost peer over the P2P transport. */
const REDIAL_INTERVAL_MS = 250;
const DEFAULT_REQUEST_TIMEOUT_MS = 1_000;

/** Creates the hosts of a cluster without starting them. */
export function createHosts(world: World, plan: ClusterPlan): readonly Host[] {
  const {
    seed,
    topology,
    wire: usesRealEncoding,
    core: coreOptions,
    plantedBugs,
    observer,
    keepsEvents,
  } = plan;
  const hosts: Host[] = [];
  const dependencies: HostDependencies = {
    world,
    // This list is still empty. The loop below fills it.
    hosts,
    hostsById: new Map(),
    batches: new BatchRegistry(world, plan.hosts.length),
    wire: new Wire(usesRealEncoding),
    // If messages are really encoded, each host must also keep its own record objects, like a real node.
    sharedRecords: usesRealEncoding ? null : new SharedRecords(),
    topology,
    observer,
  };

  for (const [hostNumber, { flushMs, driftPpm, offsetMs }] of plan.hosts.entries()) {
    const zone = plan.zones?.[hostNumber];
    const options: HostOptions = {
      number: hostNumber,
      seed,
      core: zone === undefined ? coreOptions : { ...coreOptions, policy: { ...coreOptions.policy, zone } },
      flushMs,
      plantedBugs,
      redialIntervalMs: REDIAL_INTERVAL_MS,
      timeoutMs: plan.requestTimeoutMs ?? DEFAULT_REQUEST_TIMEOUT_MS,
      driftPpm,
      keepsEvents,
    };

    const host = new Host(dependencies, options);
    host.clockOffsetMs = offsetMs;
    hosts.push(host);
  }
  return hosts;
}

/**
 * Creates and starts a small, fully connected cluster with exact clocks, for tests that inject their own faults.
 *
 * @param behaviour the duration of a disk flush, and any deliberate bugs that the hosts should have
 */
export function startHosts(
  world: World,
  seed: number,
  hostCount: number,
  behaviour: PlantedBugs & { readonly flushMs: number } = { flushMs: 1 },
  core: CoreOptions = CORE_DEFAULTS,
): readonly Host[] {
  const { flushMs } = behaviour;
  const hosts = createHosts(world, {
    seed,
    hosts: Array.from({ length: hostCount }, () => ({ flushMs, driftPpm: 0, offsetMs: 0 })),
    // With null, every host is linked with every other host.
    topology: createTopology(seed, hostCount, null),
    wire: false,
    core,
    // The extra field `flushMs` is ignored here.
    plantedBugs: behaviour,
    observer: null,
    keepsEvents: true,
  });

  for (const host of hosts) host.start();
  return hosts;
}

/** Returns whether all hosts are running and report this mode, which names the transport that carries their data. */
export function areAllInMode(hosts: readonly Host[], mode: SyncMode): boolean {
  return hosts.every((host) => host.isUp && host.core.getModeReport().mode === mode);
}

/** Returns whether all hosts have the same Merkle root, which means that they have the same records. */
export function haveEqualRoots(hosts: readonly Host[]): boolean {
  const firstRoot = hosts[0]?.core.state.getRoot();
  return hosts.every((host) => host.core.state.getRoot() === firstRoot);
}

/**
 * Writes a new key on the first host, and runs the simulation until the write is acknowledged, all hosts have the key,
 * and their roots are equal.
 *
 * @param deadline the virtual time at which to give up, in ms since the start of the simulation
 * @returns whether the write was replicated in time
 */
export function writeAndWaitForReplication(world: World, hosts: readonly Host[], deadline: number): boolean {
  const key = `fresh/${world.now}`;
  let isAcknowledged = false;
  hosts[0]?.write([{ key, value: '"fresh"' }], (outcome) => {
    isAcknowledged = outcome.ok;
  });

  const isOnAllHosts = (): boolean => hosts.every((host) => host.core.state.get(key) !== null);
  return world.runUntil(() => isAcknowledged && haveEqualRoots(hosts) && isOnAllHosts(), deadline);
}
