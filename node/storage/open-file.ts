/**
 * Holds a file open in order to detect that the file was deleted or replaced while the node is running.
 *
 * A deleted file still accepts every write, but the data is lost when the process ends. lmdb-writer.ts therefore checks
 * for deletion before it reports anything as durable, which costs a microsecond. A file that was moved keeps its data
 * under another path, and state-watch.ts detects that case.
 */
import { closeSync, fstatSync, openSync } from 'node:fs';
import { StorageFailedError } from '../errors.ts';

/** Creates the error for a file of the state directory that was deleted, moved or replaced. */
export function createFileGoneError(detail: string, options?: ErrorOptions): StorageFailedError {
  return new StorageFailedError({ code: 'GONE', detail }, options);
}

/** A read-only handle of the file that was at `path` when the object was created. After `close`, all checks pass. */
export class OpenFile {
  readonly path: string;
  /** The file descriptor, or null after `close`. */
  #descriptor: number | null;

  /** @throws the operating system's error if the file cannot be opened */
  constructor(path: string) {
    this.path = path;
    this.#descriptor = openSync(path, 'r');
  }

  /** Throws a `StorageFailedError` if the file has been deleted. */
  assertNotDeleted(): void {
    if (this.#descriptor === null) return;

    const linkCount = fstatSync(this.#descriptor).nlink;
    if (linkCount === 0) throw createFileGoneError(`${this.path} was removed while the node was running`);
  }

  /** Returns whether the result of a `stat` call has the same device and inode as the open file. */
  isSameFile(otherStats: { readonly dev: number; readonly ino: number }): boolean {
    if (this.#descriptor === null) return true;

    const stats = fstatSync(this.#descriptor);
    return stats.dev === otherStats.dev && stats.ino === otherStats.ino;
  }

  /** Closes the file. Further calls do nothing. */
  close(): void {
    if (this.#descriptor !== null) closeSync(this.#descriptor);
    this.#descriptor = null;
  }
}
