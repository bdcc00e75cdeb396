/** Measures the recent write rate, from which the gossip module derives the pause between its messages. */

/**
 * Estimates the number of events in the last `windowMs`, in constant memory. Points in time are in ms on the monotonic
 * clock.
 *
 * Time is divided into fixed windows. The last `windowMs` cover the current window so far, and the end of the previous
 * window. For example, if 30 % of the current window has passed, the estimate is the count of the current window plus
 * 70 % of the count of the previous window.
 */
export class SlidingWindowCounter {
  readonly #windowMs: number;
  #windowStartAt = Number.NEGATIVE_INFINITY;
  #currentWindowCount = 0;
  #previousWindowCount = 0;

  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  add(count: number, now: number): void {
    this.#advanceWindow(now);
    this.#currentWindowCount += count;
  }

  estimateCount(now: number): number {
    this.#advanceWindow(now);

    const elapsedFraction = (now - this.#windowStartAt) / this.#windowMs;
    return this.#currentWindowCount + this.#previousWindowCount * (1 - elapsedFraction);
  }

  /** Starts a new window if the current window has ended. */
  #advanceWindow(now: number): void {
    const elapsedWindows = Math.floor((now - this.#windowStartAt) / this.#windowMs);
    if (elapsedWindows < 1) return;

    if (elapsedWindows === 1) {
      this.#previousWindowCount = this.#currentWindowCount;
      this.#windowStartAt += this.#windowMs;
    } else {
      // At least one whole window has passed without events.
      this.#previousWindowCount = 0;
      this.#windowStartAt = now;
    }
    this.#currentWindowCount = 0;
  }
}
