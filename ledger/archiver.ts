/**
 * Keeps every closed segment of a site's chain safe before its entries leave the lattice. A segment goes to the archive
 * directory. While that fails, the segment's file waits in the backlog, and the archiver raises an alarm.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { createArchiveFile, getArchiveFileName, type ArchiveFile } from './archive.ts';
import type { Backlog } from './backlog.ts';
import type { Kept } from './core/book.ts';

export interface ArchiverModules {
  /** Resolves when the file is durable in the archive, and otherwise throws the error of the file system. */
  readonly writeFile: (file: ArchiveFile) => Promise<void>;
  readonly backlog: Pick<Backlog, 'add' | 'readFiles' | 'remove'>;
  readonly logger: Record<'error' | 'info', (message: string, fields?: object) => unknown>;
}

export interface ArchiverOptions {
  readonly site: string;
  /**
   * A disk that takes longer than this to write a file counts as failing. The default of 10 s is a guess. A higher
   * value delays the alarm and the checkpoint.
   */
  readonly writeTimeoutMs?: number;
}

interface StoredSegment {
  readonly entries: readonly Kept[];
  readonly location: 'disk' | 'backlog';
}

export class Archiver {
  readonly #modules: ArchiverModules;
  readonly #options: ArchiverOptions;
  /** The segments that the site still remembers, by the name of their file. */
  readonly #segments = new Map<string, StoredSegment>();
  /** The last write that failed. Repeating that write shows whether the disk works again. */
  #failure: { readonly file: ArchiveFile; readonly code: string } | null = null;
  /** A write has timed out and not ended yet. Further writes would only block the other threads of Node's pool. */
  #isDiskHanging = false;

  constructor(modules: ArchiverModules, options: ArchiverOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  /** A sentence for the operator from the first failed write until the archive has caught up, and otherwise null. */
  get alarm(): string | null {
    if (this.#failure === null) return null;
    return (
      `The archive cannot be written (${this.#failure.code}). Payments go on, and older entries wait on the nodes. ` +
      'Repair the disk or make room before the nodes fill up.'
    );
  }

  /**
   * Resolves when these segments, and those that the site has forgotten since the last call, are on disk or in the
   * backlog. Calls must not overlap.
   *
   * @param segments All closed segments that the site remembers.
   * @param copies The number of nodes that must have a file of the backlog.
   * @throws LatticeError if both the disk and the lattice fail
   */
  async store(segments: readonly (readonly Kept[])[], copies: number): Promise<void> {
    const remembered = new Map(segments.map((one) => [getArchiveFileName(this.#options.site, one), one]));

    for (const [name, { entries, location }] of this.#segments) {
      if (remembered.has(name)) continue;
      // The entries are about to leave the lattice, and their file may have been damaged since it was written.
      if (location === 'disk') await this.#storeSegment(entries, copies);
      this.#segments.delete(name);
    }

    for (const [name, entries] of remembered) {
      if (this.#segments.has(name)) continue;
      this.#segments.set(name, { entries, location: await this.#storeSegment(entries, copies) });
    }
  }

  /** Moves the backlog to the disk, whichever process has left it, and then ends the alarm. @throws LatticeError */
  async catchUp(): Promise<void> {
    const { backlog, logger } = this.#modules;
    const failure = this.#failure;
    if (failure !== null && !(await this.#tryWrite(failure.file))) return;

    for await (const file of backlog.readFiles()) {
      if (!(await this.#tryWrite(file))) return;
      await backlog.remove(file);
    }

    if (failure === null || this.#failure !== failure) return;
    this.#failure = null;
    logger.info('the archive has caught up');
  }

  async #storeSegment(entries: readonly Kept[], copies: number): Promise<StoredSegment['location']> {
    const file = await createArchiveFile(this.#options.site, entries);
    if (await this.#tryWrite(file)) return 'disk';

    await this.#modules.backlog.add(file, copies);
    return 'backlog';
  }

  /** @returns whether the file is on disk */
  async #tryWrite(file: ArchiveFile): Promise<boolean> {
    try {
      await this.#writeInTime(file);
      return true;
    } catch (error) {
      const code = String(Reflect.get(Object(error), 'code'));
      if (this.#failure?.code !== code)
        this.#modules.logger.error('the archive cannot be written', { error: String(error) });
      this.#failure = { file, code };
      return false;
    }
  }

  async #writeInTime(file: ArchiveFile): Promise<void> {
    if (!this.#isDiskHanging) {
      const { writeTimeoutMs = 10_000 } = this.#options;
      const write = this.#modules.writeFile(file);
      const isWritten = await Promise.race([
        write.then(() => true),
        pause(writeTimeoutMs, false, { ref: false }),
      ]);
      if (isWritten) return;

      this.#isDiskHanging = true;
      void Promise.allSettled([write]).then(() => (this.#isDiskHanging = false));
    }
    throw Object.assign(new Error('The disk does not respond.'), { code: 'ETIMEDOUT' });
  }
}
