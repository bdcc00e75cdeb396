/** The capability `delay`: nftables sends new connections through proxies that delay them, and resets existing ones. */
import type { DelaySpec } from '../../../core/cluster.ts';
import { portsInWords } from '../../../core/fault-spec.ts';
import type { Check } from '../../../core/fault.ts';
import { numberOf } from '../../../core/util/port.ts';
import type { RuledNode } from '../network-rules.ts';
import type { DelayedPair, Pair } from '../nft.ts';
import { isBusy, pairsWith, portsOf } from './rule-fault.ts';
import type { RulePlan } from './rule-plan.ts';

/** Where the proxies listen in a container: below the ephemeral ports, and above those of most services. */
const PROXY_PORT_MIN = 31_000;

/** @param measure proves the delay with a request; null: the lab knows none, and not every node need dial */
export function delayPlan(spec: DelaySpec, measure: (() => Promise<readonly Check[]>) | null): RulePlan {
  const where = `${spec.nodes.join(', ')} (${portsInWords(spec)})`;
  const delay = `${spec.ms} ± ${spec.jitterMs} ms`;
  const slowEnds = (...ends: readonly RuledNode[]): number =>
    ends.filter(({ name }) => spec.nodes.includes(name)).length;
  // A destination keeps its proxy's port when the rules are loaded again.
  const listens = new Map<string, number>();
  const delayed = ({ peer, port }: Pair, ends: number): DelayedPair => {
    const listen = listens.get(`${peer}:${port}`) ?? PROXY_PORT_MIN + listens.size;
    listens.set(`${peer}:${port}`, listen);
    // If both ends are slow, the one proxy applies twice the delay.
    return { peer, port: numberOf(port), listen, ms: spec.ms * ends, jitterMs: spec.jitterMs * ends };
  };
  const plan: RulePlan = {
    kind: spec.kind,
    means: `proxies delay new connections into and out of ${where} by ${delay} each way; existing ones are reset`,
    blockOf: (node, running) => {
      const pairs = running
        .filter((other) => slowEnds(node, other) > 0)
        .flatMap((other) =>
          pairsWith(node, [other], () => portsOf(spec, other)).map((pair) =>
            delayed(pair, slowEnds(node, other)),
          ),
        );
      return pairs.length === 0 ? null : { kind: 'delay', pairs };
    },
    reachOf: () => null,
    traffic: {
      isBetween: (a, b) => slowEnds(a, b) > 0 && isBusy(spec, a, b),
      // A node that exits when its connections are reset never gets as far as the proxy.
      hitsAt: (one) => one.delayed + (one.hasEnded ? one.stopped.packets : 0),
    },
  };
  if (measure === null) return plan;
  return {
    ...plan,
    counted: (_, standings) =>
      standings.map(({ node, delayed: count }) => ({
        of: [node.name],
        claim: `${node.name}: ${count} chunks delayed`,
        holds: count > 0,
      })),
    measured: measure,
  };
}
