/**
 * The public client of Aethel Lattice, a replicated key-value store. Each method builds a request for the nodes' HTTP
 * API. ./endpoint-pool.ts sends the request and retries it, and ./session.ts makes sure that the client sees its own
 * writes on whichever node responds.
 */
import { LatticeError, UnknownOutcomeError } from './errors.ts';
import { PROBLEM_TYPE_PREFIX } from './failures.ts';
import { parseResponse, stringify } from './json.ts';
import { EndpointPool, type CallRequest } from './endpoint-pool.ts';
import type { ClientOptions, PutOptions, Range, UpdateOptions, WriteOptions } from './options.ts';
import { formatQuery } from './query.ts';
import { Session } from './session.ts';
import type {
  BatchEntry,
  Change,
  Entry,
  Json,
  Sibling,
  UpdateResult,
  WriteResult,
  BatchWriteResult,
} from './types.ts';
import { updateKey, type KeyState, type UpdateFunction } from './update.ts';
import { watchChanges } from './watch.ts';
import { ENTRY_PATH } from './write-groups.ts';

const STATE_PATH = '/api/lattice/state';
const DELETE_PREFIX_PATH = '/api/lattice/delete-prefix';
/** The largest page that a node allows. A node shortens a page of large values itself. */
const PAGE_SIZE = '1000';
const IDEMPOTENCY_KEY_BYTES = 16;

type BatchOptions = Pick<WriteOptions, 'signatures' | 'timeoutMs' | 'w'>;
type DeletePrefixOptions = Omit<BatchOptions, 'signatures'> & {
  readonly onBatch?: (result: BatchWriteResult) => void;
};
/** An entry together with the concurrent writes of its key that lost against it. */
type EntryWithSiblings<T> = Entry<T> & { readonly siblings: readonly Sibling<T>[] };

/** One page of a listing. Whether it has `entries`, `keys` or neither depends on the query. */
interface ListingPage {
  readonly entries?: readonly Entry[];
  readonly keys?: readonly string[];
  readonly count: number;
  /** Set if the node cannot reach any other member of its cluster, so the page may be outdated. */
  readonly stale?: true;
  /** Null on the last page. */
  readonly next_cursor: string | null;
}

/** The response to one request of `deletePrefix`. `next_after` is the key after which to continue, if any. */
type DeletePrefixPage = BatchWriteResult & { readonly next_after: string | null };

export class LatticeClient {
  readonly #options: ClientOptions;
  readonly #endpointPool: EndpointPool;
  readonly #session: Session;

  constructor(options: ClientOptions) {
    this.#options = options;
    this.#endpointPool = new EndpointPool(options);
    this.#session = new Session(options.sessionMs);
  }

