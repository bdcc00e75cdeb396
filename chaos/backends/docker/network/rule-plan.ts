/**
 * Defines the plan of a network fault for containers. A plan describes which nftables rules the fault needs in each
 * node's network namespace, and how the lab proves that the fault took effect. `RuleFault` (./rule-fault.ts) carries
 * out a plan.
 */
import type { EvidenceCheck } from '../../../core/fault.ts';
import type { RuleRequirement, NetworkRules, NetworkNode, NodeRuleState } from '../network-rules.ts';

/** The rules of a fault, which are inherited from `RuleRequirement`, together with the checks that prove the fault. */
export interface RulePlan extends RuleRequirement {
  /** The name of the kind of fault, such as `partition`. */
  readonly kind: string;
  /** Describes for the report how the fault is produced. */
  readonly mechanism: string;
  /** The traffic that the fault must affect. Absent if the fault can be proven without any traffic. */
  readonly traffic?: TrafficExpectation;
  /** The part of the fault that TCP proxies perform. Absent if the firewall performs the whole fault. */
  readonly proxyPart?: ProxyPart;
  /** Checks the counters of the kernel and of the proxies while the fault is active. */
  checkCounters?(rules: NetworkRules, nodeStates: readonly NodeRuleState[]): readonly CounterCheck[];
  /** Tests the effect of the active fault directly, for example with a DNS lookup or a timed request. */
  measureEffect?(
    rules: NetworkRules,
    nodeStates: readonly NodeRuleState[],
  ): Promise<readonly EvidenceCheck[]>;
  /**
   * A counter check can fail merely because there was no traffic. The lab then generates traffic with up to this many
   * rounds of connection attempts. The default is 0, which suits faults whose `measureEffect` causes enough traffic.
   */
  readonly probeRounds?: number;
  /** Runs additional checks after the fault has been lifted. */
  checkRecovery?(rules: NetworkRules): Promise<readonly EvidenceCheck[]>;
}

export interface ProxyPart {
  /** Whether proxies perform the whole fault. No packet is dropped then, so connection attempts would show nothing. */
  readonly isWholeFault: boolean;
  /** How long the lab waits for the proxies to affect some traffic, if that differs from the default. */
  readonly hitLimitMs?: number | undefined;
  /**
   * Applies the fault to the local proxies through which a user's test connects to the nodes.
   *
   * @returns a function that lifts the fault from these proxies, or null if the fault affects none of them
   */
  imposeOnEndpoints(): (() => void) | null;
  /** Returns how often the proxies have affected the traffic, for example by delaying a chunk of data. */
  getHitCount(): number;
}

/**
 * Describes the traffic of the system under test that a fault should affect. A fault that affects only the lab's own
 * packets proves nothing about the system.
 */
export interface TrafficExpectation {
  /**
   * Returns whether the fault should find traffic between two nodes. That requires that it affects their link on a port
   * that is never idle for long.
   */
  isExpectedBetween(a: NetworkNode, b: NetworkNode): boolean;
  /** Returns how many packets the fault's rules have affected on one node. */
  countHits(nodeState: NodeRuleState): number;
}

/** A check that is based on traffic counters. */
export interface CounterCheck extends EvidenceCheck {
  /** The names of the nodes whose traffic the check counts, such as the two nodes of a partitioned pair. */
  readonly nodeNames: readonly string[];
}
