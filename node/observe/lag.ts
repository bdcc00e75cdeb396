/**
 * Measures how busy the machine is by how late this process's timers fire. A node that knows it is busy waits longer
 * for others and does less at once. Existing timers are measured, so an idle node is not woken for this.
 *
 * The value is the largest recent delay, halved every second.
 */
import type { Clock } from '../ports.ts';

export interface LagMonitoredClock extends Clock {
  lagMs(): number;
}

const HALF_LIFE_MS = 1_000;
/** A longer delay means that the process was stopped. That does not make it busy afterwards. */
const LAG_MS_MAX = 2_000;

/** The same clock with `lagMs`: the recent delay of its timers, at most 2,000 ms. */
export function withLagMonitor(clock: Clock): LagMonitoredClock {
  let peakMs = 0;
  let peakAt = 0;
  const lagAt = (now: number): number => peakMs * 2 ** ((peakAt - now) / HALF_LIFE_MS);
  return {
    wallMs: () => clock.wallMs(),
    monotonicMs: () => clock.monotonicMs(),
    after: (ms, run) => {
      const dueAt = clock.monotonicMs() + ms;
      return clock.after(ms, () => {
        const now = clock.monotonicMs();
        const lateMs = Math.min(now - dueAt, LAG_MS_MAX);
        if (lateMs > lagAt(now)) {
          peakMs = lateMs;
          peakAt = now;
        }
        run();
      });
    },
    lagMs: () => lagAt(clock.monotonicMs()),
  };
}
