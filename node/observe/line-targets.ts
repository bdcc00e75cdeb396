/**
 * Where log lines go: standard output, or a file. Writing to a pipe or a terminal whose reader has stopped blocks the
 * writer, unless the descriptor was opened with O_NONBLOCK. So both are opened again through /proc/self/fd with that
 * flag. A full pipe then returns EAGAIN at once, and other processes that share the original descriptor are not
 * affected.
 *
 * Everything else (files, sockets, a pipe that may not be opened) is written by a thread of libuv's pool, one write at
 * a time, so that at most one of its threads can be blocked (ADR 27).
 */
import {
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  renameSync,
  write,
  writeSync,
} from 'node:fs';
import { dirname } from 'node:path';
import type { Writable } from 'node:stream';
import { isatty } from 'node:tty';

export type WriteTold = (error: NodeJS.ErrnoException | null, written: number) => void;

export interface LineTarget {
  readonly name: 'stdout' | 'file';
  /** writes return at once, whatever the reader does */
  readonly isPrompt: boolean;
  /** Opens what is at the path now. If that fails, it throws the system's error and keeps the open descriptor. */
  open(): void;
  /** @returns bytes written; throws the system's error (EAGAIN: the reader is not reading) */
  writeSync(bytes: Uint8Array): number;
  write(bytes: Uint8Array, told: WriteTold): void;
  close(): void;
}

const { O_APPEND, O_CREAT, O_NOCTTY, O_NONBLOCK, O_WRONLY } = constants;
const STDOUT = 1;

export function standardOutput(): LineTarget {
  if (process.platform === 'win32') return new StreamTarget(process.stdout);
  const own = openAnew(STDOUT);
  return new Descriptor(
    'stdout',
    { fd: own ?? STDOUT, isPrompt: own !== null, isOurs: own !== null, room: Infinity },
    null,
  );
}

/**
 * Appends to the file and creates its directory. The path may be a FIFO: with O_NONBLOCK, opening it does not wait for
 * a reader.
 *
 * @param bytesMax a file of this size is renamed to `<path>.old`, and a new one begins; 0: never
 */
export function logFile(path: string, bytesMax: number): LineTarget {
  return new Descriptor('file', null, () => {
    mkdirSync(dirname(path), { recursive: true });
    const room = bytesMax === 0 ? Infinity : rotate(path, bytesMax);
    // A new file is as private as the one before it.
    const { mode } = lstatSync(`${path}.old`, { throwIfNoEntry: false }) ?? { mode: 0o666 };
    const fd = openSync(path, O_WRONLY | O_APPEND | O_CREAT | O_NOCTTY | O_NONBLOCK, mode & 0o666);
    return { fd, isPrompt: canStall(fd), isOurs: true, room };
  });
}

/** Renames the file if it is full. Links, pipes and devices stay. @returns bytes until the next check */
function rotate(path: string, bytesMax: number): number {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return bytesMax;
  if (!found.isFile()) return Infinity;
  if (found.size < bytesMax) return bytesMax - found.size;
  try {
    renameSync(path, `${path}.old`);
  } catch {
    // The file is a mount point, or its directory is read-only. A large log is better than none.
  }
  return bytesMax;
}

interface Opened {
  readonly fd: number;
  readonly isPrompt: boolean;
  readonly isOurs: boolean;
  /** bytes that may be written until it is opened again */
  room: number;
}

class Descriptor implements LineTarget {
  readonly name: LineTarget['name'];
  #opened: Opened | null;
  readonly #open: (() => Opened) | null;

  /** @param open null: the target cannot be opened again */
  constructor(name: LineTarget['name'], opened: Opened | null, open: (() => Opened) | null) {
    this.name = name;
    this.#opened = opened;
    this.#open = open;
  }

  get isPrompt(): boolean {
    return this.#opened?.isPrompt ?? false;
  }

  open(): void {
    if (this.#open === null) return;
    const opened = this.#open();
    this.close();
    this.#opened = opened;
  }

  writeSync(bytes: Uint8Array): number {
    return writeSync(this.#descriptorFor(bytes), bytes);
  }

  write(bytes: Uint8Array, told: WriteTold): void {
    write(this.#descriptorFor(bytes), bytes, told);
  }

  close(): void {
    if (this.#opened?.isOurs === true) closeSync(this.#opened.fd);
    this.#opened = null;
  }

  #descriptorFor(bytes: Uint8Array): number {
    if (this.#opened === null || this.#opened.room <= 0) this.open();
    if (this.#opened === null) throw Object.assign(new Error('closed'), { code: 'EBADF' });
    this.#opened.room -= bytes.length;
    return this.#opened.fd;
  }
}

/** On Windows, a console must be written through Node's stream, which never blocks there. */
class StreamTarget implements LineTarget {
  readonly name = 'stdout';
  readonly isPrompt = false;
  readonly #stream: Writable;

  constructor(stream: Writable) {
    this.#stream = stream;
    // The callback of each write receives its error.
    stream.on('error', () => undefined);
  }

  open(): void {}

  writeSync(bytes: Uint8Array): number {
    this.#stream.write(bytes);
    return bytes.length;
  }

  write(bytes: Uint8Array, told: WriteTold): void {
    this.#stream.write(bytes, (error) => told(error ?? null, bytes.length));
  }

  close(): void {}
}

/** @returns a separate descriptor that never blocks; null when this one cannot block, or cannot be opened again */
function openAnew(fd: number): number | null {
  try {
    if (!canStall(fd)) return null;
    return openSync(`/proc/self/fd/${fd}`, O_WRONLY | O_NOCTTY | O_NONBLOCK);
  } catch {
    // There is no /proc, the pipe belongs to another user, or it has no reader. A thread of the pool writes instead.
    return null;
  }
}

function canStall(fd: number): boolean {
  return fstatSync(fd).isFIFO() || isatty(fd);
}
