/** Describes a fault as nftables rules. ./rule-fault.ts turns the description into a `Fault`. */
import type { Check } from '../../../core/fault.ts';
import type { Demand, NetworkRules, RuledNode, Standing } from '../network-rules.ts';

/** What a fault demands of the namespaces, and how it is proven beyond the rules themselves. */
export interface Ruling extends Demand {
  readonly kind: string;
  readonly means: string;
  /** @returns why it is impossible between these nodes */
  whyNot?(running: readonly RuledNode[]): string | null;
  /** Absent if the fault need not hit any traffic. */
  readonly traffic?: Traffic;
  /** Checks of the kernel's and the proxies' counters. */
  counted?(rules: NetworkRules, standings: readonly Standing[]): readonly Counted[];
  measured?(rules: NetworkRules, standings: readonly Standing[]): Promise<readonly Check[]>;
  /** How often the lab dials if nothing was counted. Default 0: the measurements cause enough traffic. */
  readonly dials?: number;
  /** further checks after the fault is lifted */
  healed?(rules: NetworkRules): Promise<readonly Check[]>;
}

/** How long to wait for the project's own packets. A node that has given up on a peer dials only every few seconds. */
export const OWN_TRAFFIC = { everyMs: 250, budgetMs: 5_000 };

/** A fault that hits none of the project's own packets proves nothing about the project. */
interface Traffic {
  /** whether the fault lies between the two, on a port that is never idle for long */
  isBetween(a: RuledNode, b: RuledNode): boolean;
  hitsAt(standing: Standing): number;
}

/** A check that rests on counters. */
export interface Counted extends Check {
  /** the nodes whose traffic it counts: one, or two that are kept apart */
  readonly of: readonly string[];
}
