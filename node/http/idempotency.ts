/**
 * `Idempotency-Key`: a client that lost an answer can repeat the write. The node then sends the first answer again
 * instead of writing twice, or refusing the repetition because of the first write (If-Match, a second DELETE).
 *
 * The table is in this node's memory and bounded. A restart clears it, and other nodes do not have it. Each token has
 * its own keys. When the table is full, the token that uses most of it loses its oldest key. Requests that wrote
 * nothing (4xx, bad clock, too few members) are not kept, so the client may try them again. Neither are requests with
 * an unknown outcome (the store failed).
 *
 * @see draft-ietf-httpapi-idempotency-key-header
 */
import { hash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { HttpProblem } from '../errors.ts';

export interface Reply {
  readonly status: number;
  /** JSON */
  readonly text: string;
  readonly headers: Readonly<Record<string, string>>;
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

/** What one token has in the table. */
interface Share {
  /** oldest first */
  readonly kept: Map<string, Kept>;
  bytes: number;
}

/** A string of RFC 8941, or the same without quotes, as many clients send it. */
const KEY = /^(?:"([\x21\x23-\x5b\x5d-\x7e]{1,255})"|([\x21\x23-\x5b\x5d-\x7e]{1,255}))$/;
const REPLAYED = { 'Idempotency-Replayed': 'true' };

export class Replays {
  readonly #options: ReplaysOptions;
  readonly #credentialOf: (request: IncomingMessage) => string;
  readonly #shares = new Map<string, Share>();

  constructor(credentialOf: (request: IncomingMessage) => string, options: ReplaysOptions) {
    this.#credentialOf = credentialOf;
    this.#options = options;
  }

  /**
   * @param content the body as text; called only when the request has a key
   * @returns the answer of `act`, from this call or from the first one with this key
   * @throws HttpProblem when the key belongs to another request, and whatever `act` throws
   */
  once(request: IncomingMessage, content: () => string, act: () => Promise<Reply>): Promise<Reply> {
    const key = keyOf(request);
    return key === null
      ? act()
      : this.#once(this.#credentialOf(request), key, fingerprintOf(request, content()), act);
  }

  async #once(
    credential: string,
    key: string,
    fingerprint: string,
    act: () => Promise<Reply>,
  ): Promise<Reply> {
    this.#trim();
    const share = this.#shares.get(credential) ?? { kept: new Map<string, Kept>(), bytes: 0 };
    const before = share.kept.get(key);
    if (before !== undefined) {
      if (before.fingerprint !== fingerprint) throw reused();
      const reply = await before.reply.catch((error: unknown) => {
        throw isWritten(error) ? error.withHeaders(REPLAYED) : error;
      });
      return { ...reply, headers: { ...reply.headers, ...REPLAYED } };
    }
    const kept: Kept = { fingerprint, since: performance.now(), reply: act(), bytes: 0 };
    this.#shares.set(credential, share);
    share.kept.set(key, kept);
    try {
      const reply = await kept.reply;
      kept.bytes = key.length + reply.text.length;
      if (share.kept.get(key) === kept) share.bytes += kept.bytes;
      this.#trim();
      return reply;
    } catch (error) {
      if (!isWritten(error) && share.kept.get(key) === kept) share.kept.delete(key);
      throw error;
    }
  }

  #trim(): void {
    const { windowMs, keysMax, bytesMax } = this.#options;
    const expiredAt = performance.now() - windowMs;
    for (const [credential, share] of this.#shares) {
      while ((share.kept.values().next().value?.since ?? Infinity) < expiredAt) dropOldest(share);
      if (share.kept.size === 0) this.#shares.delete(credential);
    }
    this.#limit(keysMax, ({ kept }) => kept.size);
    this.#limit(bytesMax, ({ bytes }) => bytes);
  }

  #limit(max: number, useOf: (share: Share) => number): void {
    const shares = [...this.#shares.values()];
    while (shares.reduce((sum, share) => sum + useOf(share), 0) > max)
      dropOldest(shares.reduce((a, b) => (useOf(b) > useOf(a) ? b : a)));
  }
}

function dropOldest(share: Share): void {
  const [oldest] = share.kept;
  if (oldest === undefined) return;
  share.kept.delete(oldest[0]);
  share.bytes -= oldest[1].bytes;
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
