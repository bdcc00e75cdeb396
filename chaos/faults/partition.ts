/** Cuts links: a node drops all packets of the nodes against which it holds a grudge, on some ports or all. */
import { z } from 'zod';
import type { Check } from '../core/fault.ts';
import { addressesOf } from '../backends/docker/network-rules.ts';
import type { RuledNode, Standing } from '../backends/docker/network-rules.ts';
import { OTHER_PORTS } from '../backends/docker/nft.ts';
import type { Condition, ProxyCounts } from '../backends/processes/proxy.ts';
import type { Link } from '../lattice/cluster/processes/links.ts';
import type { SimulatedSite } from '../lattice/cluster/simulated/cluster.ts';
import type { Lung } from '../lattice/cluster/cluster.ts';
import { bridge, oneWay, halves, holdsGrudge, isMutual, isolate, minorityThird } from '../core/grudges.ts';
import type { FaultKind, Trial } from './kind.ts';
import { byLinks } from '../lattice/cluster/processes/network.ts';
import type { Strain } from '../lattice/cluster/processes/network.ts';
import { byRules, isBusy, pairsWith, portsInWords, portsOf } from '../backends/docker/network/rule-fault.ts';
import type { Counted, Ruling } from '../backends/docker/network/rule-plan.ts';
import { byTurn, endAll, hostsOf } from '../lattice/cluster/simulated/network.ts';
import type { Turn } from '../lattice/cluster/simulated/network.ts';
import { coversPort, grudges, lungsOf, nodes, onLungs, ports } from './schema.ts';
import type { Grudges, Lungs } from './schema.ts';

const schema = z.strictObject({
  kind: z.literal('partition'),
  grudges,
  ports,
  how: z
    .enum(['drop', 'reset'])
    .default('drop')
    .describe('drop: silence. reset: the sender gets a TCP reset'),
  isolated: nodes.optional().describe("also cut off from the project's services that are no nodes"),
});
type Partition = z.infer<typeof schema>;

const PAIRS = [{ peer: '192.0.2.1', port: 9000 }];

export const partition: FaultKind<typeof schema> = {
  schema,
  effect: 'links',
  proof: 'The rules have stopped packets of the nodes. Probes between all nodes fail only on the cut links.',
  trials: (names) => {
    const [first = '', second = ''] = names;
    return [
      trial('one, p2p', isolate(names, first), 'p2p'),
      trial('one, http', isolate(names, first), 'http'),
      trial('one, both', isolate(names, first), 'both'),
      trial('one-way, p2p', oneWay(names, first), 'p2p'),
      trial('halves, both', halves(names), 'both'),
      trial('minority third, both', minorityThird(names), 'both'),
      trial('bridge, p2p', bridge(names, second), 'p2p'),
      trial('one, both, reset', isolate(names, first), 'both', 'reset'),
    ];
  },
  strikes: () => [],
  backends: {
    containers: byRules({
      by: 'nftables drops the packets between the separated nodes, or answers them with a TCP reset.',
      anyProject: true,
      tries: [
        { kind: 'pairs', how: 'drop', pairs: PAIRS },
        { kind: 'pairs', how: 'reset', pairs: PAIRS },
      ],
      rules: rulingOf,
    }),
    processes: byLinks({
      by: 'The proxies hold all data back. If the cut is in both directions, they can also reset the connections.',
      whyNot: ({ how, grudges: held }) =>
        how === 'drop' || isMutual(held) ? null : 'a proxy resets a connection for both ends, not for one',
      strain: strainOf,
    }),
    simulated: byTurn({ turn: turnOf }),
  },
};

function trial(name: string, held: Grudges, over: Lungs, how: Partition['how'] = 'drop'): Trial<Partition> {
  return { name: `partition: ${name}`, spec: { kind: 'partition', grudges: held, ...onLungs(over), how } };
}

