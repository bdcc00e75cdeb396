/**
 * Limits how fast this node admits new members to the cluster. The roster (roster.ts) consults the limiter before it
 * signs a membership certificate for a newcomer.
 */
import type { NodeId } from '../ids.ts';
import { NEWCOMER_RETENTION_MS, MAX_WAITING_NEWCOMERS, type MembershipOptions } from './options.ts';

/**
 * Limits admissions with a token bucket. All times are on the monotonic clock.
 *
 * A new cluster must admit many members at once. This node's first admission therefore starts a "founding period", in
 * which the bucket does not apply. The node admits up to `maxFounders` newcomers in that period.
 */
export class AdmissionLimiter {
  readonly #options: MembershipOptions;
  /** The time at which each newcomer began to wait for admission. */
  readonly #waitingSinceMs = new Map<NodeId, number>();
  /** The start of the founding period, or null before the first admission. */
  #foundingStartMs: number | null = null;
  /** The number of admissions that were requested during the founding period. */
  #founderCount = 0;
  /** The number of tokens that were in the bucket at `#lastRefillMs`. Each admission takes one token. */
  #tokens: number;
  #lastRefillMs = 0;

  constructor(options: MembershipOptions) {
    this.#options = options;
    this.#tokens = options.admissionBurstSize;
  }

  /**
   * Tries to obtain the permission to admit a newcomer now, and returns whether it was granted.
   *
   * Members take turns, so that they do not all sign a certificate for the same newcomer. After the founding period,
   * this node therefore waits until each member ahead of it has had `turnMs` to admit the newcomer.
   *
   * @param turnsAhead The number of members whose turn comes before this node's turn.
   */
  tryAcquire(newcomer: NodeId, turnsAhead: number, nowMs: number): boolean {
    const { foundingPeriodMs, maxFounders, turnMs } = this.#options;
    // The first call starts the founding period, so 0 ms have passed on that call.
    const msSinceFounding = nowMs - (this.#foundingStartMs ?? nowMs);
    const isFounding = msSinceFounding < foundingPeriodMs;

    if (!isFounding) {
      const waitedMs = nowMs - this.#trackWaitingTime(newcomer, nowMs);
      if (waitedMs < turnsAhead * turnMs) return false;
    }

    this.#foundingStartMs ??= nowMs;
    if (isFounding) {
      this.#waitingSinceMs.delete(newcomer);
      this.#founderCount += 1;
      return this.#founderCount <= maxFounders;
    }

    this.#refillTokens(nowMs);
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    this.#waitingSinceMs.delete(newcomer);
    return true;
  }

  #refillTokens(nowMs: number): void {
    const { admissionBurstSize, admissionIntervalMs } = this.#options;
    const newTokens = (nowMs - this.#lastRefillMs) / admissionIntervalMs;
    this.#tokens = Math.min(admissionBurstSize, this.#tokens + newTokens);
    this.#lastRefillMs = nowMs;
  }

  /** Returns the time at which the newcomer began to wait. Adds an unknown newcomer to the table if there is room. */
  #trackWaitingTime(newcomer: NodeId, nowMs: number): number {
    const waitingSinceMs = this.#waitingSinceMs.get(newcomer);
    if (waitingSinceMs !== undefined) return waitingSinceMs;

    // Only old entries are evicted, so a flood of newcomers cannot reset the time of a node that is already waiting.
    if (this.#waitingSinceMs.size >= MAX_WAITING_NEWCOMERS) this.#evictOldEntries(nowMs);
    if (this.#waitingSinceMs.size < MAX_WAITING_NEWCOMERS) this.#waitingSinceMs.set(newcomer, nowMs);
    return nowMs;
  }

  #evictOldEntries(nowMs: number): void {
    for (const [newcomer, waitingSinceMs] of this.#waitingSinceMs) {
      if (nowMs - waitingSinceMs > NEWCOMER_RETENTION_MS) this.#waitingSinceMs.delete(newcomer);
    }
  }
}