  /**
   * Returns the entry of a key, or null if the key has no value.
   *
   * @example
   * const entry = await client.get<{ name: string }>('user/ada');
   * console.log(entry?.value.name);
   */
  async get<T = Json>(
    key: string,
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<EntryWithSiblings<T> | null> {
    try {
      return await this.#readEntry<T>(key, options.signal);
    } catch (error) {
      if (isKeyNotFoundError(error)) return null;
      throw error;
    }
  }

  /**
   * Sets the value of a key, and resolves when a majority of the members have the write on disk. If the node reaches
   * no majority, it stores the write all the same, and the result has `confirmed: false`.
   *
   * @throws TypeError if JSON cannot represent the value exactly.
   * @example
   * const { confirmed, acks } = await client.put('user/ada', { name: 'Ada' });
   * if (!confirmed) console.warn(`The write is on only ${acks} nodes so far.`);
   * await client.put('session/ada', 'open', { ttlMs: 900_000 });
   */
  async put(key: string, value: Json, options: PutOptions = {}): Promise<WriteResult> {
    const body = serializeEntry({ key, value, ttl_ms: options.ttlMs }, 'entry');
    return this.#writeKeys([key], { kind: 'put', path: ENTRY_PATH, body, key }, options);
  }

  /**
   * Deletes a key.
   *
   * @returns Null if the key already had no value. Without a condition, that includes the case in which an earlier
   *   attempt of this same call deleted the key, but its response was lost. Null does not tell how many members have
   *   the delete.
   * @example
   * await client.delete('user/ada', { w: 'majority' });
   */
  async delete(key: string, options: WriteOptions = {}): Promise<WriteResult | null> {
    const body = serializeEntry({ key, delete: true }, 'entry');
    try {
      return await this.#writeKeys([key], { kind: 'delete', path: ENTRY_PATH, body, key }, options);
    } catch (error) {
      if (isKeyNotFoundError(error)) return null;

      // If an attempt deletes the key but its response is lost, the retry finds no key. For a plain delete, that is a
      // success. With a condition or with `w` above 1, the outcome stays unknown.
      const isPlainDelete = !isConditional(options) && (options.w ?? 1) === 1;
      const hasRetryFoundNoKey = error instanceof UnknownOutcomeError && isKeyNotFoundError(error.cause);
      if (isPlainDelete && hasRetryFoundNoKey) return null;
      throw error;
    }
  }

  /**
   * Reads a key, applies a function to its value, and writes the result unless the key has changed in between.
   * Otherwise it waits briefly and starts again, so the function may run several times, but at most one of its results
   * is written. If the function throws or writes nothing, a majority first confirms that its input was current.
   *
   * @param change Gets undefined if the key has no value. Returns the new value, `DELETE` or `KEEP`.
   * @throws UnknownOutcomeError if the last result may have been written. The function is then not applied again.
   * @throws ConflictError if the key has concurrent values, and the option `merge` is missing.
   * @throws LatticeError with status 412 if the key has changed during all attempts.
   * @example
   * const { value } = await client.update<number>('visits', (count = 0) => count + 1);
   */
  update<T = Json>(
    key: string,
    change: UpdateFunction<T>,
    options: UpdateOptions<T> = {},
  ): Promise<UpdateResult<T>> {
    return updateKey(
      {
        key,
        read: () => this.#readKeyState<T>(key, options.signal),
        put: (value, writeOptions) => this.put(key, value, writeOptions),
        delete: (writeOptions) => this.delete(key, writeOptions),
      },
      change,
      options,
    );
  }

  /**
   * Writes and deletes several keys. The node that receives the batch applies all of its entries or none, but other
   * nodes may briefly show only some of them. The batch fails with status 404 if it deletes a key that has no value.
   *
   * @example
   * await client.batch([
   *   { key: 'order/17', value: { item: 'book' } },
   *   { key: 'cart/ada', delete: true },
   * ]);
   */
  async batch(entries: readonly BatchEntry[], options: BatchOptions = {}): Promise<BatchWriteResult> {
    const serializedEntries = entries.map((entry, index) => serializeEntry(entry, `entries[${index}]`));
    const body = `{"entries":[${serializedEntries.join()}]}`;
    // The kind of a call determines how it is retried.
    const kind = entries.some((entry) => 'delete' in entry) ? 'delete' : 'put';
    const keys = entries.map((entry) => entry.key);
    return this.#writeKeys(keys, { kind, path: STATE_PATH, body }, options);
  }

  /**
   * Deletes all keys that have this prefix, 1,000 at a time. If the call fails, some of the keys may already be
   * deleted, and calling it again deletes the rest.
   *
   * @param options.onBatch Receives the result of each batch of deletes, which tells whether the batch is `confirmed`.
   * @returns The number of deleted keys. It excludes the keys that were deleted by an attempt whose response was lost.
   * @example
   * const deletedCount = await client.deletePrefix('cart/');
   */
  async deletePrefix(prefix: string, options: DeletePrefixOptions = {}): Promise<number> {
    const sentAt = performance.now();
    // A session token names this client's earlier writes, which the responding node must have.
    const session = this.#session.getTokenForRange({ prefix });
    let deletedCount = 0;
    let continueAfterKey: string | null = null;

    do {
      // The response's headers carry a new session token. It is held here until the body has named the deleted keys,
      // because the session stores tokens by key.
      const sessionTokens: string[] = [];
      const onSessionToken = (token: string): void => {
        sessionTokens.push(token);
      };
      const body = JSON.stringify({ prefix, after: continueAfterKey });
      const page: DeletePrefixPage = await this.#write(
        { kind: 'delete', path: DELETE_PREFIX_PATH, body, session, onSessionToken },
        options,
      );

      const deletedKeys = page.entries.map((entry) => entry.key);
      for (const token of sessionTokens) this.#session.recordWrite(deletedKeys, token, sentAt);
      options.onBatch?.(page);
      deletedCount += deletedKeys.length;
      continueAfterKey = page.next_after;
    } while (continueAfterKey !== null);

    return deletedCount;
  }

