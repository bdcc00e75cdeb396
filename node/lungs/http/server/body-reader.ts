/** Reads a request body in pieces, only as fast as the caller asks for them. */
import type { IncomingMessage } from 'node:http';

/** Its methods never reject. */
export class BodyReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = Buffer.alloc(0);

  constructor(request: IncomingMessage) {
    this.#chunks = (request as AsyncIterable<Uint8Array>)[Symbol.asyncIterator]();
  }

  /** @returns `size` bytes; fewer at the end of the request, or when the client has disconnected */
  async read(size: number): Promise<Uint8Array> {
    const chunks = [this.#rest];
    let length = this.#rest.length;
    while (length < size) {
      const chunk = await this.#next();
      if (chunk === null) break;
      chunks.push(chunk);
      length += chunk.length;
    }
    const all = chunks.length === 1 ? this.#rest : Buffer.concat(chunks);
    this.#rest = all.subarray(size);
    return all.subarray(0, size);
  }

  /**
   * Reads and discards the rest, because a client that is still sending would not read an answer.
   *
   * @returns false when there is more than `max`
   */
  async skip(max: number): Promise<boolean> {
    let left = max - this.#rest.length;
    for (;;) {
      if (left < 0) return false;
      const chunk = await this.#next();
      if (chunk === null) return true;
      left -= chunk.length;
    }
  }

  async #next(): Promise<Uint8Array | null> {
    try {
      const { done, value } = await this.#chunks.next();
      return done === true ? null : value;
    } catch {
      return null;
    }
  }
}
