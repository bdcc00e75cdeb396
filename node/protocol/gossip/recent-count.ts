/**
 * A sliding-window counter over the last `windowMs`, in constant memory. It adds the current window and the share of
 * the previous one that still falls within that time.
 */
export class RecentCount {
  readonly #windowMs: number;
  /** ms, monotonic */
  #since = Number.NEGATIVE_INFINITY;
  #current = 0;
  #previous = 0;

  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  add(count: number, now: number): void {
    this.#turn(now);
    this.#current += count;
  }

  at(now: number): number {
    this.#turn(now);
    return this.#current + this.#previous * (1 - (now - this.#since) / this.#windowMs);
  }

  #turn(now: number): void {
    const windows = Math.floor((now - this.#since) / this.#windowMs);
    if (windows < 1) return;
    this.#previous = windows === 1 ? this.#current : 0;
    this.#current = 0;
    this.#since = windows === 1 ? this.#since + this.#windowMs : now;
  }
}