  /**
   * Lists the entries in a range, page by page. A key that exists throughout the listing appears exactly once.
   *
   * @example
   * for await (const { key, value } of client.list({ prefix: 'user/' })) console.log(key, value);
   */
  async *list<T = Json>(range: Range = {}): AsyncGenerator<EntryWithSiblings<T>, void, undefined> {
    for await (const { entries = [], stale } of this.#fetchPages(range, { limit: PAGE_SIZE })) {
      const staleField = stale ? { stale } : {};
      for (const entry of entries) yield { ...(entry as EntryWithSiblings<T>), ...staleField };
    }
  }

  /**
   * Lists the keys in a range like `list`, but without their values.
   *
   * @example
   * for await (const key of client.keys({ start: 'order/100', end: 'order/200' })) console.log(key);
   */
  async *keys(range: Range = {}): AsyncGenerator<string, void, undefined> {
    for await (const { keys = [] } of this.#fetchPages(range, { keys: '1', limit: PAGE_SIZE })) yield* keys;
  }

  /**
   * Counts the keys in a range.
   *
   * @example
   * const userCount = await client.count({ prefix: 'user/' });
   */
  async count(range: Range = {}): Promise<number> {
    let totalCount = 0;
    for await (const page of this.#fetchPages(range, { count: '1' })) totalCount += page.count;
    return totalCount;
  }

  /**
   * Yields all changes of the keys that have a prefix, until the signal aborts or the caller stops iterating. After a
   * lost connection, the watch either resumes where it stopped, or starts over with a `snapshot` from another node. The
   * caller therefore never misses a change without being notified.
   *
   * @param options.from The `cursor` of a change from an earlier watch, or `now` to get only future changes. By
   *   default, the watch begins with a snapshot of the current entries.
   * @example
   * for await (const change of client.watch({ prefix: 'user/' })) {
   *   if (change.type === 'put') console.log(change.key, change.value);
   * }
   */
  watch<T = Json>(
    options: { readonly prefix?: string; readonly from?: string; readonly signal?: AbortSignal } = {},
  ): AsyncGenerator<Change<T>, void, undefined> {
    return watchChanges<T>(this.#endpointPool, options, this.#options);
  }

  #readEntry<T>(key: string, signal?: AbortSignal): Promise<EntryWithSiblings<T>> {
    return this.#read(ENTRY_PATH + formatQuery({ key }), this.#session.getTokenForKeys([key]), signal);
  }

  /** Unlike `get`, this also returns the writes that have lost against a delete. */
  async #readKeyState<T>(key: string, signal?: AbortSignal): Promise<KeyState<T>> {
    try {
      return await this.#readEntry<T>(key, signal);
    } catch (error) {
      if (!isKeyNotFoundError(error)) throw error;
      return { siblings: ((error as LatticeError).problem['siblings'] ?? []) as readonly Sibling<T>[] };
    }
  }

  /** Sends a read, and marks its result as `stale` if the node cannot reach any other member of its cluster. */
  async #read<T>(path: string, session: string, signal?: AbortSignal): Promise<T> {
    const { text, json, isCutOff } = await this.#endpointPool.call({ kind: 'read', path, session, signal });
    const result = parseResponse(text, json) as T;
    const staleField = isCutOff ? { stale: true } : {};
    return { ...result, ...staleField };
  }

