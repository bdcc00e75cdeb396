/**
 * Ends the node's process after an internal error. The state in memory may contain a half-finished change, so no
 * further code may run that could sign, store or send that state. All acknowledged writes are already on disk, just as
 * they would be after SIGKILL.
 */
import { endProcess } from '../system/end-process.ts';
import { EXIT_CODE } from '../errors.ts';
import type { Logger } from '../ports.ts';

/** The time that the thread pool of Node.js gets to write the last log lines. The value is an estimate. */
const LOG_FLUSH_WAIT_MS = 200;

/** Logs the error, waits briefly for the log to be written, and exits with the code 1. */
export function crash(logger: Logger & { flush(): void }, error: unknown): never {
  try {
    const errorText = error instanceof Error ? error.stack : String(error);
    logger.error('crashed', { tag: 'STARTUP', error: errorText });
    logger.flush();
    blockThread(LOG_FLUSH_WAIT_MS);
  } finally {
    endProcess(EXIT_CODE.crash);
  }
}

/** Sleeps without returning to the event loop, so that no other code of the node can run in the meantime. */
function blockThread(durationMs: number): void {
  // Nothing ever notifies this cell, so the wait always lasts until its timeout.
  const cell = new Int32Array(new SharedArrayBuffer(4));
  Atomics.wait(cell, 0, 0, durationMs);
}
