/**
 * `Idempotency-Key`: a client that lost an answer can repeat the write. The node then sends the first answer again
 * instead of writing twice, or refusing the repetition because of the first write (If-Match, a second DELETE).
 *
 * The cache is in this node's memory and bounded. A restart clears it, and other nodes do not have it. Each token has
 * its own keys. When the cache is full, the token that uses most of it loses its oldest key. Requests that wrote
 * nothing (4xx, bad clock, too few members) are not kept, so the client may try them again. Neither are requests with
 * an unknown outcome (the store failed).
 *
 * @see draft-ietf-httpapi-idempotency-key-header
 */
import { hash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { LRUCache } from 'lru-cache';
import { HttpProblem } from '../../errors.ts';

/** The successful answer to a write. */
export interface Reply {
  readonly status: number;
  /** JSON */
  readonly text: string;
  readonly headers: Readonly<Record<string, string>>;
}

/** Limits of the cache, for all tokens together. */
export interface IdempotencyOptions {
  /** how long a key is kept; above 0 */
  readonly windowMs: number;
  readonly keysMax: number;
  /** of all kept answers together */
  readonly bytesMax: number;
}

/**
 * Guesses: clients give up within minutes, and `bytesMax` fits 10,000 answers to single writes or some large batches.
 */
export const IDEMPOTENCY_DEFAULTS: IdempotencyOptions = {
  windowMs: 600_000,
  keysMax: 10_000,
  bytesMax: 8_388_608,
};

interface Entry {
  readonly fingerprint: string;
  readonly reply: Promise<Reply>;
}

/** The entries of one token, by Idempotency-Key. */
type Cache = LRUCache<string, Entry>;

/** A string of RFC 8941, or the same without quotes, as many clients send it. */
const KEY = /^(?:"([\x21\x23-\x5b\x5d-\x7e]{1,255})"|([\x21\x23-\x5b\x5d-\x7e]{1,255}))$/;
const REPLAYED = { 'Idempotency-Replayed': 'true' };

/** Remembers the answers to writes that carry an `Idempotency-Key`. */
export class IdempotencyCache {
  readonly #options: IdempotencyOptions;
  readonly #credentialOf: (request: IncomingMessage) => string;
  /** by credential. Only valid tokens get here, so there are no more caches than tokens */
  readonly #caches = new Map<string, Cache>();

  constructor(credentialOf: (request: IncomingMessage) => string, options: IdempotencyOptions) {
    this.#credentialOf = credentialOf;
    this.#options = options;
  }

  /**
   * @param content the body as text; called only when the request has a key
   * @returns the answer of `act`, from this call or from the first one with this key
   * @throws HttpProblem when the key belongs to another request, and whatever `act` throws
   */
  once(request: IncomingMessage, content: () => string, act: () => Promise<Reply>): Promise<Reply> {
    const key = idempotencyKeyOf(request);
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
    const cache = this.#cacheOf(credential);
    const first = cache.peek(key);
    if (first !== undefined) return replay(first, fingerprint);
    const entry: Entry = { fingerprint, reply: act() };
    cache.set(key, entry, { size: key.length });
    try {
      const reply = await entry.reply;
      // The cache takes a new size only with a new value.
      if (cache.peek(key) === entry) cache.set(key, { ...entry }, { size: key.length + reply.text.length });
      return reply;
    } catch (error) {
      if (!isWritten(error) && cache.peek(key) === entry) cache.delete(key);
      throw error;
    } finally {
      this.#limit(this.#options.keysMax, ({ size }) => size);
      this.#limit(this.#options.bytesMax, ({ calculatedSize }) => calculatedSize);
      for (const [one, { size }] of this.#caches) if (size === 0) this.#caches.delete(one);
    }
  }

  #cacheOf(credential: string): Cache {
    const { windowMs: ttl, bytesMax: maxSize } = this.#options;
    const cache = this.#caches.get(credential) ?? new LRUCache({ ttl, ttlAutopurge: true, maxSize });
    this.#caches.set(credential, cache);
    return cache;
  }

  /** Takes from the token that uses most, so that a busy token cannot push out the keys of a quiet one. */
  #limit(max: number, useOf: (cache: Cache) => number): void {
    const caches = [...this.#caches.values()];
    while (caches.reduce((sum, cache) => sum + useOf(cache), 0) > max)
      caches.reduce((a, b) => (useOf(b) > useOf(a) ? b : a)).pop();
  }
}

async function replay(first: Entry, fingerprint: string): Promise<Reply> {
  if (first.fingerprint !== fingerprint) throw reused();
  const reply = await first.reply.catch((error: unknown) => {
    throw isWritten(error) ? error.withHeaders(REPLAYED) : error;
  });
  return { ...reply, headers: { ...reply.headers, ...REPLAYED } };
}

/** @throws HttpProblem for a malformed header */
export function idempotencyKeyOf({ headers }: IncomingMessage): string | null {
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
