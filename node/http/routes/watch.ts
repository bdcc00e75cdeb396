/**
 * The route `GET /api/lattice/watch`, which streams the changes of keys as server-sent events (see ADR 48 in docs/adr).
 * Event ids are cursors, with which a client can resume the stream after it has lost its connection. A stream without a
 * cursor begins with a snapshot, which has one event for each existing key.
 *
 * Events are sent in chunks. The next chunk of a stream is built only after the kernel has accepted the previous chunk.
 * Each client therefore needs the same amount of memory, however slowly it reads and however many writes there are.
 */
import { encode, encodeComment } from 'eventsource-encoder';
import type { NextFunction, Request, Response, Router } from 'express';
import type { LatticeApi, KeyWatch, KeyWatchEvent } from '../../ports.ts';
import { checkClusterContact } from './consistency.ts';
import { EventStreams, MAX_STALLED_HEARTBEATS } from './event-streams.ts';
import { isLenientHandlingPreferred } from './listing.ts';
import { parseQuery } from '../request/query.ts';
import { rejectMethodsExcept } from '../middleware/methods.ts';
import { createStrictRouter, type RouteContext } from './context.ts';
import { WatchQuery } from '../schemas.ts';

/**
 * The size of the keys and values in one chunk. A chunk with a single entry may be larger. The size is a guess, and
 * larger chunks are hardly faster.
 */
const CHUNK_BYTES = 16_384;
/**
 * The maximum number of chunks that are built in one turn of the event loop. Building 16 chunks normally takes about 2
 * ms. The limit lets other requests run, however many clients are watching.
 */
const MAX_CHUNKS_PER_TURN = 16;
/**
 * The time limit for building chunks in one turn. It matters under a heavy write load, when chunks are slow to build.
 */
const MAX_TURN_MS = 8;
/**
 * How often a stream reports that this node is cut off, which means that it reaches no other node. The node needs about
 * a second to notice that it is cut off, so more frequent reports would not help.
 */
const CUT_OFF_REPORT_INTERVAL_MS = 1_000;

