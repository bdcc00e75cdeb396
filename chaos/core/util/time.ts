/**
 * The clock of a run: the machine's in the backends of real nodes, virtual in the simulated one. All code that waits or
 * takes a time uses it, so that it runs unchanged in all three backends.
 */
import { setTimeout as delay } from 'node:timers/promises';

export interface Time {
  /** monotonic, in ms */
  now(): number;
  /** ms since the epoch */
  epochMs(): number;
  /** @param signal ends the wait early, without an error. Virtual time may ignore it: waiting costs nothing there */
  wait(ms: number, signal?: AbortSignal): Promise<void>;
}

export const MACHINE_TIME: Time = {
  now: () => performance.now(),
  epochMs: () => Date.now(),
  wait: (ms, signal) => delay(Math.max(0, ms), undefined, { signal }).catch(() => undefined),
};
