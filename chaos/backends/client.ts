/**
 * A client for the HTTP API of one node. It checks answers against the node's own schemas. A write ends as `ok`, `fail`
 * (certainly not done) or `info` (unknown: no answer, a broken one, or a 5xx).
 */
import http from 'node:http';
import { text } from 'node:stream/consumers';
import axios from 'axios';
import type { AxiosInstance, AxiosResponse } from 'axios';
import { jsonOrText } from '../kernel/json.ts';
import { decodeRecord } from '../../node/protocol/state/record.ts';
import {
  BatchResponse,
  EntriesResponse,
  EntryResponse,
  KeysResponse,
  Problem,
  StateResponse,
  StatusResponse,
  SwitchResponse,
  WriteResponse,
} from '../../node/http/schemas.ts';

export type WriteResult =
  | { readonly outcome: 'ok'; readonly root: string; readonly version: string }
  | NotWritten;

/** `versions` in the order of the entries */
export type BatchResult =
  | { readonly outcome: 'ok'; readonly root: string; readonly versions: readonly string[] }
  | NotWritten;

interface NotWritten {
  readonly outcome: 'fail' | 'info';
  readonly reason: string;
}

export type FoundEntry = Pick<EntryResponse, 'value' | 'version' | 'conflict' | 'siblings'>;

/** What workloads need of one node: over HTTP, or directly in the simulated backend. */
export interface NodeClient {
  /** @throws NodeUnreachableError */
  status(): Promise<StatusResponse>;
  /** @param ifMatch write only if the key is at this version */
  put(key: string, value: unknown, ifMatch?: string): Promise<WriteResult>;
  /** all of them or none */
  batch(entries: readonly (readonly [key: string, value: unknown])[]): Promise<BatchResult>;
  /** @returns null where the node does not have the key. @throws NodeUnreachableError */
  get(key: string): Promise<FoundEntry | null>;
  /** One page of the keys with this prefix that follow `after`, in order. @throws NodeUnreachableError */
  keys(prefix: string, after: string): Promise<readonly string[]>;
  /** The id of the winning record of a key on this node. @throws NodeUnreachableError */
  winnerOf(key: string): Promise<string>;
  /**
   * Entries in key order, page by page. @param after where to begin; null: at the first. @throws NodeUnreachableError
   */
  pages(after: string | null): AsyncIterable<EntriesResponse>;
  /** The entries that the cluster keeps for itself, page by page. @throws NodeUnreachableError */
  reservedPages(): AsyncIterable<EntriesResponse>;
  /** Whether its root covers deletes that are not purged yet. @throws NodeUnreachableError */
  hasTombstones(): Promise<boolean>;
  /** null returns to automatic. @throws NodeUnreachableError */
  force(mode: 'P2P' | 'HTTP' | null): Promise<void>;
  close(): void;
}

/** The node gave no usable answer to a read. */
export class NodeUnreachableError extends Error {
  readonly code = 'node_unreachable';
}

const STARTING = 'urn:aethel:problem:starting';
const PAGE = 500;
/** More pages than any run here writes; a cursor that never ends must not hang the lab. */
const PAGES_MAX = 10_000;

export class LatticeClient implements NodeClient {
  readonly #url: () => string;
  readonly #http: AxiosInstance;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #timeoutMs: number;
  readonly #agent = new http.Agent({ keepAlive: true, maxSockets: 64 });

