/**
 * The client through which the gate talks to one node. For normal reads and writes, it creates an instance of the
 * public client library (client/). It adds what that library lacks: the node's status and signed data, requests that
 * are not retried, and requests that are deliberately invalid.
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
import { computeKeyPath } from '../../node/protocol/state/merkle.ts';
import type { SignedRecord } from '../../node/protocol/state/record.ts';
import { getErrorMessage } from '../../chaos/core/util/error-message.ts';
import { parseJsonOrKeepText } from '../../chaos/core/util/json.ts';
import { parseHttpResponse, toHttpRequest } from './conditional-write.ts';
import type { ConditionalWrite, Decision, NoDecision } from './conditional-write.ts';

/** The entry of a key, as a node returns it. */
export interface FoundEntry extends Pick<Entry<unknown>, 'value' | 'version' | 'conflict'> {
  readonly expires_at?: number | undefined;
  /** This is true if concurrent writes conflict, and the write that wins is a delete. */
  readonly deleted?: boolean;
  /** The concurrent writes that have lost the conflict. */
  readonly siblings?: readonly Sibling<unknown>[];
}

/** The methods of the public client that are available for both real and simulated nodes. They throw LatticeError. */
export interface KeyValueClient extends Pick<
  PublicClient,
  'put' | 'delete' | 'batch' | 'deletePrefix' | 'count' | 'keys'
> {
  get(key: string): Promise<FoundEntry | null>;
  list(range?: Range): AsyncIterable<Entry<unknown> & FoundEntry>;
}

export interface KeyValueClientOptions {
  /** The number of entries on each page of a listing. By default, the public client chooses it. */
  readonly pageSize?: number;
  /**
   * Called for each attempt that got a 5xx response, or no response at all, in which case `status` is 0. The client may
   * retry such an attempt.
   */
  readonly onFailedAttempt?: (status: number) => void;
}

/** What workloads need from one node. Real nodes are reached over HTTP, and simulated nodes are called directly. */
export interface NodeClient {
  /** Creates a new client for reads and writes. */
  createKeyValueClient(options?: KeyValueClientOptions): KeyValueClient;
  /** The calls that need HTTP, or null for a simulated node. */
  readonly http: HttpCalls | null;
  /** Makes a single attempt of a write that a majority decides. A failed request is a result, not an error. */
  writeConditionally(write: ConditionalWrite): Promise<Decision | NoDecision>;
  close(): void;

  // Each of the following methods makes a single attempt, and throws NodeUnreachableError if the attempt fails.

  fetchStatus(): Promise<StatusResponse>;
  /** Forces the node to use one transport. Null lets the node choose its transport again. */
  forceMode(mode: 'P2P' | 'HTTP' | null): Promise<void>;
  /** Returns the key's entry, or null if the node does not have the key. Workloads use this for polling. */
  get(key: string): Promise<FoundEntry | null>;
  /** Returns one page of the keys that have this prefix and sort after `after`. Workloads use this for polling. */
  listKeys(prefix: string, after: string): Promise<readonly string[]>;
  /**
   * Returns the key's entry together with its Merkle proof. Unlike `get`, it also returns an entry for a key whose
   * delete has won a conflict.
   */
  fetchProof(key: string): Promise<{ readonly entry: FoundEntry | null; readonly proof: unknown }>;
  /** Returns the node's Merkle root as reported by each API endpoint that includes the root. */
  fetchRoots(): Promise<readonly string[]>;
  /** Returns a snapshot of all current records, with the Merkle root and the number of keys that the node signed. */
  fetchBackup(): Promise<{
    readonly root: string;
    readonly size: number;
    readonly records: readonly SignedRecord[];
  }>;
}

export interface HttpCalls {
  /**
   * Streams the changes of the keys with this prefix.
   *
   * @param cursor The position at which an earlier watch ended, or an empty string to start a new watch.
   */
  watch(prefix: string, cursor: string, signal: AbortSignal): AsyncIterable<Change>;
  /**
   * Sends one request exactly as given, and returns the response whatever its status.
   *
   * @throws NodeUnreachableError if no response arrives.
   */
  send(request: RawRequest): Promise<RawResponse>;
}

export interface RawRequest {
  readonly path: string;
  /** The default is POST if the request has a body, and otherwise GET. */
  readonly method?: string;
  readonly body?: string | Buffer;
  readonly headers?: Readonly<Record<string, string>>;
  /** The bearer token. The default is the client's own token, and null sends no token. */
  readonly token?: string | null;
}

