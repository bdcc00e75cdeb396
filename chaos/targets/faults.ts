/** Turns a step of an experiment into a fault: chooses the nodes, and makes the fault of that kind. */
import { FaultUnsupportedError } from '../kernel/fault.ts';
import type { Fault } from '../kernel/fault.ts';
import { split } from '../faults/grudges.ts';
import { FaultSpec } from '../faults/registry.ts';
import type { TargetCluster } from './cluster.ts';
import { faultOf } from './experiment.ts';
import type { Step } from './experiment.ts';

/** Changes nothing yet. @throws FaultUnsupportedError */
export function faultOn(cluster: TargetCluster, step: Step, nodes: readonly string[]): Fault {
  const { verb, kind, who } = faultOf(step);
  if (nodes.length === 0) throw new FaultUnsupportedError(`${cluster.servers.length} nodes have no ${who}`);
  const all = cluster.nodes.map(({ name }) => name);
  const grudges = split(all, [nodes, all.filter((name) => !nodes.includes(name))]);
  const { ports, how, percent, by: ms } = step;
  const fields = {
    ports,
    how,
    percent,
    ms,
    ...(verb === 'isolate' ? { grudges, isolated: nodes } : { nodes }),
  };
  const given = Object.entries(fields).filter(([, value]) => value !== undefined);
  return cluster.fault(FaultSpec.parse({ kind, ...Object.fromEntries(given) }));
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
