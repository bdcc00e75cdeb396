/**
 * Faults of the container cluster that are made of nftables rules in the nodes' namespaces. The evidence is the table
 * as read back, the kernel's counters, and the matrix of probes before, during and after.
 */
import { say } from '../../kernel/messages/message.ts';
import { evidenceOf } from '../../kernel/fault.ts';
import type { Check, Evidence, EvidenceOptions, Fault, Injected } from '../../kernel/fault.ts';
import { addressesOf } from '../../backends/containers/network-rules.ts';
import type { NetworkRules, RuledNode, Standing } from '../../backends/containers/network-rules.ts';
import { ruleCountOf } from '../../backends/containers/nft.ts';
import type { Block, Pair } from '../../backends/containers/nft.ts';
import { HTTP_PORT, P2P_PORT } from '../../backends/ports.ts';
import type { ContainerWay } from '../kind.ts';
import type { Lungs } from '../schema.ts';
import type { Counted, Ruling } from './ruling.ts';

/** Implements a kind of fault with nftables rules. */
export function byRules<Spec>(
  way: Pick<Required<ContainerWay<Spec>>, 'by' | 'rules'> & Pick<ContainerWay<Spec>, 'onAdopted' | 'tries'>,
): ContainerWay<Spec> {
  return { ...way, make: (spec, site) => new RuleFault(way.rules(spec), site.rules) };
}

export class RuleFault implements Fault {
  readonly name: string;
  readonly means: string;
  readonly #ruling: Ruling;
  readonly #rules: NetworkRules;
  #before: readonly Check[] = [];
  /** the nodes or pairs whose own traffic was counted, before any probe of the lab; null: not checked yet */
  #own: ReadonlySet<string> | null = null;
  /** the counts at the last check, kept because deleting a table deletes its counters */
  #last = { count: 0, bytes: 0 };

  constructor(ruling: Ruling, rules: NetworkRules) {
    this.name = ruling.kind;
    this.means = `nftables: ${ruling.means}, on a lease that the kernel ends`;
    this.#ruling = ruling;
    this.#rules = rules;
  }

  plan(): readonly string[] {
    return this.#rules.plan(this.#ruling).flatMap(({ node, script }) =>
      script
        .trimEnd()
        .split('\n')
        .map((line) => `${node}: nft ${line}`),
    );
  }

  async inject(options: EvidenceOptions = {}): Promise<Injected> {
    this.#before = options.probes === false ? [] : [await this.#look('before')];
    return this.#rules.enforce(this.#ruling);
  }

  async lift(): Promise<number> {
    return this.#rules.withdraw(this.#ruling);
  }

  async evidence(options: EvidenceOptions = {}): Promise<Evidence> {
    let standings = await this.#rules.read(this.#ruling);
    const checks: Check[] = [
      ...this.#before,
      ...standings.map(inForce),
      ...this.#rules.historyOf(this.#ruling),
    ];
    if (standings.length === 0) checks.push({ claim: say('evidence.somewhere'), holds: false });
    let counted = this.#counted(standings);
    // Count before probing: the best proof is the nodes' own traffic.
    this.#own ??= new Set(counted.filter(({ holds }) => holds).map(keyOf));
    const own = this.#own;
    checks.push(...((await this.#ruling.measured?.(this.#rules, standings)) ?? []));
    if (counted.some(({ holds }) => !holds)) {
      // Nodes may send nothing over an idle lung for ten seconds, and nodes that were down send little.
      await this.#knock(counted);
      standings = await this.#rules.read(this.#ruling);
      counted = this.#counted(standings);
    }
    for (const check of counted) {
      const { claim, holds } = check;
      checks.push({ claim: own.has(keyOf(check)) ? claim : say('evidence.probes-only', { claim }), holds });
    }
    if (options.probes !== false) checks.push(await this.#look('during'));
    this.#last = {
      count: standings.reduce((all, { stopped }) => all + stopped.packets, 0),
      bytes: standings.reduce((all, { stopped }) => all + stopped.bytes, 0),
    };
    return evidenceOf(checks, this.#last);
  }

  async heal(options: EvidenceOptions = {}): Promise<Evidence> {
    await this.lift();
    const checks: Check[] = [
      { claim: say('evidence.rules-gone'), holds: true },
      ...((await this.#ruling.healed?.(this.#rules)) ?? []),
    ];
    if (options.probes !== false) checks.push(await this.#look('after'));
    return evidenceOf(checks, this.#last);
  }

  #counted(standings: readonly Standing[]): readonly Counted[] {
    return this.#ruling.counted?.(this.#rules, standings) ?? [];
  }

  async #knock(counted: readonly Counted[]): Promise<void> {
    const quiet = counted.filter(({ holds }) => !holds).flatMap(({ of }) => of);
    for (let i = 0; i < (this.#ruling.knocks ?? 0); i += 1) await this.#rules.knock(quiet);
  }

  async #look(when: 'before' | 'during' | 'after'): Promise<Check> {
    const { claim, holds } = await this.#rules.matrix();
    return { claim: say(`evidence.${when}`, { claim }), holds };
  }
}

export const PORTS: Readonly<Record<Lungs, readonly number[]>> = {
  p2p: [P2P_PORT],
  http: [HTTP_PORT],
  both: [P2P_PORT, HTTP_PORT],
};

/** The address and port pairs that match traffic to this node from the nodes that `isMeant` selects. */
export function pairsWith(
  node: RuledNode,
  running: readonly RuledNode[],
  isMeant: (other: string) => boolean,
  ports: readonly number[],
): readonly Pair[] {
  return running
    .filter((other) => other.name !== node.name && isMeant(other.name))
    .flatMap((other) => addressesOf(other, node))
    .flatMap((peer) => ports.map((port) => ({ peer, port })));
}

function keyOf({ of }: Counted): string {
  return of.join(' ');
}

/** Checks that the kernel has the rendered rules, and that they cover every peer that they must cover now. */
function inForce({ node, block, rendered, listing }: Standing): Check {
  const has = listing === null ? '' : namesOf(listing.pairs);
  const present = new Set(has.split(' '));
  return {
    claim: say('evidence.rules', { node: node.name }),
    holds:
      listing !== null &&
      rendered !== null &&
      listing.leaseSeconds > 0 &&
      has === pairsOf(rendered) &&
      pairsOf(block)
        .split(' ')
        .every((pair) => present.has(pair)) &&
      listing.chains.get(block.kind === 'delay' ? 'detour' : 'input')?.length === ruleCountOf(block),
  };
}

function pairsOf(block: Block): string {
  return block.kind === 'dns' ? '' : namesOf(block.pairs);
}

function namesOf(pairs: readonly { readonly peer: string; readonly port: number }[]): string {
  return pairs
    .map(({ peer, port }) => `${peer}:${port}`)
    .toSorted()
    .join(' ');
}
