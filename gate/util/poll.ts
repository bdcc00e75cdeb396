/** Waits until something becomes true, within a time budget. The gate never sleeps for a fixed time and hopes. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Time } from 'aethel-chaos/plugin';

interface PollOptions {
  readonly everyMs: number;
  readonly budgetMs: number;
  readonly signal?: AbortSignal;
  /** Default: the machine's clock. */
  readonly time?: Pick<Time, 'now' | 'wait'>;
}

const MACHINE_CLOCK: Required<PollOptions>['time'] = {
  now: () => performance.now(),
  wait: (ms, signal) => delay(ms, undefined, { signal }).catch(() => undefined),
};

/**
 * Calls `check` until it returns something other than null.
 *
 * @returns null when the budget is spent
 * @throws the reason of the signal
 */
export async function poll<T>(
  check: () => Promise<T | null>,
  { everyMs, budgetMs, signal, time = MACHINE_CLOCK }: PollOptions,
): Promise<T | null> {
  const deadline = time.now() + budgetMs;
  for (;;) {
    signal?.throwIfAborted();
    const result = await check();
    if (result !== null || time.now() >= deadline) return result;
    await time.wait(everyMs, signal);
  }
}
