/**
 * A running node answers reads and writes, even when it is cut off from all others. The checker looks for the longest
 * time in which clients tried and no read (or no write) succeeded on a node. A single slow answer counts as well. Time
 * in which the lab itself had stopped the node, slowed it or filled its disk does not count.
 */
import type { HistoryLine } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import { unknown } from '../../checkers/checker.ts';
import type { Checker, Finding, Judge } from '../../checkers/checker.ts';
import { Stalls } from '../../checkers/stalls.ts';
import type { Late } from '../../checkers/stalls.ts';
import { excuses, FaultWindows } from '../../checkers/windows.ts';

export const availability: Checker = {
  name: 'availability',
  claim: say('claim.availability'),
  begin: () => new Availability(),
};

/** A longer outage is a failure. A cut is no excuse: a node answers from its own disk and memory. */
const UNAVAILABLE_MS_MAX = 2_000;
/** After a restart caches are cold, and other nodes exchange state with this one. */
const AFTERMATH_MS = 2_000;
const OPERATIONS_MIN = 10;

type Kind = 'reads' | 'writes';

interface Attempt {
  readonly kind: Kind;
  readonly at: number;
  /** a later request of the same kind was answered first */
  isOvertaken: boolean;
}

/** A time without success in which at least one client tried. */
interface Outage {
  readonly kind: Kind;
  readonly node: string;
  readonly from: number;
  readonly to: number;
  /** one slow answer; other requests succeeded meanwhile */
  readonly isAlone: boolean;
}

class Availability implements Judge {
  readonly #windows = new FaultWindows();
  readonly #stalls = new Stalls();
  readonly #attempts = new Map<number, Attempt>();
  /** by node and kind */
  readonly #waiting = new Map<string, Set<Attempt>>();
  /** by node and kind: the run of failures since the last success */
  readonly #vain = new Map<string, Outage>();
  readonly #outages: Outage[] = [];
  readonly #counts: Record<Kind, number> = { reads: 0, writes: 0 };
  readonly #slowest: Record<Kind, number> = { reads: 0, writes: 0 };

  take(line: HistoryLine): void {
    this.#windows.take(line);
    this.#stalls.take(line);
    if (line.type === 'invoke') {
      const kind: Kind = line.f === 'write' || line.f === 'batch' ? 'writes' : 'reads';
      const attempt = { kind, at: line.at, isOvertaken: false };
      this.#attempts.set(line.op, attempt);
      this.#waitingAt(`${kind} ${line.node}`).add(attempt);
    }
    if (line.type !== 'ok' && line.type !== 'fail' && line.type !== 'info') return;
    const attempt = this.#attempts.get(line.op);
    this.#attempts.delete(line.op);
    if (attempt === undefined) return;
    const { kind, at, isOvertaken } = attempt;
    const place = `${kind} ${line.node}`;
    const waiting = this.#waitingAt(place);
    waiting.delete(attempt);
    const vain = this.#vain.get(place);
    const from = Math.min(vain?.from ?? at, at);
    const outage = { kind, node: line.node, from, to: line.at, isAlone: vain === undefined && isOvertaken };
    if (line.type !== 'ok') {
      this.#vain.set(place, outage);
      return;
    }
    this.#counts[kind] += 1;
    this.#vain.delete(place);
    for (const other of waiting) if (other.at <= at) other.isOvertaken = true;
    this.#outages.push(...this.#worthKeeping(outage));
  }

  #waitingAt(place: string): Set<Attempt> {
    const known = this.#waiting.get(place);
    if (known !== undefined) return known;
    const waiting = new Set<Attempt>();
    this.#waiting.set(place, waiting);
    return waiting;
  }

  verdict(): Finding {
    if (this.#counts.reads < OPERATIONS_MIN || this.#counts.writes < OPERATIONS_MIN)
      return unknown(say('availability.too-few', this.#counts));
    const lates: Late[] = [];
    for (const outage of [...this.#outages, ...this.#vain.values()].flatMap((one) => this.#unexcused(one))) {
      const { kind, node, from, to, isAlone } = outage;
      this.#slowest[kind] = Math.max(this.#slowest[kind], to - from);
      if (to - from > UNAVAILABLE_MS_MAX)
        lates.push({
          violation: {
            what: say(`availability.${isAlone ? 'slow' : 'no'}-${kind}`, { node, ms: Math.round(to - from) }),
            at: from,
            node,
          },
          from,
          to,
          limitMs: UNAVAILABLE_MS_MAX,
        });
    }
    const { reads, writes } = this.#slowest;
    return this.#stalls.judge(
      [],
      lates,
      say('availability.longest', { reads: Math.round(reads), writes: Math.round(writes) }),
      { unavailable_reads_ms_max: reads, unavailable_writes_ms_max: writes },
    );
  }

  /** Most outages last only as long as one answer, and are dropped to save memory. */
  #worthKeeping(outage: Outage): readonly Outage[] {
    return outage.to - outage.from > SHORT_MS ? [outage] : [];
  }

  /** Removes from the outage the times in which a fault excused the node, and the aftermath of each. */
  #unexcused(outage: Outage): readonly Outage[] {
    const { kind, node } = outage;
    return excuses(this.#windows.all, node, kind).reduce<readonly Outage[]>(
      (left, { begunAt, goneAt }) =>
        left.flatMap((one) => {
          const to = Math.min(one.to, begunAt);
          const from = Math.max(one.from, goneAt + AFTERMATH_MS);
          return [...(one.from < to ? [{ ...one, to }] : []), ...(from < one.to ? [{ ...one, from }] : [])];
        }),
      [outage],
    );
  }
}

/** Shorter outages are not kept. */
const SHORT_MS = 100;
