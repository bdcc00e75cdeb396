/**
 * Sends the concurrent writes of one endpoint in shared requests. This happens below the retries: each attempt gets the
 * response or the error that it would get from `fetch`, so the rest of the client does not know about groups.
 *
 * A write is sent at once while no other write is under way. Otherwise it waits for the end of the current turn of the
 * event loop. A group may be sent late, or be refused and repeated, so a write waits for a grouped write of its key.
 */
import { waitUnlessAborted } from './abortable-wait.ts';
import { classifyErrorResponse } from './failures.ts';
import { readTextBlocks } from './text-blocks.ts';

/** A key is sent in the query or the body instead of the path, because proxies decode and normalise paths. */
export const ENTRY_PATH = '/api/lattice/entry';
const GROUP_PATH = '/api/lattice/write-group';

/** A node accepts 100 different keys and 256 KiB in a group. A character takes at most three bytes. */
const MAX_GROUP_WRITES = 100;
const MAX_GROUP_LENGTH = 80_000;
/** A longer write has its own request, so that its upload does not delay other writes. The value is a guess. */
const MAX_WRITE_LENGTH = 4_096;
/**
 * After a group has failed as a whole, writes have their own requests for this long. The endpoint may be a proxy that
 * refuses groups, or a load balancer with an older node behind it. The value is a guess.
 */
const PAUSE_AFTER_FAILURE_MS = 10_000;
const STATUS_NOT_FOUND = 404;

export interface HttpRequest {
  /** The path of the URL, including its query. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** A request with a body is a POST. */
  readonly body: string | undefined;
  /** Set if the request writes this one key at `ENTRY_PATH`. Only such requests can be grouped. */
  readonly key?: string | undefined;
  readonly signal: AbortSignal;
}

export interface HttpResponse extends Pick<Response, 'status' | 'body' | 'text'> {
  readonly headers: Pick<Headers, 'get'>;
}

interface QueuedWrite {
  readonly request: HttpRequest;
  /** The element of the group's body that describes the write. */
  readonly json: string;
  readonly resolve: (response: HttpResponse | Promise<HttpResponse>) => void;
  readonly reject: (error: unknown) => void;
}

/** The writes that have the same query and the same token, and have not been sent yet. */
interface OpenGroup {
  readonly writes: QueuedWrite[];
  length: number;
}

/** The writes of one key that have no response yet. Only the first of them can be in a group. */
interface RunningWrites {
  count: number;
  /** Resolves when the grouped write has ended, in whichever way. */
  groupedWriteEnd?: Promise<unknown>;
}

/** One line of the response to a group. */
interface ResultLine {
  readonly index: number;
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export class WriteGrouper {
  readonly #fetch: (request: HttpRequest) => Promise<Response>;
  readonly #openGroups = new Map<string, OpenGroup>();
  readonly #runningWritesByKey = new Map<string, RunningWrites>();
  /** Whether the latest successful response to a single write has announced groups. */
  #isAnnounced = false;
  /** On the clock of `performance.now()`. */
  #pauseEndsAt = 0;

  constructor(fetch: (request: HttpRequest) => Promise<Response>) {
    this.#fetch = fetch;
  }

  /** Sends any request, and settles as `fetch` would. */
  async send(request: HttpRequest): Promise<HttpResponse> {
    const { key, signal } = request;
    if (key === undefined) return this.#fetch(request);

    const running = this.#runningWritesByKey.get(key) ?? { count: 0 };
    const hasNeighbours = running.count === 0 && this.#runningWritesByKey.size > 0;
    const mayGroup = hasNeighbours && this.#isAnnounced && performance.now() >= this.#pauseEndsAt;
    const json = mayGroup ? serializeSmallWrite(request) : null;
    running.count += 1;
    this.#runningWritesByKey.set(key, running);
    try {
      if (json === null) {
        if (running.groupedWriteEnd !== undefined) await waitUnlessAborted(running.groupedWriteEnd, signal);
        return await this.#sendAlone(request);
      }

      const response = this.#enqueue(request, json);
      running.groupedWriteEnd = response.catch(() => undefined);
      return await response;
    } finally {
      running.count -= 1;
      if (running.count === 0) this.#runningWritesByKey.delete(key);
    }
  }

  async #sendAlone(request: HttpRequest): Promise<HttpResponse> {
    const response = await this.#fetch(request);
    if (response.ok) this.#isAnnounced = response.headers.has('Aethel-Write-Groups');
    return response;
  }

