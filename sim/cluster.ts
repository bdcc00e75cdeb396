/** A cluster of simulated machines, and queries about the whole cluster. */
import { CORE_DEFAULTS, type CoreOptions } from '../node/protocol/defaults.ts';
import type { SyncMode } from '../node/protocol/events.ts';
import { SharedRecords } from './shared-records.ts';
import { Batches } from './batches.ts';
import { Host, type HostOptions, type HostWatch, type PlantedBugs } from './host.ts';
import type { ScheduleOptions } from './schedule.ts';
import { topologyOf, type Topology } from './topology.ts';
import { Wire } from './wire.ts';
import type { World } from './world.ts';

export interface ClusterPlan {
  readonly seed: number;
  readonly hosts: ScheduleOptions['hosts'];
  readonly topology: Topology;
  readonly wire: boolean;
  readonly core: CoreOptions;
  /** by host; hosts beyond the end of the list have no zone */
  readonly zones?: readonly string[];
  readonly sabotage: PlantedBugs;
  readonly watch: HostWatch | null;
  readonly keepsEvents: boolean;
}

/** The P2P redial interval, and the timeout of an exchange or a poll, in ms. A real exchange may take 2 s. */
const REDIAL_MS = 250;
const TIMEOUT_MS = 1_000;

/** Creates the hosts of a world without starting them. */
export function makeHosts(world: World, plan: ClusterPlan): readonly Host[] {
  const { seed, topology, wire, core, sabotage, watch, keepsEvents } = plan;
  const nodes = plan.hosts.length;
  const hosts: Host[] = [];
  const modules = {
    world,
    hosts,
    byId: new Map(),
    batches: new Batches(world, nodes),
    wire: new Wire(wire),
    // With real wire encoding, hosts do not share record objects either.
    sharedRecords: wire ? null : new SharedRecords(),
    topology,
    watch,
  };
  plan.hosts.forEach(({ flushMs, driftPpm, offsetMs }, number) => {
    const zone = plan.zones?.[number];
    const options: HostOptions = {
      number,
      seed,
      core: zone === undefined ? core : { ...core, policy: { ...core.policy, zone } },
      flushMs,
      sabotage,
      redialMs: REDIAL_MS,
      timeoutMs: TIMEOUT_MS,
      driftPpm,
      keepsEvents,
    };
    const host = new Host(modules, options);
    host.clockOffsetMs = offsetMs;
    hosts.push(host);
  });
  return hosts;
}

/** A small cluster with good disks and clocks, all started: for tests that need no schedule. */
export function startHosts(
  world: World,
  seed: number,
  nodes: number,
  sabotage: PlantedBugs & { readonly flushMs: number } = { flushMs: 1 },
): readonly Host[] {
  const { flushMs } = sabotage;
  const hosts = makeHosts(world, {
    seed,
    hosts: Array.from({ length: nodes }, () => ({ flushMs, driftPpm: 0, offsetMs: 0 })),
    topology: topologyOf(seed, nodes, null),
    wire: false,
    core: CORE_DEFAULTS,
    sabotage,
    watch: null,
    keepsEvents: true,
  });
  for (const host of hosts) host.start();
  return hosts;
}

export function allIn(hosts: readonly Host[], mode: SyncMode): boolean {
  return hosts.every((host) => host.isUp && host.core.mode().mode === mode);
}

export function haveEqualRoots(hosts: readonly Host[]): boolean {
  const root = hosts[0]?.core.state.root();
  return hosts.every((host) => host.core.state.root() === root);
}

/** Writes something new on the first host and runs until all roots are equal and contain it. */
export function freshWriteEverywhere(world: World, hosts: readonly Host[], deadline: number): boolean {
  const key = `fresh/${world.now}`;
  let isAcknowledged = false;
  hosts[0]?.write([{ key, value: '"fresh"' }], (outcome) => {
    isAcknowledged = outcome.ok;
  });
  const isEverywhere = (): boolean => hosts.every((host) => host.core.state.get(key) !== null);
  return world.runUntil(() => isAcknowledged && haveEqualRoots(hosts) && isEverywhere(), deadline);
}
