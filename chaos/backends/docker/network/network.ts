/**
 * Creates the network faults of a cluster of containers. Each kind of fault is described by a plan, which defines the
 * nftables rules for the nodes' network namespaces, and the checks that prove the fault.
 *
 * This is the main file of the folder. ./rule-plan.ts defines what a plan contains, and ./rule-fault.ts injects and
 * verifies a plan. The remaining files create the plans for partitions, packet loss, DNS outages and proxy-based
 * faults.
 */
import { isIPv6 } from 'node:net';
import type { CutSpec, DelaySpec, Network } from '../../../core/cluster.ts';
import { coversPort } from '../../../core/fault-spec.ts';
import type { FaultSpec } from '../../../core/fault-spec.ts';
import type { EvidenceCheck } from '../../../core/fault.ts';
import { FOREVER_MS, TEST_PROCESS } from '../../../core/link.ts';
import type { LinkConditionSelector } from '../../../core/link.ts';
import type { NetworkRules } from '../network-rules.ts';
import { listReachableAddresses } from '../network-rules.ts';
import { createPartitionPlan } from './cut.ts';
import { createDnsPlan } from './dns.ts';
import { HalfOpenFault } from './half-open.ts';
import { createLossPlan } from './loss.ts';
import { createDelayPlan, createLinkPlan } from './proxy-plans.ts';
import type { StableEndpoint } from './proxy-plans.ts';
import { RuleFault } from './rule-fault.ts';
import type { RulePlan } from './rule-plan.ts';

/** Lets a subclass of `ComposeCluster` adapt the network faults to its system under test. */
export interface NetworkHooks {
  /**
   * Returns the reason why the layout of the Compose project makes this fault impossible, or null if it is possible.
   */
  readonly findUnsupportedReason?: (spec: FaultSpec) => string | null;
  /** Verifies a delay by timing a request to the nodes. */
  readonly measureDelay?: (spec: DelaySpec) => Promise<readonly EvidenceCheck[]>;
  /** The local proxies through which a user's test connects to the nodes. Faults apply to these connections too. */
  readonly endpoints?: readonly StableEndpoint[];
}

export function createContainerNetwork(rules: NetworkRules, hooks: NetworkHooks): Network {
  const { findUnsupportedReason, measureDelay, endpoints = [] } = hooks;

  // Partitions and delays spare the test's connections to a node that is one of several servers. The test must still
  // reach each server to observe how it behaves during the fault.
  const affectedEndpoints = endpoints.filter((endpoint) => !endpoint.isOneOfSeveralServers);

  return {
    cut: (spec) => {
      const plan = extendPartitionToEndpoints(createPartitionPlan(spec), spec, affectedEndpoints);
      return new RuleFault(plan, rules);
    },
    loss: (spec) => new RuleFault(createLossPlan(spec), rules),
    delay: (spec) => {
      const measureThisDelay = measureDelay === undefined ? null : () => measureDelay(spec);
      return new RuleFault(createDelayPlan(spec, affectedEndpoints, measureThisDelay), rules);
    },
    link: (linkFault, selectCondition) =>
      new RuleFault(createLinkPlan(linkFault, selectCondition, endpoints), rules),
    halfOpen: (spec) => new HalfOpenFault(spec, rules),
    dns: (spec) => new RuleFault(createDnsPlan(spec), rules),
    findUnsupportedReason: (spec) => findUnsupportedReason?.(spec) ?? findProxyLimitation(spec, rules),
  };
}

/** Returns the reason why the proxy in front of a node cannot perform the fault, or null if there is no such reason. */
function findProxyLimitation(spec: FaultSpec, rules: NetworkRules): string | null {
  // A link that starts at the user's test has its proxy in the lab's own process, which has no such limitation.
  const isLinkBetweenNodes = spec.kind === 'link' && String(spec['from']) !== TEST_PROCESS;
  const needsProxyAtNode = spec.kind === 'latency' || spec.kind === 'half-open' || isLinkBetweenNodes;
  if (!needsProxyAtNode) return null;

  // A node can reach all of its own addresses, so passing it as its own peer lists them all.
  const nodeAddresses = rules.runningNodes.flatMap((node) => listReachableAddresses(node, node));
  const usesIPv6 = nodeAddresses.some((address) => isIPv6(address));
  return usesIPv6
    ? "the proxy that injects this fault needs networks without IPv6; disable IPv6 on the containers' networks"
    : null;
}

/**
 * Extends a partition so that an isolated node is also cut off from the user's test. The test's connections pass
 * through local proxies. A proxy cuts a connection either by resetting it or by delaying its data for ever.
 */
function extendPartitionToEndpoints(
  plan: RulePlan,
  spec: CutSpec,
  endpoints: readonly StableEndpoint[],
): RulePlan {
  const blockingCondition = spec.how === 'reset' ? { reset: true } : { latencyMs: FOREVER_MS };
  // `to` is the node that a connection goes to, and `role` is the name of the port.
  const selectCondition: LinkConditionSelector = ({ to, role }) => {
    const isIsolated = spec.isolated?.includes(to) === true;
    return isIsolated && coversPort(spec, role) ? blockingCondition : null;
  };

  // This second plan is created only for its `proxyPart`, which tells the proxies which connections to block.
  const endpointPlan = createLinkPlan(plan, selectCondition, endpoints);
  // The proxies perform only a part of the fault. The nftables rules of the original plan do the rest.
  return { ...plan, proxyPart: { ...endpointPlan.proxyPart, isWholeFault: false } };
}
