/** Turns a step of an experiment into a fault: chooses the nodes, and makes the fault of that kind. */
import { FaultUnsupportedError } from '../kernel/fault.ts';
import type { Fault } from '../kernel/fault.ts';
import { crash, fillDisk, freeze, kill, powerCut, stop } from './blows.ts';
import type { TargetCluster } from './cluster.ts';
import { delay, isolate, lose, noDns } from './cuts.ts';
import { faultOf } from './experiment.ts';
import type { Step, Verb } from './experiment.ts';
import type { TargetNode } from './node.ts';

type Making = (struck: readonly TargetNode[], cluster: TargetCluster, step: Step) => Fault;

const FAULTS: Readonly<Record<Verb, Making>> = {
  kill,
  stop,
  crash,
  freeze,
  'power-cut': powerCut,
  'fill-disk': fillDisk,
  isolate,
  lose,
  delay,
  'no-dns': noDns,
};

/** Changes nothing yet. @throws FaultUnsupportedError */
export function faultOn(cluster: TargetCluster, step: Step, names: readonly string[]): Fault {
  const { verb, who } = faultOf(step);
  if (names.length === 0) throw new FaultUnsupportedError(`${cluster.servers.length} nodes have no ${who}`);
  const struck = cluster.nodes.filter(({ name }) => names.includes(name));
  return FAULTS[verb](struck, cluster, step);
}

interface Named {
  readonly name: string;
  readonly serviceName: string;
}

/**
 * @param ranked the nodes that clients use, in the order of the seed, the leader first
 * @returns names of nodes
 */
export function choose(who: string, ranked: readonly Named[], all: readonly Named[]): readonly string[] {
  const majority = Math.floor(ranked.length / 2) + 1;
  const roles: ReadonlyMap<string, readonly Named[]> = new Map([
    ['leader', ranked.slice(0, 1)],
    ['follower', ranked.slice(1, 2)],
    ['one', ranked.slice(0, 1)],
    ['minority', ranked.slice(0, ranked.length - majority)],
    ['majority', ranked.slice(0, majority)],
    ['all', all],
  ]);
  // A service may be called `leader`, too.
  const named = all.filter(({ name, serviceName }) => who === name || who === serviceName);
  const chosen = named.length > 0 ? named : (roles.get(who) ?? []);
  return chosen.map(({ name }) => name);
}

/** Whether `choose` must know the leader. */
export function needsLeader(who: string): boolean {
  return ['leader', 'follower', 'minority', 'majority'].includes(who);
}
