/** The calls of the HTTP API, as methods. */
import { LatticeError, UnknownOutcomeError } from './errors.ts';
import { Nodes } from './nodes.ts';
import type { ClientOptions, PutOptions, Range, WriteOptions } from './options.ts';
import { queryOf } from './query.ts';
import type { BatchEntry, Change, Entry, Json, Sibling, Written, WrittenBatch } from './types.ts';
import { watch } from './watch.ts';

const STATE = '/api/lattice/state';
const NO_VALUE = 'urn:aethel:problem:not-found';

interface Page {
  readonly entries?: readonly Entry[];
  readonly keys?: readonly string[];
  readonly count: number;
  readonly next_cursor: string | null;
}

export class LatticeClient {
  readonly #options: ClientOptions;
  readonly #nodes: Nodes;

  constructor(options: ClientOptions) {
    this.#options = options;
    this.#nodes = new Nodes(options);
  }

  /** @returns null when the key has no value */
  async get<T = Json>(
    key: string,
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<(Entry<T> & { readonly siblings: readonly Sibling<T>[] }) | null> {
    const { body } = await orNull(this.#nodes.call({ method: 'GET', path: pathOf(key), ...options }));
    return body as (Entry<T> & { readonly siblings: readonly Sibling<T>[] }) | null;
  }

  /** Resolves when the write is durable. */
  async put(key: string, value: Json, options: PutOptions = {}): Promise<Written> {
    const text = JSON.stringify({ value, ttl_ms: options.ttlMs });
    const { body } = await this.#write('PUT', pathOf(key), text, options);
    return body as unknown as Written;
  }

  /** @returns null when there was nothing to delete */
  async delete(key: string, options: WriteOptions = {}): Promise<Written | null> {
    const { body } = await orNull(this.#write('DELETE', pathOf(key), undefined, options), options);
    return body as Written | null;
  }

  /** All entries are written or none. Deleting a key without a value fails with 404. */
  async batch(
    entries: readonly BatchEntry[],
    options: Pick<WriteOptions, 'signatures' | 'timeoutMs' | 'w'> = {},
  ): Promise<WrittenBatch> {
    const { body } = await this.#write('POST', STATE, JSON.stringify({ entries }), options);
    return body as unknown as WrittenBatch;
  }

  /** Reads page by page. A key that exists throughout the listing appears exactly once. */
  async *list<T = Json>(range: Range = {}): AsyncGenerator<Entry<T>, void, undefined> {
    for await (const { entries = [] } of this.#pages(range, {})) yield* entries as readonly Entry<T>[];
  }

  /** As `list`, without reading values. */
  async *keys(range: Range = {}): AsyncGenerator<string, void, undefined> {
    for await (const { keys = [] } of this.#pages(range, { keys: '1', limit: '1000' })) yield* keys;
  }

  async count(range: Range = {}): Promise<number> {
    let sum = 0;
    for await (const { count } of this.#pages(range, { count: '1' })) sum += count;
    return sum;
  }

  /**
   * Follows all changes under a prefix, until the signal or a `break` ends it. After a lost connection it resumes where
   * it stopped, or starts with a `snapshot` at another node. So the caller never misses a change silently.
   *
   * @param options.from a `cursor` of an earlier watch, or `now`; default: a snapshot first
   */
  watch<T = Json>(
    options: { readonly prefix?: string; readonly from?: string; readonly signal?: AbortSignal } = {},
  ): AsyncGenerator<Change<T>, void, undefined> {
    return watch<T>(this.#nodes, options, this.#options.silenceMs);
  }

  /** Retries of a write carry the same Idempotency-Key, so a node does not apply it twice. */
  #write(
    method: 'PUT' | 'POST' | 'DELETE',
    path: string,
    body: string | undefined,
    { w, timeoutMs, signatures, ifMatch, ifNoneMatch }: WriteOptions,
  ): ReturnType<Nodes['call']> {
    const query = queryOf({
      w: w?.toString(),
      timeout_ms: timeoutMs?.toString(),
      signatures: signatures === true ? '1' : undefined,
    });
    return this.#nodes.call({
      method,
      path: path + query,
      headers: {
        'Idempotency-Key': newName(),
        ...(ifMatch !== undefined && { 'If-Match': tagOf(ifMatch) }),
        ...(ifNoneMatch !== undefined && { 'If-None-Match': tagOf(ifNoneMatch) }),
      },
      ...(body !== undefined && { body }),
      waitMs: timeoutMs ?? 0,
      isMovable: ifMatch === undefined && ifNoneMatch === undefined,
    });
  }

  async *#pages(
    { prefix, start, end, reverse }: Range,
    more: Readonly<Record<string, string>>,
  ): AsyncGenerator<Page, void, undefined> {
    let cursor: string | undefined;
    do {
      const asked = { entries: '1', prefix, start, end, reverse: reverse === true ? '1' : undefined, cursor };
      const { body } = await this.#nodes.call({
        method: 'GET',
        path: STATE + queryOf({ ...asked, ...more }),
      });
      const page = body as unknown as Page;
      yield page;
      cursor = page.next_cursor ?? undefined;
    } while (cursor !== undefined);
  }
}

function pathOf(key: string): string {
  return `${STATE}/${encodeURIComponent(key)}`;
}

function tagOf(version: string): string {
  return version === '*' ? '*' : `"${version}"`;
}

/** `crypto.randomUUID` is missing on pages without TLS. */
function newName(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** A key without a value gives a null body. Any other 404 comes from a wrong endpoint or a proxy. */
async function orNull(
  call: ReturnType<Nodes['call']>,
  { w = 1 }: WriteOptions = {},
): Promise<{ readonly body: unknown }> {
  try {
    return await call;
  } catch (error) {
    // A lost try may have deleted the key, and nobody knows how many members have that delete.
    if (error instanceof UnknownOutcomeError && w !== 1) throw error;
    if (error instanceof LatticeError && error.type === NO_VALUE) return { body: null };
    throw error;
  }
}
