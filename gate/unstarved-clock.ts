/**
 * The clock of all time limits on real nodes. It stands still while a node or the lab is starved of processor time, and
 * runs while the nodes work or sleep. It follows from the samples in the history alone (./cpu-sampler.ts), so the waits
 * of a run and its checkers agree. Safety checkers do not use it.
 */
import type { Finding, History, Op, Time } from 'aethel-chaos/plugin';
import { OBSERVED } from './observations.ts';
import type { CpuSample } from './observations.ts';

/** If the clock runs slower than this share of real time, a missed limit says nothing about the nodes. A guess. */
const SPEED_MIN = 1 / 5;

export const TOO_STARVED = 'the machine was too starved of processor time to tell';

/**
 * What a limit is for. `work` is delayed by all starved time. A `timer` runs on while its process waits, and is delayed
 * only by stalls: a sample counts as far as its starved time exceeds the rest.
 */
type Delayed = 'work' | 'timer';

export class UnstarvedClock {
  /** at the end of each sample: the starved time since the start of the run */
  readonly #totals: Readonly<Record<'at' | Delayed, number>>[] = [];
  #isGuessed = false;
  #doubt: string | null = null;
  #limitUsed = 0;
  #limitFactor = 1;

  add(op: Op): void {
    if (OBSERVED.timeLimitFactor.is(op)) this.#limitFactor = op.value;
    if (!OBSERVED.cpu.is(op)) return;
    const [{ ms }, starvedMs] = [op.value, starvedMsOf(op.value)];
    const last = this.#totals.at(-1) ?? { at: op.time - ms, work: 0, timer: 0 };
    if (this.#totals.length === 0) this.#totals.push(last);
    const stalledMs = op.value.cluster === null ? starvedMs : Math.max(0, 2 * starvedMs - ms);
    this.#totals.push({ at: op.time, work: last.work + starvedMs, timer: last.timer + stalledMs });
    this.#isGuessed ||= op.value.cluster === null;
  }

  /** Whether the scenario has a `time-limit-factor`, and so expects to leave the machine no idle time. */
  get hasLongerLimits(): boolean {
    return this.#limitFactor > 1;
  }

  /** @param from and `to` on the history's clock */
  starvedMs(from: number, to: number, what: Delayed = 'work'): number {
    return this.#starvedUntil(to, what) - this.#starvedUntil(from, what);
  }

  elapsedMs(from: number, to: number): number {
    return to - from - this.starvedMs(from, to);
  }

  isTooStarved(from: number, to: number): boolean {
    return this.elapsedMs(from, to) < SPEED_MIN * (to - from);
  }

  /**
   * Whether this took longer than its limit, times the scenario's `time-limit-factor`. If the machine was too starved
   * to tell, `qualify` says so.
   */
  isLate(from: number, to: number, usualLimitMs: number, what: Delayed = 'work'): boolean {
    const limitMs = this.#limitFactor * usualLimitMs;
    const ms = to - from - this.starvedMs(from, to, what);
    this.#limitUsed = Math.max(this.#limitUsed, ms / limitMs);
    if (to - from <= limitMs || !this.isTooStarved(from, to)) return ms > limitMs;
    this.#doubt ??=
      `${TOO_STARVED}: from ${Math.round(from)} ms on, something took ${Math.round(to - from)} ms, ` +
      `and a node or the lab waited for a processor for ${Math.round(this.starvedMs(from, to))} ms of them`;
    return false;
  }

  /** Adds what the calls of `isLate` have found out about the machine to a checker's finding. A failure stands. */
  qualify(finding: Finding): Finding {
    if (this.#totals.length === 0) return finding;
    const numbers = { ...finding.numbers, limit_used_percent_max: Math.round(100 * this.#limitUsed) };
    if (finding.verdict !== 'fail' && this.#doubt !== null)
      return { ...finding, numbers, verdict: 'unknown', detail: this.#doubt };
    const details = [finding.detail];
    if (this.#isGuessed) details.push('waiting for a processor was not measured, so limits were doubled');
    if (this.#limitFactor !== 1) details.push(`the scenario multiplies time limits by ${this.#limitFactor}`);
    return { ...finding, numbers, detail: details.join('; ') };
  }

  /** For one `poll` that begins now. It counts only sampled time, and never runs slower than `SPEED_MIN`. */
  stopwatch({ history, time }: { readonly history: History; readonly time: Time }): Time {
    const from = history.now();
    const sampledMs = (): number => this.elapsedMs(from, this.#totals.at(-1)?.at ?? history.now());
    return {
      now: () => Math.max(sampledMs(), SPEED_MIN * (history.now() - from)),
      epochMs: () => time.epochMs(),
      wait: (ms, signal) => time.wait(ms, signal),
    };
  }

  /** Within a sample, starved time is spread evenly. */
  #starvedUntil(at: number, what: Delayed): number {
    let [low, high] = [0, this.#totals.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#totals[middle]?.at ?? at) < at) low = middle + 1;
      else high = middle;
    }
    const [before, after] = [this.#totals[low - 1], this.#totals[low]];
    if (before === undefined || after === undefined) return before?.[what] ?? 0;
    const share = (at - before.at) / (after.at - before.at);
    return before[what] + share * (after[what] - before[what]);
  }
}

/**
 * The part of a sample that counts against no limit.
 *
 *   behind  = waited − slept, of the process for which that is largest; or how late the lab's timer was
 *   starved = min(behind, length − processor time of all nodes / cores)
 *
 * A process that sleeps has caught up, so short waits do not add up and excuse a timer that is too long. The second
 * term keeps nodes that burn the processor from excusing each other: their work needs that long on an idle machine too.
 * Where the nodes cannot be measured, half of the time is excused.
 */
function starvedMsOf({ ms, lateMs, lab, cluster }: CpuSample): number {
  const threads = [...(lab === null ? [] : [lab]), ...Object.values(cluster?.nodes ?? {})];
  const behind = threads.map(({ ranMs, waitedMs }) => waitedMs - Math.max(0, ms - ranMs - waitedMs));
  if (cluster === null) return Math.min(ms, Math.max(ms / 2, lateMs, ...behind));
  const usedMs = Object.values(cluster.nodes).reduce((sum, node) => sum + node.usedMs, 0);
  return Math.max(0, Math.min(Math.max(lateMs, ...behind), ms - usedMs / cluster.cores));
}
