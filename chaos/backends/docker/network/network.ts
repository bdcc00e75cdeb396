/** The network faults of containers. Each is a plan of nftables rules in the nodes' namespaces. */
import { isIPv6 } from 'node:net';
import type { CutSpec, DelaySpec, Network } from '../../../core/cluster.ts';
import { coversPort } from '../../../core/fault-spec.ts';
import type { FaultSpec } from '../../../core/fault-spec.ts';
import type { EvidenceCheck } from '../../../core/fault.ts';
import { FOR_EVER_MS, TEST } from '../../../core/link.ts';
import type { LinkConditionSelector } from '../../../core/link.ts';
import type { NetworkRules } from '../network-rules.ts';
import { addressesOf } from '../network-rules.ts';
import { cutPlan } from './cut.ts';
import { dnsPlan } from './dns.ts';
import { lossPlan } from './loss.ts';
import { delayPlan, linkPlan } from './proxied.ts';
import type { StableEndpoint } from './proxied.ts';
import { RuleFault } from './rule-fault.ts';
import type { RulePlan } from './rule-plan.ts';

export interface NetworkHooks {
  /** @returns why the layout of the project rules this fault out; null: it does not */
  readonly findUnsupportedReason?: (spec: FaultSpec) => string | null;
  /** Proves a delay with a request that the nodes answer. */
  readonly measureDelay?: (spec: DelaySpec) => Promise<readonly EvidenceCheck[]>;
  readonly endpoints?: readonly StableEndpoint[];
}

export function networkOf(rules: NetworkRules, hooks: NetworkHooks): Network {
  const { findUnsupportedReason, measureDelay, endpoints = [] } = hooks;
  const ofSingles = endpoints.filter(({ isPerReplica }) => !isPerReplica);
  const hasIPv6 = (): boolean =>
    rules.running.some((node) => addressesOf(node, node).some((one) => isIPv6(one)));
  return {
    cut: (spec) => new RuleFault(withEndpoints(cutPlan(spec), spec, ofSingles), rules),
    loss: (spec) => new RuleFault(lossPlan(spec), rules),
    delay: (spec) =>
      new RuleFault(delayPlan(spec, ofSingles, measureDelay ? () => measureDelay(spec) : null), rules),
    link: (about, selectCondition) => new RuleFault(linkPlan(about, selectCondition, endpoints), rules),
    dns: (spec) => new RuleFault(dnsPlan(spec), rules),
    findUnsupportedReason: (spec) => {
      const isProxied = spec.kind === 'latency' || (spec.kind === 'link' && String(spec['from']) !== TEST);
      return (
        findUnsupportedReason?.(spec) ??
        (isProxied && hasIPv6() ? 'the proxy needs networks without IPv6' : null)
      );
    },
  };
}

/** A node that is isolated is also cut off from the test. */
function withEndpoints(plan: RulePlan, spec: CutSpec, endpoints: readonly StableEndpoint[]): RulePlan {
  const cut = spec.how === 'reset' ? { reset: true } : { latencyMs: FOR_EVER_MS };
  const selectCondition: LinkConditionSelector = ({ to, role }) =>
    spec.isolated?.includes(to) === true && coversPort(spec, role) ? cut : null;
  return { ...plan, proxied: { ...linkPlan(plan, selectCondition, endpoints).proxied, isAll: false } };
}
