/**
 * Detects a task that does not finish in time. group-commit.ts uses the watchdog to detect a stalled write to the disk.
 *
 * The watchdog counts the ticks of its own timer instead of reading the clock, so time during which the process was
 * frozen does not count. Consecutive tasks share one timer, because there may be thousands of tasks in a second.
 */
import type { Clock } from '../ports.ts';

const CHECK_INTERVAL_MS = 1_000;

/** Watches one task at a time, and calls a callback if the task takes too long. */
export class Watchdog {
  readonly #clock: Pick<Clock, 'setTimer'>;
  readonly #timeoutMs: number;
  readonly #onTimeout: () => void;
  /** The time that the current task has left, or null if no task is running. */
  #remainingMs: number | null = null;
  /** Cancels the next check. The field is null if no check is scheduled. */
  #cancelCheck: (() => void) | null = null;
  #isStopped = false;

  /** @param onTimeout is called once for a task that exceeds `timeoutMs`, up to a second late */
  constructor(clock: Pick<Clock, 'setTimer'>, timeoutMs: number, onTimeout: () => void) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#onTimeout = onTimeout;
  }

  /** Starts to watch a task. The previous task must have ended. */
  beginTask(): void {
    this.#remainingMs = this.#timeoutMs;
    this.#scheduleCheck();
  }

  /** Notes that the current task has ended. The timer keeps running, so that the next task can reuse it. */
  endTask(): void {
    this.#remainingMs = null;
  }

  /** Stops the watchdog permanently. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelCheck?.();
  }

  #scheduleCheck(): void {
    const isAlreadyScheduled = this.#cancelCheck !== null;
    if (this.#isStopped || isAlreadyScheduled) return;

    this.#cancelCheck = this.#clock.setTimer(CHECK_INTERVAL_MS, () => this.#check());
  }

  #check(): void {
    this.#cancelCheck = null;
    if (this.#remainingMs === null) return;

    // The timer is shared, so a task's first check may come right after the task began, and still subtract a whole
    // interval. To make up for that, the timeout fires one check after the remaining time has reached zero.
    if (this.#remainingMs <= 0) {
      this.#onTimeout();
      return;
    }
    this.#remainingMs -= CHECK_INTERVAL_MS;
    this.#scheduleCheck();
  }
}
