/** Two ways to wait: until something is true, with the time it took; or for a fixed time, which an abort cuts short. */
import { MACHINE_TIME } from '../../chaos/core/util/time.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import type { PollOptions } from '../../chaos/core/util/poll.ts';

/** @returns ms until `holds` was true, null when the budget ended first. Throws the signal's reason when aborted. */
export async function until(
  holds: () => boolean | Promise<boolean>,
  options: PollOptions,
): Promise<number | null> {
  const startedAt = performance.now();
  return poll(async () => ((await holds()) ? performance.now() - startedAt : null), options);
}

/** Ends early when aborted, without an error, because the loops that use it check the signal themselves. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return MACHINE_TIME.wait(ms, signal);
}
