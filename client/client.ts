/** The calls of the HTTP API, as methods. */
import { LatticeError, UnknownOutcomeError } from './errors.ts';
import { PROBLEM } from './failures.ts';
import { parseResponse, stringify } from './json.ts';
import { Nodes, type Request } from './nodes.ts';
import type { ClientOptions, PutOptions, Range, WriteOptions } from './options.ts';
import { queryOf } from './query.ts';
import { Session } from './session.ts';
import type { BatchEntry, Change, Entry, Json, Sibling, Written, WrittenBatch } from './types.ts';
import { watch } from './watch.ts';

const STATE = '/api/lattice/state';
/** Keys travel in queries and bodies, because proxies decode and normalise paths. */
const ENTRY = '/api/lattice/entry';
const DELETE_PREFIX = '/api/lattice/delete-prefix';

type BatchOptions = Pick<WriteOptions, 'signatures' | 'timeoutMs' | 'w'>;
type WithSiblings<T> = Entry<T> & { readonly siblings: readonly Sibling<T>[] };

interface Page {
  readonly entries?: readonly Entry[];
  readonly keys?: readonly string[];
  readonly count: number;
  readonly stale?: true;
  readonly next_cursor: string | null;
}

export class LatticeClient {
  readonly #options: ClientOptions;
  readonly #nodes: Nodes;
  readonly #session: Session;

  constructor(options: ClientOptions) {
    this.#options = options;
    this.#nodes = new Nodes(options);
    this.#session = new Session(options.sessionMs);
  }

  /** @returns null when the key has no value */
  async get<T = Json>(
    key: string,
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<WithSiblings<T> | null> {
    try {
      return await this.#read(ENTRY + queryOf({ key }), this.#session.ofKeys([key]), options.signal);
    } catch (error) {
      if (isAbsent(error)) return null;
      throw error;
    }
  }

  /** Resolves when the write is durable. Rejects with a TypeError if JSON cannot hold the value as it is. */
  async put(key: string, value: Json, options: PutOptions = {}): Promise<Written> {
    const body = entryText({ key, value, ttl_ms: options.ttlMs }, 'entry');
    return this.#writeKeys([key], { kind: 'put', path: ENTRY, body }, options);
  }

  /** @returns null when the key was gone already, perhaps through a lost try of this call */
  async delete(key: string, options: WriteOptions = {}): Promise<Written | null> {
    const body = entryText({ key, delete: true }, 'entry');
    try {
      return await this.#writeKeys([key], { kind: 'delete', path: ENTRY, body }, options);
    } catch (error) {
      // After a lost try, nobody knows whether its condition held, or how many members have it.
      const isPlain = !isConditional(options) && (options.w ?? 1) === 1;
      if (isAbsent(error instanceof UnknownOutcomeError && isPlain ? error.cause : error)) return null;
      throw error;
    }
  }

  /**
   * One node writes all entries or none; other nodes may show a part of them for a while. Deleting a key without a
   * value fails with 404.
   */
  async batch(entries: readonly BatchEntry[], options: BatchOptions = {}): Promise<WrittenBatch> {
    const body = `{"entries":[${entries.map((entry, at) => entryText(entry, `entries[${at}]`)).join()}]}`;
    const kind = entries.some((entry) => 'delete' in entry) ? 'delete' : 'put';
    const keys = entries.map(({ key }) => key);
    return this.#writeKeys(keys, { kind, path: STATE, body }, options);
  }

  /**
   * Deletes the keys with a prefix, 1,000 at a time. After an error some may be deleted; call it again.
   *
   * @returns how many it deleted, not counting those of tries whose answer was lost
   */
  async deletePrefix(prefix: string, options: Omit<BatchOptions, 'signatures'> = {}): Promise<number> {
    const sentAt = performance.now();
    const session = this.#session.ofRange({ prefix });
    let deleted = 0;
    let after: string | null = null;
    do {
      const tokens: string[] = [];
      const body = JSON.stringify({ prefix, after });
      const page: WrittenBatch & { readonly next_after: string | null } = await this.#write(
        { kind: 'delete', path: DELETE_PREFIX, body, session, onSession: (token) => tokens.push(token) },
        options,
      );
      const keys = page.entries.map(({ key }) => key);
      for (const token of tokens) this.#session.note(keys, token, sentAt);
      deleted += keys.length;
      after = page.next_after;
    } while (after !== null);
    return deleted;
  }

