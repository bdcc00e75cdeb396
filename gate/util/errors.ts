/** Helpers with which the gate's code reports errors and waits for work that may fail. */

const MAX_LOG_TAIL_LINES = 15;
const MAX_LOG_TAIL_CHARACTERS = 8_000;

/** Returns the message of a thrown value, which need not be an Error. */
export function getErrorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Returns the last lines of a process's log, which usually show why the process has ended. */
export function getLogTail(log: string): string {
  const lastLines = log.trimEnd().split('\n').slice(-MAX_LOG_TAIL_LINES);
  return lastLines.join('\n').slice(-MAX_LOG_TAIL_CHARACTERS);
}

/**
 * Works like `Promise.all`, but waits until every promise has settled before it throws. No work is then still running
 * when the caller begins to clean up.
 */
export async function waitForAll<T>(promises: readonly Promise<T>[]): Promise<readonly T[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}
