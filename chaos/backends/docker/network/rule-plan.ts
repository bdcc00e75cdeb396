/** Describes a fault as nftables rules. ./rule-fault.ts turns the description into a `Fault`. */
import type { EvidenceCheck } from '../../../core/fault.ts';
import type { RuleRequirement, NetworkRules, RuledNode, NodeRuleState } from '../network-rules.ts';

/** What a fault demands of the namespaces, and how it is proven beyond the rules themselves. */
export interface RulePlan extends RuleRequirement {
  readonly kind: string;
  readonly means: string;
  /** Absent if the fault need not hit any traffic. */
  readonly traffic?: Traffic;
  /** the part of the fault that proxies perform */
  readonly proxied?: Proxied;
  /** Checks of the kernel's and the proxies' counters. */
  counted?(rules: NetworkRules, standings: readonly NodeRuleState[]): readonly Counted[];
  measured?(rules: NetworkRules, standings: readonly NodeRuleState[]): Promise<readonly EvidenceCheck[]>;
  /** How often the lab dials if nothing was counted. Default 0: the measurements cause enough traffic. */
  readonly dials?: number;
  /** further checks after the fault is lifted */
  healed?(rules: NetworkRules): Promise<readonly EvidenceCheck[]>;
}

export interface Proxied {
  /** the fault drops no packet, so probes between the nodes would show nothing */
  readonly isAll: boolean;
  /** Imposes its conditions on the stable endpoints. @returns how to lift them; null: it spares them all */
  impose(): (() => void) | null;
  /** how often a condition has had an effect */
  hits(): number;
}

/** A fault that hits none of the project's own packets proves nothing about the project. */
interface Traffic {
  /** whether the fault lies between the two, on a port that is never idle for long */
  isBetween(a: RuledNode, b: RuledNode): boolean;
  hitsAt(standing: NodeRuleState): number;
}

/** A check that rests on counters. */
export interface Counted extends EvidenceCheck {
  /** the nodes whose traffic it counts: one, or two that are kept apart */
  readonly of: readonly string[];
}
