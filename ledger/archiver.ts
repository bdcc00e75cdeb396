/**
 * Archives the old entries of a ledger site before they are removed from the key-value nodes. A site is one location of
 * the ledger, and records its payments in a chain of entries. The entries are archived in *segments*, each of which
 * ends with a checkpoint.
 *
 * A segment is normally written to a file in the archive directory. While that fails, the archiver raises an alarm and
 * stores the file on the nodes instead, in the *backlog* (./backlog.ts).
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { createArchiveFile, getArchiveFileName, type ArchiveFile } from './archive.ts';
import type { Backlog } from './backlog.ts';
import type { RetainedEntry } from './core/book.ts';

export interface ArchiverDependencies {
  /** Resolves when the file is durable in the archive, and otherwise throws the error of the file system. */
  readonly writeFile: (file: ArchiveFile) => Promise<void>;
  readonly backlog: Pick<Backlog, 'add' | 'readFiles' | 'remove'>;
  readonly logger: Record<'error' | 'info', (message: string, fields?: object) => unknown>;
}

export interface ArchiverOptions {
  readonly site: string;
  /**
   * A disk that takes longer than this to write a file counts as failing. The default of 10 s is an estimate. A higher
   * value delays both the alarm and the checkpoint.
   */
  readonly writeTimeoutMs?: number;
}

const DEFAULT_WRITE_TIMEOUT_MS = 10_000;

interface StoredSegment {
  readonly entries: readonly RetainedEntry[];
  readonly location: 'disk' | 'backlog';
}

export class Archiver {
  readonly #dependencies: ArchiverDependencies;
  readonly #options: ArchiverOptions;
  /** The stored segments that the site still keeps in memory, by the name of their file. */
  readonly #segmentsByFileName = new Map<string, StoredSegment>();
  /** The last write that failed, with its error code. Repeating that write shows whether the disk works again. */
  #lastFailure: { readonly file: ArchiveFile; readonly code: string } | null = null;
  /** Whether a write has timed out and is still running. Further writes would only block more of Node's I/O threads. */
  #isDiskHanging = false;

  constructor(dependencies: ArchiverDependencies, options: ArchiverOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** A message for the operator, or null. It is set from the first failed write until the backlog is on disk. */
  get alarm(): string | null {
    if (this.#lastFailure === null) return null;

    const { code } = this.#lastFailure;
    return (
      `The archive cannot be written (${code}). Payments continue, and older entries stay on the nodes. ` +
      'Repair the disk or free some space before the nodes fill up.'
    );
  }

  /**
   * Stores each new segment on disk or in the backlog. If a segment from an earlier call is no longer in `segments`,
   * its file is verified one last time. Calls must not overlap.
   *
   * @param segments All segments that the site currently keeps in memory.
   * @param minCopies The number of nodes that must store a file that goes to the backlog.
   * @throws LatticeError if both the disk and the nodes fail.
   */
  async store(segments: readonly (readonly RetainedEntry[])[], minCopies: number): Promise<void> {
    const { site } = this.#options;
    const currentSegments = new Map(segments.map((entries) => [getArchiveFileName(site, entries), entries]));

    for (const [fileName, { entries, location }] of this.#segmentsByFileName) {
      if (currentSegments.has(fileName)) continue;

      // The entries are about to be removed from the nodes, and their file may have been damaged since it was written.
      // Storing the segment again verifies the file, and replaces it if it is damaged.
      if (location === 'disk') await this.#storeSegment(entries, minCopies);
      this.#segmentsByFileName.delete(fileName);
    }

    for (const [fileName, entries] of currentSegments) {
      if (this.#segmentsByFileName.has(fileName)) continue;

      const location = await this.#storeSegment(entries, minCopies);
      this.#segmentsByFileName.set(fileName, { entries, location });
    }
  }

  /**
   * Moves all files from the backlog to the disk, including files that other processes of the site have put there. If
   * that succeeds, the alarm ends.
   *
   * @throws LatticeError if the nodes fail.
   */
  async catchUp(): Promise<void> {
    const { backlog, logger } = this.#dependencies;
    const failureAtStart = this.#lastFailure;
    if (failureAtStart !== null) {
      const isDiskWorking = await this.#tryWrite(failureAtStart.file);
      if (!isDiskWorking) return;
    }

    for await (const file of backlog.readFiles()) {
      const isWritten = await this.#tryWrite(file);
      if (!isWritten) return;
      await backlog.remove(file);
    }

    // The alarm ends only if there was one, and if no concurrent call of `store` has failed to write since.
    const hasFailedMeanwhile = this.#lastFailure !== failureAtStart;
    if (failureAtStart === null || hasFailedMeanwhile) return;

    this.#lastFailure = null;
    logger.info('the archive has caught up');
  }

  async #storeSegment(
    entries: readonly RetainedEntry[],
    minCopies: number,
  ): Promise<StoredSegment['location']> {
    const file = await createArchiveFile(this.#options.site, entries);
    const isWritten = await this.#tryWrite(file);
    if (isWritten) return 'disk';

    await this.#dependencies.backlog.add(file, minCopies);
    return 'backlog';
  }

  /** Returns whether the file is now on disk. A failure raises the alarm, and is logged if its error code is new. */
  async #tryWrite(file: ArchiveFile): Promise<boolean> {
    try {
      await this.#writeWithTimeout(file);
      return true;
    } catch (error) {
      // `Object` makes it safe to read the property, whatever was thrown.
      const code = String(Reflect.get(Object(error), 'code'));
      if (code !== this.#lastFailure?.code) {
        this.#dependencies.logger.error('the archive cannot be written', { error: String(error) });
      }
      this.#lastFailure = { file, code };
      return false;
    }
  }

  async #writeWithTimeout(file: ArchiveFile): Promise<void> {
    if (this.#isDiskHanging) throw createTimeoutError();

    const { writeTimeoutMs = DEFAULT_WRITE_TIMEOUT_MS } = this.#options;
    const write = this.#dependencies.writeFile(file);
    const trueOnSuccess = write.then(() => true);
    const falseOnTimeout = sleep(writeTimeoutMs, false, { ref: false });
    const isWritten = await Promise.race([trueOnSuccess, falseOnTimeout]);
    if (isWritten) return;

    // The write cannot be cancelled, so the disk counts as hanging until the write ends.
    this.#isDiskHanging = true;
    void Promise.allSettled([write]).then(() => {
      this.#isDiskHanging = false;
    });
    throw createTimeoutError();
  }
}

function createTimeoutError(): Error {
  return Object.assign(
    new Error('A write to the archive timed out. Check the disk that holds the archive.'),
    { code: 'ETIMEDOUT' },
  );
}
