/**
 * Drops packets at random, between nodes only. The lab's own requests come from another address and are not dropped.
 */
import { z } from 'zod';
import type { RuledNode, Standing } from '../backends/docker/network-rules.ts';
import type { FaultKind } from './kind.ts';
import { byRules, isBusy, pairsWith, portsInWords, portsOf } from '../backends/docker/network/rule-fault.ts';
import type { Counted, Ruling } from '../backends/docker/network/rule-plan.ts';
import { nodes, ports } from './schema.ts';

const schema = z.strictObject({
  kind: z.literal('loss'),
  nodes,
  percent: z.int().min(1).max(99).default(20).describe('of the packets that reach these nodes'),
  ports,
});

/** With fewer packets, the share of lost ones proves nothing. */
const PACKETS_MIN = 50;
/** Rounds of probes. Each round dials every other node twice, with three to four packets per dial. */
const DIALS = 6;
/** Allowed deviation of the loss rate, in standard deviations. Chance exceeds it once in 16,000 checks. */
const DEVIATIONS_MAX = 4;

export const loss: FaultKind<typeof schema> = {
  schema,
  effect: 'blurred',
  proof: 'About as many packets are dropped as the fault demands (within 4 standard deviations).',
  trials: ([first = '']) => [
    { name: 'loss: 20 %, both', spec: { kind: 'loss', nodes: [first], percent: 20 } },
  ],
  backends: {
    containers: byRules({
      by: 'nftables drops packets at random.',
      anyProject: true,
      tries: [{ kind: 'loss', pairs: [{ peer: '192.0.2.1', port: 9000 }], percent: 20 }],
      rules: rulingOf,
    }),
    processes: 'a proxy passes on a stream of bytes and cannot drop single packets',
    simulated: null,
  },
};

function rulingOf(spec: z.infer<typeof schema>): Ruling {
  const { nodes: names, percent } = spec;
  const isBetween = (a: RuledNode, b: RuledNode): boolean => names.includes(a.name) || names.includes(b.name);
  return {
    kind: 'loss',
    means: `drop ${percent} % of the packets on ${portsInWords(spec)} at random at ${names.join(', ')}`,
    blockOf: (node, running) => {
      const pairs = names.includes(node.name)
        ? pairsWith(node, running, (other) => portsOf(spec, node, other))
        : [];
      return pairs.length === 0 ? null : { kind: 'loss', pairs, percent };
    },
    reachOf: (from, to, port) =>
      isBetween(from, to) && portsOf(spec, from, to).includes(port) ? ['open', 'silent'] : null,
    traffic: {
      isBetween: (a, b) => isBetween(a, b) && isBusy(spec, a, b),
      hitsAt: ({ stopped }) => stopped.packets,
    },
    counted: (_, standings) => standings.map((standing) => countedLoss(percent, standing)),
    dials: DIALS,
  };
}

function countedLoss(percent: number, { node, stopped: { rules } }: Standing): Counted {
  const [seen = 0, lost = 0] = rules;
  const share = percent / 100;
  const slack = DEVIATIONS_MAX * Math.sqrt(seen * share * (1 - share));
  return {
    of: [node.name],
    claim: `${node.name}: ${lost} of ${seen} packets lost (${percent} % wanted, ${PACKETS_MIN} needed to judge)`,
    holds: seen >= PACKETS_MIN && lost > 0 && Math.abs(lost - seen * share) <= slack,
  };
}
