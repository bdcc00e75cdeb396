/**
 * The lab's access to one node. `store()` is the public client. The rest is what that one lacks: the node's status and
 * signed data, requests that are not repeated, and requests that are wrong on purpose.
 */
import http from 'node:http';
import https from 'node:https';
import { buffer } from 'node:stream/consumers';
import type { z } from 'zod';
import { LatticeClient as PublicClient } from '../../client/index.ts';
import type { Change, Entry, Range, Sibling } from '../../client/index.ts';
import {
  EntriesResponse,
  EntryResponse,
  KeysResponse,
  Problem,
  StateResponse,
  StatusResponse,
  SwitchResponse,
} from '../../node/http/schemas.ts';
import { BackupReader } from '../../node/protocol/backup/format.ts';
import { pathOf } from '../../node/protocol/state/merkle.ts';
import type { SignedRecord } from '../../node/protocol/state/record.ts';
import { getErrorMessage } from '../util/errors.ts';
import { parseJsonOrText } from '../util/json.ts';

export interface FoundEntry extends Pick<Entry<unknown>, 'value' | 'version' | 'conflict'> {
  readonly expires_at?: number | undefined;
  /** the winner is a delete */
  readonly deleted?: boolean;
  readonly siblings?: readonly Sibling<unknown>[];
}

/** The calls of the public client that every backend has. They throw LatticeError. */
export interface Store extends Pick<
  PublicClient,
  'put' | 'delete' | 'batch' | 'deletePrefix' | 'count' | 'keys'
> {
  get(key: string): Promise<FoundEntry | null>;
  list(range?: Range): AsyncIterable<Entry<unknown> & FoundEntry>;
}

export interface StoreOptions {
  /** entries on a page of a listing; default: the node's */
  readonly pageSize?: number;
  /** called for each try that had no answer (status 0) or a 5xx, which the client may repeat */
  readonly onFailedTry?: (status: number) => void;
}

/** What workloads need of one node: over HTTP, or directly in the simulated backend. */
export interface NodeClient {
  /** A new client. */
  store(options?: StoreOptions): Store;
  /** null: the node has no HTTP */
  readonly http: HttpCalls | null;
  close(): void;

  // Each of these makes one try, and throws NodeUnreachableError.
  status(): Promise<StatusResponse>;
  /** null returns to automatic */
  force(mode: 'P2P' | 'HTTP' | null): Promise<void>;
  /** For polling. @returns null where the node does not have the key */
  get(key: string): Promise<FoundEntry | null>;
  /** For polling: one page of the keys with this prefix that follow `after`. */
  keys(prefix: string, after: string): Promise<readonly string[]>;
  /** Unlike `get`, it also gives the entry of a key whose delete has won a conflict. */
  prove(key: string): Promise<{ readonly entry: FoundEntry | null; readonly proof: unknown }>;
  /** Its root, from each answer that has it. */
  roots(): Promise<readonly string[]>;
  /** All live records of one moment, and what the node has signed of them. */
  backup(): Promise<{
    readonly root: string;
    readonly size: number;
    readonly records: readonly SignedRecord[];
  }>;
}

export interface HttpCalls {
  /** @param from the cursor of an earlier watch; empty: none */
  watch(prefix: string, from: string, signal: AbortSignal): AsyncIterable<Change>;
  /** @throws NodeUnreachableError */
  send(request: RawRequest): Promise<Answer>;
}

export interface RawRequest {
  readonly path: string;
  /** default: POST with a body, else GET */
  readonly method?: string;
  readonly body?: string | Buffer;
  readonly headers?: Readonly<Record<string, string>>;
  /** default: the client's own; null: none */
  readonly token?: string | null;
}

interface Answer {
  readonly path: string;
  readonly status: number;
  /** Content-Type */
  readonly type: string;
  /** parsed JSON, text, or the bytes of a backup; of a stream of events only the beginning */
  readonly data: unknown;
}

/** `fail`: certainly not done. `info`: no answer, or a 5xx. */
export interface WriteResult {
  readonly outcome: 'ok' | 'fail' | 'info';
  readonly reason: string;
  /** the `type` of the node's problem+json response, if there was one */
  readonly problemType?: string | undefined;
}

/** The node gave no usable answer. */
export class NodeUnreachableError extends Error {
  readonly code = 'node_unreachable';
}

