/**
 * Implements the request header `Idempotency-Key` for the routes that write keys. A client that has lost a response can
 * repeat its write with the same idempotency key. The node then sends the first response again, and does not write
 * twice.
 *
 * The cache is bounded and lives only in this node's memory, so a restart clears it and other nodes do not have it.
 * Each API token has its own idempotency keys. The outcome of a conditional write is also known to the other members
 * (conditions.ts).
 *
 * A request that wrote nothing is not cached, so the client may try it again. Neither is a request whose outcome is
 * unknown because the store failed.
 *
 * @see draft-ietf-httpapi-idempotency-key-header
 */
import { hash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { HttpProblem } from '../../errors.ts';
import type { RequestHead } from '../request/head.ts';

/** The response to a successful write, ready to be sent. */
export interface SerializedResponse {
  readonly status: number;
  /** The body as JSON text. */
  readonly text: string;
  readonly headers: Readonly<Record<string, string>>;
}

/** The limits of the cache. They apply to all API tokens together. */
export interface IdempotencyOptions {
  /** How long an idempotency key is remembered. The value must be greater than 0. */
  readonly retentionMs: number;
  readonly maxKeys: number;
  /** The maximum total size of all cached responses. */
  readonly maxBytes: number;
}

/**
 * The defaults are guesses. Clients give up retrying within minutes, and 8 MiB holds the responses to 10,000 single
 * writes or to a few large batches.
 */
export const IDEMPOTENCY_DEFAULTS: IdempotencyOptions = {
  retentionMs: 600_000,
  maxKeys: 10_000,
  maxBytes: 8_388_608,
};

/** What the cache remembers about the first request with an idempotency key. */
interface CacheEntry {
  /** A hash of the request, which distinguishes a repetition from a different request with the same idempotency key. */
  readonly fingerprint: string;
  /** The promise is cached while the write is still running, so that an early repetition waits for the same write. */
  readonly response: Promise<SerializedResponse>;
}

/** The entries of one credential (an API token or a client certificate), by idempotency key. */
type CredentialCache = LRUCache<string, CacheEntry>;

/**
 * Matches 1 to 255 visible ASCII characters other than quotes and backslashes. Group 1 captures a quoted string as in
 * RFC 8941. Group 2 captures the same text without quotes, which is how many clients send it.
 */
const IDEMPOTENCY_KEY_PATTERN = /^(?:"([\x21\x23-\x5b\x5d-\x7e]{1,255})"|([\x21\x23-\x5b\x5d-\x7e]{1,255}))$/;
export const REPLAYED_HEADER = { 'Idempotency-Replayed': 'true' };

/** Remembers the responses to writes that have an `Idempotency-Key` header. */
export class IdempotencyCache {
  readonly #options: IdempotencyOptions;
  readonly #getCredential: (request: RequestHead) => string;
  /** Only authorised requests reach the cache, so this map has at most one entry for each configured credential. */
  readonly #cachesByCredential = new Map<string, CredentialCache>();

  constructor(getCredential: (request: RequestHead) => string, options: IdempotencyOptions) {
    this.#getCredential = getCredential;
    this.#options = options;
  }

  /**
   * Calls `write`, unless an earlier request had the same idempotency key.
   *
   * @param serializeContent Returns what the request writes, as text. It is called only if the request has an
   *   idempotency key.
   * @returns The response of `write`, either from this call or from the first call with the same idempotency key.
   * @throws HttpProblem if the idempotency key was used for a different request. Errors of `write` are passed on.
   */
  writeOnce(
    request: RequestHead,
    serializeContent: () => string,
    write: () => Promise<SerializedResponse>,
  ): Promise<SerializedResponse> {
    const idempotencyKey = parseIdempotencyKey(request);
    if (idempotencyKey === null) return write();

    const credential = this.#getCredential(request);
    const fingerprint = computeFingerprint(request, serializeContent());
    return this.#writeOrReplay(credential, idempotencyKey, fingerprint, write);
  }

  async #writeOrReplay(
    credential: string,
    idempotencyKey: string,
    fingerprint: string,
    write: () => Promise<SerializedResponse>,
  ): Promise<SerializedResponse> {
    const cache = this.#getOrCreateCache(credential);
    // Unlike `get`, `peek` does not count as a use, so a repetition does not delay the entry's eviction.
    const earlierEntry = cache.peek(idempotencyKey);
    if (earlierEntry !== undefined) return replayResponse(earlierEntry, fingerprint);

    const entry: CacheEntry = { fingerprint, response: write() };
    cache.set(idempotencyKey, entry, { size: idempotencyKey.length });
    // The entry may expire or be evicted while the write is running.
    const isStillCached = (): boolean => cache.peek(idempotencyKey) === entry;

    try {
      const response = await entry.response;
      if (isStillCached()) {
        // The entry is copied because LRUCache updates an entry's size only if the value changes too.
        cache.set(idempotencyKey, { ...entry }, { size: idempotencyKey.length + response.text.length });
      }
      return response;
    } catch (error) {
      if (!isFailureAfterDurableWrite(error) && isStillCached()) cache.delete(idempotencyKey);
      throw error;
    } finally {
      this.#enforceLimits();
    }
  }

  #getOrCreateCache(credential: string): CredentialCache {
    const existingCache = this.#cachesByCredential.get(credential);
    if (existingCache !== undefined) return existingCache;

    const cache: CredentialCache = new LRUCache({
      ttl: this.#options.retentionMs,
      ttlAutopurge: true,
      maxSize: this.#options.maxBytes,
    });
    this.#cachesByCredential.set(credential, cache);
    return cache;
  }

  /** Evicts entries until the number of entries and their size are within the limits, and drops empty caches. */
  #enforceLimits(): void {
    this.#evictUntilWithin(this.#options.maxKeys, (cache) => cache.size);
    this.#evictUntilWithin(this.#options.maxBytes, (cache) => cache.calculatedSize);

    for (const [credential, cache] of this.#cachesByCredential) {
      if (cache.size === 0) this.#cachesByCredential.delete(credential);
    }
  }

  /**
   * Evicts entries until the total usage is at most `limit`. Each eviction removes the oldest entry of the credential
   * with the highest usage, so that a busy client cannot push out the entries of a quiet client.
   */
  #evictUntilWithin(limit: number, getUsage: (cache: CredentialCache) => number): void {
    const caches = [...this.#cachesByCredential.values()];
    const computeTotalUsage = (): number => caches.reduce((sum, cache) => sum + getUsage(cache), 0);

    while (computeTotalUsage() > limit) {
      const largestCache = caches.reduce((largest, cache) =>
        getUsage(cache) > getUsage(largest) ? cache : largest,
      );
      largestCache.pop();
    }
  }
}

