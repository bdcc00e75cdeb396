/**
 * Keeps errors in metrics, logging and tracing away from the rest of the node. These observers get values that come
 * from peers and clients, and they run in the middle of the core's steps, where any error would end the process.
 */
import type { Logger } from '../ports.ts';

/** A peer may cause the same error with every message, so each observer reports at most one error in this time. */
const REPORT_INTERVAL_MS = 60_000;

/**
 * Returns a function that calls `observe` and never throws. An error is logged instead.
 *
 * @param observer the name under which errors are logged
 * @param logger absent: errors are dropped
 */
export function guardObserver<Arguments extends readonly unknown[]>(
  observer: string,
  logger: Pick<Logger, 'error'> | undefined,
  observe: (...given: Arguments) => void,
): (...given: Arguments) => void {
  let reportedAtMs = -Infinity;

  const report = (error: unknown): void => {
    const nowMs = performance.now();
    if (nowMs - reportedAtMs < REPORT_INTERVAL_MS) return;

    reportedAtMs = nowMs;
    try {
      logger?.error('a metric, log line or trace could not be recorded; this is a bug', { observer, error });
    } catch {
      // The log itself is broken, so there is nowhere to report the error.
    }
  };

  return (...given) => {
    try {
      observe(...given);
    } catch (error) {
      report(error);
    }
  };
}
