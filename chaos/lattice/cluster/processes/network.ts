/**
 * Network faults of the process cluster, applied as conditions on the proxies of its links. The evidence is the
 * proxies' counters, and the matrix of probes before, during and after the fault.
 */
import { evidenceOf } from '../../../core/fault.ts';
import type { Check, Evidence, EvidenceOptions, Fault, Injected } from '../../../core/fault.ts';
import type { ProxyCounts } from '../../../backends/processes/proxy.ts';
import type { Demand, Link, Links } from './links.ts';
import { IDLE_PORTS } from '../ports.ts';
import { poll } from '../../../core/util/poll.ts';
import { OWN_TRAFFIC } from '../../../backends/docker/network/rule-plan.ts';
import type { Way } from '../../../faults/kind.ts';
import type { ProcessSite } from './cluster.ts';

/** What a fault demands of the links, and how it is proven. */
export interface Strain {
  readonly kind: string;
  readonly means: string;
  readonly demand: Demand;
  /** checks the proxies' counts since the fault was injected */
  readonly checkCounts: (seen: ProxyCounts) => Check;
  /** The lab's probes do not prove it, as long as a link should carry the nodes' own traffic. */
  readonly needsOwnTraffic?: true;
}

/** Implements a kind of fault with proxies. */
export function byLinks<Spec>(
  way: Pick<Way<Spec, ProcessSite>, 'by' | 'whyNot'> & { strain(spec: Spec): Strain },
): Way<Spec, ProcessSite> {
  return { ...way, make: (spec, site) => new LinkFault(way.strain(spec), site.links) };
}

export class LinkFault implements Fault {
  readonly name: string;
  readonly means: string;
  readonly #strain: Strain;
  readonly #links: Links;
  #struck: readonly Link[] = [];
  #before: readonly Check[] = [];
  /** whether the nodes' own traffic was counted, before any probe of the lab; null: not checked yet */
  #isOwn: boolean | null = null;
  #missesTraffic = false;
  /** each proxy's counts when the fault was injected */
  #countsBefore: ReadonlyMap<Link, ProxyCounts> = new Map();

  constructor(strain: Strain, links: Links) {
    this.name = strain.kind;
    this.means = `userspace proxies: ${strain.means}`;
    this.#strain = strain;
    this.#links = links;
  }

  async inject(options: EvidenceOptions = {}): Promise<Injected> {
    this.#before = options.probes === false ? [] : [await this.#look('before')];
    const planned = this.#links.plan(this.#strain.demand);
    this.#countsBefore = new Map(planned.map(({ link }) => [link, link.proxy.counts]));
    const beganAt = Date.now();
    this.#struck = this.#links.impose(this.#strain.demand);
    return { beganAt, completeAt: Date.now() };
  }

  async evidence(options: EvidenceOptions = {}): Promise<Evidence> {
    const { checkCounts, demand } = this.#strain;
    // Counted before anything is probed: the proof is the nodes' own traffic.
    if (this.#isOwn === null) this.#missesTraffic = !(await this.#hasOwnTraffic());
    const own = this.#seen();
    const looks = options.probes === false ? [] : [await this.#look('during')];
    this.#isOwn ??= checkCounts(own).holds;
    // Nodes may send nothing over an idle lung for ten seconds, so the lab dials to create traffic.
    if (!checkCounts(own).holds) await this.#links.dial(this.#struck);
    const seen = this.#isOwn ? own : this.#seen();
    const { claim, holds } = checkCounts(seen);
    const checks: Check[] = [
      ...this.#before,
      {
        claim: `${this.#struck.length} links are affected, and no others`,
        holds: this.#struck.length > 0 && this.#links.isInForce(demand),
      },
      { claim: this.#isOwn ? claim : `${claim} (only the lab's probes)`, holds },
      ...(this.#missesTraffic
        ? [{ claim: "the fault hit the target's own traffic 0 times", holds: false }]
        : []),
      ...looks,
    ];
    return evidenceOf(checks, { count: seen.chunks + seen.dials + seen.resets, bytes: seen.bytes });
  }

  async lift(): Promise<number> {
    this.#links.lift(this.#strain.demand);
    return Date.now();
  }

  async heal(options: EvidenceOptions = {}): Promise<Evidence> {
    await this.lift();
    const checks: Check[] = [
      { claim: 'no link is affected any more', holds: this.#links.isGone(this.#strain.demand) },
    ];
    if (options.probes !== false) checks.push(await this.#look('after'));
    const seen = this.#seen();
    return evidenceOf(checks, { count: seen.chunks + seen.dials + seen.resets, bytes: seen.bytes });
  }

  /** Also true if none can be expected: only idle lungs are affected, or an end of every other link is down. */
  async #hasOwnTraffic(): Promise<boolean> {
    const { needsOwnTraffic, checkCounts } = this.#strain;
    const isDue = (): boolean =>
      this.#struck.some((link) => !IDLE_PORTS.includes(link.lung) && this.#links.isAwake(link));
    const isFine = async (): Promise<true | null> =>
      checkCounts(this.#seen()).holds || !isDue() ? true : null;
    return needsOwnTraffic !== true || (await poll(isFine, OWN_TRAFFIC)) !== null;
  }

  async #look(when: 'before' | 'during' | 'after'): Promise<Check> {
    const { claim, holds } = await this.#links.matrix();
    return { claim: `${when}: ${claim}`, holds };
  }

  /** The counts since the fault was injected, summed over its links. */
  #seen(): ProxyCounts {
    const sum = { chunks: 0, bytes: 0, dials: 0, resets: 0 };
    for (const link of this.#struck) {
      const { counts } = link.proxy;
      const before = this.#countsBefore.get(link);
      for (const field of ['chunks', 'bytes', 'dials', 'resets'] as const)
        sum[field] += counts[field] - (before?.[field] ?? 0);
    }
    return sum;
  }
}
