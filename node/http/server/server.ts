/**
 * The listening socket of the API. It listens before the app exists and answers that the node is starting
 * (starting.ts). The app takes over between two requests, on the same connections. On close the server stops accepting,
 * tells the app to release long polls and event streams, gives running requests `drainMs` to finish, and cuts the rest.
 *
 * This file is loaded before the rest of the node, so it imports nothing heavy.
 */
import { createServer, ServerResponse } from 'node:http';
import type { IncomingMessage, Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { Express } from 'express';
import { HttpProblem } from '../../errors.ts';
import { answerHalfClosed, CoalescingRequest } from '../../internals/http-server.ts';
import { Admission } from '../admission/admission.ts';
import type { LimitOverrides } from '../admission/limits.ts';
import { DrainTimer } from './drain-timer.ts';
import { awaitsContinue, rawProblem, sendProblem } from '../middleware/problems.ts';
import { answerStarting } from './starting.ts';
import type { TlsListener, TlsOptions } from './tls-listener.ts';

/** An Express app. `claimsMember` tells which requests claim to come from a member. */
export type ServedApp = Express & {
  readonly claimsMember?: (request: IncomingMessage) => boolean;
};

/** Where to listen, and how much to take from clients. */
export interface HttpServerOptions extends LimitOverrides {
  readonly host: string;
  /** 0: any free port */
  readonly port: number;
  /** longest time that running requests get to finish on close; a guess below the 5 s in which a container must stop */
  readonly drainMs?: number;
  /**
   * a request must arrive completely in this time, and its headers in a third of it, so that slow senders cannot occupy
   * sockets; default 30000
   */
  readonly requestTimeoutMs?: number;
}

/** Emitted on the app when its server begins to close. */
export const CLOSING = 'closing';
/** Emitted on the app when tokens or access settings may have changed. */
export const RELOADED = 'reloaded';

const DRAIN_MS = 2000;
const REQUEST_TIMEOUT_MS = 30_000;
const KEEP_ALIVE_MS = 65_000;
/** Connections that the system keeps until they are accepted. With Node's 511, further ones retry after a second. */
const BACKLOG = 4_096;
/** Header fields of one request; the default of Apache and Envoy. Each takes about 150 bytes beside its text. */
const HEADERS_MAX = 100;

type Partially<T> = { readonly [Name in keyof T]: T[Name] | null };

/** Listens, checks the framing of requests, and hands those that admission control admits to the app. */
export class HttpServer {
  /** The app takes further leases from it. */
  readonly admission: Admission;
  readonly #options: HttpServerOptions;
  /** The classes of this server's messages. `serve` gives them the methods of its app. */
  readonly #Request = class extends CoalescingRequest {};
  readonly #Response = class<R extends IncomingMessage> extends ServerResponse<R> {};
  readonly #server: Server;
  readonly #drainTimer = new DrainTimer();
  #tls: TlsListener | null = null;
  #app: ServedApp | null = null;
  readonly #claimsMember = (request: IncomingMessage): boolean => this.#app?.claimsMember?.(request) ?? false;
  #port = 0;
  /** called for each request or connection that is refused before it reaches the app */
  onProblem: (problem: HttpProblem, from?: string) => void = () => undefined;
  #closing: Promise<void> | null = null;

  constructor(options: HttpServerOptions) {
    this.#options = options;
    const requestTimeout = options.requestTimeoutMs ?? REQUEST_TIMEOUT_MS;
    this.#server = createServer(
      {
        IncomingMessage: this.#Request,
        ServerResponse: this.#Response,
        requestTimeout,
        headersTimeout: requestTimeout / 3,
        keepAliveTimeout: KEEP_ALIVE_MS,
        connectionsCheckingInterval: requestTimeout / 6,
        noDelay: true,
        // Node would use the first of two Host headers. Joined, they can be detected.
        joinDuplicateHeaders: true,
        // Node would refuse such a request with an empty answer.
        requireHostHeader: false,
        // A request without a body skips the life cycle of a stream. It emits neither `end` nor `close`.
        optimizeEmptyRequests: true,
      },
      (request, response) => this.#receive(request, response, null),
    );
    // Node drops further headers silently. One more than the limit shows that the request must be refused.
    this.#server.maxHeadersCount = HEADERS_MAX + 1;
    this.admission = new Admission(options);
    // Connections that are being replaced still exist for a moment.
    this.#server.maxConnections = Math.ceil(1.25 * this.admission.limits.connectionsMax);
    this.#server.on('connection', (socket) => this.admission.connections.add(socket));
    answerHalfClosed(this.#server);
    this.#server.on('clientError', (error, socket) => this.#refuseBroken(error, socket));
    // Without this listener, Node would ask for every body. Now the route does, when it begins to read.
    this.#server.on('checkContinue', (request, response) => this.#receive(request, response, null));
    this.#server.on('checkExpectation', (request: IncomingMessage, response: ServerResponse) => {
      const problem = new HttpProblem('expectation-failed', 'Only "Expect: 100-continue" is supported.');
      this.#receive(request, response, problem);
    });
  }

  /** @param refusal the answer, if it is known already */
  #receive(request: IncomingMessage, response: ServerResponse, refusal: HttpProblem | null): void {
    const claimsMember = this.#claimsMember(request);
    this.admission.accept(response, claimsMember, (overload) => {
      if (isWrite(request) && !claimsMember) this.#drainTimer.recordWrite(performance.now());
      if (this.#closing !== null) response.setHeader('Connection', 'close');
      const problem = overload ?? refusal ?? this.#problemOf(request);
      if (problem !== null) {
        this.onProblem(problem, request.socket.remoteAddress);
        return sendProblem(response, problem);
      }
      if (this.#app === null) return answerStarting(request, response);
      // Only the body shows whether the claim is true.
      if (claimsMember && awaitsContinue(request)) response.writeContinue();
      this.#app(request, response);
    });
  }

  /** Complete requests before the broken one are answered first, so that an applied write never gets a 400. */
  #refuseBroken(error: NodeJS.ErrnoException, socket: Duplex): void {
    const answer = this.admission.connections.of(socket).response;
    // The upload was refused, and its client has stopped sending.
    if (answer?.headersSent === true && !answer.req.complete) return void socket.end(() => socket.destroy());
    const isUnderWay = answer !== null && answer.req.complete && !answer.writableFinished;
    if (isUnderWay && socket.writable) answer.once('finish', () => refuseBrokenRequest(error, socket));
    else refuseBrokenRequest(error, socket);
  }

  #problemOf(request: IncomingMessage): HttpProblem | null {
    return (
      headersProblem(request) ??
      hostProblem(request) ??
      this.#tls?.problemOf(request, this.#claimsMember) ??
      null
    );
  }

  /**
   * Enables TLS. Plain HTTP stays available for clients that need no TLS (tls-listener.ts). Call it once.
   * A call without a certificate does nothing.
   *
   * @throws the system's error when certificate and key are not valid
   */
  async secure({ cert, key, clientCa }: Partially<TlsOptions>): Promise<void> {
    if (cert === null || key === null) return;
    const options = { cert, key, clientCa };
    // Loaded only here: most nodes have no certificate.
    const { TlsListener } = await import('./tls-listener.ts');
    this.#tls = new TlsListener(this.#server, options, (raw, socket) =>
      this.admission.connections.secured(raw, socket),
    );
  }

  /** Replaces the certificates, if TLS is on. @throws as `secure` does; the old ones then stay */
  renew({ cert, key, clientCa }: Partially<TlsOptions>): void {
    if (cert !== null && key !== null) this.#tls?.renew({ cert, key, clientCa });
  }

  /** Closes the open requests that their token or certificate no longer allows. Call it after a reload. */
  recheck(): void {
    this.#app?.emit(RELOADED);
  }

  /** Hands over to the app from the next request on. Call it once. */
  serve(app: ServedApp): void {
    // Express replaces the prototype of each message unless it is `app.request` or `app.response` already. That makes
    // all of Node's HTTP code slow. See "Overriding the Express API" in its guide.
    app.request = Object.setPrototypeOf(this.#Request.prototype, app.request) as Express['request'];
    app.response = Object.setPrototypeOf(this.#Response.prototype, app.response) as Express['response'];
    this.#app = app;
  }

  /** Resolves with the port in use; rejects with the system's error (EADDRINUSE, EACCES, …). */
  async listen(): Promise<number> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#server.once('error', reject);
    this.#server.listen({ host: this.#options.host, port: this.#options.port, backlog: BACKLOG }, resolve);
    await promise;
    this.#server.off('error', reject);
    // A failed accept (EMFILE) costs only that connection. Without this listener it would end the process.
    this.#server.on('error', (error) => this.#refuseConnection(error.message));
    this.#server.on('drop', () => this.#refuseConnection('too many are open'));
    this.#port = (this.#server.address() as AddressInfo).port;
    return this.#port;
  }

  #refuseConnection(why: string): void {
    this.onProblem(new HttpProblem('unavailable', `Connections cannot be accepted: ${why}.`));
  }

  /** The port in use; 0 before it listens. */
  get port(): number {
    return this.#port;
  }

  /**
   * Resolves when clients have stopped writing, or after `limitMs`. `close` resets idle connections and those not yet
   * accepted, and a client whose write is on its way cannot tell that from a crash. So a node first refuses writes,
   * which sends its clients elsewhere, and waits here.
   */
  async awaitDrained(limitMs: number): Promise<void> {
    const endsAt = performance.now() + limitMs;
    for (;;) {
      // After a long turn of the event loop, requests may be waiting unread. Only the second turn is a whole one.
      await nextTurn();
      await nextTurn();
      const leftMs = Math.min(this.#drainTimer.drainedAt, endsAt) - performance.now();
      if (leftMs <= 0) return;
      await sleep(leftMs);
    }
  }

  /** Idempotent. Resolves when no socket is left. */
  close(): Promise<void> {
    this.#closing ??= this.#drain();
    return this.#closing;
  }

  async #drain(): Promise<void> {
    const { promise: closed, resolve } = Promise.withResolvers<void>();
    if (!this.#server.listening) return;
    this.#server.close(() => resolve());
    this.#tls?.close();
    this.#app?.emit(CLOSING);
    const sweep = setInterval(() => this.#server.closeIdleConnections(), 20);
    const cut = setTimeout(() => this.#server.closeAllConnections(), this.#options.drainMs ?? DRAIN_MS);
    await closed;
    clearInterval(sweep);
    clearTimeout(cut);
  }
}

function isWrite({ method }: IncomingMessage): boolean {
  return method === 'PUT' || method === 'POST' || method === 'DELETE';
}

function headersProblem({ rawHeaders }: IncomingMessage): HttpProblem | null {
  return rawHeaders.length <= 2 * HEADERS_MAX ? null : headersTooLarge();
}

function headersTooLarge(): HttpProblem {
  return new HttpProblem(
    'headers-too-large',
    `A request may have ${HEADERS_MAX} headers, of 16 KiB in all.`,
    {
      headers: { Connection: 'close' },
    },
  );
}

/** RFC 9112, 3.2: exactly one Host header, or a proxy and the node may understand different hosts. */
function hostProblem({ headers: { host }, httpVersion }: IncomingMessage): HttpProblem | null {
  const isMissing = host === undefined && httpVersion === '1.1';
  if (!isMissing && host?.includes(',') !== true) return null;
  return new HttpProblem(
    'bad-request',
    isMissing ? 'The Host header is missing.' : 'There is more than one Host header.',
    {
      headers: { Connection: 'close' },
    },
  );
}

/** Answers broken framing, oversized headers and slow senders with a problem, if the socket is still writable. */
function refuseBrokenRequest(error: NodeJS.ErrnoException, socket: Duplex): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy();
    return;
  }
  // The rest of the request may arrive before the socket is closed. It must not be applied after its refusal.
  socket.pause().end(rawProblem(problemOfFraming(error.code)), () => socket.destroy());
}

function problemOfFraming(code: string | undefined): HttpProblem {
  if (code === 'HPE_HEADER_OVERFLOW') return headersTooLarge();
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT')
    return new HttpProblem('request-timeout', 'The request did not arrive in time.');
  return new HttpProblem('bad-request', 'The request is not valid HTTP/1.1.');
}
