/** Two timers that Node lacks: one that repeats on a `Clock`, and one that pauses with the process. */
import type { Clock } from '../ports.ts';

/**
 * Calls `run` repeatedly, with a pause of `everyMs` before each call.
 *
 * @returns a function that stops the calls
 */
export function repeat(clock: Pick<Clock, 'after'>, everyMs: number, run: () => void): () => void {
  let cancel: () => void;
  const schedule = (): void => {
    cancel = clock.after(everyMs, () => {
      run();
      schedule();
    });
  };
  schedule();
  return () => cancel();
}

/** How often the elapsed time is checked, ms. */
const CHECK_EVERY_MS = 50;
/** The most that one turn of the event loop adds to the elapsed time, ms. */
const TURN_MS_MAX = 100;

/**
 * A timeout that counts only the time in which this process could run. It pauses while the process is frozen or gets no
 * CPU. It does not keep the process alive.
 */
export function afterAwakeMs(ms: number, run: () => void): void {
  let leftMs = ms;
  let checkedAt = performance.now();
  const timer = setInterval(() => {
    const now = performance.now();
    leftMs -= Math.min(now - checkedAt, TURN_MS_MAX);
    checkedAt = now;
    if (leftMs > 0) return;
    clearInterval(timer);
    run();
  }, CHECK_EVERY_MS).unref();
}
