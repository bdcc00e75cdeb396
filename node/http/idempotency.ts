/**
 * `Idempotency-Key`: a client that lost an answer can repeat the write. The node then sends the first answer again
 * instead of writing twice, or refusing the repetition because of the first write (If-Match, a second DELETE).
 *
 * The table is in this node's memory and bounded. A restart clears it, other nodes do not have it, and the oldest keys
 * go first. Requests that wrote nothing (4xx, bad clock, too few members) are not kept, so the client may try them
 * again. Neither are requests with an unknown outcome (the store failed).
 *
 * @see draft-ietf-httpapi-idempotency-key-header
 */
import { hash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { Headers } from './answer.ts';
import { HttpProblem } from '../errors.ts';

export interface Reply {
  readonly status: number;
  /** JSON */
  readonly text: string;
  readonly headers: Headers;
}

export interface ReplaysOptions {
  readonly windowMs: number;
  readonly keysMax: number;
  /** of all kept answers together */
  readonly bytesMax: number;
}

/**
 * Guesses: clients give up within minutes, and `bytesMax` fits 10,000 answers to single writes or some large batches.
 */
export const REPLAYS_DEFAULTS: ReplaysOptions = { windowMs: 600_000, keysMax: 10_000, bytesMax: 8_388_608 };

interface Kept {
  readonly fingerprint: string;
  readonly since: number;
  readonly reply: Promise<Reply>;
  bytes: number;
}

/** A string of RFC 8941, or the same without quotes, as many clients send it. */
const KEY = /^(?:"([\x21\x23-\x5b\x5d-\x7e]{1,255})"|([\x21\x23-\x5b\x5d-\x7e]{1,255}))$/;
const REPLAYED = { 'Idempotency-Replayed': 'true' };

export class Replays {
  readonly #options: ReplaysOptions;
  /** oldest first */
  readonly #kept = new Map<string, Kept>();
  #bytes = 0;

  constructor(options: ReplaysOptions) {
    this.#options = options;
  }

  /**
   * @param content the body as text; called only when the request has a key
   * @returns the answer of `act`, from this call or from the first one with this key
   * @throws HttpProblem when the key belongs to another request, and whatever `act` throws
   */
  once(request: IncomingMessage, content: () => string, act: () => Promise<Reply>): Promise<Reply> {
    const key = keyOf(request);
    return key === null ? act() : this.#once(key, fingerprintOf(request, content()), act);
  }

  async #once(key: string, fingerprint: string, act: () => Promise<Reply>): Promise<Reply> {
    const before = this.#find(key);
    if (before !== undefined) {
      if (before.fingerprint !== fingerprint) throw reused();
      const reply = await before.reply.catch((error: unknown) => {
        throw isWritten(error) ? error.withHeaders(REPLAYED) : error;
      });
      return { ...reply, headers: { ...reply.headers, ...REPLAYED } };
    }
    const kept: Kept = { fingerprint, since: performance.now(), reply: act(), bytes: key.length };
    this.#keep(key, kept);
    try {
      const reply = await kept.reply;
      this.#weigh(key, kept, reply.text.length);
      return reply;
    } catch (error) {
      if (!isWritten(error)) this.#forget(key, kept);
      throw error;
    }
  }

  #find(key: string): Kept | undefined {
    this.#trim();
    return this.#kept.get(key);
  }

  #keep(key: string, kept: Kept): void {
    this.#kept.set(key, kept);
    this.#bytes += kept.bytes;
    this.#trim();
  }

  #weigh(key: string, kept: Kept, bytes: number): void {
    if (this.#kept.get(key) !== kept) return;
    kept.bytes += bytes;
    this.#bytes += bytes;
    this.#trim();
  }

  #forget(key: string, kept: Kept): void {
    if (this.#kept.get(key) !== kept) return;
    this.#kept.delete(key);
    this.#bytes -= kept.bytes;
  }

  #trim(): void {
    const { windowMs, keysMax, bytesMax } = this.#options;
    const now = performance.now();
    for (const [key, kept] of this.#kept) {
      const isOver = this.#kept.size > keysMax || this.#bytes > bytesMax || now - kept.since > windowMs;
      if (!isOver) return;
      this.#forget(key, kept);
    }
  }
}

function keyOf({ headers }: IncomingMessage): string | null {
  const header = headers['idempotency-key'];
  if (header === undefined) return null;
  const parts = KEY.exec(String(header));
  const key = parts?.[1] ?? parts?.[2];
  if (key !== undefined) return key;
  throw new HttpProblem(
    'bad-request',
    'Idempotency-Key: must be 1–255 visible ASCII characters except quotes and backslashes. The value may be quoted.',
  );
}

/** Two requests are the same when these parts are equal. */
function fingerprintOf({ method, url, headers }: IncomingMessage, content: string): string {
  const conditions = [headers['if-match'] ?? null, headers['if-none-match'] ?? null];
  return hash('sha256', JSON.stringify([method, url, conditions, content]), 'base64');
}

/** 504: the write is durable here, but fewer members acknowledged it than the client asked for. */
function isWritten(error: unknown): error is HttpProblem {
  return error instanceof HttpProblem && error.slug === 'too-few-acks';
}

function reused(): HttpProblem {
  return new HttpProblem(
    'idempotency-key-reused',
    'This Idempotency-Key was already used for a request with a different path, query, condition or body. ' +
      'Nothing was written.',
  );
}
