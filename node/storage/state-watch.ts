/**
 * Checks twice a second that the paths of the key and the store still lead to the files that the node opened. Open
 * files alone do not show that the state directory was removed, moved or replaced.
 *
 * What is lost on disk is still in memory and in the open file, and perhaps nowhere else. So the node does not exit: it
 * serves reads and members, refuses writes, and says why it is not ready. When the directory is back, it accepts writes
 * again.
 */
import { statSync } from 'node:fs';
import { repeat } from '../system/timers.ts';
import type { Clock, Logger } from '../ports.ts';
import type { StorageFailedError } from '../errors.ts';
import { goneError, OpenFile } from './open-file.ts';
import { STORAGE_OPTIONS } from './options.ts';

/** Notices that files of the state directory were removed, moved or replaced. */
export class StateWatch {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #files: readonly OpenFile[];
  #failure: StorageFailedError | null = null;
  #cancel: () => void = () => {};

  /** @param files that exist. @throws the system's error */
  constructor(
    { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
    files: readonly string[],
  ) {
    this.#clock = clock;
    this.#logger = logger;
    this.#files = files.map((file) => new OpenFile(file));
  }

  /** What is wrong with the directory; null: nothing. */
  get failure(): StorageFailedError | null {
    return this.#failure;
  }

  start(): void {
    this.#cancel = repeat(this.#clock, STORAGE_OPTIONS.watchMs, () => this.#look());
  }

  stop(): void {
    this.#cancel();
    for (const file of this.#files) file.close();
  }

  #look(): void {
    const failure = this.#files.map(wrongWith).find((one) => one !== null) ?? null;
    if (failure !== null && this.#failure === null) {
      this.#logger.error('the state directory is gone, writes are refused until it is back', {
        reason: failure.detail,
      });
    }
    if (failure === null && this.#failure !== null) this.#logger.info('the state directory is back');
    this.#failure = failure;
  }
}

/** Synchronous, because promises would wake a thread for each file: a third of all wake-ups of an idle node. */
function wrongWith(file: OpenFile): StorageFailedError | null {
  try {
    return file.is(statSync(file.path))
      ? null
      : goneError(`${file.path} was replaced while the node was running`);
  } catch (error) {
    const { code = 'UNKNOWN' } = error as NodeJS.ErrnoException;
    return goneError(`${file.path} is gone (${code})`, { cause: error });
  }
}
