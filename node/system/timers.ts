/**
 * Provides two timers that Node.js lacks. `repeat` runs the node's periodic tasks on an injected `Clock`, which tests
 * can control. `setRunningTimeTimeout` is a timeout that pauses while the process is frozen.
 */
import type { Clock } from '../ports.ts';

/**
 * Calls `task` repeatedly, with a pause of `intervalMs` before each call.
 *
 * @returns a function that stops the calls
 */
export function repeat(clock: Pick<Clock, 'setTimer'>, intervalMs: number, task: () => void): () => void {
  let cancelNextCall: () => void;
  const scheduleNextCall = (): void => {
    cancelNextCall = clock.setTimer(intervalMs, () => {
      task();
      scheduleNextCall();
    });
  };

  scheduleNextCall();
  return () => cancelNextCall();
}

/** How often `setRunningTimeTimeout` checks how much time has passed. */
const CHECK_INTERVAL_MS = 50;
/** The most time that one check counts. A longer gap between two checks means that the process could not run. */
const MAX_COUNTED_GAP_MS = 100;

/**
 * Calls `onTimeout` after `timeoutMs`, counting only the time in which this process could run. The countdown pauses
 * while the process is frozen or gets no CPU time. The timer does not keep the process alive.
 */
export function setRunningTimeTimeout(timeoutMs: number, onTimeout: () => void): void {
  let remainingMs = timeoutMs;
  let lastCheckedAt = performance.now();

  const timer = setInterval(() => {
    const now = performance.now();
    remainingMs -= Math.min(now - lastCheckedAt, MAX_COUNTED_GAP_MS);
    lastCheckedAt = now;
    if (remainingMs > 0) return;

    clearInterval(timer);
    onTimeout();
  }, CHECK_INTERVAL_MS).unref();
}