/**
 * Returns the request's idempotency key without quotes, or null if the request has no `Idempotency-Key` header.
 *
 * @throws HttpProblem if the header is malformed.
 */
export function parseIdempotencyKey({ headers }: RequestHead): string | null {
  const header = headers['idempotency-key'];
  if (header === undefined) return null;

  const match = IDEMPOTENCY_KEY_PATTERN.exec(String(header));
  const idempotencyKey = match?.[1] ?? match?.[2];
  if (idempotencyKey !== undefined) return idempotencyKey;

  throw new HttpProblem(
    'bad-request',
    'Idempotency-Key: must be 1–255 visible ASCII characters except quotes and backslashes. The value may be quoted.',
  );
}

/** Returns the outcome of the earlier request, marked as a replay. Rejects if the new request is not a repetition. */
async function replayResponse(earlierEntry: CacheEntry, fingerprint: string): Promise<SerializedResponse> {
  if (earlierEntry.fingerprint !== fingerprint) throw createKeyReusedProblem();

  const response = await earlierEntry.response.catch((error: unknown) => {
    if (isFailureAfterDurableWrite(error)) throw error.copyWithHeaders(REPLAYED_HEADER);
    throw error;
  });
  return { ...response, headers: { ...response.headers, ...REPLAYED_HEADER } };
}

/** Hashes the parts in which two requests must agree to count as the same request. */
function computeFingerprint({ method, url, headers }: RequestHead, content: string): string {
  const conditions = ['if-match', 'if-none-match', 'aethel-condition'].map((name) => headers[name] ?? null);
  return hash('sha256', JSON.stringify([method, url, conditions, content]), 'base64');
}

/**
 * Returns whether the error is the 504 response for a write that is durable on this node, but was acknowledged by fewer
 * nodes than the client requested. Such a write must not be repeated, so its error is cached like a success.
 */
function isFailureAfterDurableWrite(error: unknown): error is HttpProblem {
  return error instanceof HttpProblem && error.slug === 'too-few-acks';
}

function createKeyReusedProblem(): HttpProblem {
  return new HttpProblem(
    'idempotency-key-reused',
    'This Idempotency-Key was already used for a request with a different path, query, condition or body. ' +
      'Nothing was written. Use a new Idempotency-Key for each distinct write.',
  );
}
