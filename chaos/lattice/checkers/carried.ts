/**
 * P4: one lung is enough. While one lung between two nodes is cut, writes that either of them acknowledges become
 * readable on the other one before the cut is lifted.
 */
import { FACT_PREFIX } from '../keys.ts';
import type { HistoryLine } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import { unknown } from '../../checkers/checker.ts';
import type { Checker, Finding, Judge } from '../../checkers/checker.ts';
import { Writes } from './operations.ts';
import { Stalls } from '../../checkers/stalls.ts';
import type { Late } from '../../checkers/stalls.ts';
import { cutsLink, FaultWindows, isBlurred, isReachable } from '../../checkers/windows.ts';
import type { FaultWindow } from '../../checkers/windows.ts';
import { lungsOf } from '../../faults/schema.ts';

export const carried: Checker = {
  name: 'carried',
  claim: say('claim.carried'),
  promises: ['P4'],
  begin: (nodes) => new Carried(nodes),
};

/** Fewer arrivals than this prove little. */
const ARRIVALS_MIN = 6;
/** A write acknowledged this shortly before the end of the cut may still be on its way. */
const GRACE_MS = 1_000;
/**
 * A write that arrives while the cut is being lifted may have used either lung, so it proves nothing. It is late if it
 * had already waited this long, five times its budget.
 */
const WAITED_MS_MAX = 5_000;

class Carried implements Judge {
  readonly #nodes: readonly string[];
  readonly #windows = new FaultWindows();
  readonly #stalls = new Stalls();
  readonly #writes = new Writes();
  readonly #facts: { readonly key: string; readonly node: string; readonly at: number }[] = [];
  /** by key, then by node: when the key became readable */
  readonly #seen = new Map<string, Map<string, number>>();

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
  }

  take(line: HistoryLine): void {
    this.#windows.take(line);
    this.#stalls.take(line);
    for (const { key, node, endedAt, outcome } of this.#writes.take(line)) {
      // Writes outside of faults are not judged.
      const isInteresting = key.startsWith(FACT_PREFIX) && outcome === 'ok' && this.#windows.all.some(isOpen);
      if (isInteresting) this.#facts.push({ key, node, at: endedAt });
    }
    if (line.type !== 'seen' || !line.key.startsWith(FACT_PREFIX) || !this.#windows.all.some(isOpen)) return;
    const seen = this.#seen.get(line.key) ?? new Map<string, number>();
    this.#seen.set(line.key, seen.set(line.node, line.at));
  }

  verdict(): Finding {
    const windows = this.#windows.all.filter(
      ({ spec, isProven }) => isProven && spec.kind === 'partition' && lungsOf(spec) !== 'both',
    );
    if (windows.length === 0) return unknown(say('carried.no-cut'));
    const lates: Late[] = [];
    let arrivals = 0;
    for (const window of windows) {
      for (const fact of this.#facts) {
        const isWithin = fact.at > window.completeAt && fact.at <= window.liftingAt - GRACE_MS;
        if (!isWithin) continue;
        for (const reader of this.#nodes.filter((other) => other !== fact.node)) {
          if (!this.#mustCross(window, fact.node, reader, fact.at)) continue;
          const at = this.#seen.get(fact.key)?.get(reader);
          if (at === undefined || at > window.liftedAt) lates.push(late(fact, reader, window.liftedAt));
          else if (at <= window.liftingAt) arrivals += 1;
          else if (window.liftingAt - fact.at > WAITED_MS_MAX)
            lates.push(late(fact, reader, window.liftingAt));
        }
      }
    }
    if (lates.length === 0 && arrivals < ARRIVALS_MIN)
      return unknown(say('carried.too-few', { count: arrivals }));
    return this.#stalls.judge([], lates, say('carried.crossed', { count: arrivals }));
  }

  /** The window cuts exactly one lung between the two, the other one stays open, and both nodes run. */
  #mustCross(window: FaultWindow, writer: string, reader: string, at: number): boolean {
    const cut = (['p2p', 'http'] as const).filter((lung) => cutsLink(window, writer, reader, lung));
    const [lung] = cut;
    if (lung === undefined || cut.length > 1) return false;
    const all = this.#windows.all;
    const left = lung === 'p2p' ? 'http' : 'p2p';
    const times = all.flatMap(({ begunAt }) => (begunAt > at && begunAt < window.liftedAt ? [begunAt] : []));
    return (
      [at, ...times].every((time) => isReachable(all, writer, reader, left, time) === true) &&
      !isBlurred(all, writer, at, window.liftedAt) &&
      !isBlurred(all, reader, at, window.liftedAt)
    );
  }
}

function late(
  { key, at }: { readonly key: string; readonly at: number },
  reader: string,
  liftedAt: number,
): Late {
  const what = say('carried.late', { key, ms: Math.round(liftedAt - at), node: reader });
  return { violation: { what, at, node: reader }, from: at, to: liftedAt, limitMs: GRACE_MS };
}

function isOpen({ liftedAt }: FaultWindow): boolean {
  return liftedAt === Infinity;
}
