/**
 * Limits the memory of answers that the kernel has not taken yet, because their clients read slowly or not at all.
 * Above the limit, the clients that have been slow for the longest time are disconnected (ADR 77).
 */
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { cutOff } from './receipts.ts';

/** Twice what listings may hold (pages.ts). Node keeps an answer as text and as bytes, so the memory is larger. */
const BYTES_MAX = 32 * 1_048_576;
/** Leaves room for many answers in the next turn. */
const BYTES_AFTER_CUT = 0.75 * BYTES_MAX;
/** Smaller answers are not counted. All connections together then hold 16 MiB. */
const COUNTED_BYTES_MIN = 4_096;

export class UnsentAnswers {
  /** bytes by connection, oldest first */
  readonly #slow = new Map<Socket, number>();
  #slowBytes = 0;
  /** also counts connections that are cut off, but not closed yet */
  #heldBytes = 0;

  /** Whether to build no more large answers in this turn. Node frees closed connections only at its end. */
  get isFull(): boolean {
    return this.#heldBytes > BYTES_MAX;
  }

  /** Call it before the answer is sent. */
  watch(response: ServerResponse): void {
    response.on('prefinish', () => this.#count(response));
  }

  #count(response: ServerResponse): void {
    const { socket } = response;
    if (socket === null || socket.destroyed) return;
    const bytes = socket.writableLength;
    if (bytes < COUNTED_BYTES_MIN || this.#slow.has(socket)) return;
    this.#slow.set(socket, bytes);
    this.#slowBytes += bytes;
    this.#heldBytes += bytes;
    const release = (): void => {
      response.off('finish', release).off('close', release);
      this.#forget(socket);
      this.#heldBytes -= bytes;
    };
    // Node's own listener of `finish` starts the next answer on this connection.
    response.prependListener('finish', release).on('close', release);
    if (this.#slowBytes > BYTES_MAX) this.#cutOffOldest();
  }

  #cutOffOldest(): void {
    for (const socket of this.#slow.keys()) {
      if (this.#slowBytes <= BYTES_AFTER_CUT) return;
      this.#forget(socket);
      cutOff(socket);
    }
  }

  #forget(socket: Socket): void {
    this.#slowBytes -= this.#slow.get(socket) ?? 0;
    this.#slow.delete(socket);
  }
}
