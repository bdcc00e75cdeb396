/**
 * Estimates when the clients of a stopping node have moved to other nodes. The HTTP server waits until then before it
 * closes its connections.
 *
 * HTTP/1.1 has no means to query a client, so the node assumes that its clients have left once no write has arrived for
 * a "quiet period". A client that goes quiet after many writes has probably only paused, for example to collect
 * garbage. The quiet period therefore grows with the number of consecutive writes.
 */

/** The quiet period after a single write. The value is an estimate that exceeds a distant client's round-trip time. */
const MIN_QUIET_PERIOD_MS = 250;

/** Each further write lengthens the quiet period by this much. The value is an estimate. */
const QUIET_PERIOD_PER_WRITE_MS = 10;

/**
 * The longest quiet period. By default, a stopping node waits no longer than this anyway. If the gap between two writes
 * is longer, the quiet period starts again from its minimum.
 */
const MAX_QUIET_PERIOD_MS = 2_000;

/** Computes the end of the quiet period from the times of the clients' writes. */
export class DrainTimer {
  #lastWriteAtMs = Number.NEGATIVE_INFINITY;
  #quietPeriodMs = 0;

  /** The monotonic time, in ms, at which the clients are assumed to have left unless another write arrives. */
  get drainedAt(): number {
    return this.#lastWriteAtMs + this.#quietPeriodMs;
  }

  /**
   * Records that a client has sent a write.
   *
   * @param nowMs The current time on the monotonic clock.
   */
  recordWrite(nowMs: number): void {
    const isFirstWriteOfSeries = nowMs - this.#lastWriteAtMs > MAX_QUIET_PERIOD_MS;
    this.#quietPeriodMs = isFirstWriteOfSeries
      ? MIN_QUIET_PERIOD_MS
      : Math.min(this.#quietPeriodMs + QUIET_PERIOD_PER_WRITE_MS, MAX_QUIET_PERIOD_MS);
    this.#lastWriteAtMs = nowMs;
  }
}
