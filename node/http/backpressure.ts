/**
 * Limits the memory of clients' writes that are not answered yet (ADR 76). A write passes two stages:
 *
 *   receiving   its body arrives. Without room the node stops reading, and TCP slows the client down
 *   writing     it is parsed, stored and acknowledged. That takes many times the size of the body
 *
 * A slow client holds room only in the first stage, and loses it if others wait. Small writes skip that stage and have
 * their own room in the second, so they never wait behind a bulk load. A write that gets no room, or loses it, is
 * answered with 503 and has no effect.
 */
import type { IncomingMessage } from 'node:http';
import { HttpProblem } from '../errors.ts';
import { REQUEST_BYTES } from '../ports.ts';
import { parseJsonBody, readJsonBytes } from './body.ts';
import type { ExactJson } from './json.ts';
import { watchPace } from './pace.ts';
import { Semaphore, type SemaphoreOptions } from './semaphore.ts';

/** Weights are bytes of memory. */
export type BackpressureOptions = Readonly<
  Record<'receiving' | 'largeWrites' | 'smallWrites', SemaphoreOptions>
>;

const MIB = 1_048_576;

/** Chosen for a container of 512 MB. Raising a weight gains little, because one thread does all the work. */
export const BACKPRESSURE_DEFAULTS: BackpressureOptions = {
  // Node has already read up to 128 KiB of each waiting body.
  receiving: { weightMax: 32 * MIB, waitingMax: 256, waitMsMax: 10_000 },
  largeWrites: { weightMax: 48 * MIB, waitingMax: 4_096, waitMsMax: 10_000 },
  // All connections together fit. More pile up only if clients hang up on a stalled disk and try again.
  smallWrites: { weightMax: 64 * MIB, waitingMax: 0, waitMsMax: 0 },
};

/** Estimates of what a write takes for each entry, and for each byte of its body. */
const ENTRY_BYTES = 3_072;
const BODY_COPIES = 8;
const SHORTEST_ENTRY = '{"key":"k","value":0},';
/** A write is small up to this estimate: a PUT of about 1 KiB. */
const SMALL_BYTES_MAX = 16_384;

export class Backpressure {
  readonly #bodyBytesMax: number;
  readonly #receiving: Semaphore;
  readonly #large: Semaphore;
  readonly #small: Semaphore;

  constructor(bodyBytesMax: number, { receiving, largeWrites, smallWrites }: BackpressureOptions) {
    this.#bodyBytesMax = bodyBytesMax;
    this.#receiving = new Semaphore(receiving);
    this.#large = new Semaphore(largeWrites);
    this.#small = new Semaphore(smallWrites);
  }

  /**
   * Reads the body, and calls `write` when there is room. Rejects with HttpProblem, or as `write` does.
   *
   * @param entriesMax the most entries that the body may have
   * @param write should not keep `json` while it waits: that can take thirty times the size of the body
   */
  async withBody(
    request: IncomingMessage,
    entriesMax: number,
    write: (json: ExactJson) => Promise<void>,
  ): Promise<void> {
    let receivingBytes = 0;
    let stopWatching: (() => void) | undefined;
    try {
      const body = await readJsonBytes(request, this.#bodyBytesMax, async (bytes, upload) => {
        if (!(await this.#receiving.acquire(bytes))) throw tooManyWrites();
        receivingBytes = bytes;
        stopWatching = watchPace(upload, bytes, this.#receiving);
      });
      stopWatching?.();
      const entries = Math.min(entriesMax, Math.ceil(body.length / SHORTEST_ENTRY.length));
      await this.#writing(ENTRY_BYTES * entries + BODY_COPIES * body.length, () =>
        write(parseJsonBody(body)),
      );
    } finally {
      stopWatching?.();
      this.#receiving.release(receivingBytes);
    }
  }

  /** The same for deletes that no body lists. */
  withoutBody(entries: number, write: () => Promise<void>): Promise<void> {
    return this.#writing(ENTRY_BYTES * entries, write);
  }

  async #writing(contentBytes: number, write: () => Promise<void>): Promise<void> {
    const bytes = REQUEST_BYTES + contentBytes;
    const room = bytes <= SMALL_BYTES_MAX ? this.#small : this.#large;
    const acquired = room.acquire(bytes);
    if (acquired !== true && !(await acquired)) throw tooManyWrites();
    try {
      await write();
    } finally {
      room.release(bytes);
    }
  }
}

function tooManyWrites(): HttpProblem {
  return new HttpProblem(
    'unavailable',
    'Too many writes are under way. Nothing was written; send it again.',
    {
      headers: { 'Retry-After': '1' },
    },
  );
}
