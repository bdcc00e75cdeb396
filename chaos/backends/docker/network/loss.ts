/** The capability `loss`: nftables drops packets at random, and counts all and the dropped ones. */
import type { LossSpec } from '../../../core/cluster.ts';
import { portsInWords } from '../../../core/fault-spec.ts';
import type { RuledNode, NodeRuleState } from '../network-rules.ts';
import { isBusy, pairsWith, portsOf } from './rule-fault.ts';
import type { Counted, RulePlan } from './rule-plan.ts';

/** With fewer packets, the share of lost ones proves nothing. */
const PACKETS_MIN = 50;
/** Rounds of probes. Each round dials every other node twice, with three to four packets per dial. */
const DIALS = 6;
/** Allowed deviation of the loss rate, in standard deviations. Chance exceeds it once in 16,000 checks. */
const DEVIATIONS_MAX = 4;

export function lossPlan(spec: LossSpec): RulePlan {
  const { nodes: names, percent } = spec;
  const isBetween = (a: RuledNode, b: RuledNode): boolean => names.includes(a.name) || names.includes(b.name);
  return {
    kind: 'loss',
    means: `drop ${percent} % of the packets on ${portsInWords(spec)} at random at ${names.join(', ')}`,
    findBlock: (node, running) => {
      const pairs = names.includes(node.name)
        ? pairsWith(node, running, (other) => portsOf(spec, node, other))
        : [];
      return pairs.length === 0 ? null : { kind: 'loss', pairs, percent };
    },
    findExpectedReach: (from, to, port) =>
      isBetween(from, to) && portsOf(spec, from, to).includes(port) ? ['open', 'silent'] : null,
    traffic: {
      isBetween: (a, b) => isBetween(a, b) && isBusy(spec, a, b),
      hitsAt: ({ stopped }) => stopped.packets,
    },
    counted: (_, standings) => standings.map((standing) => countedLoss(percent, standing)),
    dials: DIALS,
  };
}

function countedLoss(percent: number, { node, stopped: { rules } }: NodeRuleState): Counted {
  const [seen = 0, lost = 0] = rules;
  const share = percent / 100;
  const slack = DEVIATIONS_MAX * Math.sqrt(seen * share * (1 - share));
  return {
    of: [node.name],
    claim: `${node.name}: ${lost} of ${seen} packets lost (${percent} % wanted, ${PACKETS_MIN} needed to judge)`,
    holds: seen >= PACKETS_MIN && lost > 0 && Math.abs(lost - seen * share) <= slack,
  };
}
