/**
 * Keeps errors in metrics, logging and tracing away from the rest of the node. These observers handle values that come
 * from peers and clients, and they run in the middle of the node's protocol logic, where an uncaught error would end
 * the process.
 */
import type { Logger } from '../ports.ts';

/** A peer may cause the same error with every message, so each observer reports at most one error in this time. */
const REPORT_INTERVAL_MS = 60_000;

/**
 * Wraps `observe` in a function that never throws, and that logs any error instead.
 *
 * @param observerName the name under which errors are logged
 * @param logger the logger for the errors. If it is undefined, errors are silently dropped.
 */
export function guardObserver<Arguments extends readonly unknown[]>(
  observerName: string,
  logger: Pick<Logger, 'error'> | undefined,
  observe: (...args: Arguments) => void,
): (...args: Arguments) => void {
  let lastReportAtMs = -Infinity;

  const reportError = (error: unknown): void => {
    const nowMs = performance.now();
    if (nowMs - lastReportAtMs < REPORT_INTERVAL_MS) return;

    lastReportAtMs = nowMs;
    try {
      logger?.error('a metric, log line or trace could not be recorded; this is a bug', {
        observer: observerName,
        error,
      });
    } catch {
      // The log itself is broken, so there is nowhere to report the error.
    }
  };

  return (...args) => {
    try {
      observe(...args);
    } catch (error) {
      reportError(error);
    }
  };
}
