/**
 * The capabilities `link` and `delay`. A proxy stands in the network namespace of the node that is dialled, so no
 * address changes, and a dead node is as unreachable as without it. Links from the test have theirs in the lab.
 */
import type { DelaySpec, LinkFault } from '../../../core/cluster.ts';
import { coversPort, portsInWords } from '../../../core/fault-spec.ts';
import type { EvidenceCheck } from '../../../core/fault.ts';
import { TEST } from '../../../core/link.ts';
import type { LinkCondition, LinkConditionSelector, LinkEnds } from '../../../core/link.ts';
import { isTcp } from '../../../core/util/port.ts';
import type { TcpProxy } from '../../proxy/proxy.ts';
import type { Route } from '../../proxy/remote-proxy.ts';
import { addressesOf, portsAt } from '../network-rules.ts';
import type { RuleRequirement, RuledNode } from '../network-rules.ts';
import type { Block } from '../nft.ts';
import { isBusy } from './rule-fault.ts';
import type { Proxied, RulePlan } from './rule-plan.ts';

/** A port of a node as a test dials it: a proxy on this machine, which outlives the node's restarts. */
export interface StableEndpoint {
  readonly node: string;
  readonly role: string;
  readonly proxy: TcpProxy;
  /** Its node is one of several that serve clients. These must still reach it in a partition, to see what it says. */
  readonly isPerReplica: boolean;
}

/** Where the proxy listens in a container: below the ephemeral ports, and above those of most services. */
const PROXY_PORT_MIN = 31_000;

/** Keeps an idle proxy in front of these nodes, so that a later fault finds their connections in it. */
export function standingProxies(isMeant: (node: RuledNode) => boolean): RuleRequirement {
  const idle = (): readonly Path[] => [{ id: '', sources: [], condition: {} }];
  return { findBlock: (node) => (isMeant(node) ? blockOf(node, idle) : null), findExpectedReach: () => null };
}

export function linkPlan(
  { kind, means, hitsMin = 1 }: LinkFault,
  selectCondition: LinkConditionSelector,
  endpoints: readonly StableEndpoint[],
): RulePlan & { readonly proxied: Proxied } {
  let hits = 0;
  const counting = (link: LinkEnds): readonly LinkCondition[] => {
    const condition = selectCondition(link);
    const hit = (): void => ((hits += 1), condition?.hit?.());
    return condition === null ? [] : [{ ...condition, hit }];
  };
  const impose: Proxied['impose'] = () => {
    const imposed = endpoints.flatMap(({ node: to, role, proxy }) =>
      counting({ from: TEST, to, role }).map((condition) => ({ proxy, condition })),
    );
    for (const { proxy, condition } of imposed) proxy.impose(condition);
    return imposed.length === 0
      ? null
      : () => imposed.forEach(({ proxy, condition }) => proxy.lift(condition));
  };
  return {
    kind,
    means,
    findBlock: (node, running) =>
      blockOf(node, (role) =>
        running
          .filter((from) => from !== node && addressesOf(from, node).length > 0)
          .flatMap((from) =>
            counting({ from: from.name, to: node.name, role }).map((condition) => ({
              id: from.name,
              sources: addressesOf(from, node),
              condition,
            })),
          ),
      ),
    findExpectedReach: () => null,
    proxied: { isAll: true, impose, hits: () => (hits < hitsMin ? 0 : hits) },
    traffic: { isBetween: () => true, hitsAt: () => 0 },
  };
}

/** @param measure proves the delay with a request; null: the lab knows none */
export function delayPlan(
  spec: DelaySpec,
  endpoints: readonly StableEndpoint[],
  measure: (() => Promise<readonly EvidenceCheck[]>) | null,
): RulePlan {
  const { kind, nodes, ms, jitterMs } = spec;
  const slowEnds = (...ends: readonly string[]): number => ends.filter((name) => nodes.includes(name)).length;
  const means = `proxies delay the links of ${nodes.join(', ')} (${portsInWords(spec)}) by ${ms} ± ${jitterMs} ms`;
  const selectCondition: LinkConditionSelector = ({ from, to, role }) => {
    const ends = coversPort(spec, role) ? slowEnds(from, to) : 0;
    return ends === 0 ? null : { latencyMs: ms * ends, jitterMs: jitterMs * ends };
  };
  const plan = linkPlan({ kind, means }, selectCondition, endpoints);
  if (measure === null) return plan;
  return {
    ...plan,
    traffic: { isBetween: (a, b) => slowEnds(a.name, b.name) > 0 && isBusy(spec, a, b), hitsAt: () => 0 },
    counted: () => [
      { of: nodes, claim: `${plan.proxied.hits()} chunks delayed`, holds: plan.proxied.hits() > 0 },
    ],
    measured: measure,
  };
}

type Path = Pick<Route, 'id' | 'sources' | 'condition'>;

function blockOf(node: RuledNode, pathsTo: (role: string) => readonly Path[]): Block | null {
  const ports = portsAt(node);
  const routes = ports.flatMap(([role, port], i) =>
    // A port may have two roles.
    isTcp(port) && ports.findIndex(([other, same]) => same === port && pathsTo(other).length > 0) === i
      ? pathsTo(role).map((path) => ({
          ...path,
          id: `${path.id} ${port}`,
          port,
          listen: PROXY_PORT_MIN + ports.findIndex(([, same]) => same === port),
        }))
      : [],
  );
  const { gateways = [] } = node;
  return routes.length === 0 || gateways.length === 0 ? null : { kind: 'proxy', routes, gateways };
}