interface RawResponse {
  /** The path of the request. */
  readonly path: string;
  readonly status: number;
  /** The value of the header Content-Type. */
  readonly type: string;
  /** The body as parsed JSON or as text. A backup is a Buffer. Of an event stream, only the first chunk is read. */
  readonly data: unknown;
}

export interface WriteResult {
  /**
   * The outcome in the terms of Jepsen. `fail` means that the write certainly did not happen. `info` means that the
   * outcome is unknown, because the node did not respond or responded with a 5xx status.
   */
  readonly outcome: 'ok' | 'fail' | 'info';
  /** This is present if the node has stored the write without a majority (status 202). It counts the copies. */
  readonly unconfirmedCopies?: number;
  /** Describes the error. It is empty if the write succeeded. */
  readonly reason: string;
  /** The `type` of the node's problem+json response, if there was such a response. */
  readonly problemType?: string | undefined;
}

/** The node did not send a usable response. */
export class NodeUnreachableError extends Error {
  readonly code = 'node_unreachable';
}

const STATE_PATH = '/api/lattice/state';
const STARTING_PROBLEM_TYPE = 'urn:aethel:problem:starting';

/**
 * The public client needs a fixed endpoint, but a restart may change the node's address. The client therefore gets this
 * placeholder, which is replaced with the current address in every request.
 */
const PLACEHOLDER_ENDPOINT = 'http://node';

const AGENT_OPTIONS = { keepAlive: true, maxSockets: 64 };

/** The client for a real node. */
export class HttpNodeClient implements NodeClient, HttpCalls {
  /** This class implements the HTTP calls itself. */
  readonly http = this;
  readonly #getUrl: () => string;
  readonly #token: string | null;
  readonly #timeoutMs: number;
  readonly #agents = { http: new http.Agent(AGENT_OPTIONS), https: new https.Agent(AGENT_OPTIONS) };

  /** @param getUrl Returns the node's base URL. It is called for each request, as a restart may change the URL. */
  constructor(getUrl: () => string, apiToken: string | null, options: { readonly timeoutMs: number }) {
    this.#getUrl = getUrl;
    this.#token = apiToken;
    this.#timeoutMs = options.timeoutMs;
  }

