/** A cluster on several sites, with a slow and lossy network between them, and what crosses that network (ADR 58). */
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import { allIn, haveEqualRoots, makeHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { topologyOf } from './topology.ts';
import type { MessageKind } from './traffic.ts';
import { World, WORLD_DEFAULTS, type Rule } from './world.ts';

/** Between two sites: ms one way, and the share of messages that are lost. */
export const FAR = { afterMs: 80, loss: 0.01 } as const;

export interface SitesPlan {
  readonly seed: number;
  readonly sites: number;
  readonly nodesPerSite: number;
  /** each node has the name of its site as its zone; false: no node has a zone */
  readonly hasZones: boolean;
}

export interface Sites {
  readonly world: World;
  readonly hosts: readonly Host[];
  readonly siteOf: (host: number) => number;
  /** the network while nothing is cut */
  readonly whole: Rule;
}

const START_MS = 30_000;
const LOOK_EVERY_MS = 50;
/** Longer than a node takes to rest. */
const SETTLE_MS = 10_000;
const MEASURE_MS = 60_000;

/** Starts the hosts, and runs until they are one cluster. @throws when they do not become one */
export function startSites({ seed, sites, nodesPerSite, hasZones }: SitesPlan): Sites {
  const nodes = sites * nodesPerSite;
  const world = new World({ ...WORLD_DEFAULTS, seed });
  const siteOf = (host: number): number => Math.floor(host / nodesPerSite);
  const whole: Rule = (from, to) => {
    if (siteOf(from) === siteOf(to)) return 'pass';
    return world.rng() < FAR.loss ? 'drop' : FAR;
  };
  world.rule = whole;
  const hosts = makeHosts(world, {
    seed,
    hosts: Array.from({ length: nodes }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    topology: topologyOf(seed, nodes, null),
    wire: false,
    core: CORE_DEFAULTS,
    zones: hasZones ? Array.from({ length: nodes }, (_, host) => `site-${siteOf(host)}`) : [],
    sabotage: {},
    watch: null,
    keepsEvents: false,
  });
  for (const host of hosts) host.start();
  if (!world.pollUntil(() => allIn(hosts, 'P2P') && haveEqualRoots(hosts), START_MS, LOOK_EVERY_MS))
    throw new Error(`the sites of seed ${seed} did not become one cluster`);
  return { world, hosts, siteOf, whole };
}

/** Bytes per second. */
export type Crossing = Readonly<Record<MessageKind, number>>;

/** What all nodes together send to other sites in a minute, while they take turns to write. */
export function measureCrossing(plan: SitesPlan, writesPerSecond: number): Crossing {
  const { world, hosts, siteOf } = startSites(plan);
  world.runTo(world.now + SETTLE_MS);
  const crossing = { beat: 0, batch: 0, ack: 0, ask: 0, answer: 0, poll: 0 };
  world.traffic.tap = (kind, bytes, from, to) => {
    if (siteOf(from) !== siteOf(to)) crossing[kind] += (bytes * 1_000) / MEASURE_MS;
  };
  for (let i = 0; i < (writesPerSecond * MEASURE_MS) / 1_000; i += 1) {
    const write = (): void => hosts[i % hosts.length]?.write([{ key: `k/${i}`, value: `${i}` }], () => {});
    world.after((i * 1_000) / writesPerSecond, write);
  }
  world.runTo(world.now + MEASURE_MS);
  return crossing;
}
