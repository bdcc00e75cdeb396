/**
 * Faults of the container cluster that are made of nftables rules in the nodes' namespaces. The evidence is the table
 * as read back, the kernel's counters, and the matrix of probes before, during and after.
 */
import type { PortSelection } from '../../../core/fault-spec.ts';
import { coversPort } from '../../../core/fault-spec.ts';
import { createEvidence } from '../../../core/fault.ts';
import type { EvidenceCheck, Evidence, EvidenceOptions, Fault, InjectionTimes } from '../../../core/fault.ts';
import { poll } from '../../../core/util/poll.ts';
import { addressesOf, Lives, portsAt } from '../network-rules.ts';
import type { NetworkRules, RuledNode, NodeRuleState } from '../network-rules.ts';
import { ruleCountOf } from '../nft.ts';
import type { Block, Pair } from '../nft.ts';
import type { Port } from '../../../core/util/port.ts';
import { OWN_TRAFFIC } from '../../matrix.ts';
import type { Counted, RulePlan } from './rule-plan.ts';

export class RuleFault implements Fault {
  readonly name: string;
  readonly means: string;
  readonly #plan: RulePlan;
  readonly #rules: NetworkRules;
  #before: readonly EvidenceCheck[] = [];
  /** the nodes or pairs whose own traffic was counted, before any probe of the lab; null: not checked yet */
  #own: ReadonlySet<string> | null = null;
  #ownTraffic: readonly EvidenceCheck[] | null = null;
  /** of the nodes that ran, and were not frozen, at the injection */
  #lives = new Lives([]);
  #liftFromEndpoints: (() => void) | null = null;
  /** the counts at the last check, kept because deleting a table deletes its counters */
  #last = { count: 0, bytes: 0 };

  constructor(plan: RulePlan, rules: NetworkRules) {
    this.name = plan.kind;
    this.means = plan.proxied?.isAll
      ? plan.means
      : `nftables: ${plan.means}, on a lease that the kernel ends`;
    this.#plan = plan;
    this.#rules = rules;
  }

  async inject(options: EvidenceOptions = {}): Promise<InjectionTimes> {
    await this.#rules.awaitRestarts();
    this.#before = await this.#look('before', options);
    this.#lives = new Lives(this.#rules.running.filter(({ state }) => state === 'running'));
    this.#liftFromEndpoints = this.#plan.proxied?.impose() ?? null;
    return this.#rules.enforce(this.#plan, this.#liftFromEndpoints !== null);
  }

  async lift(): Promise<number> {
    this.#liftFromEndpoints?.();
    return this.#rules.withdraw(this.#plan);
  }

