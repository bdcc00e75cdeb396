/**
 * Helps the lungs (the node's two transports, libp2p and HTTP) cope with overload, both of this node and of its peers.
 *
 * The node measures its own load as a "local health multiplier", from 1 (healthy) to 9. From `OVERLOADED_MULTIPLIER`
 * upwards, it counts as overloaded. The functions in this file use the multiplier to lengthen timeouts and to reduce
 * concurrency. Without them, many nodes that share a few processors never connect. Each node would dial all others, and
 * time out before the responses arrive.
 *
 * This folder holds the two lungs, each of which works without the other, and the helpers that they share. Start with
 * p2p/p2p-lung.ts or http/http-lung.ts.
 */
import type { Clock } from '../ports.ts';
import { OVERLOADED_MULTIPLIER } from '../protocol/local-health.ts';

/** Returns the current local health multiplier, from 1 to 9. */
export type HealthMultiplierSource = () => number;

const MAX_SCALED_DURATION_MS = 15_000;

/**
 * An overloaded node gives a peer a head start, in which only the peer dials. Each point of the multiplier above 1 adds
 * this much time. The value is an estimate that covers several handshakes.
 */
const HEAD_START_PER_POINT_MS = 2_500;

/** A cluster stays connected if each node has this many links to random other nodes. */
const SUFFICIENT_LINK_COUNT = 8;

/**
 * The upper limit of `computeBackoffMs`. A higher value opens fewer connections to a slow peer, but delays the recovery
 * if a proxy accepts connections and then hangs.
 */
const MAX_BACKOFF_MS = 8_000;

/** Multiplies a timeout or a pause by the multiplier, up to 15 s. A duration that is already longer stays unchanged. */
export function scaleDurationMs(durationMs: number, multiplier: number): number {
  const scaledDurationMs = Math.min(durationMs * multiplier, MAX_SCALED_DURATION_MS);
  return Math.max(durationMs, scaledDurationMs);
}

/** Divides the concurrency limit of a healthy node by the multiplier. The result is at least 1. */
export function scaleConcurrency(healthyLimit: number, multiplier: number): number {
  return Math.max(1, Math.round(healthyLimit / multiplier));
}

/**
 * Returns how long an overloaded node waits for a peer to dial first, so that the two do not dial each other at the
 * same time. p2p/peers/dial-order.ts decides which node of a pair waits.
 */
export function computeHeadStartMs(multiplier: number): number {
  if (multiplier < OVERLOADED_MULTIPLIER) return 0;
  return HEAD_START_PER_POINT_MS * (multiplier - 1);
}

/**
 * Returns the limit on concurrent dials to untried addresses. An address is untried until a member of the cluster has
 * responded at it.
 *
 * Once every node has enough links, broadcast messages reach the whole cluster, and further dials are not urgent. They
 * then run one at a time, or not at all while this node is overloaded.
 *
 * @param maxDials The limit for a node that still needs more links.
 * @param linkCount The number of links that are up.
 */
export function computeMaxUntriedDials(maxDials: number, linkCount: number, multiplier: number): number {
  if (linkCount < SUFFICIENT_LINK_COUNT) return maxDials;
  return multiplier < OVERLOADED_MULTIPLIER ? 1 : 0;
}

/**
 * Returns how long the next attempt should wait for a slow peer, meaning a peer whose machine accepts connections but
 * whose process responds late.
 *
 * Waiting longer is better than reconnecting, which would slow the peer further. Node.js accepts only one connection in
 * each turn of its event loop (libuv/libuv#3696), so every extra connection delays the peer's other clients.
 *
 * @param previousWaitMs How long the previous attempt waited until it got a response or timed out.
 */
export function computeBackoffMs(previousWaitMs: number): number {
  return Math.min(2 * previousWaitMs, MAX_BACKOFF_MS);
}

/**
 * Calls `onTimeout` after a timeout that is extended for as long as this node is overloaded. An overloaded node may
 * already have received the response without having had time to read it.
 *
 * @param timeoutMs The timeout for a healthy node.
 * @returns A function that cancels the timeout.
 */
export function startScaledTimeout(
  clock: Clock,
  timeoutMs: number,
  getHealthMultiplier: HealthMultiplierSource,
  onTimeout: () => void,
): () => void {
  const startedAtMs = clock.getMonotonicMs();
  let cancelCurrentTimer = (): void => undefined;

  const scheduleCheck = (delayMs: number): void => {
    cancelCurrentTimer = clock.setTimer(delayMs, () => {
      const deadlineMs = startedAtMs + scaleDurationMs(timeoutMs, getHealthMultiplier());
      const remainingMs = deadlineMs - clock.getMonotonicMs();
      // The multiplier may fall again, so the next check is at most one unscaled timeout away.
      if (remainingMs > 0) scheduleCheck(Math.min(remainingMs, timeoutMs));
      else onTimeout();
    });
  };

  scheduleCheck(timeoutMs);
  return () => cancelCurrentTimer();
}

/** Runs a limited number of tasks at a time, in the order of their arrival. The limit may change while tasks wait. */
export class ConcurrencyLimiter {
  readonly #getLimit: () => number;
  /** Holds one function for each waiting task. Calling the function lets the task start. */
  readonly #waitingTasks: (() => void)[] = [];
  #runningCount = 0;

  /**
   * Creates a limiter without tasks.
   *
   * @param getLimit Returns the number of tasks that may run at the same time, which must be at least 1.
   */
  constructor(getLimit: () => number) {
    this.#getLimit = getLimit;
  }

  /** Runs the task as soon as the limit allows, and returns its result. */
  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#runningCount >= this.#getLimit()) {
      // `#startWaitingTasks` counts this task as running before it ends the wait.
      await new Promise<void>((resolve) => this.#waitingTasks.push(resolve));
    } else {
      this.#runningCount += 1;
    }

    try {
      return await task();
    } finally {
      this.#runningCount -= 1;
      this.#startWaitingTasks();
    }
  }

  #startWaitingTasks(): void {
    while (this.#waitingTasks.length > 0 && this.#runningCount < this.#getLimit()) {
      this.#runningCount += 1;
      const startTask = this.#waitingTasks.shift();
      startTask?.();
    }
  }
}
