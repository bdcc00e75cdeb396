/** Waits until something becomes true, within a time budget. Nothing in the lab sleeps for a fixed time and hopes. */
import { MACHINE_TIME } from './time.ts';
import type { Time } from './time.ts';

export interface PollOptions {
  readonly everyMs: number;
  readonly budgetMs: number;
  readonly signal?: AbortSignal;
  /** default: the machine's */
  readonly time?: Time;
}

/**
 * Calls `ask` until it returns something other than null.
 *
 * @returns null when the budget is spent. Throws the signal's reason when it is aborted.
 */
export async function poll<T>(ask: () => Promise<T | null>, options: PollOptions): Promise<T | null> {
  const { time = MACHINE_TIME } = options;
  const deadline = time.now() + options.budgetMs;
  for (;;) {
    options.signal?.throwIfAborted();
    const answer = await ask();
    if (answer !== null) return answer;
    if (time.now() >= deadline) return null;
    await time.wait(options.everyMs, options.signal);
  }
}

/** Asks until nothing is wrong. @returns what was still wrong when the budget was spent; null: nothing */
export async function pollProblem(
  ask: () => Promise<string | null>,
  options: PollOptions,
): Promise<string | null> {
  let problem: string | null = null;
  await poll(async () => (problem = await ask()) === null || null, options);
  return problem;
}

/** Rejects when the signal aborts, even if the work ignores the signal. */
export async function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const giveUp = (): void => reject(signal.reason);
  signal.addEventListener('abort', giveUp);
  if (signal.aborted) giveUp();
  work.then(resolve, reject);
  return promise.finally(() => signal.removeEventListener('abort', giveUp));
}
