/**
 * Whether a member may hold its answer to a poll. A proxy on the way may end requests that wait too long. The member
 * then seems to fail, although it answers every question that can be answered at once.
 *
 *   a long poll is cut off ── a short poll follows at once ──▶ answered: the wait was the reason
 *                                                          ──▶ silent: the member has a problem of its own
 *   3 in a row ──▶ short polls for a minute, then one long poll ──▶ answered: long polls again
 *                                                               ──▶ cut off: another minute
 *
 * Short polls come less often while nothing changes, but at least as often as long polls would end.
 */
import type { HoldingOptions } from '../options.ts';

export class Holding {
  readonly #options: HoldingOptions;
  readonly #rng: () => number;
  #cuts = 0;
  #plainUntil = -Infinity;
  #isPlain = false;
  #pauseMs: number;

  /** @param rng in [0, 1) */
  constructor(options: HoldingOptions, rng: () => number) {
    this.#options = options;
    this.#rng = rng;
    this.#pauseMs = options.pauseMs;
  }

  isAllowed(now: number): boolean {
    return now >= this.#plainUntil;
  }

  /**
   * A long poll was answered.
   * @returns whether that ends a period of short polls
   */
  carried(): boolean {
    const ended = this.#isPlain;
    this.#cuts = 0;
    this.#isPlain = false;
    return ended;
  }

  /**
   * A long poll was cut off, and the member answered a short one right after it.
   * @returns whether that begins a period of short polls
   */
  cut(now: number): boolean {
    this.#cuts += 1;
    if (!this.#isPlain && this.#cuts < this.#options.cutsMax) return false;
    const begun = !this.#isPlain;
    this.#isPlain = true;
    this.#plainUntil = now + this.#jittered(this.#options.againMs);
    this.#pauseMs = this.#options.pauseMs;
    return begun;
  }

  /**
   * @param waitMs longest time that a long poll would wait
   * @returns ms to wait before the next short poll
   */
  pauseMs(waitMs: number): number {
    return Math.min(this.#jittered(this.#pauseMs), waitMs);
  }

  /** A short poll was answered. */
  answeredPlainly(isUnlike: boolean, waitMs: number): void {
    this.#pauseMs = isUnlike ? this.#options.pauseMs : Math.min(this.#pauseMs * 2, waitMs);
  }

  #jittered(ms: number): number {
    return ms * (0.75 + this.#rng() / 2);
  }
}
