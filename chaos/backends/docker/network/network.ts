/** The network faults of containers. Each is a plan of nftables rules in the nodes' namespaces. */
import { isIPv6 } from 'node:net';
import type { DelaySpec, Network } from '../../../core/cluster.ts';
import type { FaultSpec } from '../../../core/fault-spec.ts';
import type { Check } from '../../../core/fault.ts';
import type { NetworkRules } from '../network-rules.ts';
import { addressesOf } from '../network-rules.ts';
import { cutPlan } from './cut.ts';
import { delayPlan } from './delay.ts';
import { dnsPlan } from './dns.ts';
import { lossPlan } from './loss.ts';
import { RuleFault } from './rule-fault.ts';

export interface NetworkHooks {
  /** @returns why the layout of the project rules this fault out; null: it does not */
  readonly whyNot?: (spec: FaultSpec) => string | null;
  /** Proves a delay with a request that the nodes answer. */
  readonly measureDelay?: (spec: DelaySpec) => Promise<readonly Check[]>;
}

export function networkOf(rules: NetworkRules, { whyNot, measureDelay }: NetworkHooks): Network {
  const hasIPv6 = (): boolean =>
    rules.running.some((node) => addressesOf(node, node).some((one) => isIPv6(one)));
  return {
    cut: (spec) => new RuleFault(cutPlan(spec), rules),
    loss: (spec) => new RuleFault(lossPlan(spec), rules),
    delay: (spec) => new RuleFault(delayPlan(spec, measureDelay ? () => measureDelay(spec) : null), rules),
    dns: (spec) => new RuleFault(dnsPlan(spec), rules),
    whyNot: (spec) =>
      whyNot?.(spec) ?? (spec.kind === 'latency' && hasIPv6() ? 'a delay needs networks without IPv6' : null),
  };
}
