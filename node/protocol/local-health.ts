/**
 * The one measure of how well this node keeps up: how late its own timers fire. A node that is short of processor time
 * reads answers late, and its peers often share its machine. So it multiplies its timeouts and pauses, and does less at
 * once.
 *
 *   multiplier = 1 + min(8, lateMs / 200)       the excess halves every 2 s
 *
 *   timers late by, ms     0    20   100   200   400   1600 …
 *   multiplier             1   1.1   1.5     2     3      9
 *
 * @see Dadgar, Phillips, Currey: Lifeguard, DSN 2018 (arXiv:1707.00788), "local health multiplier"
 * @see memberlist awareness.go
 */

/** Adds one to the multiplier. With both cores saturated, the worst in a minute was 113 ms. */
const LATE_MS_PER_POINT = 200;
/** As in memberlist. Raising it delays the failover of a starved node. */
const SCORE_MAX = 8;
/** A guess: on a saturated machine, single timers are on time by chance. */
const HALF_LIFE_MS = 2_000;

/** The failure detector's windows already allow for timers that are 150 ms late. */
const ALLOWED_SCORE = 0.75;

/** From this multiplier on, a node saves work: slow heartbeats, and fewer handshakes. Timers are 100 ms late. */
export const OVERLOADED = 1.5;

/** Lifeguard's local health multiplier, and a clock that it slows down. Times are ms, monotonic. */
export class LocalHealth {
  #multiplier = 1;
  #lastAt: number | null = null;
  #scaledNow = 0;

  /**
   * Call it at the start of every step.
   *
   * @param dueAt when the next timer was due
   */
  advance(now: number, dueAt: number): void {
    const lastAt = this.#lastAt ?? now;
    // A longer delay means that the process was stopped, and could hear nobody.
    const runningMs = Math.min(now, Math.max(lastAt, dueAt) + SCORE_MAX * LATE_MS_PER_POINT) - lastAt;
    this.#multiplier = this.multiplierAt(now, dueAt);
    // mutation point: scaled-time
    this.#scaledNow += Math.max(0, runningMs) / this.dilation;
    this.#lastAt = now;
  }

  /** 1 to 9, as of the current step. */
  get multiplier(): number {
    return this.#multiplier;
  }

  /** The multiplier between two steps. It includes a delay that no step has seen yet. */
  multiplierAt(now: number, dueAt: number): number {
    // mutation point: fade-health
    const faded = (this.#multiplier - 1) * 2 ** (((this.#lastAt ?? now) - now) / HALF_LIFE_MS);
    return 1 + Math.min(SCORE_MAX, Math.max(faded, (now - dueAt) / LATE_MS_PER_POINT));
  }

  /** How many ms make one of `scaledNow`: the part of the multiplier that exceeds the usual load. */
  get dilation(): number {
    return Math.max(1, this.#multiplier - ALLOWED_SCORE);
  }

  /**
   * The time since the first step, each part divided by the dilation of its moment. A timeout on this clock follows the
   * multiplier while it runs. A stall of any length takes less than 200 ms of it.
   */
  get scaledNow(): number {
    return this.#scaledNow;
  }
}
