/** Helpers with which the demo's server waits, either for a condition or for a fixed time. */
import { MACHINE_TIME } from '../../chaos/core/util/time.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import type { PollOptions } from '../../chaos/core/util/poll.ts';

/**
 * Polls a condition until it is true.
 *
 * @returns The number of milliseconds that passed until the condition was true, or null if the time ran out first.
 * @throws The abort reason, if the signal in the options is aborted.
 */
export async function waitUntil(
  isConditionMet: () => boolean | Promise<boolean>,
  options: PollOptions,
): Promise<number | null> {
  const startedAt = performance.now();
  return poll(async () => {
    const isMet = await isConditionMet();
    return isMet ? performance.now() - startedAt : null;
  }, options);
}

/**
 * Waits for a fixed time. If the signal is aborted, the wait ends early without an error, because the loops that call
 * this function check the signal themselves.
 */
export function sleep(durationMs: number, signal: AbortSignal): Promise<void> {
  return MACHINE_TIME.wait(durationMs, signal);
}
