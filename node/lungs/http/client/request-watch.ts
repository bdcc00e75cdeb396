/**
 * Follows one outer HTTP request of member-client.ts through its steps: connecting, the TLS handshake, and the
 * response. Each step has its own time limit, and a failure can be attributed to its step.
 */
import { request as requestHttp, type ClientRequest, type IncomingMessage } from 'node:http';
import { request as requestHttps, type RequestOptions } from 'node:https';
import type { Socket } from 'node:net';
import type { ConnectionStep } from '../../../ports.ts';
import { TransferDeadline, type TransferDeadlineDependencies } from '../../transfer-deadline.ts';

export interface RequestWatchDependencies extends TransferDeadlineDependencies {
  /** Is called from time to time while a long response is arriving. */
  readonly onProgress: () => void;
}

export interface RequestWatchOptions {
  readonly isProxied: boolean;
  /** The base time of each step. */
  readonly stepMs: number;
  /** How long the member may delay its response in addition. */
  readonly longPollMs: number;
  readonly requestBytes: number;
  /** The size of the largest body that the response may have. */
  readonly maxResponseBytes: number;
}

/** This is shorter than the 400 ms after which the failure detector suspects a member whose poll is delayed. */
const PROGRESS_INTERVAL_MS = 200;

/** Node.js accepts 16 KiB of headers. The rest is for the framing of chunks. */
const MAX_OVERHEAD_BYTES = 64 * 1024;

/** The caller must call `stop` when the request has ended. */
export class RequestWatch {
  readonly #dependencies: RequestWatchDependencies;
  readonly #options: RequestWatchOptions;
  readonly #deadline: TransferDeadline;
  #step: ConnectionStep;
  /** When the response began, or progress was last reported. It is null before the response. */
  #lastProgressAtMs: number | null = null;
  #receivedByteCount = 0;
  #removeDataListener = (): void => undefined;
  #isStopped = false;

  /** Starts the time of the first step. */
  constructor(dependencies: RequestWatchDependencies, options: RequestWatchOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#step = options.isProxied ? 'proxy' : 'connect';
    this.#deadline = new TransferDeadline(dependencies);
    this.#deadline.restart(options.stepMs);
  }

  /** The step that the request has reached. */
  get step(): ConnectionStep {
    return this.#step;
  }

  /** Sends the request with Node's own client, and watches its socket. This is also axios's option `transport`. */
  readonly transport = {
    request: (options: RequestOptions, onResponse: (response: IncomingMessage) => void): ClientRequest => {
      const request = (options.protocol === 'https:' ? requestHttps : requestHttp)(options, onResponse);
      return request.once('socket', (socket) => this.#watchSocket(socket));
    },
  };

  /** Starts the last step, in which the request is sent and its response arrives. */
  awaitResponse(): void {
    const { stepMs, longPollMs, requestBytes } = this.#options;
    this.#beginStep('response', stepMs + longPollMs, requestBytes);
  }

  /**
   * Notes that the member is still serving the request, which it reports in a reverse channel. The size of the response
   * is unknown until it has arrived, so the first report grants the time for the largest response.
   */
  handleServingReport(): void {
    this.#deadline.addReceivedBytes(this.#options.maxResponseBytes - this.#receivedByteCount);
    this.#receivedByteCount = this.#options.maxResponseBytes;
  }

  stop(): void {
    this.#isStopped = true;
    this.#deadline.cancel();
    this.#removeDataListener();
  }

  #watchSocket(socket: Socket): void {
    if (this.#isStopped) return;
    const onData = (bytes: Uint8Array): void => this.#handleData(bytes.length);
    socket.on('data', onData);
    this.#removeDataListener = () => socket.off('data', onData);

    // A reused socket and a tunnel through a proxy are ready at once.
    if (!socket.connecting) {
      this.awaitResponse();
    } else if ('encrypted' in socket) {
      socket.once('connect', () => this.#beginStep('tls', this.#options.stepMs));
      socket.once('secureConnect', () => this.awaitResponse());
    } else {
      socket.once('connect', () => this.awaitResponse());
    }
  }

  #beginStep(step: ConnectionStep, baseMs: number, sentByteCount = 0): void {
    if (this.#isStopped) return;
    this.#step = step;
    this.#deadline.restart(baseMs, sentByteCount);
  }

  #handleData(byteCount: number): void {
    // Bytes that cannot belong to a valid response are no progress. Otherwise a server could keep the request open for
    // ever, with interim responses (status 1xx).
    this.#receivedByteCount += byteCount;
    if (this.#receivedByteCount > this.#options.maxResponseBytes + MAX_OVERHEAD_BYTES) return;

    const { clock, onProgress } = this.#dependencies;
    const nowMs = clock.getMonotonicMs();
    this.#deadline.addReceivedBytes(byteCount);

    this.#lastProgressAtMs ??= nowMs;
    if (nowMs - this.#lastProgressAtMs < PROGRESS_INTERVAL_MS) return;
    this.#lastProgressAtMs = nowMs;
    onProgress();
  }
}
