/** The capability `cut`: nftables drops or rejects the packets of the nodes against which a node holds a grudge. */
import type { CutSpec } from '../../../core/cluster.ts';
import { portsInWords } from '../../../core/fault-spec.ts';
import { dropsPacketsFrom } from '../../../core/grudges.ts';
import type { RuledNode, NodeRuleState } from '../network-rules.ts';
import { addressesOf } from '../network-rules.ts';
import { OTHER_PORTS } from '../nft.ts';
import { isBusy, pairsWith, portsOf } from './rule-fault.ts';
import type { Counted, RulePlan } from './rule-plan.ts';

export function cutPlan(spec: CutSpec): RulePlan {
  const { how, isolated = [] } = spec;
  const isApart = (a: RuledNode, b: RuledNode): boolean => isolated.includes(a.name) && b.isUnlisted === true;
  const drops = (at: RuledNode, from: RuledNode): boolean =>
    dropsPacketsFrom(spec.grudges, at.name, from.name) || isApart(at, from) || isApart(from, at);
  const cuts = (a: RuledNode, b: RuledNode): boolean => drops(a, b) || drops(b, a);
  const rest = spec.ports === undefined ? [OTHER_PORTS] : [];
  return {
    kind: 'partition',
    means: `${how === 'drop' ? 'drop' : 'reject with tcp reset'} on arrival at ${portsInWords(spec)}`,
    cuts,
    findBlock: (node, running) => {
      const pairs = pairsWith(node, running, (other) =>
        drops(node, other) ? [...portsOf(spec, node, other), ...rest] : [],
      );
      return pairs.length === 0 ? null : { kind: 'pairs', how, pairs };
    },
    findExpectedReach: (from, to, port) => {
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
function countedPair(a: string, b: string, standings: readonly NodeRuleState[]): Counted {
  const stoppedAt = (at: string, from: string): number =>
    standings.find(({ node }) => node.name === at)?.stopped.from.get(from) ?? 0;
  const [there, back] = [stoppedAt(a, b), stoppedAt(b, a)];
  return {
    of: [a, b],
    claim: `${a} and ${b}: ${there} + ${back} packets stopped`,
    holds: there + back > 0,
  };
}