  #enqueue(request: HttpRequest, json: string): Promise<HttpResponse> {
    const groupKey = `${request.path} ${request.headers['Authorization']}`;
    const openGroup = this.#openGroups.get(groupKey);
    const group =
      openGroup !== undefined && fitsIntoGroup(openGroup, json) ? openGroup : this.#openGroup(groupKey);
    group.length += json.length;
    return new Promise((resolve, reject) => group.writes.push({ request, json, resolve, reject }));
  }

  #openGroup(groupKey: string): OpenGroup {
    const group: OpenGroup = { writes: [], length: 0 };
    this.#openGroups.set(groupKey, group);
    runAtEndOfTurn(() => {
      if (this.#openGroups.get(groupKey) === group) this.#openGroups.delete(groupKey);
      void this.#sendGroup(group.writes);
    });
    return group;
  }

  async #sendGroup(queuedWrites: readonly QueuedWrite[]): Promise<void> {
    const writes: QueuedWrite[] = [];
    for (const write of queuedWrites) {
      if (write.request.signal.aborted) write.reject(write.request.signal.reason);
      else writes.push(write);
    }

    const [firstWrite] = writes;
    if (firstWrite === undefined) return;
    if (writes.length === 1) return firstWrite.resolve(this.#sendAlone(firstWrite.request));

    const waitingWrites = new WaitingWrites(writes);
    try {
      const response = await this.#fetch(
        createGroupRequest(firstWrite.request, writes, waitingWrites.signal),
      );
      const hasResults =
        response.ok && response.headers.get('Content-Type')?.startsWith('application/x-ndjson');
      await (hasResults
        ? readResults(response, waitingWrites)
        : this.#handleRefusal(response, waitingWrites));
    } catch (error) {
      this.#pause();
      for (const write of waitingWrites.takeAll()) write.reject(error);
    }
  }

  /** Sends each write on its own if the endpoint has rejected the group. Otherwise the writes share the response. */
  async #handleRefusal(response: Response, waitingWrites: WaitingWrites): Promise<void> {
    const text = await response.text();
    const { failure, error } = classifyErrorResponse('', response, text);
    const isRejected = failure === 'refused' || failure === 'unusable';
    // A node refuses a whole group if one write is invalid or forbidden, which says nothing about later groups.
    const hasBadWrite = failure === 'refused' && error.status !== STATUS_NOT_FOUND;
    if (!hasBadWrite) this.#pause();

    for (const { request, resolve } of waitingWrites.takeAll())
      resolve(
        isRejected ? this.#sendAlone(request) : createResponse(response.status, response.headers, text),
      );
  }

  #pause(): void {
    this.#pauseEndsAt = performance.now() + PAUSE_AFTER_FAILURE_MS;
  }
}

/** The writes of a sent group that have no result yet. A write leaves at once if its signal aborts. */
class WaitingWrites {
  readonly #writesByIndex: Map<number, QueuedWrite>;
  readonly #controller = new AbortController();
  #hasAbandonedWrite = false;

  constructor(writes: readonly QueuedWrite[]) {
    this.#writesByIndex = new Map(writes.entries());
    // The signal belongs to one attempt, so its listener need not be removed.
    for (const [index, { request }] of writes.entries())
      request.signal.addEventListener('abort', () => this.#abandon(index));
  }

  /** Aborts when only aborted writes lack their results. The open request would keep a program from exiting. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get isEmpty(): boolean {
    return this.#writesByIndex.size === 0;
  }

  take(index: number): QueuedWrite | undefined {
    const write = this.#writesByIndex.get(index);
    this.#writesByIndex.delete(index);
    if (this.isEmpty && this.#hasAbandonedWrite) this.#controller.abort();
    return write;
  }

  takeAll(): readonly QueuedWrite[] {
    const writes = [...this.#writesByIndex.values()];
    this.#writesByIndex.clear();
    return writes;
  }

  #abandon(index: number): void {
    if (!this.#writesByIndex.has(index)) return;

    this.#hasAbandonedWrite = true;
    const write = this.take(index);
    write?.reject(write.request.signal.reason);
  }
}

async function readResults(response: Response, waitingWrites: WaitingWrites): Promise<void> {
  for await (const lines of readTextBlocks(response.body, '\n')) {
    for (const line of lines) {
      const { index, status, headers, body } = JSON.parse(line) as ResultLine;
      waitingWrites
        .take(index)
        ?.resolve(createResponse(status, { get: (name) => headers[name] ?? null }, body));
    }
    if (waitingWrites.signal.aborted) return;
  }
  if (!waitingWrites.isEmpty) throw new Error('the response has ended without the result of this write');
}

function fitsIntoGroup({ writes, length }: OpenGroup, json: string): boolean {
  return writes.length < MAX_GROUP_WRITES && length + json.length <= MAX_GROUP_LENGTH;
}

/** Adds the headers to the write's body. Returns null if the write is too long for a group. */
function serializeSmallWrite({ headers, body = '' }: HttpRequest): string | null {
  if (body.length > MAX_WRITE_LENGTH) return null;

  const ownHeaders: Record<string, string> = {};
  for (const [name, value] of Object.entries(headers)) {
    if (!isSharedHeader(name)) ownHeaders[name.toLowerCase()] = value;
  }
  const json = `{"headers":${JSON.stringify(ownHeaders)},${body.slice('{'.length)}`;
  return json.length > MAX_WRITE_LENGTH ? null : json;
}

function createGroupRequest(
  { path, headers }: HttpRequest,
  writes: readonly QueuedWrite[],
  signal: AbortSignal,
): HttpRequest {
  return {
    path: path.replace(ENTRY_PATH, GROUP_PATH),
    headers: Object.fromEntries(Object.entries(headers).filter(([name]) => isSharedHeader(name))),
    body: `{"writes":[${writes.map(({ json }) => json).join()}]}`,
    signal,
  };
}

function isSharedHeader(name: string): boolean {
  return name === 'Authorization' || name === 'Content-Type';
}

function createResponse(status: number, headers: HttpResponse['headers'], text: string): HttpResponse {
  return { status, headers, body: null, text: () => Promise.resolve(text) };
}

/** Browsers have no `setImmediate`, and delay the timers of a hidden page by a second. */
function runAtEndOfTurn(callback: () => void): void {
  const { setImmediate = queueMicrotask } = globalThis as {
    readonly setImmediate?: (callback: () => void) => unknown;
  };
  setImmediate(callback);
}
