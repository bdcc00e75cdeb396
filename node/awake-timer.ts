/** How often the elapsed time is checked, ms. */
const LOOK_EVERY_MS = 50;
/** The most that one turn of the event loop adds to the elapsed time, ms. */
const TURN_MS_MAX = 100;

/**
 * A timeout that counts only the time in which this process could run. It pauses while the process is frozen or gets no
 * CPU. It does not keep the process alive.
 */
export function afterAwakeMs(ms: number, run: () => void): void {
  let leftMs = ms;
  let lookedAt = performance.now();
  const looking = setInterval(() => {
    const now = performance.now();
    leftMs -= Math.min(now - lookedAt, TURN_MS_MAX);
    lookedAt = now;
    if (leftMs > 0) return;
    clearInterval(looking);
    run();
  }, LOOK_EVERY_MS).unref();
}
