/** Limits how fast a node admits newcomers, and decides when it is this node's turn. */
import type { NodeId } from '../ids.ts';
import { KEPT_MS, WAITING_MAX, type MembershipOptions } from './options.ts';

/** A token bucket for admissions, with a larger allowance while a cluster is founded. */
export class AdmissionLimiter {
  readonly #options: MembershipOptions;
  /** since when each newcomer has been known, ms monotonic */
  readonly #waiting = new Map<NodeId, number>();
  /** when the first newcomer was admitted, ms monotonic, and how many since then */
  #foundedAt: number | null = null;
  #founders = 0;
  /** how many may be admitted at once, as of `#filledAt` */
  #left: number;
  #filledAt = 0;

  constructor(options: MembershipOptions) {
    this.#options = options;
    this.#left = options.admissionsAtOnce;
  }

  /**
   * Takes one of the admissions that the rate allows.
   *
   * @param turn how many members go before this node; they have `turnMs` each
   * @param now ms, monotonic
   * @returns whether the newcomer may be admitted now
   */
  tryAcquire(id: NodeId, turn: number, now: number): boolean {
    const { foundingMs, foundersMax, admissionsAtOnce, admissionEveryMs, turnMs } = this.#options;
    const isFounding = now - (this.#foundedAt ?? now) < foundingMs;
    if (!isFounding && now - this.#knownSince(id, now) < turn * turnMs) return false;
    this.#foundedAt ??= now;
    if (isFounding) {
      this.#waiting.delete(id);
      return (this.#founders += 1) <= foundersMax;
    }
    this.#left = Math.min(admissionsAtOnce, this.#left + (now - this.#filledAt) / admissionEveryMs);
    this.#filledAt = now;
    if (this.#left < 1) return false;
    this.#left -= 1;
    this.#waiting.delete(id);
    return true;
  }

  #knownSince(id: NodeId, now: number): number {
    const since = this.#waiting.get(id);
    if (since !== undefined) return since;
    // Those who still wait keep their place, so a crowd of newcomers cannot reset their time.
    if (this.#waiting.size >= WAITING_MAX)
      for (const [other, at] of this.#waiting) if (now - at > KEPT_MS) this.#waiting.delete(other);
    if (this.#waiting.size < WAITING_MAX) this.#waiting.set(id, now);
    return now;
  }
}
