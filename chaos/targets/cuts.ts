/** Faults of the networks between a target's nodes. Clients reach all nodes as before. */
import { isIPv4 } from 'node:net';
import { split } from '../faults/grudges.ts';
import { dnsRuling } from '../faults/kinds/dns.ts';
import { lossRuling } from '../faults/kinds/loss.ts';
import { cutRuling } from '../faults/kinds/partition.ts';
import { pairsWith, RuleFault } from '../faults/means/rules.ts';
import type { Ruling } from '../faults/means/ruling.ts';
import { FaultUnsupportedError } from '../kernel/fault.ts';
import type { Check, Fault } from '../kernel/fault.ts';
import { say } from '../kernel/messages/message.ts';
import { addressesOf } from '../backends/containers/network-rules.ts';
import type { Standing } from '../backends/containers/network-rules.ts';
import { OTHER_PORTS } from '../backends/containers/nft.ts';
import type { TargetCluster } from './cluster.ts';
import type { Step } from './experiment.ts';
import type { TargetNode } from './node.ts';

type Struck = readonly TargetNode[];

const PERCENT = 20;
const DELAY_MS = 100;
/** Where the proxies of a delay listen: below the ephemeral ports, and above those of most services. */
const PROXY_PORT_MIN = 31_000;

export function isolate(struck: Struck, { nodes, rules }: TargetCluster, step: Step): Fault {
  const listens = (node: TargetNode): boolean => portsOf([node], step).length > 0;
  const sides = [struck, nodes.filter((node) => !struck.includes(node))];
  const apart = split(namesOf(nodes), sides.map(namesOf));
  // A cut needs a network that both nodes share, and its proof needs a port to probe.
  const grudges = nodes.map((node) => {
    const others = nodes.filter(
      (other) =>
        apart[node.name]?.includes(other.name) === true &&
        addressesOf(other, node).length > 0 &&
        (listens(node) || listens(other)),
    );
    return [node.name, namesOf(others)] as const;
  });
  if (grudges.every(([, others]) => others.length === 0))
    throw new FaultUnsupportedError(`no connection between ${listOf(struck)} and other nodes can be cut`);
  const cutOn = (ports: readonly number[]): Ruling =>
    cutRuling(Object.fromEntries(grudges), step.how ?? 'drop', ports);
  if (step.ports === undefined) return new RuleFault(cutOn([...portsOf(nodes, step), OTHER_PORTS]), rules);
  return new RuleFault({ ...cutOn(portsOf(nodes, step)), measured: ownPackets }, rules);
}

export function lose(struck: Struck, { nodes, rules }: TargetCluster, step: Step): Fault {
  const ruling = lossRuling(namesOf(struck), step.percent ?? PERCENT, portsOf(nodes, step));
  return new RuleFault({ ...ruling, measured: ownPackets }, rules);
}

export function delay(struck: Struck, { nodes, rules }: TargetCluster, step: Step): Fault {
  const { by: ms = DELAY_MS } = step;
  const [names, ports] = [namesOf(struck), portsOf(nodes, step)];
  if (nodes.some((node) => !addressesOf(node, node).every((address) => isIPv4(address))))
    throw new FaultUnsupportedError('a delay needs networks without IPv6');
  const ruling: Ruling = {
    kind: 'latency',
    means: `proxies delay new connections of ${listOf(struck)} by ${ms} ms each way; existing ones are reset`,
    blockOf: (node, running) => {
      const isMeant = (other: string): boolean => names.includes(node.name) || names.includes(other);
      const pairs = pairsWith(node, running, isMeant, ports).map((pair, i) => ({
        ...pair,
        listen: PROXY_PORT_MIN + i,
        ms,
        jitterMs: 0,
      }));
      return pairs.length === 0 ? null : { kind: 'delay', pairs };
    },
    reachOf: () => null,
    measured: async (_rules, standings) => [ownTraffic(standings.map(({ delayed }) => delayed))],
  };
  return new RuleFault(ruling, rules);
}

export function noDns(struck: Struck, { rules }: TargetCluster): Fault {
  // Every node can resolve the name of its own service, but not always that of another.
  const [service = '', ...others] = new Set(struck.map(({ serviceName }) => serviceName));
  if (others.length > 0) throw new FaultUnsupportedError('no-dns strikes one service at a time');
  return new RuleFault(dnsRuling(namesOf(struck), service), rules);
}

/** Checks that the fault hit real traffic: the target may use ports that its file does not list. */
async function ownPackets(_rules: unknown, standings: readonly Standing[]): Promise<readonly Check[]> {
  return [ownTraffic(standings.map(({ stopped }) => stopped.packets))];
}

function ownTraffic(counts: readonly number[]): Check {
  const count = counts.reduce((sum, one) => sum + one, 0);
  return { claim: say('evidence.own-traffic', { count }), holds: count > 0 };
}

function portsOf(nodes: Struck, { ports: roles }: Step): readonly number[] {
  const all = nodes.flatMap(({ service }) => Object.entries(service.ports));
  return [...new Set(all.flatMap(([role, port]) => ((roles?.includes(role) ?? true) ? port : [])))];
}

function namesOf(nodes: Struck): readonly string[] {
  return nodes.map(({ name }) => name);
}

function listOf(nodes: Struck): string {
  return namesOf(nodes).join(', ');
}