  /** @param url read for every call, because a restart may change it */
  constructor(url: () => string, apiToken: string | null, options: { readonly timeoutMs: number }) {
    this.#url = url;
    this.#headers = apiToken === null ? {} : { authorization: `Bearer ${apiToken}` };
    this.#timeoutMs = options.timeoutMs;
    this.#http = axios.create({
      httpAgent: this.#agent,
      proxy: false,
      timeout: options.timeoutMs,
      maxRedirects: 0,
      validateStatus: () => true,
      headers: this.#headers,
    });
  }

  /** The node's process is up; it may still be starting. */
  async isHealthy(): Promise<boolean> {
    return this.#isFine('/health');
  }

  /** The node has loaded its state and serves its API. */
  async isServing(): Promise<boolean> {
    return this.#isFine('/api/lattice/p2p/status');
  }

  /** @throws NodeUnreachableError */
  async status(): Promise<StatusResponse> {
    return parsed(StatusResponse, await this.#get('/api/lattice/p2p/status'));
  }

  /** Its wall clock, ms since the epoch. @throws NodeUnreachableError */
  async time(): Promise<number> {
    return parsed(StateResponse, await this.#get('/api/lattice/state')).timestamp;
  }

  async put(key: string, value: unknown, ifMatch?: string): Promise<WriteResult> {
    const headers = ifMatch === undefined ? {} : { 'if-match': `"${ifMatch}"` };
    const response = await this.#write(() => this.#http.put(this.#keyUrl(key), { value }, { headers }));
    if ('outcome' in response) return response;
    const written = WriteResponse.safeParse(response.data);
    if (!isSuccess(response) || !written.success) return notWritten(response);
    return { outcome: 'ok', root: written.data.merkle_root, version: written.data.version };
  }

  async batch(entries: readonly (readonly [key: string, value: unknown])[]): Promise<BatchResult> {
    const body = { entries: entries.map(([key, value]) => ({ key, value })) };
    const response = await this.#write(() => this.#http.post(`${this.#url()}/api/lattice/state`, body));
    if ('outcome' in response) return response;
    const written = BatchResponse.safeParse(response.data);
    if (!isSuccess(response) || !written.success) return notWritten(response);
    const versions = new Map(written.data.entries.map((entry) => [entry.key, entry.version]));
    return {
      outcome: 'ok',
      root: written.data.merkle_root,
      versions: entries.map(([key]) => versions.get(key) ?? ''),
    };
  }

  /**
   * With the siblings of its value. @returns null where the node does not have the key. @throws NodeUnreachableError
   */
  async get(key: string): Promise<EntryResponse | null> {
    const response = await this.#get(`/api/lattice/state/${encodeURIComponent(key)}`);
    return response.status === 404 ? null : parsed(EntryResponse, response);
  }

  async keys(prefix: string, after: string): Promise<readonly string[]> {
    const range = `prefix=${encodeURIComponent(prefix)}&after=${encodeURIComponent(after)}`;
    const listed = await this.#get(`/api/lattice/state?entries=1&keys=1&limit=${PAGE}&${range}`);
    return parsed(KeysResponse, listed).keys ?? [];
  }

  /** The root as the node signs it. @throws NodeUnreachableError */
  async signedRoot(): Promise<StateResponse> {
    return parsed(StateResponse, await this.#get('/api/lattice/state'));
  }

  async winnerOf(key: string): Promise<string> {
    const { proof } = parsed(
      EntryResponse,
      await this.#get(`/api/lattice/state/${encodeURIComponent(key)}?proof=1`),
    );
    const [winner] = proof?.records ?? [];
    if (winner === undefined) throw new NodeUnreachableError(`${key}: a proof without a record`);
    try {
      return decodeRecord(Buffer.from(winner, 'base64')).id;
    } catch (error) {
      throw new NodeUnreachableError(`${key}: a proof with a broken record`, { cause: error });
    }
  }

  async *pages(after: string | null): AsyncGenerator<EntriesResponse, void, undefined> {
    yield* this.#pagesFrom(await this.page(after), '');
  }

  async *reservedPages(): AsyncGenerator<EntriesResponse, void, undefined> {
    yield* this.#pagesFrom(await this.#listed('&reserved=1'), '&reserved=1');
  }

  async hasTombstones(): Promise<boolean> {
    const { data } = await this.#get('/metrics');
    return typeof data === 'string' && /^aethel_state_tombstones(\{.*\})? [1-9]/m.test(data);
  }

  /** Every entry, and the root that the last page named. @throws NodeUnreachableError */
  async entries(): Promise<{ readonly root: string; readonly entries: ReadonlyMap<string, unknown> }> {
    const entries = new Map<string, unknown>();
    let root = '';
    for await (const page of this.pages(null)) {
      root = page.merkle_root;
      for (const entry of page.entries) entries.set(entry.key, entry.value);
    }
    return { root, entries };
  }

  async force(mode: 'P2P' | 'HTTP' | null): Promise<void> {
    const word = mode === null ? 'auto' : mode.toLowerCase();
    const url = `${this.#url()}/api/lattice/sync/switch?mode=${word}`;
    try {
      const { status, data } = await this.#http.post<unknown>(url);
      parsed(SwitchResponse, { status, data, path: url });
    } catch (error) {
      throw new NodeUnreachableError(`switch: ${messageOf(error)}`, { cause: error });
    }
  }

  /** The entries after this key, in key order. @throws NodeUnreachableError */
  async page(after: string | null): Promise<EntriesResponse> {
    return this.#listed(after === null ? '' : `&after=${encodeURIComponent(after)}`);
  }

  close(): void {
    this.#agent.destroy();
  }

  async *#pagesFrom(first: EntriesResponse, more: string): AsyncGenerator<EntriesResponse, void, undefined> {
    let answer = first;
    for (let page = 0; page < PAGES_MAX; page += 1) {
      yield answer;
      if (answer.next_cursor === null) return;
      answer = await this.#listed(`${more}&cursor=${answer.next_cursor}`);
    }
    throw new NodeUnreachableError(`the entries of ${this.#url()} never end`);
  }

  async #listed(more: string): Promise<EntriesResponse> {
    return parsed(EntriesResponse, await this.#get(`/api/lattice/state?entries=1&limit=${PAGE}${more}`));
  }

  #keyUrl(key: string): string {
    return `${this.#url()}/api/lattice/state/${encodeURIComponent(key)}`;
  }

  async #write(request: () => Promise<AxiosResponse<unknown>>): Promise<AxiosResponse<unknown> | NotWritten> {
    try {
      return await request();
    } catch (error) {
      // If the connection was refused, the request was never sent. Any other failure may have come after the write.
      const refused = axios.isAxiosError(error) && error.code === 'ECONNREFUSED';
      return { outcome: refused ? 'fail' : 'info', reason: messageOf(error) };
    }
  }

  async #isFine(path: string): Promise<boolean> {
    try {
      return (await this.#get(path)).status === 200;
    } catch {
      return false;
    }
  }

  /** Bypasses axios, which takes three times the processor time. The lab reads hundreds of times a second. */
  async #get(path: string): Promise<Answer> {
    try {
      const options = { agent: this.#agent, headers: this.#headers, timeout: this.#timeoutMs };
      const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
        const request = http.get(`${this.#url()}${path}`, options, resolve).on('error', reject);
        request.on('timeout', () => request.destroy(new Error('ECONNABORTED')));
      });
      return { status: response.statusCode ?? 0, data: jsonOrText(await text(response)), path };
    } catch (error) {
      throw new NodeUnreachableError(`${path}: ${messageOf(error)}`, { cause: error });
    }
  }
}

function isSuccess({ status }: AxiosResponse<unknown>): boolean {
  return status >= 200 && status < 300;
}

function notWritten({ status, data }: AxiosResponse<unknown>): NotWritten {
  const problem = Problem.safeParse(data);
  const reason = `${status} ${problem.success ? problem.data.detail : 'without problem+json'}`;
  // A starting node has no state yet, so it cannot have written.
  const isUntouched = (status >= 400 && status < 500) || (problem.success && problem.data.type === STARTING);
  return { outcome: isUntouched ? 'fail' : 'info', reason };
}

interface Schema<T> {
  safeParse(
    data: unknown,
  ): { readonly success: true; readonly data: T } | { readonly success: false; readonly error: Error };
}

interface Answer {
  readonly path: string;
  readonly status: number;
  readonly data: unknown;
}

function parsed<T>(schema: Schema<T>, response: Answer): T {
  if (response.status !== 200) throw new NodeUnreachableError(`${response.path}: ${response.status}`);
  const result = schema.safeParse(response.data);
  if (!result.success) {
    throw new NodeUnreachableError(`${response.path}: does not match the schema: ${result.error.message}`);
  }
  return result.data;
}

function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return (error as NodeJS.ErrnoException).code ?? error.message;
}
