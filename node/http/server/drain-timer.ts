/**
 * Decides when the clients of a stopping node have left. HTTP/1.1 cannot ask them, so the node goes by their silence.
 * A client that has written a lot and falls silent has probably just paused, for example to collect garbage. So the
 * more writes came in a row, the longer the silence must last.
 */

/** After a single write. A guess: above the round trip of a distant client. */
const SILENCE_MS_MIN = 250;
/** For each further write; a guess. */
const SILENCE_MS_PER_WRITE = 10;
/** As long as a stop waits by default. A longer gap between two writes starts the count anew. */
const SILENCE_MS_MAX = 2_000;

/** The server notes each write of a client here. */
export class DrainTimer {
  #lastWriteAt = Number.NEGATIVE_INFINITY;
  #silenceMs = 0;

  /** When the clients count as gone, unless another write arrives. On the clock of `recordWrite`. */
  get drainedAt(): number {
    return this.#lastWriteAt + this.#silenceMs;
  }

  /** @param now monotonic, ms */
  recordWrite(now: number): void {
    const isFirst = now - this.#lastWriteAt > SILENCE_MS_MAX;
    this.#silenceMs = isFirst
      ? SILENCE_MS_MIN
      : Math.min(this.#silenceMs + SILENCE_MS_PER_WRITE, SILENCE_MS_MAX);
    this.#lastWriteAt = now;
  }
}
