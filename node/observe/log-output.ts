/**
 * Provides the streams to which the node's logger (logger.ts) writes: standard output, and a log file that is rotated
 * by size.
 *
 * The Console and File transports of the winston logging library do not suit a server that must keep running. They
 * buffer without limit when the reader is slow, and they block on a suspended terminal. After one failed write, the
 * File transport stalls the whole logger.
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
import { getErrorCode } from '../errors.ts';

/**
 * The reasons why a log line can be lost: the reader is too `slow`, the disk is `full`, the reader is `gone`, or
 * writing `failed` for another reason.
 */
export const DROP_REASONS = ['slow', 'full', 'gone', 'failed'] as const;
export type DropReason = (typeof DROP_REASONS)[number];

/** A place to which log lines are written. */
export interface LogDestination {
  readonly name: 'stdout' | 'file';
  /** Opens the stream. It is called for the first line, and again after a failure. It may throw a system error. */
  open(): Writable;
  /**
   * Passes text to the operating system without relying on the event loop, for a process that is about to exit. It must
   * not wait for a reader, and it may throw.
   */
  writeAtExit(text: string): void;
}

export interface LogOutputDependencies {
  readonly destination: LogDestination;
  /** Called whenever lines are lost. */
  readonly onLinesDropped: (reason: DropReason, lineCount: number) => void;
  /** Called once when lines begin to be lost, with the system's error code. */
  readonly onFailure: (reason: DropReason, code: string) => void;
  /** Formats the log line that reports how many lines were lost, including its line break. */
  readonly formatDropNotice: (lineCount: number) => string;
}

/**
 * The limit for the total length of the queued lines, in UTF-16 code units. It allows about 8,000 lines, which is hours
 * of logging at level `info`, and takes little memory even in the smallest container.
 */
const MAX_QUEUED_LENGTH = 1_048_576;

/** The pause after a failed write. */
const RETRY_DELAY_MS = 1_000;

/**
 * A stream of log lines that never blocks, fails or grows without limit. It drops lines while its queue is full, and
 * for one second after a failed write. When the destination works again, an extra line reports how many lines were
 * lost.
 */
export class LogOutput extends Writable {
  readonly #dependencies: LogOutputDependencies;
  /** The stream is null until the first write, and after a failed write. */
  #stream: Writable | null = null;
  #queue: string[] = [];
  #queuedLength = 0;
  /** The running loop that empties the queue, or null while nothing is being written. */
  #writeLoop: Promise<void> | null = null;
  /** The current pause after a failed write, or null if there is none. */
  #pause: { readonly reason: DropReason; readonly timer: NodeJS.Timeout } | null = null;
  /** The number of lost lines that have not been reported in the log yet. */
  #unreportedDropCount = 0;
  #failure: string | null = null;
  /** Whether the destination may end in an incomplete line, because a full disk took only part of a write. */
  #mayEndInPartialLine = false;

  constructor(dependencies: LogOutputDependencies) {
    super({ decodeStrings: false });
    this.#dependencies = dependencies;
  }

  /** The reason why lines are currently being lost, such as `file (ENOSPC)`, or null if no lines are being lost. */
  get failure(): string | null {
    return this.#failure;
  }

  override _write(line: string, _encoding: BufferEncoding, callback: () => void): void {
    if (this.#pause !== null) {
      this.#recordDroppedLines(1, this.#pause.reason);
    } else if (this.#queuedLength + line.length > MAX_QUEUED_LENGTH) {
      // No system call has failed, but a full queue is reported with the system's code for "try again later".
      this.#recordDroppedLines(1, 'slow', 'EAGAIN');
    } else {
      this.#queue.push(line);
      this.#queuedLength += line.length;
      this.#startWriteLoop();
    }
    callback();
  }

