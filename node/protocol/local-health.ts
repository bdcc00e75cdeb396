/**
 * Measures how overloaded this node is, by how late its own timers fire.
 *
 * An overloaded node reads responses late, and could mistake healthy peers for dead. The node therefore multiplies its
 * timeouts and pauses by a "local health multiplier", and does less work concurrently.
 *
 *   score      = min(8, timer delay in ms / 200)
 *   multiplier = 1 + score
 *
 *   timer delay in ms   0    20   100   200   400   1600 or more
 *   multiplier          1   1.1   1.5     2     3      9
 *
 * Once the timers are punctual again, the score halves every 2 seconds.
 *
 * @see Dadgar, Phillips, Currey: Lifeguard, DSN 2018 (arXiv:1707.00788), "local health multiplier"
 * @see awareness.go in HashiCorp's memberlist
 */

/**
 * A timer delay of this length adds one point to the score. For comparison, the longest delay measured in one minute on
 * a saturated two-core machine was 113 ms.
 */
const DELAY_PER_POINT_MS = 200;

/** The same limit as in memberlist. A higher limit would make an overloaded node slower to detect real failures. */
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
 *
 * A *step* is the handling of one input, such as a message or a timer. The parameters `now` and `timerDueAt` are times
 * in ms on the monotonic clock.
 */
export class LocalHealth {
  #multiplier = 1;
  /** The time of the latest step, or null before the first step. */
  #lastStepAt: number | null = null;
  #scaledNow = 0;

  /**
   * Updates the multiplier and the scaled clock. This must be called at the start of every step.
   *
   * @param timerDueAt The time at which the earliest pending timer is or was due.
   */
  advance(now: number, timerDueAt: number): void {
    const previousStepAt = this.#lastStepAt ?? now;

    // If a timer is more than 1600 ms late, the process was presumably suspended and could not receive anything. So
    // only the first 1600 ms of a delay count as running time.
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
   * The time on the scaled clock, in ms since the first step. A timeout on this clock stretches if the load rises while
   * it is running. Even a very long stall advances this clock by less than 200 ms.
   */
  get scaledNow(): number {
    return this.#scaledNow;
  }
}
