/**
 * The capability `cut` of the process cluster, applied as conditions on the proxies of its links. The evidence is the
 * proxies' counters, and the matrix of probes before, during and after the fault.
 */
import { coversPort, createEvidence, dropsPacketsFrom, isMutual } from 'aethel-chaos/plugin';
import type {
  EvidenceCheck,
  CutSpec,
  Evidence,
  EvidenceOptions,
  Fault,
  InjectionTimes,
  LinkCondition,
  Network,
  ProxyCounts,
} from 'aethel-chaos/plugin';
import { poll } from '../../util/poll.ts';
import type { Demand, Link, Links } from './links.ts';
import { IDLE_PORTS } from '../ports.ts';
import { lungsOf } from '../lungs.ts';

/** How long to wait for the nodes' own traffic. A node that has given up on a peer dials only every few seconds. */
const OWN_TRAFFIC = { everyMs: 250, budgetMs: 5_000 };

export function networkOf(links: Links): Network {
  return {
    cut: (spec) => new LinkCut(spec, links),
    findUnsupportedReason: (spec) =>
      spec['how'] === 'drop' || isMutual(spec.grudges ?? {})
        ? null
        : 'a proxy resets a connection for both ends, not for one',
  };
}

class LinkCut implements Fault {
  readonly name: string;
  readonly means: string;
  readonly #how: CutSpec['how'];
  readonly #demand: Demand;
  readonly #links: Links;
  #affected: readonly Link[] = [];
  #before: readonly EvidenceCheck[] = [];
  /** whether the nodes' own traffic was counted, before any probe of the lab; null: not checked yet */
  #isOwn: boolean | null = null;
  #missesTraffic = false;
  /** each proxy's counts when the fault was injected */
  #countsBefore: ReadonlyMap<Link, ProxyCounts> = new Map();

  constructor(spec: CutSpec, links: Links) {
    this.name = spec.kind;
    this.means = `userspace proxies: links (${lungsOf(spec)}) ${spec.how === 'drop' ? 'go silent' : 'are reset'}`;
    this.#how = spec.how;
    this.#demand = (link) => (coversPort(spec, link.lung) ? selectCondition(spec, link) : null);
    this.#links = links;
  }

  async inject(options: EvidenceOptions = {}): Promise<InjectionTimes> {
    this.#before = options.probes === false ? [] : [await this.#look('before')];
    const planned = this.#links.plan(this.#demand);
    this.#countsBefore = new Map(planned.map(({ link }) => [link, link.proxy.counts]));
    const beganAt = Date.now();
    this.#affected = this.#links.impose(this.#demand);
    return { beganAt, completeAt: Date.now() };
  }

  async evidence(options: EvidenceOptions = {}): Promise<Evidence> {
    // Counted before anything is probed: the proof is the nodes' own traffic.
    if (this.#isOwn === null) this.#missesTraffic = !(await this.#hasOwnTraffic());
    const own = this.#seen();
    const looks = options.probes === false ? [] : [await this.#look('during')];
    this.#isOwn ??= checkCounts(this.#how, own).holds;
    // Nodes may send nothing over an idle lung for ten seconds, so the lab dials to create traffic.
    if (!checkCounts(this.#how, own).holds) await this.#links.dial(this.#affected);
    const seen = this.#isOwn ? own : this.#seen();
    const { claim, holds } = checkCounts(this.#how, seen);
    const checks: EvidenceCheck[] = [
      ...this.#before,
      {
        claim: `${this.#affected.length} links are affected, and no others`,
        holds: this.#affected.length > 0 && this.#links.isInForce(this.#demand),
      },
      { claim: this.#isOwn ? claim : `${claim} (only the lab's probes)`, holds },
      ...(this.#missesTraffic
        ? [{ claim: "the fault hit the target's own traffic 0 times", holds: false }]
        : []),
      ...looks,
    ];
    return createEvidence(checks, { count: seen.chunks + seen.dials + seen.resets, bytes: seen.bytes });
  }

  async lift(): Promise<number> {
    this.#links.lift(this.#demand);
    return Date.now();
  }

  async heal(options: EvidenceOptions = {}): Promise<Evidence> {
    await this.lift();
    const checks: EvidenceCheck[] = [
      { claim: 'no link is affected any more', holds: this.#links.isGone(this.#demand) },
    ];
    if (options.probes !== false) checks.push(await this.#look('after'));
    const seen = this.#seen();
    return createEvidence(checks, { count: seen.chunks + seen.dials + seen.resets, bytes: seen.bytes });
  }

  /** Also true if none can be expected: only idle lungs are affected, or an end of every other link is down. */
  async #hasOwnTraffic(): Promise<boolean> {
    const isDue = (): boolean =>
      this.#affected.some((link) => !IDLE_PORTS.includes(link.lung) && this.#links.isAwake(link));
    const isFine = async (): Promise<true | null> =>
      checkCounts(this.#how, this.#seen()).holds || !isDue() ? true : null;
    return (await poll(isFine, OWN_TRAFFIC)) !== null;
  }

  async #look(when: 'before' | 'during' | 'after'): Promise<EvidenceCheck> {
    const { claim, holds } = await this.#links.matrix();
    return { claim: `${when}: ${claim}`, holds };
  }

  /** The counts since the fault was injected, summed over its links. */
  #seen(): ProxyCounts {
    const sum = { chunks: 0, bytes: 0, dials: 0, resets: 0 };
    for (const link of this.#affected) {
      const { counts } = link.proxy;
      const before = this.#countsBefore.get(link);
      for (const field of ['chunks', 'bytes', 'dials', 'resets'] as const)
        sum[field] += counts[field] - (before?.[field] ?? 0);
    }
    return sum;
  }
}

/** A node with a grudge receives nothing from the other one, no matter which dialled. A reset affects both. */
function selectCondition({ grudges: held, how }: CutSpec, { from, to }: Link): LinkCondition | null {
  const dialler = dropsPacketsFrom(held, from, to);
  const target = dropsPacketsFrom(held, to, from);
  if (!dialler && !target) return null;
  if (how === 'reset') return { reset: true };
  if (dialler && target) return { silence: 'both' };
  return { silence: dialler ? 'dialler' : 'target' };
}

function checkCounts(how: CutSpec['how'], { chunks, dials, resets }: ProxyCounts): EvidenceCheck {
  if (how === 'reset') return { claim: `${resets} connections reset`, holds: resets > 0 };
  return { claim: `${chunks} chunks and ${dials} connection attempts dropped`, holds: chunks + dials > 0 };
}
