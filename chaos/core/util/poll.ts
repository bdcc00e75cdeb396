/**
 * Provides helpers that wait for a condition, with a time limit or an abort signal. The lab uses them instead of
 * sleeping for a fixed time and assuming that the condition is then true.
 */
import { MACHINE_TIME } from './time.ts';
import type { Time } from './time.ts';

export interface PollOptions {
  /** The pause between two checks. */
  readonly everyMs: number;
  /** How long to keep checking. */
  readonly budgetMs: number;
  readonly signal?: AbortSignal;
  /** The clock that measures the pauses and the time limit. Default: the machine's clock. */
  readonly time?: Time;
}

/**
 * Calls `check` repeatedly until it returns something other than null.
 *
 * @returns the first result that is not null, or null if the time runs out
 * @throws the reason of the signal, if the signal is aborted
 */
export async function poll<T>(check: () => Promise<T | null>, options: PollOptions): Promise<T | null> {
  const { time = MACHINE_TIME } = options;
  const deadline = time.now() + options.budgetMs;

  while (true) {
    options.signal?.throwIfAborted();
    const result = await check();
    if (result !== null) return result;
    if (time.now() >= deadline) return null;
    await time.wait(options.everyMs, options.signal);
  }
}

/**
 * Calls `findProblem` repeatedly until it returns null, which means that there is no problem.
 *
 * @returns the problem that remained when the time ran out, or null if the problem has gone away
 */
export async function pollUntilNoProblem(
  findProblem: () => Promise<string | null>,
  options: PollOptions,
): Promise<string | null> {
  let latestProblem: string | null = null;
  await poll(async () => {
    latestProblem = await findProblem();
    // `poll` stops at the first result that is not null.
    return latestProblem === null ? true : null;
  }, options);
  return latestProblem;
}

/** Waits for the task, but rejects as soon as the signal is aborted, even if the task ignores the signal. */
export async function raceWithAbort<T>(task: Promise<T>, signal: AbortSignal): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const handleAbort = (): void => reject(signal.reason);
  signal.addEventListener('abort', handleAbort);
  if (signal.aborted) handleAbort();

  task.then(resolve, reject);
  return promise.finally(() => signal.removeEventListener('abort', handleAbort));
}
