/**
 * The time of a site, which no single clock decides. A process may date an entry only while a majority of its witnesses
 * agrees with its own clock, and then it uses the median of all these clocks.
 *
 * A witness's report is kept relative to the monotonic clock. So a jump of the process's wall clock shows at once, and
 * the report of a witness that has died stays usable. A fault of the machine's clock source moves both clocks at once,
 * and would move the reports with them. So all reports are discarded when the monotonic clock leaps.
 *
 * @see Lamport and Melliar-Smith 1985: if fewer than half of the clocks are wrong, the median is between correct ones
 */
import { quorumOf } from './state.ts';

/** A witness's clock showed a time in this range, in epoch ms, at some moment between the request and the response. */
export interface ClockReport {
  readonly earliestMs: number;
  readonly latestMs: number;
  /** by the monotonic clock */
  readonly requestedAt: number;
}

export type ClockVerdict =
  | { readonly type: 'agreed'; readonly timeMs: number }
  /** Too few witnesses have reported, and none disagrees. */
  | { readonly type: 'unknown' }
  /** `aheadMs`: how far the process's clock is ahead of a witness that disagrees; negative if it is behind */
  | { readonly type: 'disputed'; readonly aheadMs: number };

/** Clocks that differ by more than this disagree. The median hides a smaller error, so this need not be tight. */
export const CLOCK_TOLERANCE_MS = 5_000;
/** A slower response says too little about the time. */
const ROUND_TRIP_MS_MAX = 2_500;
/** A process steps several times a second. After a longer gap, it was frozen or its monotonic clock has jumped. */
const STEP_GAP_MS_MAX = 2_500;

export class WitnessClocks {
  /** by witness: the bounds of its wall clock minus our monotonic clock */
  readonly #leads = new Map<string, { readonly minMs: number; readonly maxMs: number }>();
  #steppedAt = -Infinity;

  /** Call it at the start of every step, with the monotonic clock. */
  advance(now: number): void {
    if (now - this.#steppedAt > STEP_GAP_MS_MAX) this.#leads.clear();
    this.#steppedAt = now;
  }

  record(witness: string, { earliestMs, latestMs, requestedAt }: ClockReport, now: number): void {
    if (now - requestedAt > ROUND_TRIP_MS_MAX) return;
    this.#leads.set(witness, { minMs: earliestMs - now, maxMs: latestMs - requestedAt });
  }

  /** @param now the monotonic clock. @param wallMs the process's own wall clock */
  evaluate(witnesses: readonly string[], now: number, wallMs: number): ClockVerdict {
    const leads = witnesses.flatMap((witness) => this.#leads.get(witness) ?? []);
    // Each witness counts with its possible time that is nearest to ours, so the delay of a response shifts nothing.
    const times = leads.map(({ minMs, maxMs }) => Math.min(Math.max(wallMs, now + minMs), now + maxMs));
    const disputing = times.filter((time) => Math.abs(time - wallMs) > CLOCK_TOLERANCE_MS);

    if (times.length - disputing.length >= quorumOf(witnesses.length))
      return { type: 'agreed', timeMs: Math.round(computeLowerMedian([wallMs, ...times])) };
    const [other] = disputing;
    return other === undefined ? { type: 'unknown' } : { type: 'disputed', aheadMs: wallMs - other };
  }
}

function computeLowerMedian(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.floor((sorted.length - 1) / 2)] ?? NaN;
}
