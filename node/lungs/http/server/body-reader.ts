/**
 * Reads the body of an HTTP request in pieces of a chosen size, and only as fast as the caller consumes them. The
 * middleware in noise-middleware.ts can thereby authenticate a request before it accepts a large body.
 */
import type { IncomingMessage } from 'node:http';

/** Reads one request body. Its methods never reject, because a connection error counts as the end of the body. */
export class BodyReader {
  readonly #chunkIterator: AsyncIterator<Uint8Array>;
  /** The bytes that have been taken from the request, but have not been returned to the caller yet. */
  #bufferedBytes: Uint8Array = Buffer.alloc(0);

  constructor(request: IncomingMessage) {
    const bodyStream = request as AsyncIterable<Uint8Array>;
    this.#chunkIterator = bodyStream[Symbol.asyncIterator]();
  }

  /** Reads the next `byteCount` bytes. The result is shorter if the body ends or the client disconnects first. */
  async read(byteCount: number): Promise<Uint8Array> {
    const chunks = [this.#bufferedBytes];
    let availableCount = this.#bufferedBytes.length;
    while (availableCount < byteCount) {
      const chunk = await this.#readNextChunk();
      if (chunk === null) break;
      chunks.push(chunk);
      availableCount += chunk.length;
    }

    // If no chunk was added, the buffered bytes are used without a copy.
    const availableBytes = chunks.length === 1 ? this.#bufferedBytes : Buffer.concat(chunks);
    this.#bufferedBytes = availableBytes.subarray(byteCount);
    return availableBytes.subarray(0, byteCount);
  }

  /**
   * Reads and discards the rest of the body. This is necessary before a request is refused, because a client that is
   * still sending does not read the response.
   *
   * @returns True if the body has ended, and false if reading stopped because more than `maxBytes` were left.
   */
  async discardRest(maxBytes: number): Promise<boolean> {
    let discardedBytes = this.#bufferedBytes.length;
    while (discardedBytes <= maxBytes) {
      const chunk = await this.#readNextChunk();
      if (chunk === null) return true;
      discardedBytes += chunk.length;
    }
    return false;
  }

  /** Returns the next chunk of the body, or null if the body has ended or the connection has failed. */
  async #readNextChunk(): Promise<Uint8Array | null> {
    try {
      const { done, value } = await this.#chunkIterator.next();
      return done === true ? null : value;
    } catch {
      return null;
    }
  }
}
