/**
 * Limits the attempts to connect to a node that is down. Votes, reads and the upkeep each retry by themselves, and
 * together they would open dozens of TLS connections a second, at the very time when the node tries to start.
 */
import { isConnectError } from '../client/index.ts';

/** A witness that has come back gets its next request at most this much later. */
export const RECONNECT_DELAY_MS = 500;

interface Refusal {
  readonly error: unknown;
  readonly retryAt: number;
}

/**
 * Creates a `fetch` that remembers which origins it could not connect to. For `RECONNECT_DELAY_MS`, requests to such an
 * origin fail at once with the same error, and nothing is sent. Timeouts and broken connections delay no request.
 *
 * @param now a monotonic clock, in ms
 */
export function createBackoffFetch(now = () => performance.now()): typeof fetch {
  const refusals = new Map<string, Refusal>();

  return async (input, init) => {
    const { origin } = new URL(input instanceof Request ? input.url : input);
    const refusal = refusals.get(origin);
    if (refusal !== undefined && now() < refusal.retryAt) throw refusal.error;

    try {
      return await fetch(input, init);
    } catch (error) {
      if (isConnectError(error)) refusals.set(origin, { error, retryAt: now() + RECONNECT_DELAY_MS });
      throw error;
    }
  };
}
