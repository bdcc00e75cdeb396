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
import type { LongPollOptions } from '../options.ts';

/** Chooses between long and short polls for one endpoint. All times are monotonic ms. */
export class LongPollPolicy {
  readonly #options: LongPollOptions;
  readonly #rng: () => number;
  #cuts = 0;
  #shortUntil = -Infinity;
  #isShort = false;
  #pauseMs: number;

  /** @param rng in [0, 1) */
  constructor(options: LongPollOptions, rng: () => number) {
    this.#options = options;
    this.#rng = rng;
    this.#pauseMs = options.pauseMs;
  }

  isAllowed(now: number): boolean {
    return now >= this.#shortUntil;
  }

  /**
   * A long poll was answered.
   * @returns whether that ends a period of short polls
   */
  longPollAnswered(): boolean {
    const ended = this.#isShort;
    this.#cuts = 0;
    this.#isShort = false;
    return ended;
  }

  /**
   * A long poll was cut off, and the member answered a short one right after it.
   * @returns whether that begins a period of short polls
   */
  cut(now: number): boolean {
    this.#cuts += 1;
    if (!this.#isShort && this.#cuts < this.#options.cutsMax) return false;
    const begun = !this.#isShort;
    this.#isShort = true;
    this.#shortUntil = now + this.#jittered(this.#options.againMs);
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
  shortPollAnswered(isUnlike: boolean, waitMs: number): void {
    this.#pauseMs = isUnlike ? this.#options.pauseMs : Math.min(this.#pauseMs * 2, waitMs);
  }

  #jittered(ms: number): number {
    return ms * (0.75 + this.#rng() / 2);
  }
}