/** Creates the router for watches. */
export function createWatchRouter(context: RouteContext): Router {
  const { api } = context;
  const streams = new EventStreams(context, 'watchers');
  const scheduler = new ChunkScheduler();
  const router = createStrictRouter();

  router
    .route('/api/lattice/watch')
    .get(async (request, response, next) => {
      const query = parseQuery(request, WatchQuery);
      checkClusterContact(api, response);
      // A node that has just started must first fetch all records from the other nodes.
      await api.waitUntilCaughtUp('all');
      if (response.destroyed) return;

      streams.admitClient(request, response);
      const prefix = query.prefix ?? '';
      const cursor = findLastEventId(request) ?? query.from ?? null;
      const stream = new WatchStream(
        { api, streams, scheduler, request, response, onError: next },
        prefix,
        cursor,
      );
      stream.start();
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  return router;
}

/** Spreads the work of all watches over turns of the event loop, in first-in, first-out order. */
class ChunkScheduler {
  /** Each task builds and sends the next chunk for one client. */
  readonly #tasks: (() => void)[] = [];
  #isTurnScheduled = false;

  schedule(task: () => void): void {
    this.#tasks.push(task);
    if (!this.#isTurnScheduled) setImmediate(this.#runTurn);
    this.#isTurnScheduled = true;
  }

  readonly #runTurn = (): void => {
    const deadlineMs = performance.now() + MAX_TURN_MS;
    for (
      let chunkCount = 0;
      chunkCount < MAX_CHUNKS_PER_TURN && performance.now() < deadlineMs;
      chunkCount++
    ) {
      const task = this.#tasks.shift();
      task?.();
    }

    this.#isTurnScheduled = this.#tasks.length > 0;
    if (this.#isTurnScheduled) setImmediate(this.#runTurn);
  };
}

interface WatchStreamDependencies {
  readonly api: LatticeApi;
  readonly streams: EventStreams;
  readonly scheduler: ChunkScheduler;
  readonly request: Request;
  readonly response: Response;
  /** Passes an error to Express, which sends an error response or, once the stream has begun, closes the connection. */
  readonly onError: NextFunction;
}

/** Streams the changes of keys to one client. */
class WatchStream {
  readonly #dependencies: WatchStreamDependencies;
  readonly #watch: KeyWatch;
  /** False while the stream is idle, which means that the last attempt to build a chunk has found no events. */
  #isSending = true;
  /** Whether a change has already scheduled the next chunk of an idle stream. */
  #isChunkScheduled = false;
  /**
   * The number of heartbeat intervals since the kernel last accepted a chunk. Idle time does not count. A heartbeat is
   * a periodic comment that keeps the connection open.
   */
  #stalledHeartbeatCount = 0;
  #wasCutOff = false;

  /**
   * @param prefix Only keys that begin with this text are watched.
   * @param cursor The id of the client's last event, `now` for future changes only, or null to begin with a snapshot.
   */
  constructor(dependencies: WatchStreamDependencies, prefix: string, cursor: string | null) {
    const { api, request } = dependencies;
    this.#dependencies = dependencies;
    // In a lenient watch, a damaged value becomes an `unreadable` event instead of an error.
    const isLenient = isLenientHandlingPreferred(request);
    this.#watch = api.watch(prefix, cursor, () => this.#onKeysChanged(), isLenient);
  }

  start(): void {
    const { api, streams, request, response } = this.#dependencies;
    const onHeartbeat = (): void => this.#onHeartbeat();
    const onClose = (): void => this.#watch.close();
    const isStreaming = streams.startStream(request, response, onHeartbeat, onClose);
    // A HEAD request gets only the headers.
    if (!isStreaming) return;

    this.#wasCutOff = api.isCutOff();
    const cutOffTimer = setInterval(() => this.#reportCutOffState(), CUT_OFF_REPORT_INTERVAL_MS);
    response.once('close', () => clearInterval(cutOffTimer));

    // The first chunk is built before the headers are flushed, so that a failure can still become an error response.
    this.#sendNextChunk();
    // Even if there were no events, the client needs a cursor. Without one, a client that watches only future changes
    // would miss the changes that happen while it reconnects.
    if (!this.#isSending) response.write(encode({ id: this.#watch.cursor }));
    response.flushHeaders();
  }

  #onKeysChanged(): void {
    if (this.#isSending || this.#isChunkScheduled) return;

    // The chunk is deferred, so that all changes of the current turn of the event loop go into one chunk.
    this.#isChunkScheduled = true;
    this.#dependencies.scheduler.schedule(this.#sendNextChunk);
  }

  readonly #sendNextChunk = (): void => {
    const { response, onError } = this.#dependencies;
    this.#isChunkScheduled = false;
    if (this.#hasEnded()) return;

    try {
      const events = this.#watch.takeEvents(CHUNK_BYTES);
      this.#isSending = events.length > 0;
      if (!this.#isSending) return;

      // Node.js holds the chunk in memory until the kernel accepts it. A string would take three times as much memory
      // there as a buffer does.
      const chunk = Buffer.from(events.map(encodeWatchEvent).join(''));
      response.write(chunk, this.#onChunkAccepted);
    } catch (error) {
      // The stream must end here. Otherwise the client would miss changes without noticing.
      onError(error);
    }
  };

  readonly #onChunkAccepted = (error: Error | null | undefined): void => {
    this.#stalledHeartbeatCount = 0;
    if (!error) this.#dependencies.scheduler.schedule(this.#sendNextChunk);
  };

  /** Sends `cut-off` while this node reaches no other node, and sends `contact` once when that state has ended. */
  #reportCutOffState(): void {
    const { api, response } = this.#dependencies;
    // `writableNeedDrain` means that the client has not yet read what was written earlier.
    if (this.#hasEnded() || response.writableNeedDrain) return;

    const isCutOff = api.isCutOff();
    if (isCutOff) response.write(encode({ event: 'cut-off', data: '{}' }));
    else if (this.#wasCutOff) response.write(encode({ event: 'contact', data: '{}' }));
    this.#wasCutOff = isCutOff;
  }

  /** Sends a heartbeat on an idle stream, and disconnects a client that has stopped reading. */
  #onHeartbeat(): void {
    const { response } = this.#dependencies;
    if (this.#hasEnded()) return;

    if (!this.#isSending) {
      // The heartbeat includes the current cursor, so that a client whose keys rarely change can still resume.
      response.write(encodeComment('still here') + encode({ id: this.#watch.cursor }));
      return;
    }

    this.#stalledHeartbeatCount += 1;
    if (this.#stalledHeartbeatCount >= MAX_STALLED_HEARTBEATS) response.destroy();
  }

  #hasEnded(): boolean {
    const { response } = this.#dependencies;
    return response.writableEnded || response.destroyed;
  }
}

/** Returns the Last-Event-ID header, which a browser sends when it reconnects, or null if it is absent or empty. */
function findLastEventId(request: Request): string | null {
  const id = request.headers['last-event-id'];
  return typeof id === 'string' && id !== '' ? id : null;
}

function encodeWatchEvent(event: KeyWatchEvent): string {
  return encode({ event: event.type, id: event.cursor, data: formatEventData(event) });
}

/** Returns the JSON text for the `data` line of an event. */
function formatEventData(event: KeyWatchEvent): string {
  switch (event.type) {
    case 'put': {
      const { key, value, version, author, timestamp, expiresAt, siblings } = event.entry;
      // The value is inserted as it is stored, except that line breaks would split the `data` line. Only a malicious
      // node would send a value that contains a line break.
      const valueJson = value?.replaceAll(/[\r\n]/g, ' ') ?? 'null';

      // Siblings are concurrent writes of the same key that lost against this value.
      const conflict = siblings.length > 0;
      const metadataJson = JSON.stringify({ version, author, timestamp, expires_at: expiresAt, conflict });
      const metadataWithoutOpeningBrace = metadataJson.slice(1);
      return `{"key":${JSON.stringify(key)},"value":${valueJson},${metadataWithoutOpeningBrace}`;
    }
    case 'delete':
      return JSON.stringify({ key: event.key, expired: event.isExpired });
    case 'unreadable':
      return JSON.stringify({ key: event.key });
    case 'snapshot':
    case 'live':
      return '{}';
  }
}