function rulingOf(spec: Partition): Ruling {
  const { how, isolated = [] } = spec;
  const isApart = (a: RuledNode, b: RuledNode): boolean => isolated.includes(a.name) && b.isUnlisted === true;
  const drops = (at: RuledNode, from: RuledNode): boolean =>
    holdsGrudge(spec.grudges, at.name, from.name) || isApart(at, from) || isApart(from, at);
  const cuts = (a: RuledNode, b: RuledNode): boolean => drops(a, b) || drops(b, a);
  const rest = spec.ports === undefined ? [OTHER_PORTS] : [];
  return {
    kind: 'partition',
    means: `${how === 'drop' ? 'drop' : 'reject with tcp reset'} on INPUT of ${portsInWords(spec)}`,
    cuts,
    blockOf: (node, running) => {
      const pairs = pairsWith(node, running, (other) =>
        drops(node, other) ? [...portsOf(spec, node, other), ...rest] : [],
      );
      return pairs.length === 0 ? null : { kind: 'pairs', how, pairs };
    },
    reachOf: (from, to, port) => {
      if (!portsOf(spec, from, to).includes(port)) return null;
      // The target blocks the probe, or else the sender blocks the reply. In that case a reset goes only to the target.
      if (drops(to, from)) return [how === 'drop' ? 'silent' : 'refused'];
      return drops(from, to) ? ['silent'] : null;
    },
    traffic: {
      isBetween: (a, b) => cuts(a, b) && isBusy(spec, a, b),
      hitsAt: ({ stopped }) => stopped.packets,
    },
    // A probe needs a network that both share, and a port.
    counted: ({ running }, standings) =>
      running.flatMap((a, i) =>
        running
          .slice(i + 1)
          .filter((b) => cuts(a, b) && addressesOf(a, b).length > 0 && portsOf(spec, a, b).length > 0)
          .map((b) => countedPair(a.name, b.name, standings)),
      ),
    dials: 1,
  };
}

/** A pair counts as cut if either end has blocked a packet. The other end may have received nothing to block. */
function countedPair(a: string, b: string, standings: readonly Standing[]): Counted {
  const stoppedAt = (at: string, from: string): number =>
    standings.find(({ node }) => node.name === at)?.stopped.from.get(from) ?? 0;
  const [there, back] = [stoppedAt(a, b), stoppedAt(b, a)];
  return {
    of: [a, b],
    claim: `${a} and ${b}: ${there} + ${back} packets stopped`,
    holds: there + back > 0,
  };
}

export function strainOf(spec: Partition): Strain {
  return {
    kind: spec.kind,
    means: `links (${lungsOf(spec)}) ${spec.how === 'drop' ? 'go silent' : 'are reset'}`,
    demand: (link) => (coversPort(spec, link.lung) ? conditionOf(spec, link) : null),
    checkCounts: (seen) => checkCounts(spec.how, seen),
    needsOwnTraffic: true,
  };
}

/** A node with a grudge receives nothing from the other one, no matter which dialled. A reset affects both. */
function conditionOf({ grudges: held, how }: Partition, { from, to }: Link): Condition | null {
  const dialler = holdsGrudge(held, from, to);
  const target = holdsGrudge(held, to, from);
  if (!dialler && !target) return null;
  if (how === 'reset') return { reset: true };
  if (dialler && target) return { silence: 'both' };
  return { silence: dialler ? 'dialler' : 'target' };
}

function checkCounts(how: Partition['how'], { chunks, dials, resets }: ProxyCounts): Check {
  if (how === 'reset') return { claim: `${resets} connections reset`, holds: resets > 0 };
  return { claim: `${chunks} chunks and ${dials} connection attempts dropped`, holds: chunks + dials > 0 };
}

function turnOf(spec: Partition, site: SimulatedSite): Turn {
  const { grudges: held, how } = spec;
  const over = lungsOf(spec);
  const lungs: readonly Lung[] = over === 'both' ? ['p2p', 'http'] : [over];
  return {
    begin: () =>
      endAll(
        Object.entries(held).map(([name, others]) => {
          const [host] = hostsOf(site, [name]);
          if (host === undefined) return () => {};
          const from = hostsOf(site, others);
          const end = site.faults.cut({
            from: from.map(({ number }) => number),
            to: [host.number],
            lungs,
            oneWay: true,
          });
          // A reset is immediate: both ends learn that their connection is gone.
          if (how === 'reset' && over !== 'http')
            for (const other of from) {
              host.p2p.reset(other.number);
              other.p2p.reset(host.number);
            }
          return end;
        }),
      ),
    checks: (isOn, dropped) => {
      const isDropped = [...site.hosts].flatMap(([to, a]) =>
        [...site.hosts]
          .filter(([from]) => holdsGrudge(held, to, from))
          .flatMap(([, b]) => lungs.map((lung) => !site.simulation.passes(b.number, a.number, lung))),
      );
      if (!isOn) return [{ claim: 'packets pass again', holds: !isDropped.includes(true) }];
      return [
        { claim: 'every targeted packet is dropped', holds: !isDropped.includes(false) },
        { claim: 'packets were dropped', holds: dropped() > 0 },
      ];
    },
  };
}
