/**
 * Implements `LatticeClient.watch`, which streams the changes of keys from a node. The watch reconnects when its
 * connection is lost, or when its node is cut off (cannot reach any other member of its cluster). If reconnecting does
 * not help, the watch yields a `stale` event, and later a `resumed` event when changes arrive again.
 */
import { LatticeError } from './errors.ts';
import { PROBLEM_TYPE_PREFIX } from './failures.ts';
import { parseResponse } from './json.ts';
import { DEFAULT_CALL_TIMEOUT_MS, sleep, computeRetryDelayMs, type EndpointPool } from './endpoint-pool.ts';
import type { ClientOptions } from './options.ts';
import { formatQuery } from './query.ts';
import { readServerSentEvents, type ServerSentEvent } from './server-sent-events.ts';
import type { Change, Json } from './types.ts';

export interface WatchOptions {
  /** Only keys that begin with this text are watched. */
  readonly prefix?: string;
  /** The cursor of an earlier event, after which the watch resumes. Without it, the watch begins with a snapshot. */
  readonly from?: string;
  readonly signal?: AbortSignal;
}

const CUT_OFF_PROBLEM_TYPE = `${PROBLEM_TYPE_PREFIX}cut-off`;
/** The watch reconnects if it receives nothing for this long. A node sends a heartbeat every 15 s. */
const DEFAULT_IDLE_TIMEOUT_MS = 45_000;

/** Reports whether a connection currently delivers all changes. */
class ConnectionStatus {
  /** Why changes may be missing, or null if the connection is healthy. */
  readonly error: LatticeError | null;

  constructor(error: LatticeError | null) {
    this.error = error;
  }
}

/**
 * Yields changes until the signal aborts. If no node can be reached within the client's call timeout, it throws. Once a
 * node has been reached, however, the watch keeps reconnecting without a time limit.
 */
export async function* watchChanges<T = Json>(
  endpointPool: EndpointPool,
  { prefix, from, signal }: WatchOptions,
  clientOptions: ClientOptions,
): AsyncGenerator<Change<T>, void, undefined> {
  const {
    silenceMs: idleTimeoutMs = DEFAULT_IDLE_TIMEOUT_MS,
    callMs: callTimeoutMs = DEFAULT_CALL_TIMEOUT_MS,
  } = clientOptions;
  const isAborted = (): boolean => signal?.aborted === true;

  // The cursor is the position of the last event. Without one, the watch begins with a snapshot of all keys.
  let cursor = from ?? '';
  let isStale = false;
  let giveUpAt = performance.now() + callTimeoutMs;
  let reconnectsSinceLastEvent = 0;

  while (!isAborted()) {
    const query = formatQuery({ prefix, from: cursor === '' ? undefined : cursor });
    const path = `/api/lattice/watch${query}`;

    for await (const update of readConnection(endpointPool, path, idleTimeoutMs, signal)) {
      if (update instanceof ConnectionStatus) {
        const { error } = update;
        const hasReachedNode = error === null || error.type === CUT_OFF_PROBLEM_TYPE;
        if (hasReachedNode) giveUpAt = Infinity;
        else if (performance.now() >= giveUpAt) throw error;

        // The caller is notified only when the status changes.
        const hasError = error !== null;
        if (hasError === isStale) continue;
        isStale = hasError;
        yield error === null ? { type: 'resumed', cursor } : { type: 'stale', cursor, error };
        continue;
      }

      reconnectsSinceLastEvent = 0;
      cursor = update.id;
      // An event without data only advances the cursor.
      if (update.data !== '') {
        const changeFields = parseResponse(update.data) as object;
        yield { type: update.event, cursor, ...changeFields } as Change<T>;
      }
    }

    // The delay rejects if the signal aborts, which the loop's condition then handles.
    await sleep(computeRetryDelayMs(reconnectsSinceLastEvent), signal).catch(() => undefined);
    reconnectsSinceLastEvent += 1;
  }
}

/**
 * Opens one connection, and yields its events and the changes of its status. It returns when the watch should reconnect
 * or end.
 *
 * @throws If a node refuses the watch, or if the option `token` is a function that throws.
 */
async function* readConnection(
  endpointPool: EndpointPool,
  path: string,
  idleTimeoutMs: number,
  signal?: AbortSignal,
): AsyncGenerator<ServerSentEvent | ConnectionStatus, void, undefined> {
  const connectionController = new AbortController();
  const disconnect = (): void => connectionController.abort();
  signal?.addEventListener('abort', disconnect);

  const disconnectIfIdle = async <Chunk>(read: Promise<Chunk>): Promise<Chunk> => {
    const idleTimer = setTimeout(disconnect, idleTimeoutMs);
    return read.finally(() => clearTimeout(idleTimer));
  };

  let hasConnected = false;
  try {
    const { stream, isCutOff } = await endpointPool.call({
      kind: 'watch',
      // `new` means that the node need not have any earlier writes of this client.
      session: 'new',
      path,
      isStream: true,
      signal: connectionController.signal,
    });
    hasConnected = true;
    yield new ConnectionStatus(isCutOff ? createCutOffError() : null);

    // The node sends `cut-off` when it loses contact with the other members, and `contact` when it regains contact.
    for await (const event of readServerSentEvents(stream, disconnectIfIdle)) {
      if (event.event === 'contact') {
        yield new ConnectionStatus(null);
      } else if (event.event === 'cut-off') {
        // Returning makes the watch reconnect, and so search for a node that is not cut off. If a recent search has
        // found none, the pool accepts cut-off nodes, and the watch stays with this one.
        if (!endpointPool.acceptsCutOffNodes) return;
        yield new ConnectionStatus(createCutOffError());
      } else {
        yield event;
      }
    }
  } catch (error) {
    if (signal?.aborted === true) return;

    // The caller has not aborted the connection, so an abort can come only from the idle timer.
    const hasIdleTimeoutExpired = connectionController.signal.aborted;
    if (hasIdleTimeoutExpired) {
      endpointPool.preferNextEndpoint();
      const message =
        `The watch received no data for ${idleTimeoutMs} ms, and will reconnect. If this recurs, ` +
        'check whether the node is frozen or a proxy is buffering the stream.';
      yield new ConnectionStatus(new LatticeError(message, 0));
      return;
    }

    // If an established connection breaks, the watch reconnects without reporting an error.
    if (hasConnected) return;

    if (!(error instanceof LatticeError)) throw error;
    // An error has a type only if it comes from a node. A status below 500 means that a retry will not help.
    const isRefusedByNode = error.type !== '' && error.status < 500;
    if (isRefusedByNode) throw error;
    yield new ConnectionStatus(error);
  } finally {
    signal?.removeEventListener('abort', disconnect);
    disconnect();
  }
}

function createCutOffError(): LatticeError {
  return new LatticeError(
    'The node cannot reach any other member of its cluster, so its data may be out of ' +
      'date. Check its network, or add other nodes to the option `endpoints`.',
    503,
    { type: CUT_OFF_PROBLEM_TYPE },
  );
}