  /** Reads page by page. A key that exists throughout the listing appears exactly once. */
  async *list<T = Json>(range: Range = {}): AsyncGenerator<WithSiblings<T>, void, undefined> {
    for await (const { entries = [], stale } of this.#pages(range, {}))
      for (const entry of entries) yield { ...(entry as WithSiblings<T>), ...(stale && { stale }) };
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
    return watch<T>(this.#nodes, options, this.#options);
  }

  async #read<T>(path: string, session: string, signal?: AbortSignal): Promise<T> {
    const { text, isCutOff } = await this.#nodes.call({ kind: 'read', path, session, signal });
    return { ...(parseResponse(text) as T), ...(isCutOff && { stale: true }) };
  }

  #writeKeys<T>(
    keys: readonly string[],
    request: Omit<Request, 'session'>,
    options: WriteOptions,
  ): Promise<T> {
    const sentAt = performance.now();
    const onSession = (token: string): void => this.#session.note(keys, token, sentAt);
    return this.#write({ ...request, session: this.#session.ofKeys(keys), onSession }, options);
  }

  /** Retries of a write carry the same Idempotency-Key, so a node does not apply it twice. */
  async #write<T>(request: Request, options: WriteOptions): Promise<T> {
    const { w, timeoutMs, signatures, ifMatch, ifNoneMatch } = options;
    const query = queryOf({
      w: w?.toString(),
      timeout_ms: timeoutMs?.toString(),
      signatures: signatures === true ? '1' : undefined,
    });
    const { text } = await this.#nodes.call({
      ...request,
      kind: isConditional(options) ? 'conditional' : request.kind,
      path: request.path + query,
      headers: {
        'Idempotency-Key': newName(),
        ...(ifMatch !== undefined && { 'If-Match': tagOf(ifMatch) }),
        ...(ifNoneMatch !== undefined && { 'If-None-Match': tagOf(ifNoneMatch) }),
      },
      waitMs: timeoutMs ?? 0,
    });
    return JSON.parse(text) as T;
  }

  async *#pages(range: Range, more: Readonly<Record<string, string>>): AsyncGenerator<Page, void, undefined> {
    const { prefix, start, end, reverse } = range;
    const session = this.#session.ofRange(range);
    let cursor: string | undefined;
    do {
      const asked = { entries: '1', prefix, start, end, reverse: reverse === true ? '1' : undefined, cursor };
      const page: Page = await this.#read(STATE + queryOf({ ...asked, ...more }), session);
      yield page;
      cursor = page.next_cursor ?? undefined;
    } while (cursor !== undefined);
  }
}

/** Beside the value, a field that is undefined is left out. */
function entryText(entry: object, place: string): string {
  const fields = Object.entries(entry).filter(([name, field]) => field !== undefined || name === 'value');
  return stringify(Object.fromEntries(fields), place);
}

function isConditional({ ifMatch, ifNoneMatch }: WriteOptions): boolean {
  return ifMatch !== undefined || ifNoneMatch !== undefined;
}

function tagOf(version: string): string {
  return version === '*' ? '*' : `"${version}"`;
}

/** `crypto.randomUUID` is missing on pages without TLS. */
function newName(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** Any other 404 comes from a wrong endpoint or a proxy. */
function isAbsent(error: unknown): boolean {
  return error instanceof LatticeError && error.type === `${PROBLEM}not-found`;
}
