/**
 * An open file that knows whether it was removed. A removed file accepts every write and loses it. The check costs a
 * microsecond, so writers make it before they report anything as durable. A file that was moved keeps its writes at
 * another path: state-watch.ts notices that.
 */
import { closeSync, fstatSync, openSync } from 'node:fs';
import { StorageFailedError } from '../errors.ts';

export function goneError(detail: string, options?: ErrorOptions): StorageFailedError {
  return new StorageFailedError({ code: 'GONE', detail }, options);
}

/** Holds the file that has this path now. */
export class OpenFile {
  readonly path: string;
  #descriptor: number | null;

  /** @throws the system's error */
  constructor(path: string) {
    this.path = path;
    this.#descriptor = openSync(path, 'r');
  }

  /** @throws StorageFailedError when the file was removed */
  assertLinked(): void {
    if (this.#descriptor !== null && fstatSync(this.#descriptor).nlink === 0)
      throw goneError(`${this.path} was removed while the node was running`);
  }

  /** Whether this is the file that was opened. */
  is({ dev, ino }: { readonly dev: number; readonly ino: number }): boolean {
    if (this.#descriptor === null) return true;
    const own = fstatSync(this.#descriptor);
    return own.dev === dev && own.ino === ino;
  }

  /** Idempotent. */
  close(): void {
    if (this.#descriptor !== null) closeSync(this.#descriptor);
    this.#descriptor = null;
  }
}
