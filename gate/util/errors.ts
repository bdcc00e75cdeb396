/** Helpers for work that may fail. */

const LOG_TAIL_LINES = 15;
const LOG_TAIL_CHARACTERS = 8_000;

/** Returns the message of whatever was thrown. */
export function getErrorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Returns the end of a log, which usually says why a process has ended. */
export function getLogTail(log: string): string {
  const lastLines = log.trimEnd().split('\n').slice(-LOG_TAIL_LINES);
  return lastLines.join('\n').slice(-LOG_TAIL_CHARACTERS);
}

/** As `Promise.all`, but waits for all before it throws, so that nothing is still under way when a clean-up begins. */
export async function waitForAll<T>(promises: readonly Promise<T>[]): Promise<readonly T[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}
