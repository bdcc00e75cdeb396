/**
 * Follows the log of a node's container while it is written, across restarts and replacements of the container. The
 * engine sends each line once, and the lab keeps a bounded excerpt (./log-excerpt.ts).
 */
/// <reference lib="esnext.temporal" />
import { addAbortSignal } from 'node:stream';
import type { Readable } from 'node:stream';
import { poll } from '../../core/util/poll.ts';
import { SerialQueue } from '../../core/util/serial-queue.ts';
import { decodeOutputFrames } from './engine.ts';
import type { Container } from './engine.ts';
import { LogExcerpt } from './log-excerpt.ts';

const LOG_OPTIONS = { stdout: true, stderr: true, timestamps: true } as const;
/** A new stream goes back by at most this many lines. Without a limit, the engine would parse its whole log file. */
const MAX_BACKLOG_LINES = 100_000;
/** How long a reader waits for the stream to deliver what the container has logged. It then gets what has arrived. */
const CATCH_UP_POLLING = { everyMs: 5, budgetMs: 10_000 };

/** The layout of a frame, which `decodeOutputFrames` describes. */
const FRAME_HEADER_BYTES = 8;
const FRAME_LENGTH_OFFSET = 4;
/** A terminal's longer lines are cut into pieces. Without a terminal, the engine does that itself. */
const MAX_TERMINAL_LINE_BYTES = 32 * 1024;
const TIMESTAMP = /^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)(?= )/;
const NANOSECONDS_PER_SECOND = 1_000_000_000n;

export class ContainerLog {
  readonly #getContainer: () => Pick<Container, 'logs'>;
  readonly #closeController = new AbortController();
  readonly #streamQueue = new SerialQueue();
  /** The stream that will begin when the current stream has ended, or null if none is requested. */
  #nextStream: Promise<void> | null = null;
  /** The latest timestamp among the messages that have arrived, in nanoseconds since the epoch. */
  #receivedUntilNs = 0n;
  readonly #takenPart = new LogExcerpt();
  #newPart = new LogExcerpt();

  /** @param getContainer Returns the node's current container. */
  constructor(getContainer: () => Pick<Container, 'logs'>) {
    this.#getContainer = getContainer;
  }

  /**
   * Requests a stream of the lines that have not arrived yet. A stream ends when the container exits, so call this
   * method after each start.
   *
   * @returns a promise that resolves when that stream has ended. It never rejects.
   */
  follow(): Promise<void> {
    this.#nextStream ??= this.#streamQueue.run(async () => {
      this.#nextStream = null;
      // The stream fails if the container is gone, or if its logging driver cannot be read.
      await this.#receiveStream().catch(() => undefined);
    });
    return this.#nextStream;
  }

  /** Waits until the lines that the container has logged so far have arrived. It never rejects. */
  async catchUp(): Promise<void> {
    const signal = AbortSignal.any([
      this.#closeController.signal,
      AbortSignal.timeout(CATCH_UP_POLLING.budgetMs),
    ]);
    if (signal.aborted) return;

    const lastFrame = await this.#getContainer()
      .logs({ ...LOG_OPTIONS, follow: false, tail: 1, abortSignal: signal })
      .catch(() => Buffer.alloc(0));
    const loggedUntilNs = parseTimestampNs(decodeOutputFrames(lastFrame));

    let hasStreamEnded = false;
    void this.follow().then(() => {
      hasStreamEnded = true;
    });
    const checkArrival = async (): Promise<true | null> =>
      hasStreamEnded || this.#receivedUntilNs >= loggedUntilNs ? true : null;
    await poll(checkArrival, CATCH_UP_POLLING);
  }

  /** Returns the excerpt of the whole log. */
  async read(): Promise<string> {
    await this.catchUp();
    return [...this.#takenPart.listMessages(), ...this.#newPart.listMessages()].join('');
  }

  /** Returns the excerpt of what was logged since the previous call. */
  async takeNewPart(): Promise<string> {
    await this.catchUp();
    const messages = this.#newPart.listMessages();
    this.#newPart = new LogExcerpt();

    for (const message of messages) this.#takenPart.add(message);
    return messages.join('');
  }

  /** Ends the stream. The lines that have arrived can still be read. */
  close(): void {
    this.#closeController.abort();
  }

  async #receiveStream(): Promise<void> {
    const { signal } = this.#closeController;
    signal.throwIfAborted();

    const stream: unknown = await this.#getContainer().logs({
      ...LOG_OPTIONS,
      follow: true,
      tail: MAX_BACKLOG_LINES,
      since: formatUnixTime(this.#receivedUntilNs + 1n),
    });

    for await (const messages of splitMessages(addAbortSignal(signal, stream as Readable))) {
      for (const message of messages) this.#newPart.add(message);

      // The standard output and the standard error get their timestamps separately, so their order may differ.
      for (const timeNs of messages.slice(-2).map(parseTimestampNs)) {
        if (timeNs > this.#receivedUntilNs) this.#receivedUntilNs = timeNs;
      }
    }
  }
}

/** Yields the complete messages in each chunk of a log. A message is a line, or a piece of a very long line. */
async function* splitMessages(chunks: AsyncIterable<Buffer>): AsyncGenerator<readonly string[]> {
  let pendingBytes = Buffer.alloc(0);
  let hasFrames: boolean | undefined;

  for await (const chunk of chunks) {
    pendingBytes = Buffer.concat([pendingBytes, chunk]);
    // A frame begins with the number of its stream. A container with a terminal sends no frames, but plain text.
    hasFrames ??= (pendingBytes[0] ?? 0) <= 2;

    const messages: string[] = [];
    let start = 0;
    for (;;) {
      const end = hasFrames ? findFrameEnd(pendingBytes, start) : findLineEnd(pendingBytes, start);
      if (end > pendingBytes.length) break;

      messages.push(pendingBytes.toString('utf8', hasFrames ? start + FRAME_HEADER_BYTES : start, end));
      start = end;
    }
    pendingBytes = pendingBytes.subarray(start);
    yield messages;
  }

  if (hasFrames === false && pendingBytes.length > 0) yield [pendingBytes.toString()];
}

/** The result lies beyond the bytes if the frame is incomplete. */
function findFrameEnd(bytes: Buffer, start: number): number {
  const textStart = start + FRAME_HEADER_BYTES;
  return textStart > bytes.length ? textStart : textStart + bytes.readUInt32BE(start + FRAME_LENGTH_OFFSET);
}

/** The result lies beyond the bytes if the line is incomplete. */
function findLineEnd(bytes: Buffer, start: number): number {
  const lineBreakIndex = bytes.indexOf('\n', start);
  return Math.min(lineBreakIndex === -1 ? Infinity : lineBreakIndex + 1, start + MAX_TERMINAL_LINE_BYTES);
}

/** Returns 0 for a message without a timestamp. */
function parseTimestampNs(message: string): bigint {
  const timestamp = TIMESTAMP.exec(message)?.[0];
  return timestamp === undefined ? 0n : Temporal.Instant.from(timestamp).epochNanoseconds;
}

/** Formats a time as seconds with nine decimal places, which is how the engine takes it. */
function formatUnixTime(timeNs: bigint): string {
  const fraction = String(timeNs % NANOSECONDS_PER_SECOND).padStart(9, '0');
  return `${timeNs / NANOSECONDS_PER_SECOND}.${fraction}`;
}
