/** Describes a fault as nftables rules. ./rules.ts turns the description into a `Fault`. */
import type { Check } from '../../kernel/fault.ts';
import type { Demand, NetworkRules, Standing } from '../../backends/containers/network-rules.ts';

/** What a fault demands of the namespaces, and how it is proven beyond the rules themselves. */
export interface Ruling extends Demand {
  readonly kind: string;
  readonly means: string;
  /** Checks of the kernel's and the proxies' counters. */
  counted?(rules: NetworkRules, standings: readonly Standing[]): readonly Counted[];
  measured?(rules: NetworkRules, standings: readonly Standing[]): Promise<readonly Check[]>;
  /** How often the lab dials if nothing was counted. Default 0: the measurements cause enough traffic. */
  readonly knocks?: number;
  /** further checks after the fault is lifted */
  healed?(rules: NetworkRules): Promise<readonly Check[]>;
}

/** A check that rests on counters. */
export interface Counted extends Check {
  /** the nodes whose traffic it counts: one, or two that are kept apart */
  readonly of: readonly string[];
}
