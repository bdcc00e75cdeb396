/**
 * Limits the rate of each peer's anti-entropy requests, with which the peer compares and repairs its state. Responding
 * to such a request costs more than sending it, so a peer could otherwise overload this node. The caller refuses the
 * requests that exceed the limit.
 */
import type { NodeId } from '../ids.ts';
import type { Step } from '../step.ts';

interface TokenBucket {
  tokens: number;
  /** When `tokens` was last updated, in milliseconds on the monotonic clock. */
  updatedAt: number;
}

/** Keeps one token bucket for each peer. */
export class RateLimiter {
  /** The protocol's current processing step, which is needed only for its time, `now`. */
  readonly #step: Step;
  readonly #maxRequestsPerSecond: number;
  readonly #buckets = new Map<NodeId, TokenBucket>();

  /** @param maxRequestsPerSecond The rate at which a bucket refills, which is also the capacity of the bucket. */
  constructor(step: Step, maxRequestsPerSecond: number) {
    this.#step = step;
    this.#maxRequestsPerSecond = maxRequestsPerSecond;
  }

  addPeer(id: NodeId): void {
    this.#buckets.set(id, { tokens: this.#maxRequestsPerSecond, updatedAt: this.#step.now });
  }

  forget(id: NodeId): void {
    this.#buckets.delete(id);
  }

  /** Takes one token for a request. Returns false if the peer has exceeded its limit or is unknown. */
  tryAcquire(id: NodeId): boolean {
    const bucket = this.#buckets.get(id);
    if (bucket === undefined) return false;

    const { now } = this.#step;
    const elapsedMs = now - bucket.updatedAt;
    const earnedTokens = (elapsedMs * this.#maxRequestsPerSecond) / 1_000;
    const availableTokens = Math.min(this.#maxRequestsPerSecond, bucket.tokens + earnedTokens);

    // A refused request also empties the bucket. A peer that keeps sending too fast is refused until it slows down.
    bucket.tokens = Math.max(0, availableTokens - 1);
    bucket.updatedAt = now;
    return availableTokens >= 1;
  }

  /** Returns the token of a request that has turned out to cost its sender as much as this node. */
  refund(id: NodeId): void {
    const bucket = this.#buckets.get(id);
    if (bucket !== undefined) bucket.tokens += 1;
  }
}
