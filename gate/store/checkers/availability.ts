/**
 * A running node answers reads and writes, even when it is cut off from all others. The checker follows the plain
 * writes and reads of the set workload, and looks for the longest time in which none succeeded on a node. A starved
 * machine explains silence, but not refusals, so these have a tighter limit. Time in which the lab itself had stopped
 * the node, slowed it or filled its disk does not count. Nor does time in which a node that has lost its store cannot
 * reach the members that refill it.
 */
import { CallTracker, createFinding, LAB_EVENTS, requireCoverage } from 'aethel-chaos/plugin';
import type { Checker, CheckerState, Finding, Op, Violation } from 'aethel-chaos/plugin';
import { listExcusingFaults, FaultWindows, findRefillDelays } from '../../fault-windows.ts';
import { BUDGETS_MS, computeBudgetLimitMs } from '../../budgets.ts';
import { UnstarvedClock } from '../../unstarved-clock.ts';
import { FACT_PREFIX } from '../../keys.ts';
import { STORE } from '../calls.ts';

export const availability: Checker = {
  name: 'availability',
  category: 'timing',
  claim: 'every running node accepts reads and writes',
  begin: (nodes) => new Availability(nodes),
};

/** For how long a node may refuse the tries of one call. */
const REFUSED_MS_MAX = 500;
/** Shorter gaps are not kept. */
const SHORT_MS = 100;

type Kind = 'reads' | 'writes';

/** A time without success in which a client tried. */
interface Gap {
  readonly kind: Kind;
  readonly how: 'no' | 'refused';
  readonly node: string;
  readonly from: number;
  readonly to: number;
}

class Availability implements CheckerState {
  readonly #windows = new FaultWindows();
  readonly #clock = new UnstarvedClock();
  readonly #nodeCount: number;
  readonly #calls = new CallTracker();
  /** by kind and node: the failures since the last success */
  readonly #open = new Map<string, Gap>();
  readonly #gaps: Gap[] = [];
  /** nodes that have acknowledged no write */
  readonly #idle: Set<string>;
  #hasRead = false;
  #backend = '';

  constructor(nodes: readonly string[]) {
    this.#idle = new Set(nodes);
    this.#nodeCount = nodes.length;
  }

  add(op: Op): void {
    this.#windows.add(op);
    this.#clock.add(op);
    if (LAB_EVENTS.run.is(op)) this.#backend = op.value.backend;
    const call = this.#calls.add(op);
    if (!STORE.read.is(call) && !(STORE.write.is(call) && call.input.w === undefined)) return;
    if (!call.input.key.startsWith(FACT_PREFIX)) return;
    const kind = call.f === STORE.read.f ? 'reads' : 'writes';
    const { node, invokedAt: at } = call;
    const refused = call.output?.refused;
    const place = `${kind} ${node}`;
    const gap: Gap = { kind, how: 'no', node, from: this.#open.get(place)?.from ?? at, to: op.time };
    if (refused !== undefined) this.#gaps.push({ ...gap, how: 'refused', from: refused[0], to: refused[1] });
    if (call.outcome !== 'ok') return void this.#open.set(place, gap);
    this.#open.delete(place);
    if (gap.to - gap.from > SHORT_MS) this.#gaps.push(gap);
    if (kind === 'writes') this.#idle.delete(node);
    else this.#hasRead = true;
  }

  evaluate(): Finding {
    const answerMs = computeBudgetLimitMs(BUDGETS_MS.response, this.#backend, this.#nodeCount);
    const longest = { reads: 0, writes: 0 };
    const violations: Violation[] = [];
    for (const gap of [...this.#gaps, ...this.#open.values()].flatMap((one) =>
      this.#unexcused(one, answerMs),
    )) {
      const { kind, how, node, from, to } = gap;
      const ms = Math.round(to - from);
      longest[kind] = Math.max(longest[kind], ms);
      if (how === 'no' ? this.#clock.exceedsLimit(from, to, answerMs) : ms > REFUSED_MS_MAX)
        violations.push({ what: `${describe(gap)} for ${ms} ms`, at: from, node });
    }
    const numbers = { unavailable_reads_ms_max: longest.reads, unavailable_writes_ms_max: longest.writes };
    const finding = requireCoverage(
      createFinding(
        violations,
        `longest gap on running nodes: ${longest.reads} ms without reads, ${longest.writes} ms without writes`,
        numbers,
      ),
      [this.#idle.size === 0 && this.#hasRead, 'a write on every node, and a read'],
    );
    return this.#clock.annotateFinding(finding);
  }

  /** Removes the times in which a fault excused the node. After each, it may need the time of an answer to catch up. */
  #unexcused(gap: Gap, aftermathMs: number): readonly Gap[] {
    const windows = this.#windows.all;
    const excused = [
      ...listExcusingFaults(windows, gap.node, gap.kind),
      ...findRefillDelays(windows, gap.node),
    ];
    return excused.reduce<readonly Gap[]>(
      (left, { begunAt, goneAt }) =>
        left.flatMap((one) => {
          const to = Math.min(one.to, begunAt);
          const from = Math.max(one.from, goneAt + aftermathMs);
          return [...(one.from < to ? [{ ...one, to }] : []), ...(from < one.to ? [{ ...one, from }] : [])];
        }),
      [gap],
    );
  }
}

function describe({ how, kind, node }: Pick<Gap, 'how' | 'kind' | 'node'>): string {
  const request = kind === 'reads' ? 'read' : 'write';
  return how === 'no' ? `no successful ${request} on ${node}` : `${node} refused a ${request}`;
}
