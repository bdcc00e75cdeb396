/**
 * Measures how overloaded this node is, by how late its own timers fire. This is the node's only measure of its load.
 *
 * A node that is short of processor time reads responses late, and its peers often run on the same machine. The node
 * therefore multiplies its timeouts and pauses by a "local health multiplier", and does less work concurrently.
 *
 *   multiplier = 1 + min(8, timer delay in ms / 200)
 *
 *   timer delay in ms   0    20   100   200   400   1600 or more
 *   multiplier          1   1.1   1.5     2     3      9
 *
 * After a delay, the part of the multiplier above 1 (the "score") halves every 2 seconds.
 *
 * @see Dadgar, Phillips, Currey: Lifeguard, DSN 2018 (arXiv:1707.00788), "local health multiplier"
 * @see awareness.go in HashiCorp's memberlist
 */

/**
 * A timer delay of this length adds one to the multiplier. With both processor cores saturated, the longest delay that
 * was measured in one minute was 113 ms.
 */
const DELAY_PER_POINT_MS = 200;

/** This is the same limit as in memberlist. Raising it delays the failover of a node that lacks processor time. */
const MAX_SCORE = 8;

/**
 * The score decays gradually, because some timers are punctual by chance even on a saturated machine. The value is an
 * estimate.
 */
const SCORE_HALF_LIFE_MS = 2_000;

/** The failure detector's timeouts already tolerate timers that are 150 ms late, which corresponds to this score. */
const TOLERATED_SCORE = 0.75;

/**
 * At or above this multiplier, a node saves work by sending heartbeats less often and performing fewer handshakes. The
 * value corresponds to timers that are 100 ms late.
 */
export const OVERLOADED_MULTIPLIER = 1.5;

/**
 * Computes the local health multiplier, and provides a "scaled clock" that runs slower while the multiplier is high.
 * The parameters `now` and `timerDueAt` are times in ms on the monotonic clock.
 */
export class LocalHealth {
  #multiplier = 1;
  /** The time of the latest step, or null before the first step. */
  #lastStepAt: number | null = null;
  #scaledNow = 0;

  /**
   * Updates the multiplier and the scaled clock. This must be called at the start of every step, in which the protocol
   * core handles one input.
   *
   * @param timerDueAt The time at which the earliest pending timer is or was due.
   */
  advance(now: number, timerDueAt: number): void {
    const previousStepAt = this.#lastStepAt ?? now;

    // If a timer is later than the delay that gives the maximum score, the process was presumably suspended and could
    // not receive anything. The time beyond that delay does not count as running time.
    const presumedSuspendedAt = Math.max(previousStepAt, timerDueAt) + MAX_SCORE * DELAY_PER_POINT_MS;
    const runningMs = Math.min(now, presumedSuspendedAt) - previousStepAt;

    this.#multiplier = this.computeMultiplierAt(now, timerDueAt);
    // mutation point: scaled-time
    this.#scaledNow += Math.max(0, runningMs) / this.slowdownFactor;
    this.#lastStepAt = now;
  }

  /** The multiplier as of the current step, from 1 to 9. */
  get multiplier(): number {
    return this.#multiplier;
  }

  /** Computes the multiplier at a time between two steps. The result includes a delay that no step has measured yet. */
  computeMultiplierAt(now: number, timerDueAt: number): number {
    const elapsedMs = now - (this.#lastStepAt ?? now);
    // mutation point: fade-health
    const decayedScore = (this.#multiplier - 1) * 2 ** (-elapsedMs / SCORE_HALF_LIFE_MS);
    // This is negative while the timer is not due yet, and the decayed score then applies.
    const currentDelayScore = (now - timerDueAt) / DELAY_PER_POINT_MS;

    return 1 + Math.min(MAX_SCORE, Math.max(decayedScore, currentDelayScore));
  }

  /**
   * The number of real milliseconds per millisecond of the scaled clock. The factor exceeds 1 only if the load is
   * higher than the failure detector tolerates anyway.
   */
  get slowdownFactor(): number {
    return Math.max(1, this.#multiplier - TOLERATED_SCORE);
  }

  /**
   * The time on the scaled clock, in ms since the first step. Each interval between two steps is divided by the
   * slowdown factor of that moment, so a timeout on this clock adapts to the load while the timeout is running. A stall
   * of any length advances this clock by less than 200 ms.
   */
  get scaledNow(): number {
    return this.#scaledNow;
  }
}
