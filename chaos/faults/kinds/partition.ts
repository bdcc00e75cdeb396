/** Cuts links: a node drops all packets of the nodes against which it holds a grudge, over one lung or both. */
import { say } from '../../kernel/messages/message.ts';
import { z } from 'zod';
import type { Check } from '../../kernel/fault.ts';
import type { NetworkRules, Standing } from '../../backends/containers/network-rules.ts';
import { OTHER_PORTS } from '../../backends/containers/nft.ts';
import type { Condition, ProxyCounts } from '../../backends/processes/proxy.ts';
import type { Link } from '../../backends/processes/links.ts';
import type { SimulatedSite } from '../../backends/simulated/cluster.ts';
import type { Lung } from '../../backends/site.ts';
import { bridge, oneWay, halves, holdsGrudge, isCut, isMutual, isolate, minorityThird } from '../grudges.ts';
import type { FaultKind, Trial } from '../kind.ts';
import { byLinks } from '../means/links.ts';
import type { Strain } from '../means/links.ts';
import { byRules, pairsWith, PORTS } from '../means/rules.ts';
import type { Counted, Ruling } from '../means/ruling.ts';
import { byTurn, endAll, hostsOf } from '../means/simulated.ts';
import type { Turn } from '../means/simulated.ts';
import { coversPort, grudges, lungsOf, nodes, onLungs, ports } from '../schema.ts';
import type { Grudges, Lungs } from '../schema.ts';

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
  proof:
    'The rules are in force, and they have blocked traffic. Probes between all nodes fail only on the cut links.',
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
      onAdopted: true,
      tries: [
        { kind: 'pairs', how: 'drop', pairs: PAIRS },
        { kind: 'pairs', how: 'reset', pairs: PAIRS },
      ],
      rules: (spec) => cutRuling(spec.grudges, spec.how, PORTS[lungsOf(spec)]),
    }),
    processes: byLinks({
      by: 'The proxies hold all data back. If the cut is in both directions, they can also reset the connections.',
      whyNot: ({ how, grudges: held }) =>
        how === 'drop' || isMutual(held) ? null : say('unsupported.one-way-reset'),
      strain: strainOf,
    }),
    simulated: byTurn({ turn: turnOf }),
  },
};

function trial(name: string, held: Grudges, over: Lungs, how: Partition['how'] = 'drop'): Trial<Partition> {
  return { name: `partition: ${name}`, spec: { kind: 'partition', grudges: held, ...onLungs(over), how } };
}

/** Rules for a partition on these ports. They work for any containers, not only nodes. */
export function cutRuling(held: Grudges, how: Partition['how'], numbers: readonly number[]): Ruling {
  const ends = Object.values(held).filter((grudge) => grudge.length > 0).length;
  const where = ends === 1 ? 'one end' : 'both ends';
  const named = numbers.filter((port) => port !== OTHER_PORTS);
  const others = named.length < numbers.length ? ', and of all other tcp and udp,' : '';
  const verdict = how === 'drop' ? 'drop' : 'reject with tcp reset';
  return {
    kind: 'partition',
    means: `${verdict} on INPUT of tcp ${named.join(' and ')} (sport and dport)${others} at ${where}`,
    blockOf: (node, running) => {
      const isMeant = (other: string): boolean => holdsGrudge(held, node.name, other);
      const pairs = pairsWith(node, running, isMeant, numbers);
      return pairs.length === 0 ? null : { kind: 'pairs', how, pairs };
    },
    reachOf: (from, to, port) => {
      if (!numbers.includes(port)) return null;
      // The target blocks the probe, or else the sender blocks the reply. In that case a reset goes only to the target.
      if (holdsGrudge(held, to, from)) return [how === 'drop' ? 'silent' : 'refused'];
      return holdsGrudge(held, from, to) ? ['silent'] : null;
    },
    counted: (rules, standings) => countedPairs(held, rules, standings),
    knocks: 1,
  };
}

/** A pair counts as cut if either end has blocked a packet. The other end may have received nothing to block. */
function countedPairs(
  held: Grudges,
  { running }: NetworkRules,
  standings: readonly Standing[],
): readonly Counted[] {
  const stoppedAt = (at: string, from: string): number =>
    standings.find(({ node }) => node.name === at)?.stopped.from.get(from) ?? 0;
  return running.flatMap(({ name: a }, i) =>
    running
      .slice(i + 1)
      .filter(({ name: b }) => isCut(held, a, b))
      .map(({ name: b }) => {
        const packets = [stoppedAt(a, b), stoppedAt(b, a)] as const;
        return {
          of: [a, b],
          claim: say('evidence.packets-stopped', { node: a, other: b, there: packets[0], back: packets[1] }),
          holds: packets[0] + packets[1] > 0,
        };
      }),
  );
}

export function strainOf(spec: Partition): Strain {
  return {
    kind: spec.kind,
    means: `links (${lungsOf(spec)}) ${spec.how === 'drop' ? 'go silent' : 'are reset'}`,
    demand: (link) => (coversPort(spec, link.lung) ? conditionOf(spec, link) : null),
    bitten: (seen) => bitten(spec.how, seen),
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

function bitten(how: Partition['how'], { chunks, dials, resets }: ProxyCounts): Check {
  if (how === 'reset') return { claim: say('evidence.resets', { count: resets }), holds: resets > 0 };
  return { claim: say('evidence.dropped', { chunks, dials }), holds: chunks + dials > 0 };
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
      if (!isOn) return [{ claim: say('evidence.packets-pass'), holds: !isDropped.includes(true) }];
      return [
        { claim: say('evidence.all-dropped'), holds: !isDropped.includes(false) },
        { claim: say('evidence.some-dropped'), holds: dropped() > 0 },
      ];
    },
  };
}
