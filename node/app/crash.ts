/**
 * Ends the process after an internal error. The state in memory may hold half a change, so no more code may run that
 * could sign, store or send it. Everything acknowledged is on disk, as after SIGKILL.
 */
import { endProcess } from '../system/end-process.ts';
import { EXIT } from '../errors.ts';
import type { Logger } from '../ports.ts';

/** Time for Node's thread pool to write the last log lines, while this thread is blocked. A guess. */
const FLUSH_MS = 200;

/** Logs the error and exits with 1. It blocks the thread for 200 ms, so that the log can be written. */
export function crash(logger: Logger & { flush(): void }, error: unknown): never {
  try {
    logger.error('crashed', { tag: 'STARTUP', error: error instanceof Error ? error.stack : String(error) });
    logger.flush();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, FLUSH_MS);
  } finally {
    endProcess(EXIT.crash);
  }
}
