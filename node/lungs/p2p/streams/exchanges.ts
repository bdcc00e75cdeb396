/**
 * Carries the requests and responses of anti-entropy over libp2p. Anti-entropy is the process in which two nodes
 * compare their states and repair the difference. One request together with its response is called an exchange.
 *
 * Each exchange uses its own stream, with one frame in each direction. The stream is always closed afterwards, and the
 * requester is always notified of exactly one outcome: a response, a refusal, a timeout or a lost connection.
 */
import { setImmediate } from 'node:timers/promises';
import type { Clock } from '../../../ports.ts';
import { MAX_EXCHANGE_BYTES } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { isNodeId } from '../../../protocol/ids.ts';
import { summarizeError } from '../libp2p/errors.ts';
import { FrameError } from '../../../errors.ts';
import { TransferDeadline } from '../../transfer-deadline.ts';
import { encodeFrame, readFrame } from './framing.ts';
import type { Connection, Libp2pStack, Stream } from '../libp2p/types.ts';

const EXCHANGE_PROTOCOL = '/aethel/sync/2.0.0';

/** The number of exchanges that this node may have open on one connection. In practice it starts far fewer. */
const MAX_OUTBOUND_STREAMS = 64;

/**
 * Responds to a peer's request.
 *
 * @param bytes the response, or null to refuse the request
 * @param onSent called when the whole response has been sent
 */
export type RespondCallback = (bytes: Uint8Array | null, onSent?: () => void) => void;

/** The arguments with which the request handler has called its `RespondCallback`. */
interface HandlerResult {
  readonly response: Uint8Array | null;
  readonly onSent: () => void;
}

/** The time limit of one exchange. */
interface Deadline {
  /** Aborts when the time is up, or when the transport stops. */
  readonly signal: AbortSignal;
  /** Extends the time for a long message. */
  readonly transfer: TransferDeadline;
  /** Aborts the signal before the time is up. */
  readonly cancel: () => void;
  /** Releases the timer. Call this function when the exchange has ended. */
  readonly clear: () => void;
}

export interface ExchangesDependencies {
  readonly stack: Libp2pStack;
  readonly clock: Clock;
  /** Returns an open connection to the peer, or null if there is none. */
  readonly findConnection: (peer: NodeId) => Connection | null;
  /** Handles a peer's request. `isAwaited` returns whether the peer is still waiting for the response. */
  readonly onRequest: (
    peer: NodeId,
    bytes: Uint8Array,
    respond: RespondCallback,
    isAwaited: () => boolean,
  ) => void;
  /** Called with the response to a request of this node, and with its round-trip time. */
  readonly onResponse: (peer: NodeId, exchangeId: number, bytes: Uint8Array, rttMs: number) => void;
  /** Called when a request of this node ends without a response. */
  readonly onRequestFailed: (peer: NodeId, exchangeId: number, reason: string) => void;
  /** Called when this node refuses an invalid frame from a peer. */
  readonly onRefused: (peer: NodeId, reason: string) => void;
  /**
   * Called when part of a request or response has arrived. A long message can delay a peer's heartbeats, so its parts
   * count as signs of life.
   */
  readonly onProgress: (peer: NodeId) => void;
}

export interface ExchangesOptions {
  /** The number of requests from one peer that this node handles at the same time. */
  readonly maxExchangesPerPeer: number;
  /** The base time for reading and handling an incoming request, and again for writing its response. */
  readonly inboundExchangeTimeoutMs: number;
}

/** A request that this node sends to a peer. */
export interface OutboundRequest {
  readonly peer: NodeId;
  /** The id that the caller has chosen for the exchange. It is passed back with the outcome. */
  readonly exchange: number;
  readonly bytes: Uint8Array;
  readonly timeoutMs: number;
}

/** Sends this node's requests and serves those of its peers. A message has at most `MAX_EXCHANGE_BYTES` bytes. */
export class Exchanges {
  readonly #dependencies: ExchangesDependencies;
  readonly #options: ExchangesOptions;
  /** The abort controllers of all running exchanges. */
  readonly #controllers = new Set<AbortController>();
  /** The deadlines of this node's running requests, by the id of the exchange. */
  readonly #requestDeadlines = new Map<number, Deadline>();

  constructor(dependencies: ExchangesDependencies, options: ExchangesOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  async start(): Promise<void> {
    await this.#dependencies.stack.handle(
      EXCHANGE_PROTOCOL,
      (stream, connection) => this.#handleInboundStream(stream, connection),
      {
        // libp2p resets streams beyond this limit. The limit applies per connection, and a peer has only one.
        maxInboundStreams: this.#options.maxExchangesPerPeer,
        maxOutboundStreams: MAX_OUTBOUND_STREAMS,
      },
    );
  }