const STATE = '/api/lattice/state';
const STARTING = 'urn:aethel:problem:starting';
/** The public client has a fixed endpoint, but a restart may change the node's address. */
const ENDPOINT = 'http://node';
const POOL = { keepAlive: true, maxSockets: 64 };

export class LatticeClient implements NodeClient, HttpCalls {
  readonly http = this;
  readonly #url: () => string;
  readonly #token: string | null;
  readonly #timeoutMs: number;
  readonly #agents = { http: new http.Agent(POOL), https: new https.Agent(POOL) };

  /** @param url read for every call, because a restart may change it */
  constructor(url: () => string, apiToken: string | null, options: { readonly timeoutMs: number }) {
    this.#url = url;
    this.#token = apiToken;
    this.#timeoutMs = options.timeoutMs;
  }

  /** It keeps no session: the node must show a client's own writes without being told of them. */
  store({ pageSize, onFailedTry }: StoreOptions = {}): PublicClient {
    return new PublicClient({
      endpoints: ENDPOINT,
      ...(this.#token !== null && { token: this.#token }),
      tryMs: this.#timeoutMs,
      callMs: this.#timeoutMs,
      sessionMs: 0,
      fetch: async (input, init) => {
        const { pathname, search, searchParams } = new URL(input instanceof Request ? input.url : input);
        const isListing =
          searchParams.has('entries') && !searchParams.has('keys') && !searchParams.has('count');
        const limit = pageSize !== undefined && isListing ? `&limit=${pageSize}` : '';
        try {
          const response = await fetch(this.#url() + pathname + search + limit, init);
          // A node that is cut off says so first, and serves when the client asks again.
          const isNotice =
            response.headers.has('Aethel-Cut-Off') && new Headers(init?.headers).has('Aethel-Require');
          if (response.status >= 500 && !isNotice) onFailedTry?.(response.status);
          return response;
        } catch (error) {
          onFailedTry?.(0);
          throw error;
        }
      },
    });
  }

  watch(prefix: string, from: string, signal: AbortSignal): AsyncIterable<Change> {
    return this.store().watch({ prefix, from, signal });
  }

  /** The node's process is up; it may still be starting. */
  async isHealthy(): Promise<boolean> {
    return (await this.send({ path: '/health' }).catch(() => null))?.status === 200;
  }

  /** @returns null until the node has loaded its state and serves its API, whatever its release */
  async serving(): Promise<{ readonly slot?: number | null } | null> {
    const answer = await this.send({ path: '/api/lattice/p2p/status' }).catch(() => null);
    return answer?.status === 200 ? Object(answer.data) : null;
  }

  async status(): Promise<StatusResponse> {
    return parsed(StatusResponse, await this.send({ path: '/api/lattice/p2p/status' }));
  }

  async force(mode: 'P2P' | 'HTTP' | null): Promise<void> {
    const path = `/api/lattice/sync/switch?mode=${mode?.toLowerCase() ?? 'auto'}`;
    parsed(SwitchResponse, await this.send({ path, method: 'POST' }));
  }

  async signedRoot(): Promise<StateResponse> {
    return parsed(StateResponse, await this.send({ path: STATE }));
  }

  /** Its wall clock, ms since the epoch. */
  async time(): Promise<number> {
    return (await this.signedRoot()).timestamp;
  }

  /** One try: tells whether the node takes a write now. */
  async put(key: string, value: unknown): Promise<WriteResult> {
    try {
      const { status, data } = await this.send({
        path: keyPath(key),
        method: 'PUT',
        body: JSON.stringify({ value }),
      });
      if (Reflect.get(Object(data), 'success') === true) return { outcome: 'ok', reason: '' };
      const problem = Problem.safeParse(data).data;
      // A starting node has no state yet, so it cannot have written.
      const isUntouched = (status >= 400 && status < 500) || problem?.type === STARTING;
      return {
        outcome: isUntouched ? 'fail' : 'info',
        reason: `${status} ${problem?.detail ?? 'without problem+json'}`,
        problemType: problem?.type,
      };
    } catch (error) {
      const reason = getErrorMessage(error);
      return { outcome: reason.endsWith('ECONNREFUSED') ? 'fail' : 'info', reason };
    }
  }

  async get(key: string): Promise<EntryResponse | null> {
    return entryIn(await this.send({ path: keyPath(key) }));
  }

  async keys(prefix: string, after: string): Promise<readonly string[]> {
    const range = `prefix=${encodeURIComponent(prefix)}&after=${encodeURIComponent(after)}`;
    return (
      parsed(KeysResponse, await this.send({ path: `${STATE}?entries=1&keys=1&limit=500&${range}` })).keys ??
      []
    );
  }

  async prove(key: string): ReturnType<NodeClient['prove']> {
    const answer = await this.send({ path: `${keyPath(key)}?proof=1` });
    const lost = EntryResponse.pick({ conflict: true, siblings: true }).safeParse(answer.data).data;
    const deleted = lost === undefined ? null : { ...lost, value: null, version: '', deleted: true };
    return { entry: entryIn(answer) ?? deleted, proof: Reflect.get(Object(answer.data), 'proof') ?? null };
  }

  async roots(): Promise<readonly string[]> {
    const page = parsed(EntriesResponse, await this.send({ path: `${STATE}?entries=1&limit=1` }));
    return [page, await this.signedRoot(), await this.status()].map(({ merkle_root: root }) => root);
  }

  async backup(): ReturnType<NodeClient['backup']> {
    const { status, data } = await this.send({ path: '/api/lattice/backup' });
    if (!(data instanceof Buffer)) throw new NodeUnreachableError(`no backup: ${status}`);
    let records: SignedRecord[] = [];
    try {
      for (const part of new BackupReader().push(data)) {
        if (part.type === 'records') records.push(...part.records);
        if (part.type === 'anew') records = records.filter(({ key }) => !part.paths.includes(pathOf(key)));
        if (part.type === 'end')
          return {
            ...part.note,
            records: [...new Map(records.map((record) => [record.id, record])).values()],
          };
      }
    } catch (error) {
      throw new NodeUnreachableError(`a broken backup: ${getErrorMessage(error)}`, { cause: error });
    }
    throw new NodeUnreachableError('a backup without an end');
  }

  /** Uses node:http, because fetch takes three times the processor time. The lab polls a hundred times a second. */
  async send({
    path,
    body,
    method = body === undefined ? 'GET' : 'POST',
    token = this.#token,
    ...request
  }: RawRequest): Promise<Answer> {
    const headers = {
      ...(token !== null && { authorization: `Bearer ${token}` }),
      ...(body !== undefined && { 'content-type': 'application/json' }),
      ...request.headers,
    };
    try {
      const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
        const url = this.#url();
        const agent = this.#agents[url.startsWith('https:') ? 'https' : 'http'];
        const options = { method, headers, agent, timeout: this.#timeoutMs };
        const sent = http.request(url + path, options, resolve).on('error', reject);
        sent.on('timeout', () => sent.destroy(new Error('ECONNABORTED'))).end(body);
      });
      const type = response.headers['content-type'] ?? '';
      const bytes = await (type.includes('event-stream') ? firstChunkOf(response) : buffer(response));
      const data = type.includes('backup') ? bytes : parseJsonOrText(bytes.toString());
      return { path, status: response.statusCode ?? 0, type, data };
    } catch (error) {
      const reason = (error as NodeJS.ErrnoException).code ?? getErrorMessage(error);
      throw new NodeUnreachableError(`${path}: ${reason}`, { cause: error });
    }
  }

  close(): void {
    for (const agent of Object.values(this.#agents)) agent.destroy();
  }
}

async function firstChunkOf(response: AsyncIterable<Buffer>): Promise<Buffer> {
  for await (const chunk of response) return chunk;
  return Buffer.alloc(0);
}

function keyPath(key: string): string {
  return `${STATE}/${encodeURIComponent(key)}`;
}

function entryIn(answer: Answer): EntryResponse | null {
  return answer.status === 404 ? null : parsed(EntryResponse, answer);
}

function parsed<T>(schema: z.ZodType<T>, { path, status, data }: Answer): T {
  if (status !== 200) throw new NodeUnreachableError(`${path}: ${status}`);
  const result = schema.safeParse(data);
  if (!result.success)
    throw new NodeUnreachableError(`${path}: does not match the schema: ${result.error.message}`);
  return result.data;
}
