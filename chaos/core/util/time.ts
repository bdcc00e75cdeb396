/**
 * Defines the clock of a run. A run with real nodes uses the machine's clock, and a run in the simulator uses a virtual
 * clock. All code in the lab that waits or reads the time uses this interface, so the same code works with containers,
 * with processes and in the simulator.
 *
 * This folder holds small general helpers of the lab, with one subject in each file. Start with this file and
 * ./poll.ts, which waits for a condition.
 */
import { setTimeout as delay } from 'node:timers/promises';

export interface Time {
  /** Returns a monotonic time in ms. Only the difference between two such times has a meaning. */
  now(): number;
  /** Returns the wall-clock time in ms since the Unix epoch. */
  getEpochMs(): number;
  /**
   * Resolves after the given time.
   * @param signal ends the wait early, without an error. A virtual clock may ignore the signal, because its waits take
   *   no real time.
   */
  wait(ms: number, signal?: AbortSignal): Promise<void>;
}

/** The real clock of this machine. */
export const MACHINE_TIME: Time = {
  now: () => performance.now(),
  getEpochMs: () => Date.now(),
  // `delay` rejects when the signal is aborted, but `wait` must resolve in that case.
  wait: (ms, signal) => delay(Math.max(0, ms), undefined, { signal }).catch(() => undefined),
};
