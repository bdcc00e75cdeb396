/**
 * Notices a task that does not end. It counts its own timers instead of reading the clock, so the time in which the
 * process was frozen does not count. All tasks share one timer, because there may be thousands in a second.
 */
import type { Clock } from '../ports.ts';

const CHECK_EVERY_MS = 1_000;

/** Calls back when a task takes longer than its limit. */
export class Watchdog {
  readonly #clock: Pick<Clock, 'after'>;
  readonly #limitMs: number;
  readonly #onOverdue: () => void;
  /** null: no task is being watched */
  #leftMs: number | null = null;
  #cancel: (() => void) | null = null;
  #isStopped = false;

  /** @param onOverdue called once for a task that exceeds `limitMs`, up to a second late */
  constructor(clock: Pick<Clock, 'after'>, limitMs: number, onOverdue: () => void) {
    this.#clock = clock;
    this.#limitMs = limitMs;
    this.#onOverdue = onOverdue;
  }

  /** One task at a time. */
  begin(): void {
    this.#leftMs = this.#limitMs;
    this.#checkLater();
  }

  end(): void {
    this.#leftMs = null;
  }

  /** Ends the timer for good. */
  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #checkLater(): void {
    if (!this.#isStopped) this.#cancel ??= this.#clock.after(CHECK_EVERY_MS, () => this.#check());
  }

  #check(): void {
    this.#cancel = null;
    if (this.#leftMs === null) return;
    if (this.#leftMs <= 0) return this.#onOverdue();
    this.#leftMs -= CHECK_EVERY_MS;
    this.#checkLater();
  }
}
