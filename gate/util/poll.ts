/**
 * Repeats a check until it succeeds or a time limit has passed. The gate's tests use this instead of fixed sleeps.
 *
 * This folder holds the gate's general helpers, which the lab does not export. Start with this file for waiting,
 * ./errors.ts for errors, ./json.ts for parsing, or ./random.ts for random choices.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { Time } from 'aethel-chaos/plugin';

interface PollOptions {
  /** The delay between two checks. */
  readonly everyMs: number;
  /** The time limit. Polling ends with the first check that finishes after this time. */
  readonly budgetMs: number;
  readonly signal?: AbortSignal;
  /** The clock to use, such as the simulator's virtual clock. The default is the machine's clock. */
  readonly time?: Pick<Time, 'now' | 'wait'>;
}

const MACHINE_CLOCK: Required<PollOptions>['time'] = {
  now: () => performance.now(),
  // An abort only ends the wait. `poll` then throws the signal's reason before the next check.
  wait: (ms, signal) => delay(ms, undefined, { signal }).catch(() => undefined),
};

/**
 * Calls `check` until it returns something other than null.
 *
 * @returns The first result that is not null, or null if the time limit has passed.
 * @throws The signal's reason if the signal is aborted.
 */
export async function poll<T>(
  check: () => Promise<T | null>,
  { everyMs, budgetMs, signal, time = MACHINE_CLOCK }: PollOptions,
): Promise<T | null> {
  const deadline = time.now() + budgetMs;
  while (true) {
    signal?.throwIfAborted();
    const result = await check();
    if (result !== null || time.now() >= deadline) return result;
    await time.wait(everyMs, signal);
  }
}