  /** Aborts all running exchanges. */
  stop(): void {
    for (const controller of this.#controllers) controller.abort(new Error('stopping'));
  }

  /** Makes a request of this node fail, if the request is still running. */
  cancelRequest(exchange: number): void {
    this.#requestDeadlines.get(exchange)?.cancel();
  }

  /** Sends a request, and reports the outcome through `onResponse` or `onRequestFailed`. */
  async sendRequest(request: OutboundRequest): Promise<void> {
    const { clock, findConnection, onResponse, onRequestFailed } = this.#dependencies;
    const { peer, exchange, bytes, timeoutMs } = request;

    const connection = findConnection(peer);
    if (bytes.length > MAX_EXCHANGE_BYTES || connection === null) {
      // The failure is reported in a later turn of the event loop, because the caller must not be called back before
      // this method has returned.
      await setImmediate();
      const reason = connection === null ? 'not connected' : `request of ${bytes.length} bytes is too large`;
      onRequestFailed(peer, exchange, reason);
      return;
    }

    const startedAtMs = clock.getMonotonicMs();
    const deadline = this.#startDeadline(timeoutMs, bytes.length);
    this.#requestDeadlines.set(exchange, deadline);
    let stream: Stream | null = null;
    try {
      stream = await connection.newStream(EXCHANGE_PROTOCOL, {
        signal: deadline.signal,
        maxOutboundStreams: MAX_OUTBOUND_STREAMS,
      });

      const pendingResponse = this.#readMessage(peer, stream, deadline);
      // If `send` throws, nothing awaits the response, and its rejection would otherwise be unhandled.
      pendingResponse.catch(() => undefined);
      stream.send(encodeFrame(bytes));

      const response = await pendingResponse;
      onResponse(peer, exchange, response, clock.getMonotonicMs() - startedAtMs);
    } catch (error) {
      if (error instanceof FrameError) this.#dependencies.onRefused(peer, summarizeError(error));
      const cause: unknown = deadline.signal.aborted ? deadline.signal.reason : error;
      onRequestFailed(peer, exchange, summarizeError(cause));
    } finally {
      deadline.clear();
      this.#requestDeadlines.delete(exchange);
      // Aborting is the normal way to release the stream, even after a success. libp2p requires an error for it.
      stream?.abort(new Error('exchange over'));
    }
  }

  #handleInboundStream(stream: Stream, connection: Connection): void {
    const peer = connection.remotePeer.toString();
    if (!isNodeId(peer)) {
      stream.abort(new Error('not a member'));
      return;
    }
    void this.#serveRequest(peer, stream);
  }

  async #serveRequest(peer: NodeId, stream: Stream): Promise<void> {
    const deadline = this.#startDeadline(this.#options.inboundExchangeTimeoutMs);
    try {
      const request = await this.#readMessage(peer, stream, deadline);
      const { response, onSent } = await this.#runRequestHandler(peer, stream, request, deadline.signal);
      if (response === null) throw new Error('refused');
      if (response.length > MAX_EXCHANGE_BYTES) {
        throw new Error(`response of ${response.length} bytes is too large`);
      }

      deadline.transfer.restart(this.#options.inboundExchangeTimeoutMs, response.length);
      stream.send(encodeFrame(response));
      await stream.close({ signal: deadline.signal });
      onSent();

      // The requester keeps its half of the stream open until it has the response, and then resets the stream.
      await waitForClose(stream, deadline.signal);
    } catch (error) {
      if (error instanceof FrameError) this.#dependencies.onRefused(peer, summarizeError(error));
      stream.abort(error instanceof Error ? error : new Error(summarizeError(error)));
    } finally {
      deadline.clear();
    }
  }

  #readMessage(peer: NodeId, stream: Stream, { signal, transfer }: Deadline): Promise<Uint8Array> {
    return readFrame(stream, MAX_EXCHANGE_BYTES, signal, (byteCount) => {
      transfer.addReceivedBytes(byteCount);
      this.#dependencies.onProgress(peer);
    });
  }

  /**
   * Passes a request to the `onRequest` handler, and resolves with the handler's first response. Rejects if the
   * requester disconnects or the time runs out first.
   */
  #runRequestHandler(
    peer: NodeId,
    stream: Stream,
    request: Uint8Array,
    signal: AbortSignal,
  ): Promise<HandlerResult> {
    return new Promise((resolve, reject) => {
      const onClose = (): void => reject(new Error('the requester is gone'));
      stream.addEventListener('close', onClose);
      signal.addEventListener('abort', () => reject(signal.reason));

      const respond: RespondCallback = (response, onSent = () => undefined) => {
        stream.removeEventListener('close', onClose);
        resolve({ response, onSent });
      };
      const isAwaited = (): boolean => stream.status === 'open' && !signal.aborted;
      this.#dependencies.onRequest(peer, request, respond, isAwaited);
    });
  }

  #startDeadline(timeoutMs: number, sentByteCount = 0): Deadline {
    const { clock } = this.#dependencies;
    const controller = new AbortController();
    this.#controllers.add(controller);

    const transfer = new TransferDeadline({
      clock,
      // The connection of a silent peer is reset, which ends its streams. Until then, the peer counts as alive.
      getPeerSeenAtMs: () => clock.getMonotonicMs(),
      onExpired: () => controller.abort(new Error('timeout')),
    });
    transfer.restart(timeoutMs, sentByteCount);

    return {
      signal: controller.signal,
      transfer,
      cancel: () => controller.abort(new Error('cancelled')),
      clear: () => {
        transfer.cancel();
        this.#controllers.delete(controller);
      },
    };
  }
}

/** Resolves when the stream has closed. Rejects if the signal is aborted first. */
function waitForClose(stream: Stream, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (stream.status !== 'open') {
      resolve();
      return;
    }
    stream.addEventListener('close', () => resolve());
    signal.addEventListener('abort', () => reject(signal.reason));
  });
}