  async evidence(options: EvidenceOptions = {}): Promise<Evidence> {
    // Count before probing, or the lab's own packets would pass for the project's.
    if (this.#plan.counted === undefined && this.#plan.proxied?.isAll === true) this.#ownTraffic = null;
    this.#ownTraffic ??= await this.#checkOwnTraffic();
    let standings = await this.#rules.read(this.#plan);
    const checks: EvidenceCheck[] = [
      ...this.#before,
      ...this.#ownTraffic,
      ...standings.map(inForce),
      ...this.#rules.getPastChecks(this.#plan),
    ];
    if (standings.length === 0 && this.#liftFromEndpoints === null)
      checks.push({ claim: 'the rules are loaded on at least one node', holds: false });
    let counted = this.#counted(standings);
    this.#own ??= new Set(counted.filter(({ holds }) => holds).map(keyOf));
    const own = this.#own;
    checks.push(...((await this.#plan.measured?.(this.#rules, standings)) ?? []));
    if (counted.some(({ holds }) => !holds)) {
      // Nodes may send nothing to an idle port for seconds, and nodes that were down send little.
      await this.#dial(counted);
      standings = await this.#rules.read(this.#plan);
      counted = this.#counted(standings);
    }
    for (const check of counted) {
      const { claim, holds } = check;
      checks.push({ claim: own.has(keyOf(check)) ? claim : `${claim} (only the lab's probes)`, holds });
    }
    checks.push(...(await this.#look('during', options)));
    this.#last = {
      count: standings.reduce((all, { stopped }) => all + stopped.packets, 0),
      bytes: standings.reduce((all, { stopped }) => all + stopped.bytes, 0),
    };
    return createEvidence(checks, this.#last);
  }

  async heal(options: EvidenceOptions = {}): Promise<Evidence> {
    await this.lift();
    await this.#rules.awaitRestarts();
    const checks: EvidenceCheck[] = [
      { claim: 'no namespace has the rules any more', holds: true },
      ...((await this.#plan.healed?.(this.#rules)) ?? []),
    ];
    checks.push(...(await this.#look('after', options)));
    return createEvidence(checks, this.#last);
  }

  /** The lab's probes may stand in only if the ports may be idle, or if other faults have silenced all links. */
  async #checkOwnTraffic(): Promise<readonly EvidenceCheck[]> {
    const [plan, rules] = [this.#plan, this.#rules];
    const { traffic } = plan;
    if (traffic === undefined) return [];
    const count = async (): Promise<number | 'excused' | null> => {
      const proxied = plan.proxied?.hits() ?? 0;
      if (proxied > 0) return proxied;
      const standings = plan.proxied?.isAll === true ? [] : await rules.read(plan);
      const hits = standings.reduce((sum, standing) => sum + traffic.hitsAt(standing), 0);
      if (hits > 0) return hits;
      const awake = rules.running.filter((node) => node.state === 'running' && this.#lives.continues(node));
      const isDue = awake.some((a) =>
        awake.some((b) => a !== b && traffic.isBetween(a, b) && !rules.wasCutByAnother(plan, a, b)),
      );
      return isDue || this.#counted(standings).length === 0 ? null : 'excused';
    };
    const hits = (await poll(count, { ...OWN_TRAFFIC, ...(plan.proxied?.isAll && { everyMs: 20 }) })) ?? 0;
    return hits === 'excused'
      ? []
      : [{ claim: `the fault hit the target's own traffic ${hits} times`, holds: hits > 0 }];
  }

  #counted(standings: readonly NodeRuleState[]): readonly Counted[] {
    return this.#plan.counted?.(this.#rules, standings) ?? [];
  }

  async #dial(counted: readonly Counted[]): Promise<void> {
    const quiet = counted.filter(({ holds }) => !holds).flatMap(({ of }) => of);
    for (let i = 0; i < (this.#plan.dials ?? 0); i += 1) await this.#rules.dial(quiet);
  }

  async #look(
    when: 'before' | 'during' | 'after',
    { probes }: EvidenceOptions,
  ): Promise<readonly EvidenceCheck[]> {
    const found =
      probes === false || this.#plan.proxied?.isAll === true ? null : await this.#rules.checkProbeMatrix();
    return found === null ? [] : [{ ...found, claim: `${when}: ${found.claim}` }];
  }
}

/** The ports that the fault covers, of those on which these nodes listen. */
export function portsOf(spec: PortSelection, ...nodes: readonly RuledNode[]): readonly Port[] {
  return [...new Set(nodes.flatMap(portsAt).flatMap(([role, port]) => (coversPort(spec, role) ? port : [])))];
}

/** Whether the two share a network, and the fault covers more than idle ports. */
export function isBusy(spec: PortSelection, a: RuledNode, b: RuledNode): boolean {
  const isIdle = spec.ports?.every((role) => a.idlePorts?.includes(role) === true) ?? false;
  return !isIdle && addressesOf(a, b).length > 0;
}

/** The address and port pairs that match traffic between this node and the others. */
export function pairsWith(
  node: RuledNode,
  running: readonly RuledNode[],
  portsWith: (other: RuledNode) => readonly Port[],
): readonly Pair[] {
  return running
    .filter((other) => other !== node)
    .flatMap((other) =>
      addressesOf(other, node).flatMap((peer) => portsWith(other).map((port) => ({ peer, port }))),
    );
}

function keyOf({ of }: Counted): string {
  return of.join(' ');
}

/** Checks that the kernel has the rendered rules, and that they cover every peer that they must cover now. */
function inForce({ node, block, rendered, listing }: NodeRuleState): EvidenceCheck {
  const has = listing === null ? '' : namesOf(listing.pairs);
  const present = new Set(has.split(' '));
  return {
    claim: `${node.name}: the rules are loaded as rendered`,
    holds:
      listing !== null &&
      rendered !== null &&
      listing.leaseSeconds > 0 &&
      has === pairsOf(rendered) &&
      pairsOf(block ?? rendered)
        .split(' ')
        .every((pair) => present.has(pair)) &&
      listing.chains.get('input')?.length === ruleCountOf(rendered),
  };
}

function pairsOf(block: Block): string {
  return 'pairs' in block ? namesOf(block.pairs) : '';
}

function namesOf(pairs: readonly Pair[]): string {
  return pairs
    .map(({ peer, port }) => `${peer}:${port}`)
    .toSorted()
    .join(' ');
}
