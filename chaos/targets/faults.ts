/** Turns a step of an experiment into a fault: chooses the nodes, and says what proves that it took effect. */
import { split } from '../faults/grudges.ts';
import { cutRuling } from '../faults/kinds/partition.ts';
import { RuleFault } from '../faults/means/rules.ts';
import { onEach } from '../faults/means/together.ts';
import { evidenceOf, FaultError, FaultUnsupportedError } from '../kernel/fault.ts';
import type { Check, Fault } from '../kernel/fault.ts';
import { say } from '../kernel/messages/message.ts';
import type { TargetCluster } from './cluster.ts';
import { faultOf } from './experiment.ts';
import type { Step } from './experiment.ts';
import type { TargetNode } from './node.ts';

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

/** Changes nothing yet. @throws FaultUnsupportedError */
export function faultOn(cluster: TargetCluster, step: Step, names: readonly string[]): Fault {
  const { kind, who } = faultOf(step);
  if (names.length === 0) throw new FaultUnsupportedError(`${cluster.servers.length} nodes have no ${who}`);
  switch (kind) {
    case 'kill':
      return onEach(names, cluster.nodes, (node) => blow(node, killing(node)));
    case 'freeze':
      return onEach(names, cluster.nodes, (node) => blow(node, freezing(node, cluster)));
    case 'partition':
      return cut(cluster, step, names);
  }
}

function cut({ nodes, rules, hasOneNetwork }: TargetCluster, step: Step, group: readonly string[]): Fault {
  if (!hasOneNetwork)
    throw new FaultUnsupportedError('a cut needs nodes that all meet in one IPv4 network, and in no other');
  const portsOf = ({ service }: TargetNode): readonly number[] =>
    Object.entries(service.ports).flatMap(([role, port]) =>
      (step.ports?.includes(role) ?? true) ? port : [],
    );
  const names = nodes.map(({ name }) => name);
  const listening = nodes.filter((node) => portsOf(node).length > 0).map(({ name }) => name);
  const apart = split(names, [group, names.filter((name) => !group.includes(name))]);
  // Between two nodes that listen on nothing, there is nothing to cut.
  const grudges = Object.entries(apart).map(
    ([name, others]) =>
      [name, others.filter((other) => listening.includes(name) || listening.includes(other))] as const,
  );
  if (grudges.every(([, others]) => others.length === 0))
    throw new FaultUnsupportedError(`no connection between ${group.join(', ')} and other nodes can be cut`);
  const ports = [...new Set(nodes.flatMap(portsOf))];
  return new RuleFault(cutRuling(Object.fromEntries(grudges), step.how ?? 'drop', ports), rules);
}

/** Times are ms since the epoch. */
interface Blow {
  readonly name: string;
  readonly means: string;
  readonly strike: () => Promise<number>;
  readonly checks: () => Promise<readonly Check[]>;
  readonly mend: () => Promise<number>;
}

function killing(node: TargetNode): Blow {
  return {
    name: 'kill',
    means: `SIGKILL to ${node.name}`,
    strike: () => node.kill(),
    checks: async () => {
      const { Running, ExitCode } = await node.inspect();
      return [
        { claim: say('evidence.processes-gone', { node: node.name }), holds: !Running && ExitCode === 137 },
      ];
    },
    mend: () => node.start(),
  };
}

/** Far longer than a healthy node needs to answer. */
const SILENT_MS = 500;

function freezing(node: TargetNode, cluster: TargetCluster): Blow {
  const { ready } = node.service;
  return {
    name: 'freeze',
    means: `the control group freezer stops ${node.name}`,
    strike: () => node.setFrozen(true),
    checks: async () => {
      const { Paused } = await node.inspect();
      const stopped = { claim: say('evidence.processes-stopped', { node: node.name }), holds: Paused };
      if (ready === undefined) return [stopped];
      const trouble = await cluster.trouble(node, ready, SILENT_MS);
      return [stopped, { claim: say('evidence.not-ready', { node: node.name }), holds: trouble !== null }];
    },
    mend: () => node.setFrozen(false),
  };
}

const NOTHING_COUNTED = { count: 0, bytes: 0 };

function blow(node: TargetNode, { name, means, strike, checks, mend }: Blow): Fault {
  let mended: Promise<number> | null = Promise.resolve(Date.now());
  const lift = (): Promise<number> => (mended ??= mend());
  return {
    name,
    means,
    plan: () => [`inject: ${means}`],
    inject: async () => {
      if (node.state !== 'running') throw new FaultError(`${node.name} is ${node.state} already`);
      const beganAt = await strike();
      mended = null;
      return { beganAt, completeAt: Date.now() };
    },
    evidence: async () => evidenceOf(await checks(), NOTHING_COUNTED),
    lift,
    heal: async () => {
      await lift();
      const { Running, Paused } = await node.inspect();
      const claim = say('evidence.runs-again', { node: node.name });
      return evidenceOf([{ claim, holds: Running && !Paused }], NOTHING_COUNTED);
    },
  };
}
