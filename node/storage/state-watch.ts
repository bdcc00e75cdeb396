/**
 * Checks twice a second that the paths of the node's key file and database still lead to the files that the node
 * opened. The check is needed because open files keep working after the state directory was deleted, moved or replaced.
 *
 * In that case, the data is still in memory and in the open files, and perhaps nowhere else. The node therefore does
 * not exit. It keeps serving reads and other cluster members, refuses writes, and reports why it is not ready. When the
 * directory is back, the node accepts writes again. app/node-assembly.ts implements this by reading
 * `StateWatch.failure`.
 */
import { statSync } from 'node:fs';
import { repeat } from '../system/timers.ts';
import type { Clock, Logger } from '../ports.ts';
import type { StorageFailedError } from '../errors.ts';
import { createFileGoneError, OpenFile } from './open-file.ts';
import { STORAGE_OPTIONS } from './options.ts';

/** Detects that files of the state directory were deleted, moved or replaced. */
export class StateWatch {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #files: readonly OpenFile[];
  #failure: StorageFailedError | null = null;
  #cancelChecks: () => void = () => {};

  /**
   * @param paths the files to watch, which must exist
   * @throws the operating system's error if a file cannot be opened
   */
  constructor(
    { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
    paths: readonly string[],
  ) {
    this.#clock = clock;
    this.#logger = logger;
    this.#files = paths.map((path) => new OpenFile(path));
  }

  /** The problem that the last check found, or null if all files are in place. */
  get failure(): StorageFailedError | null {
    return this.#failure;
  }

  start(): void {
    this.#cancelChecks = repeat(this.#clock, STORAGE_OPTIONS.stateCheckIntervalMs, () => this.#checkFiles());
  }

  stop(): void {
    this.#cancelChecks();
    for (const file of this.#files) file.close();
  }

  #checkFiles(): void {
    const failure = this.#files.map(checkFile).find((fileFailure) => fileFailure !== null) ?? null;

    const hadFailure = this.#failure !== null;
    if (failure !== null && !hadFailure) {
      this.#logger.error('the state directory is gone, writes are refused until it is back', {
        reason: failure.detail,
      });
    }
    if (failure === null && hadFailure) this.#logger.info('the state directory is back');
    this.#failure = failure;
  }
}

/**
 * Returns an error if the file's path no longer leads to the open file, and otherwise null.
 *
 * The check is synchronous, because an asynchronous check would wake a thread of Node's pool for each file. That would
 * account for a third of all wake-ups of an idle node.
 */
function checkFile(file: OpenFile): StorageFailedError | null {
  try {
    const statsAtPath = statSync(file.path);
    if (file.isSameFile(statsAtPath)) return null;
    return createFileGoneError(`${file.path} was replaced while the node was running`);
  } catch (error) {
    const { code = 'UNKNOWN' } = error as NodeJS.ErrnoException;
    return createFileGoneError(`${file.path} is gone (${code})`, { cause: error });
  }
}