  /** Passes the queued lines to the operating system immediately, for a process that is about to exit. */
  flush(): void {
    if (this.#queue.length === 0) return;

    try {
      const text = this.#drainQueue().join('');
      this.#dependencies.destination.writeAtExit(text);
    } catch {
      // The process is exiting, so the failure cannot be reported.
    }
  }

  /** Resolves when the operating system has accepted or refused every line, or after `timeoutMs` at the latest. */
  async close(timeoutMs: number): Promise<void> {
    const timeoutController = new AbortController();
    await Promise.race([this.#writeLoop, sleep(timeoutMs, null, { signal: timeoutController.signal })]);
    timeoutController.abort();

    // A write may still be stalled. The stream is closed in the background once that write has ended.
    void Promise.resolve(this.#writeLoop).then(() => {
      clearTimeout(this.#pause?.timer);
      this.#stream?.end();
    });
  }

  #startWriteLoop(): void {
    this.#writeLoop ??= this.#runWriteLoop();
  }

  /** Writes until the queue is empty and all lost lines have been reported, or until a write fails. */
  async #runWriteLoop(): Promise<void> {
    do {
      const lines = this.#drainQueue();
      const dropCount = this.#unreportedDropCount;
      const dropNotice = dropCount === 0 ? '' : this.#dependencies.formatDropNotice(dropCount);
      const leadingBreak = this.#mayEndInPartialLine ? '\n' : '';

      const error = await this.#tryWrite(leadingBreak + lines.join('') + dropNotice);
      if (error !== null) {
        this.#handleWriteFailure(error, lines.length);
        break;
      }

      this.#mayEndInPartialLine = false;
      // More lines may have been lost during the write, so the count is not simply reset.
      this.#unreportedDropCount -= dropCount;
      if (this.#unreportedDropCount === 0) this.#failure = null;
    } while (this.#queue.length > 0 || this.#unreportedDropCount > 0);

    // The loop has awaited at least once, so this runs after `#startWriteLoop` has stored the loop's promise.
    this.#writeLoop = null;
  }

  /** Writes text to the destination. Resolves with the error if the write fails, and with null if it succeeds. */
  async #tryWrite(text: string): Promise<unknown> {
    try {
      const stream = this.#getOrOpenStream();
      return await new Promise((resolve) => stream.write(text, (error) => resolve(error ?? null)));
    } catch (error) {
      return error;
    }
  }

  #getOrOpenStream(): Writable {
    if (this.#stream !== null) return this.#stream;

    const stream = this.#dependencies.destination.open();
    // An error event without a listener would crash the process. The callback of the failed write handles the error.
    stream.on('error', () => undefined);
    this.#stream = stream;
    return stream;
  }

  /** Drops the lines of the failed write and all queued lines, and pauses before the next attempt. */
  #handleWriteFailure(error: unknown, failedLineCount: number): void {
    const code = getErrorCode(error);
    const reason = toDropReason(code);
    this.#stream = null;
    if (reason === 'full') this.#mayEndInPartialLine = true;

    const retry = (): void => {
      this.#pause = null;
      this.#startWriteLoop();
    };
    this.#pause = { reason, timer: setTimeout(retry, RETRY_DELAY_MS).unref() };

    const queuedLines = this.#drainQueue();
    this.#recordDroppedLines(failedLineCount + queuedLines.length, reason, code);
  }

  /**
   * Counts lost lines, and reports the failure if it is new.
   *
   * @param code the system's error code. It is omitted for lines that are dropped during a pause, because the failure
   *   that caused the pause has already been reported.
   */
  #recordDroppedLines(lineCount: number, reason: DropReason, code?: string): void {
    this.#unreportedDropCount += lineCount;
    this.#dependencies.onLinesDropped(reason, lineCount);
    if (this.#failure !== null || code === undefined) return;

    this.#failure = `${this.#dependencies.destination.name} (${code})`;
    this.#dependencies.onFailure(reason, code);
  }

  /** Empties the queue, and returns its lines. */
  #drainQueue(): readonly string[] {
    this.#queuedLength = 0;
    return this.#queue.splice(0);
  }
}

function toDropReason(code: string): DropReason {
  if (['ENOSPC', 'EDQUOT', 'EFBIG'].includes(code)) return 'full';
  if (['EPIPE', 'EIO', 'ENXIO', 'ECONNRESET', 'ENOTCONN'].includes(code)) return 'gone';
  return 'failed';
}

const STDOUT_FD = 1;
const ignoreError = (): void => undefined;

/**
 * Creates the destination for standard output.
 *
 * `process.stdout` never blocks on a pipe or a socket, but it does block on a terminal or a file. Terminals and files
 * are therefore written with `writeFile`, which runs in Node's thread pool. Windows is the exception, because its
 * console must be written through `process.stdout`.
 */
export function createStdoutDestination(): LogDestination {
  const stats = process.platform === 'win32' ? null : fstatSync(STDOUT_FD);
  const usesProcessStdout = stats === null || stats.isFIFO() || stats.isSocket();

  // An error event without a listener would crash the process. All loggers in the process share one such listener.
  if (usesProcessStdout && !process.stdout.listeners('error').includes(ignoreError)) {
    process.stdout.on('error', ignoreError);
  }

  const write = (text: string | Buffer, callback: (error?: Error | null) => void): void => {
    if (usesProcessStdout) process.stdout.write(text, callback);
    else writeFile(STDOUT_FD, text, callback);
  };
  return {
    name: 'stdout',
    open: () => new Writable({ write: (bytes: Buffer, _encoding, callback) => write(bytes, callback) }),
    writeAtExit: (text) => write(text, ignoreError),
  };
}

/** The flags include O_NONBLOCK so that opening a named pipe does not wait for a reader. */
const APPEND_FLAGS =
  constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NOCTTY | constants.O_NONBLOCK;

/** The permission bits that allow everybody to read and write. */
const READ_WRITE_PERMISSIONS = 0o666;

/**
 * Creates a destination that appends to a file. The file's directory is created if necessary.
 *
 * @param maxBytes the size at which the file is renamed to `<path>.old` and a new file is started, or 0 to never
 *   rotate. Symbolic links, pipes and devices are never rotated.
 */
export function createFileDestination(path: string, maxBytes: number): LogDestination {
  let canRotate = maxBytes > 0;
  // Node accepts numeric flags here, but its type declarations allow only strings.
  const flags = APPEND_FLAGS as unknown as string;

  const open = (): Writable => {
    mkdirSync(dirname(path), { recursive: true });
    const stats = lstatSync(path, { throwIfNoEntry: false });
    const isSpecialFile = stats !== undefined && !stats.isFile();
    if (!canRotate || isSpecialFile) return createWriteStream(path, { flags });

    // A new file gets the permissions of the file that it replaces, so that a private log stays private.
    const mode = stats === undefined ? READ_WRITE_PERMISSIONS : stats.mode & READ_WRITE_PERMISSIONS;
    // rotating-file-stream passes null for the current file. It demands a distinct name for each index, although it
    // keeps only the file with the index 1.
    const getFileName = (index: number | null): string => path + '.old'.repeat(index ?? 0);
    const stream = createStream(getFileName, { rotate: 1, size: `${maxBytes}B`, mode });

    stream.on('error', (error: NodeJS.ErrnoException) => {
      // Renaming fails if the file is a mount point or its directory is read-only. Rotation is then switched off,
      // because a large log is better than no log.
      if (error.syscall === 'rename') canRotate = false;
    });
    return stream;
  };

  return { name: 'file', open, writeAtExit: (text) => appendFileSync(path, text, { flag: flags }) };
}
