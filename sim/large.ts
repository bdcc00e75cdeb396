/**
 * A lattice with bounded views, as real nodes form above 16 members (ADR 67). Every host knows the whole list of
 * members and all URLs. It chooses its links itself.
 */
import type { WriteOutcome } from '../node/protocol/inputs-effects.ts';
import { CORE_DEFAULTS, type Policy } from '../node/protocol/defaults.ts';
import { haveEqualRoots, makeHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { topologyOf } from './topology.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

export interface Lattice {
  readonly world: World;
  readonly hosts: readonly Host[];
  /** Starts one of the spare hosts. It finds the running ones over HTTP, and they find it. */
  readonly join: () => Host;
}

/** The default of AETHEL_FULL_MESH_MAX. */
const FULL_MESH_MAX = 16;
/** Surplus links are closed after 5 s, and a node rests 5 s after the last change. */
export const CALM_AFTER_MS = 13_000;
const LOOK_MS = 50;

/**
 * @param policy admission is open unless this says otherwise, because certificates would be most of the work
 * @param spare hosts that do not start yet, and that nobody knows
 */
export function startLattice(seed: number, nodes: number, policy: Partial<Policy> = {}, spare = 0): Lattice {
  const world = new World({ ...WORLD_DEFAULTS, seed });
  const http = [...topologyOf(seed, nodes, null).http];
  const all = makeHosts(world, {
    seed,
    hosts: Array.from({ length: nodes + spare }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    topology: { p2p: topologyOf(seed, nodes + spare, null).p2p, http },
    wire: false,
    core: {
      ...CORE_DEFAULTS,
      policy: { ...CORE_DEFAULTS.policy, fullMeshMax: FULL_MESH_MAX, ...policy },
    },
    sabotage: {},
    watch: null,
    keepsEvents: false,
  });
  const hosts = all.slice(0, nodes);
  for (const host of hosts) host.start();
  const join = (): Host => {
    const host = all[hosts.length];
    if (host === undefined) throw new RangeError(`all ${spare} spare hosts have joined`);
    const running = hosts.filter(({ isUp }) => isUp);
    http[host.number] = running.map(({ number }) => number);
    hosts.push(host);
    host.start();
    for (const other of running)
      other.step({ type: 'link', peer: host.id, lung: 'http', state: 'up', reason: 'simulated' });
    return host;
  };
  return { world, hosts, join };
}

/** @returns virtual ms until the condition held; null: it did not within the limit */
export function msUntil(
  world: World,
  isDone: () => boolean,
  limitMs: number,
  lookMs = LOOK_MS,
): number | null {
  const startedAt = world.now;
  return world.pollUntil(isDone, startedAt + limitMs, lookMs) ? world.now - startedAt : null;
}

/** Whether these hosts have one root, and each counts exactly `hosts.length` members as reachable. */
export function areUnited(hosts: readonly Host[]): boolean {
  return haveEqualRoots(hosts) && hosts.every(({ core }) => core.members().reachable === hosts.length);
}

/** Writes with `w=`, and runs the world until the answer. @returns the answer, and the virtual ms that it took */
export function writeAndWait(
  world: World,
  host: Host,
  need: number | 'majority' | 'all',
  timeoutMs = 5_000,
): { readonly outcome: WriteOutcome | undefined; readonly tookMs: number } {
  const startedAt = world.now;
  const outcomes: WriteOutcome[] = [];
  host.write([{ key: `waits/${host.number}/${startedAt}`, value: '1' }], (one) => outcomes.push(one), {
    need,
    timeoutMs,
  });
  world.runUntil(() => outcomes.length > 0, startedAt + 2 * timeoutMs);
  return { outcome: outcomes[0], tookMs: world.now - startedAt };
}

/** Drops all packets between hosts with different sides. @returns a function that heals the cut */
export function split(world: World, sideOf: (host: number) => number): () => void {
  world.rule = (from, to) => (sideOf(from) === sideOf(to) ? 'pass' : 'drop');
  return () => {
    world.rule = () => 'pass';
  };
}
