/** Rate-limits each member's requests with a token bucket, because a request costs the asker less than the answerer. */
import type { NodeId } from '../ids.ts';
import type { Step } from '../step.ts';

/** One token bucket per member. */
export class RateLimiter {
  readonly #step: Step;
  readonly #max: number;
  readonly #left = new Map<NodeId, { left: number; at: number }>();

  /** @param max in a burst, and per second */
  constructor(step: Step, max: number) {
    this.#step = step;
    this.#max = max;
  }

  meet(id: NodeId): void {
    this.#left.set(id, { left: this.#max, at: this.#step.now });
  }

  forget(id: NodeId): void {
    this.#left.delete(id);
  }

  /** Counts a request. @returns whether it is answered */
  tryAcquire(id: NodeId): boolean {
    const bucket = this.#left.get(id);
    if (bucket === undefined) return false;
    const { now } = this.#step;
    const earned = ((now - bucket.at) * this.#max) / 1_000;
    bucket.left = Math.min(this.#max, bucket.left + earned) - 1;
    bucket.at = now;
    if (bucket.left >= 0) return true;
    bucket.left = 0;
    return false;
  }
}