  createKeyValueClient(options: KeyValueClientOptions = {}): PublicClient {
    return new PublicClient({
      endpoints: PLACEHOLDER_ENDPOINT,
      ...(this.#token === null ? {} : { token: this.#token }),
      // `tryMs` limits one attempt, and `callMs` limits a whole call with its retries.
      tryMs: this.#timeoutMs,
      callMs: this.#timeoutMs,
      // This switches off the client's sessions, which make reads wait for the client's own earlier writes. The gate
      // checks that a node shows those writes without such help.
      sessionMs: 0,
      fetch: (input, init) => this.#fetchForPublicClient(input, init, options),
    });
  }

  watch(prefix: string, cursor: string, signal: AbortSignal): AsyncIterable<Change> {
    return this.createKeyValueClient().watch({ prefix, from: cursor, signal });
  }

  /** Returns whether the node's process responds. The node may still be starting. */
  async isHealthy(): Promise<boolean> {
    const response = await this.send({ path: '/health' }).catch(() => null);
    return response?.status === 200;
  }

  /**
   * Returns the node's status, or null if the node does not serve its API yet. The status is not validated, so that
   * this works with every release. If nodes share a volume, `slot` is the number of this node's directory on it.
   */
  async fetchStatusIfServing(): Promise<{ readonly slot?: number | null } | null> {
    const response = await this.send({ path: '/api/lattice/p2p/status' }).catch(() => null);
    return response?.status === 200 ? Object(response.data) : null;
  }

  async fetchStatus(): Promise<StatusResponse> {
    const response = await this.send({ path: '/api/lattice/p2p/status' });
    return parseResponse(StatusResponse, response);
  }

  async forceMode(mode: 'P2P' | 'HTTP' | null): Promise<void> {
    const path = `/api/lattice/sync/switch?mode=${mode?.toLowerCase() ?? 'auto'}`;
    const response = await this.send({ path, method: 'POST' });
    // The result is not needed, but parsing throws if the node has rejected the request.
    parseResponse(SwitchResponse, response);
  }

  async fetchSignedRoot(): Promise<StateResponse> {
    const response = await this.send({ path: STATE_PATH });
    return parseResponse(StateResponse, response);
  }

  /** Returns the node's wall clock, in milliseconds since the epoch. */
  async fetchWallClockMs(): Promise<number> {
    const { timestamp } = await this.fetchSignedRoot();
    return timestamp;
  }

  /** Makes a single attempt to write, which shows whether the node accepts writes right now. It never throws. */
  async put(key: string, value: unknown): Promise<WriteResult> {
    try {
      const response = await this.send({
        path: toKeyPath(key),
        method: 'PUT',
        body: JSON.stringify({ value }),
      });
      return toWriteResult(response);
    } catch (error) {
      const reason = getErrorMessage(error);
      const wasNeverSent = reason.endsWith('ECONNREFUSED');
      return { outcome: wasNeverSent ? 'fail' : 'info', reason };
    }
  }

  writeConditionally(write: ConditionalWrite): Promise<Decision | NoDecision> {
    return this.send(toHttpRequest(write)).then(
      ({ status, data }) => parseHttpResponse(status, data),
      (error: unknown) => ({ result: 'unknown', reason: getErrorMessage(error) }),
    );
  }

  async get(key: string): Promise<EntryResponse | null> {
    const response = await this.send({ path: toKeyPath(key) });
    return parseEntry(response);
  }

  async listKeys(prefix: string, after: string): Promise<readonly string[]> {
    const range = `prefix=${encodeURIComponent(prefix)}&after=${encodeURIComponent(after)}`;
    const response = await this.send({ path: `${STATE_PATH}?entries=1&keys=1&limit=500&${range}` });
    return parseResponse(KeysResponse, response).keys ?? [];
  }

  async fetchProof(key: string): ReturnType<NodeClient['fetchProof']> {
    const response = await this.send({ path: `${toKeyPath(key)}?proof=1` });
    const entry = parseEntry(response) ?? parseDeletedEntry(response);
    const proof = getBodyField(response, 'proof') ?? null;
    return { entry, proof };
  }

  async fetchRoots(): Promise<readonly string[]> {
    const listingResponse = await this.send({ path: `${STATE_PATH}?entries=1&limit=1` });
    const listing = parseResponse(EntriesResponse, listingResponse);
    const state = await this.fetchSignedRoot();
    const status = await this.fetchStatus();
    return [listing.merkle_root, state.merkle_root, status.merkle_root];
  }

  async fetchBackup(): ReturnType<NodeClient['fetchBackup']> {
    const { status, data } = await this.send({ path: '/api/lattice/backup' });
    if (!(data instanceof Buffer))
      throw new NodeUnreachableError(`GET /api/lattice/backup returned HTTP ${status} without a backup`);

    return parseBackup(data);
  }

  /** Uses node:http, because `fetch` needs three times the CPU time and the gate polls 100 times a second. */
  async send(request: RawRequest): Promise<RawResponse> {
    const { path } = request;
    try {
      const response = await this.#startRequest(request);
      const contentType = response.headers['content-type'] ?? '';

      // An event stream never ends, so only its first chunk is read.
      const isEventStream = contentType.includes('event-stream');
      const bytes = isEventStream ? await readFirstChunk(response) : await buffer(response);
      const data = contentType.includes('backup') ? bytes : parseJsonOrKeepText(bytes.toString());
      return { path, status: response.statusCode ?? 0, type: contentType, data };
    } catch (error) {
      const reason = (error as NodeJS.ErrnoException).code ?? getErrorMessage(error);
      throw new NodeUnreachableError(`${path}: ${reason}`, { cause: error });
    }
  }

  close(): void {
    for (const agent of Object.values(this.#agents)) agent.destroy();
  }

  /** Sends the request, and resolves when the headers of the response have arrived. */
  #startRequest(request: RawRequest): Promise<http.IncomingMessage> {
    const { path, body, token = this.#token } = request;
    const method = request.method ?? (body === undefined ? 'GET' : 'POST');
    const authorizationHeader = token === null ? {} : { authorization: `Bearer ${token}` };
    const contentTypeHeader = body === undefined ? {} : { 'content-type': 'application/json' };
    const headers = { ...authorizationHeader, ...contentTypeHeader, ...request.headers };

    return new Promise((resolve, reject) => {
      const baseUrl = this.#getUrl();
      // The agent decides whether the connection uses TLS, so `http.request` works for both protocols.
      const agent = this.#agents[baseUrl.startsWith('https:') ? 'https' : 'http'];
      const options = { method, headers, agent, timeout: this.#timeoutMs };

      const clientRequest = http.request(baseUrl + path, options, resolve);
      clientRequest.on('error', reject);
      // The message of this error becomes the reason that `send` reports for a timeout.
      clientRequest.on('timeout', () => clientRequest.destroy(new Error('ECONNABORTED')));
      clientRequest.end(body);
    });
  }

  /** Sends a request of the public client to the node's current address, and applies the options to it. */
  async #fetchForPublicClient(
    input: string | URL | Request,
    init: RequestInit | undefined,
    { pageSize, onFailedAttempt }: KeyValueClientOptions,
  ): Promise<Response> {
    const url = new URL(input instanceof Request ? input.url : input);
    const { searchParams } = url;
    const isListing = searchParams.has('entries') && !searchParams.has('keys') && !searchParams.has('count');
    if (pageSize !== undefined && isListing) searchParams.set('limit', String(pageSize));

    try {
      const response = await fetch(this.#getUrl() + url.pathname + url.search, init);

      // The header `Aethel-Require` tells a node to respond with 503 if it is cut off from all other members. Such a
      // response is not a failure, because the client then repeats the request without the header.
      const isCutOffNotice =
        response.headers.has('Aethel-Cut-Off') && new Headers(init?.headers).has('Aethel-Require');
      if (response.status >= 500 && !isCutOffNotice) onFailedAttempt?.(response.status);
      return response;
    } catch (error) {
      onFailedAttempt?.(0);
      throw error;
    }
  }
}

async function readFirstChunk(stream: AsyncIterable<Buffer>): Promise<Buffer> {
  for await (const chunk of stream) return chunk;
  return Buffer.alloc(0);
}

function toKeyPath(key: string): string {
  return `${STATE_PATH}/${encodeURIComponent(key)}`;
}

/** Returns a field of the response's JSON body, or undefined if the body is not an object with that field. */
function getBodyField(response: RawResponse, field: string): unknown {
  return Reflect.get(Object(response.data), field);
}

function toWriteResult(response: RawResponse): WriteResult {
  if (getBodyField(response, 'confirmed') === false)
    return { outcome: 'ok', reason: '', unconfirmedCopies: Number(getBodyField(response, 'acks')) };
  if (getBodyField(response, 'success') === true) return { outcome: 'ok', reason: '' };

  const { status, data } = response;
  const problem = Problem.safeParse(data).data;
  const isClientError = status >= 400 && status < 500;
  // A node that is still starting has not loaded its state, so it cannot have performed the write.
  const isCertainlyNotWritten = isClientError || problem?.type === STARTING_PROBLEM_TYPE;
  return {
    outcome: isCertainlyNotWritten ? 'fail' : 'info',
    reason: `${status} ${problem?.detail ?? '(the response has no problem+json body)'}`,
    problemType: problem?.type,
  };
}

/** Returns the entry in the response, or null if the node does not have the key. */
function parseEntry(response: RawResponse): EntryResponse | null {
  return response.status === 404 ? null : parseResponse(EntryResponse, response);
}

/**
 * If a delete has won a conflict, the 404 response for the key lists the writes that lost. Returns those as a deleted
 * entry, or null if the response reports no conflict.
 */
function parseDeletedEntry(response: RawResponse): FoundEntry | null {
  const conflictSchema = EntryResponse.pick({ conflict: true, siblings: true });
  const conflictFields = conflictSchema.safeParse(response.data).data;
  if (conflictFields === undefined) return null;

  return { ...conflictFields, value: null, version: '', deleted: true };
}

/** Reads a complete backup. node/protocol/backup/format.ts describes its parts. */
function parseBackup(bytes: Buffer): Awaited<ReturnType<NodeClient['fetchBackup']>> {
  let records: SignedRecord[] = [];
  try {
    for (const part of new BackupReader().push(bytes)) {
      if (part.type === 'records') {
        records.push(...part.records);
      } else if (part.type === 'anew') {
        // An `anew` part discards the earlier records of the keys that changed while the backup was being written.
        // `paths` holds the hashes of those keys.
        records = records.filter(({ key }) => !part.paths.includes(computeKeyPath(key)));
      } else if (part.type === 'end') {
        // A record may occur more than once. The map keeps one record for each id.
        const recordsById = new Map(records.map((record) => [record.id, record]));
        // The note is the node's signed statement of its Merkle root and its number of keys.
        return { ...part.note, records: [...recordsById.values()] };
      }
    }
  } catch (error) {
    throw new NodeUnreachableError(`the node's backup could not be parsed: ${getErrorMessage(error)}`, {
      cause: error,
    });
  }
  throw new NodeUnreachableError("the node's backup is truncated: its end marker is missing");
}

/** Returns the validated body. Throws NodeUnreachableError unless the status is 200 and the body matches the schema. */
function parseResponse<T>(schema: z.ZodType<T>, { path, status, data }: RawResponse): T {
  if (status !== 200) throw new NodeUnreachableError(`${path}: ${status}`);

  const result = schema.safeParse(data);
  if (!result.success)
    throw new NodeUnreachableError(
      `the response to ${path} does not match the schema of the API: ${result.error.message}`,
    );
  return result.data;
}
