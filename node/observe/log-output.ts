/**
 * The streams behind winston's transports: standard output, and a file that rotating-file-stream rotates.
 *
 * winston's own Console and File transports do not suit a node. They buffer without limit behind a
 * slow reader, and block on a stopped terminal. After one failed write, File stalls the whole logger.
 */
import {
  appendFileSync,
  constants,
  createWriteStream,
  fstatSync,
  lstatSync,
  mkdirSync,
  writeFile,
} from 'node:fs';
import { dirname } from 'node:path';
import { Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { createStream } from 'rotating-file-stream';
import { codeOf } from '../errors.ts';

/** Why a line was lost: the reader is `slow` or `gone`, the disk is `full`, or writing `failed` in another way. */
export const DROP_REASONS = ['slow', 'full', 'gone', 'failed'] as const;
export type DropReason = (typeof DROP_REASONS)[number];

/** Where log lines go. */
export interface Destination {
  readonly name: 'stdout' | 'file';
  /** Called for the first line, and again after a failure. It may throw the system's error. */
  open(): Writable;
  /** Hands text to the system without the event loop. It must not wait for a reader, and may throw. */
  writeAtExit(text: string): void;
}

export interface LogOutputModules {
  readonly destination: Destination;
  /** counts lost lines */
  readonly dropped: (reason: DropReason, lines: number) => void;
  /** called once when lines begin to be lost; `code` is the system's */
  readonly failed: (reason: DropReason, code: string) => void;
  /** the line, with its line break, that reports lost lines */
  readonly gapLine: (lines: number) => string;
}

/** In UTF-16 units; some 8,000 lines. That is hours of `info`, and little memory for the smallest container. */
const QUEUE_MAX = 1_048_576;
const RETRY_MS = 1_000;

/**
 * A stream of lines that never blocks, fails or grows without bound. It drops lines when its queue is full, and for a
 * second after a failed write. When the destination works again, one line says how many are missing.
 */
export class LogOutput extends Writable {
  readonly #modules: LogOutputModules;
  #stream: Writable | null = null;
  #queue: string[] = [];
  #queuedSize = 0;
  /** the loop that empties the queue; null: it is idle */
  #writing: Promise<void> | null = null;
  /** set during the pause after a failed write */
  #pause: { readonly reason: DropReason; readonly timer: NodeJS.Timeout } | null = null;
  /** lost lines that the destination has not been told about */
  #missing = 0;
  #failure: string | null = null;
  /** a full disk may have taken only a part of the last line */
  #mayBeCut = false;

  constructor(modules: LogOutputModules) {
    super({ decodeStrings: false });
    this.#modules = modules;
  }

  /** Why lines are being lost, such as `file (ENOSPC)`; null: they are not. */
  get failure(): string | null {
    return this.#failure;
  }

  override _write(line: string, _encoding: BufferEncoding, done: () => void): void {
    if (this.#pause !== null) this.#drop(1, this.#pause.reason);
    else if (this.#queuedSize + line.length > QUEUE_MAX) this.#drop(1, 'slow', 'EAGAIN');
    else {
      this.#queue.push(line);
      this.#queuedSize += line.length;
      this.#start();
    }
    done();
  }

  /** Hands the queued lines to the system, for a process that exits now. */
  flush(): void {
    try {
      if (this.#queue.length > 0) this.#modules.destination.writeAtExit(this.#drainQueue().join(''));
    } catch {
      // The process exits, so the failure cannot be reported.
    }
  }

  /** Resolves when the system has taken or refused every line, or after `budgetMs`. */
  async close(budgetMs: number): Promise<void> {
    const waiting = new AbortController();
    await Promise.race([this.#writing, sleep(budgetMs, null, waiting)]);
    waiting.abort();
    // If a write is stalled, the stream closes when it ends.
    void Promise.resolve(this.#writing).then(() => {
      clearTimeout(this.#pause?.timer);
      this.#stream?.end();
    });
  }

  #start(): void {
    this.#writing ??= this.#writeQueue();
  }

  async #writeQueue(): Promise<void> {
    do {
      const lines = this.#drainQueue();
      const missing = this.#missing;
      const gap = missing === 0 ? '' : this.#modules.gapLine(missing);
      const error = await this.#send((this.#mayBeCut ? '\n' : '') + lines.join('') + gap);
      if (error !== null) {
        this.#pauseAfter(error, lines.length);
        break;
      }
      this.#mayBeCut = false;
      this.#missing -= missing;
      if (this.#missing === 0) this.#failure = null;
    } while (this.#queue.length > 0 || this.#missing > 0);
    this.#writing = null;
  }

  /** @returns the error, or null */
  async #send(text: string): Promise<unknown> {
    try {
      // The callback of each write gets the error too.
      const stream = (this.#stream ??= this.#modules.destination.open().on('error', () => undefined));
      return await new Promise((resolve) => stream.write(text, (error) => resolve(error ?? null)));
    } catch (error) {
      return error;
    }
  }

  #pauseAfter(error: unknown, lines: number): void {
    const code = codeOf(error);
    const reason = reasonOf(code);
    const retry = (): void => {
      this.#pause = null;
      this.#start();
    };
    this.#stream = null;
    this.#mayBeCut ||= reason === 'full';
    this.#pause = { reason, timer: setTimeout(retry, RETRY_MS).unref() };
    this.#drop(lines + this.#drainQueue().length, reason, code);
  }

  #drop(lines: number, reason: DropReason, code?: string): void {
    this.#missing += lines;
    this.#modules.dropped(reason, lines);
    if (this.#failure !== null || code === undefined) return;
    this.#failure = `${this.#modules.destination.name} (${code})`;
    this.#modules.failed(reason, code);
  }

  #drainQueue(): readonly string[] {
    this.#queuedSize = 0;
    return this.#queue.splice(0);
  }
}

function reasonOf(code: string): DropReason {
  if (['ENOSPC', 'EDQUOT', 'EFBIG'].includes(code)) return 'full';
  return ['EPIPE', 'EIO', 'ENXIO', 'ECONNRESET', 'ENOTCONN'].includes(code) ? 'gone' : 'failed';
}

const STDOUT = 1;
const ignore = (): void => undefined;

/**
 * `process.stdout` never blocks on a pipe or a socket, but it does on a terminal or a file. A thread of Node's pool
 * writes to those. On Windows, a console must be written through `process.stdout`.
 */
export function standardOutput(): Destination {
  const stats = process.platform === 'win32' ? null : fstatSync(STDOUT);
  const isStream = stats === null || stats.isFIFO() || stats.isSocket();
  if (isStream && !process.stdout.listeners('error').includes(ignore)) process.stdout.on('error', ignore);
  const write = (text: string | Buffer, done: (error?: Error | null) => void): void => {
    if (isStream) process.stdout.write(text, done);
    else writeFile(STDOUT, text, done);
  };
  return {
    name: 'stdout',
    open: () => new Writable({ write: (bytes: Buffer, _encoding, done) => write(bytes, done) }),
    writeAtExit: (text) => write(text, ignore),
  };
}

/** With O_NONBLOCK, opening a FIFO does not wait for a reader. */
const APPEND =
  constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NOCTTY | constants.O_NONBLOCK;

/**
 * Appends to the file and creates its directory.
 *
 * @param bytesMax a file of this size is renamed to `<path>.old`, and a new one begins; 0: never. Links, pipes and
 *   devices are not rotated
 */
export function logFile(path: string, bytesMax: number): Destination {
  let mayRotate = bytesMax > 0;
  // Node takes numeric flags here, but its types allow only strings.
  const flags = APPEND as unknown as string;
  return {
    name: 'file',
    open: () => {
      mkdirSync(dirname(path), { recursive: true });
      const found = lstatSync(path, { throwIfNoEntry: false });
      if (!mayRotate || found?.isFile() === false) return createWriteStream(path, { flags });
      // A new file is as private as the one before it.
      const mode = (found?.mode ?? 0o666) & 0o666;
      const nameOf = (index: number | Date | null): string => (index ? `${path}.old` : path);
      const stream = createStream(nameOf, { rotate: 1, size: `${bytesMax}B`, mode });
      return stream.on('error', (error: NodeJS.ErrnoException) => {
        // The file is a mount point, or its directory is read-only. A large log is better than none.
        if (error.syscall === 'rename') mayRotate = false;
      });
    },
    writeAtExit: (text) => appendFileSync(path, text, { flag: flags }),
  };
}
