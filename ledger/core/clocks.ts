/**
 * Determines the time that a ledger site writes into its entries, so that no single clock decides it. A site has
 * several witnesses, which are the nodes that vote on its entries. A process of the site may create an entry only while
 * a majority of the witnesses agrees with its own clock. The entry then gets the median of all these clocks.
 *
 * Each witness's time is stored as an offset from the process's monotonic clock. So a report stays usable after the
 * witness has died, and a jump of the process's wall clock shows at once. If the monotonic clock itself jumps, the
 * offsets are wrong, and all reports are discarded.
 *
 * @see Lamport and Melliar-Smith 1985: if fewer than half of the clocks are wrong, the median lies between two correct
 *   clocks.
 */
import { getQuorumSize } from './state.ts';

/**
 * The result of reading a witness's clock. At some moment between the request and the response, that clock showed a
 * time between `earliestMs` and `latestMs`, both in ms since the epoch.
 */
export interface ClockReport {
  readonly earliestMs: number;
  readonly latestMs: number;
  /** When the request was sent, in ms on the process's monotonic clock. */
  readonly requestedAt: number;
}

/** The result of comparing the process's clock with the clocks of the witnesses. */
export type ClockVerdict =
  /** A majority of the witnesses agrees with the process. `timeMs` is the median of the clocks. */
  | { readonly type: 'agreed'; readonly timeMs: number }
  /** Too few witnesses have reported their time, and none of them disagrees. */
  | { readonly type: 'unknown' }
  /**
   * No majority agrees, and at least one witness disagrees. `aheadMs` is how far the process's clock is ahead of that
   * witness, and is negative if the process's clock is behind.
   */
  | { readonly type: 'disputed'; readonly aheadMs: number };

/** The bounds of the difference between a witness's wall clock and this process's monotonic clock. */
interface ClockOffset {
  readonly minMs: number;
  readonly maxMs: number;
}

/**
 * Two clocks disagree if they differ by more than this. The limit need not be tight, because taking the median removes
 * a smaller error.
 */
export const CLOCK_TOLERANCE_MS = 5_000;
/** A report that takes longer than this to arrive is too imprecise to use. */
const MAX_ROUND_TRIP_MS = 2_500;
/**
 * The process normally handles an input (a *step*) several times per second. A gap longer than this means that the
 * process was frozen, or that its monotonic clock has jumped.
 */
const MAX_STEP_GAP_MS = 2_500;

/** Keeps the latest report of each witness. In all methods, `now` is the time on the monotonic clock, in ms. */
export class WitnessClocks {
  readonly #offsetsByWitness = new Map<string, ClockOffset>();
  #lastStepAt = -Infinity;

  /** Discards all reports if the monotonic clock has jumped. The process must call this at the start of every step. */
  advance(now: number): void {
    if (now - this.#lastStepAt > MAX_STEP_GAP_MS) this.#offsetsByWitness.clear();
    this.#lastStepAt = now;
  }

  /** Stores a report that has just arrived, unless it took too long. */
  record(witness: string, { earliestMs, latestMs, requestedAt }: ClockReport, now: number): void {
    if (now - requestedAt > MAX_ROUND_TRIP_MS) return;
    // The witness read its clock between `requestedAt` and `now`. The two extremes give the bounds of the offset.
    this.#offsetsByWitness.set(witness, { minMs: earliestMs - now, maxMs: latestMs - requestedAt });
  }

  /**
   * Compares the process's clock with the clocks of these witnesses.
   *
   * @param wallMs The process's own wall clock, in ms since the epoch.
   */
  evaluate(witnesses: readonly string[], now: number, wallMs: number): ClockVerdict {
    const offsets = witnesses.flatMap((witness) => this.#offsetsByWitness.get(witness) ?? []);
    // A report gives a range of possible times. Taking the time in that range that is closest to the process's own time
    // prevents a slow response from shifting the result.
    const witnessTimes = offsets.map(({ minMs, maxMs }) => clamp(wallMs, now + minMs, now + maxMs));
    const disagreeingTimes = witnessTimes.filter((time) => Math.abs(time - wallMs) > CLOCK_TOLERANCE_MS);

    const agreeingCount = witnessTimes.length - disagreeingTimes.length;
    if (agreeingCount >= getQuorumSize(witnesses.length)) {
      const medianMs = computeLowerMedian([wallMs, ...witnessTimes]);
      return { type: 'agreed', timeMs: Math.round(medianMs) };
    }

    const [disagreeingTime] = disagreeingTimes;
    if (disagreeingTime === undefined) return { type: 'unknown' };
    return { type: 'disputed', aheadMs: wallMs - disagreeingTime };
  }
}

function clamp(value: number, min: number, max: number): number {
  return Math.min(Math.max(value, min), max);
}

/** Computes the median. For an even number of values, the result is the lower of the two middle values. */
function computeLowerMedian(values: readonly number[]): number {
  const sortedValues = values.toSorted((a, b) => a - b);
  const middleIndex = Math.floor((sortedValues.length - 1) / 2);
  return sortedValues[middleIndex] ?? NaN;
}
