/**
 * Decides whether the HTTP transport uses long polls or short polls to fetch the state of another member of the
 * cluster. In a long poll, the member delays its response until its state changes. In a short poll, it responds at
 * once.
 *
 * A proxy may cut off requests that wait too long, which would make a healthy member appear to fail. poll.ts and this
 * policy therefore follow these rules:
 *
 * 1. When a long poll is cut off, a short poll follows at once. If the short poll succeeds, the wait caused the cutoff.
 *    Otherwise the member really has a problem.
 * 2. After three consecutive cutoffs, only short polls are used for a minute.
 * 3. One long poll is then tried. If it succeeds, long polls resume. If it is cut off, short polls continue for another
 *    minute.
 *
 * The delay between short polls grows while nothing changes, but never exceeds the duration of a long poll.
 */
import type { LongPollOptions } from '../options.ts';

/** Chooses between long and short polls for one URL. Each parameter `nowMs` is a time on the monotonic clock. */
export class LongPollPolicy {
  readonly #options: LongPollOptions;
  readonly #random: () => number;
  #consecutiveCutoffs = 0;
  /** No long poll is tried before this time. */
  #nextLongPollAtMs = -Infinity;
  /** This is true from the switch to short polls until a long poll succeeds again. */
  #isInShortPollMode = false;
  /** The current delay before a short poll, without jitter. */
  #shortPollDelayMs: number;

  /**
   * Creates a policy that starts with long polls.
   *
   * @param random Returns a random number in [0, 1).
   */
  constructor(options: LongPollOptions, random: () => number) {
    this.#options = options;
    this.#random = random;
    this.#shortPollDelayMs = options.initialShortPollDelayMs;
  }

  isLongPollAllowed(nowMs: number): boolean {
    return nowMs >= this.#nextLongPollAtMs;
  }

  /**
   * Records that a long poll has received its response.
   *
   * @returns Whether this ends a period of short polls.
   */
  recordLongPollSuccess(): boolean {
    const wasInShortPollMode = this.#isInShortPollMode;
    this.#consecutiveCutoffs = 0;
    this.#isInShortPollMode = false;
    return wasInShortPollMode;
  }

  /**
   * Records that a long poll was cut off, and that the member responded to the short poll that followed.
   *
   * @returns Whether this begins a period of short polls.
   */
  recordCutoff(nowMs: number): boolean {
    this.#consecutiveCutoffs += 1;
    const wasInShortPollMode = this.#isInShortPollMode;
    // In short-poll mode, the long poll was only a trial, so a single cutoff is enough to continue with short polls.
    if (!wasInShortPollMode && this.#consecutiveCutoffs < this.#options.maxConsecutiveCutoffs) return false;

    this.#isInShortPollMode = true;
    this.#nextLongPollAtMs = nowMs + this.#addJitter(this.#options.retryLongPollAfterMs);
    this.#shortPollDelayMs = this.#options.initialShortPollDelayMs;
    return !wasInShortPollMode;
  }

  /**
   * Returns how long to wait before the next short poll.
   *
   * @param longPollMs The longest time for which a long poll would have waited. The result does not exceed it.
   */
  computeShortPollDelayMs(longPollMs: number): number {
    return Math.min(this.#addJitter(this.#shortPollDelayMs), longPollMs);
  }

  /**
   * Records that a short poll has received its response, and adjusts the delay before the next short poll.
   *
   * @param isStateDifferent Whether the member's state differs from the state that this node sent in the poll.
   * @param longPollMs The longest time for which a long poll would have waited.
   */
  recordShortPollSuccess(isStateDifferent: boolean, longPollMs: number): void {
    this.#shortPollDelayMs = isStateDifferent
      ? this.#options.initialShortPollDelayMs
      : Math.min(this.#shortPollDelayMs * 2, longPollMs);
  }

  /** Varies a duration randomly by ±25%. */
  #addJitter(durationMs: number): number {
    return durationMs * (0.75 + this.#random() / 2);
  }
}