  /** Sends a write of known keys, and stores the response's session token for these keys. */
  #writeKeys<T>(
    keys: readonly string[],
    request: Omit<CallRequest, 'session'>,
    options: WriteOptions,
  ): Promise<T> {
    const sentAt = performance.now();
    const onSessionToken = (token: string): void => this.#session.recordWrite(keys, token, sentAt);
    return this.#write({ ...request, session: this.#session.getTokenForKeys(keys), onSessionToken }, options);
  }

  async #write<T>(request: CallRequest, options: WriteOptions): Promise<T> {
    const { timeoutMs, signatures, ifMatch, ifNoneMatch, condition, signal } = options;
    const query = formatQuery({
      w: options.w?.toString(),
      timeout_ms: timeoutMs?.toString(),
      signatures: signatures === true ? '1' : undefined,
    });

    // All attempts of this write carry the same idempotency key, so a node does not apply the write twice.
    const headers: Record<string, string> = { 'Idempotency-Key': generateIdempotencyKey() };
    if (ifMatch !== undefined) headers['If-Match'] = toEntityTag(ifMatch);
    if (ifNoneMatch !== undefined) headers['If-None-Match'] = toEntityTag(ifNoneMatch);
    if (condition !== undefined && isConditional(options)) headers['Aethel-Condition'] = condition;

    const conditionalKind = condition === 'local' ? 'local-condition' : 'majority-condition';
    const { json } = await this.#endpointPool.call({
      ...request,
      kind: isConditional(options) ? conditionalKind : request.kind,
      path: request.path + query,
      headers,
      waitMs: timeoutMs ?? 0,
      signal,
    });
    return json as T;
  }

  /** @param extraParameters Query parameters that select what each page contains. */
  async *#fetchPages(
    range: Range,
    extraParameters: Readonly<Record<string, string>>,
  ): AsyncGenerator<ListingPage, void, undefined> {
    const { prefix, start, end } = range;
    const reverse = range.reverse === true ? '1' : undefined;
    const session = this.#session.getTokenForRange(range);

    let cursor: string | undefined;
    do {
      const query = formatQuery({ entries: '1', prefix, start, end, reverse, cursor, ...extraParameters });
      const page: ListingPage = await this.#read(STATE_PATH + query, session);
      yield page;
      cursor = page.next_cursor ?? undefined;
    } while (cursor !== undefined);
  }
}

/**
 * Serialises an entry of a write. Undefined fields are omitted, except for `value`, so that an undefined value is
 * reported as an error.
 *
 * @param location The name by which an error message refers to the entry.
 */
function serializeEntry(entry: object, location: string): string {
  const fields = Object.entries(entry).filter(([name, value]) => value !== undefined || name === 'value');
  return stringify(Object.fromEntries(fields), location);
}

function isConditional({ ifMatch, ifNoneMatch }: WriteOptions): boolean {
  return ifMatch !== undefined || ifNoneMatch !== undefined;
}

/** Formats a version for the headers If-Match and If-None-Match, in which everything but `*` must be quoted. */
function toEntityTag(version: string): string {
  return version === '*' ? '*' : `"${version}"`;
}

/** This avoids `crypto.randomUUID`, which browsers do not offer on pages without TLS. */
function generateIdempotencyKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(IDEMPOTENCY_KEY_BYTES));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** Checks the problem type instead of the status, because a wrong endpoint or a proxy may also respond with 404. */
function isKeyNotFoundError(error: unknown): boolean {
  return error instanceof LatticeError && error.type === `${PROBLEM_TYPE_PREFIX}not-found`;
}
