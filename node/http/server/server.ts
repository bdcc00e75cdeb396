/**
 * The HTTP server of a node. It owns the listening socket, rejects malformed requests, and passes the other requests to
 * the Express app. Both clients and members (the other nodes of the cluster) connect to this server. A "problem" is an
 * error response in the format of RFC 9457.
 *
 * The server starts to listen before the app exists, and responds that the node is starting. The app later takes over
 * the open connections. When the server closes, it stops accepting connections and notifies the app, which ends its
 * long polls and event streams. Running requests get `drainMs` to finish, and are then aborted.
 *
 * In this folder, startup-responses.ts has the responses during startup, tls-listener.ts adds TLS, and drain-timer.ts
 * estimates when the clients of a stopping node have left.
 *
 * This file is loaded before the rest of the node, so it must not import modules that are slow to load.
 */
import { createServer, maxHeaderSize, ServerResponse } from 'node:http';
import type { IncomingMessage, Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { setImmediate as waitForNextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { Express } from 'express';
import { HttpProblem } from '../../errors.ts';
import { allowHalfClosedConnections, CoalescingRequest } from '../../internals/http-server.ts';
import { AdmissionControl } from '../admission/admission-control.ts';
import type { LimitOverrides } from '../admission/limits.ts';
import { DrainTimer } from './drain-timer.ts';
import { isWaitingForContinue, formatRawProblemResponse, sendProblem } from '../middleware/problems.ts';
import { respondDuringStartup } from './startup-responses.ts';
import type { TlsListener, TlsOptions } from './tls-listener.ts';

/** The Express app that the server passes its requests to. */
export type ServedApp = Express & {
  /** Returns whether a request claims to come from a member. The app verifies the claim later. */
  readonly claimsToBeMember?: (request: IncomingMessage) => boolean;
};

/** Sets where the server listens, and which limits it applies to clients. */
export interface HttpServerOptions extends LimitOverrides {
  readonly host: string;
  /** The port to listen on. With 0, the system chooses a free port. */
  readonly port: number;
  /**
   * How long running requests may take to finish when the server closes. The default is 2,000 ms, which is an estimate.
   * The node's whole shutdown must fit into 5 s when it runs in a container.
   */
  readonly drainMs?: number;
  /**
   * A request must arrive completely within this time, and its headers within a third of this time, so that slow
   * senders cannot occupy sockets. The default is 30,000 ms.
   */
  readonly requestTimeoutMs?: number;
}

/** The event that the app receives when its server begins to close. */
export const SERVER_CLOSING_EVENT = 'closing';
/** The event that the app receives when tokens or access settings may have changed. */
export const SETTINGS_RELOADED_EVENT = 'reloaded';

const DEFAULT_DRAIN_MS = 2000;
const DEFAULT_REQUEST_TIMEOUT_MS = 30_000;
/** How long an idle connection stays open for a further request. */
const KEEP_ALIVE_TIMEOUT_MS = 65_000;

/** While the server closes, it looks for connections that have become idle at this interval. */
const IDLE_CHECK_INTERVAL_MS = 20;

/**
 * The number of connections that the operating system queues until the server accepts them. With the Node.js default of
 * 511, any further client would have to retry after a second.
 */
const LISTEN_BACKLOG = 4_096;

/**
 * At its connection limit, admission control closes an old connection for each new connection, and both exist for a
 * moment. The hard limit of the Node.js server is therefore higher by this factor.
 */
const CONNECTION_HEADROOM_FACTOR = 1.25;

/**
 * The maximum number of header fields in a request, which is also the default of Apache and Envoy. Each field takes
 * about 150 bytes of memory in addition to its text.
 */
const MAX_HEADER_COUNT = 100;

type WithNullableFields<T> = { readonly [Name in keyof T]: T[Name] | null };

/** Listens on a port, checks that requests are well formed and within the limits, and passes them to the app. */
export class HttpServer {
  /** Limits the resources that clients may occupy. The app also uses it, for routes that need extra resources. */
  readonly admission: AdmissionControl;
  /** Called for each request or connection that is refused before it reaches the app. */
  onProblem: (problem: HttpProblem, clientAddress?: string) => void = () => undefined;

  readonly #options: HttpServerOptions;
  // Each server has its own request and response classes, because `attachApp` changes their prototypes.
  readonly #RequestClass = class extends CoalescingRequest {};
  readonly #ResponseClass = class<R extends IncomingMessage> extends ServerResponse<R> {};
  readonly #server: Server;
  readonly #drainTimer = new DrainTimer();
  /** Null unless TLS is enabled. */
  #tlsListener: TlsListener | null = null;
  /** Null while the node is starting. */
  #app: ServedApp | null = null;
  #port = 0;
  /** Null until `close` is called. */
  #closePromise: Promise<void> | null = null;

  readonly #claimsToBeMember = (request: IncomingMessage): boolean =>
    this.#app?.claimsToBeMember?.(request) ?? false;

  constructor(options: HttpServerOptions) {
    this.#options = options;

    const requestTimeoutMs = options.requestTimeoutMs ?? DEFAULT_REQUEST_TIMEOUT_MS;
    this.#server = createServer(
      {
        IncomingMessage: this.#RequestClass,
        ServerResponse: this.#ResponseClass,
        requestTimeout: requestTimeoutMs,
        headersTimeout: requestTimeoutMs / 3,
        keepAliveTimeout: KEEP_ALIVE_TIMEOUT_MS,
        // This is how often Node.js checks the request and header timeouts.
        connectionsCheckingInterval: requestTimeoutMs / 6,
        noDelay: true,
        // By default Node.js keeps only the first of two Host headers. Joining them makes the duplicate detectable.
        joinDuplicateHeaders: true,
        // This server checks for the Host header itself, because Node.js would refuse the request with an empty body.
        requireHostHeader: false,
        // This saves work for a request without a body. Such a request then emits neither `end` nor `close`.
        optimizeEmptyRequests: true,
      },
      (request, response) => this.#handleRequest(request, response, null),
    );
    // Node.js silently drops the headers beyond this count. Keeping one extra header reveals that there were too many.
    this.#server.maxHeadersCount = MAX_HEADER_COUNT + 1;

    this.admission = new AdmissionControl(options);
    this.#server.maxConnections = Math.ceil(
      CONNECTION_HEADROOM_FACTOR * this.admission.limits.maxConnections,
    );
    this.#server.on('connection', (socket) => this.admission.connections.add(socket));

    allowHalfClosedConnections(this.#server);
    this.#server.on('clientError', (error, socket) => this.#handleClientError(error, socket));
    // Without this listener, Node.js would send "100 Continue" at once. Instead, a route sends it when the route is
    // ready to read the body.
    this.#server.on('checkContinue', (request, response) => this.#handleRequest(request, response, null));
    this.#server.on('checkExpectation', (request: IncomingMessage, response: ServerResponse) => {
      const problem = new HttpProblem('expectation-failed', 'Only "Expect: 100-continue" is supported.');
      this.#handleRequest(request, response, problem);
    });
  }

  /**
   * Passes a request through admission control, and then either refuses it or hands it to the app.
   *
   * @param knownProblem The reason to refuse the request, if the caller has already found one.
   */
  #handleRequest(request: IncomingMessage, response: ServerResponse, knownProblem: HttpProblem | null): void {
    const claimsToBeMember = this.#claimsToBeMember(request);

    this.admission.accept(response, claimsToBeMember, (overloadProblem) => {
      const isClientWrite = isWrite(request) && !claimsToBeMember;
      if (isClientWrite) this.#drainTimer.recordWrite(performance.now());
      if (this.#closePromise !== null) response.setHeader('Connection', 'close');

      const problem = overloadProblem ?? knownProblem ?? this.#findRequestProblem(request);
      if (problem !== null) {
        this.onProblem(problem, request.socket.remoteAddress);
        sendProblem(response, problem);
        return;
      }

      if (this.#app === null) {
        respondDuringStartup(request, response);
        return;
      }

      // A member authenticates itself in the body, so the app needs the body before it can check the claim.
      if (claimsToBeMember && isWaitingForContinue(request)) response.writeContinue();
      this.#app(request, response);
    });
  }

  /**
   * Handles a request that Node.js could not read. An earlier request on the same connection gets its response first,
   * so that a write that has been applied never appears to have failed with status 400.
   */
  #handleClientError(error: NodeJS.ErrnoException, socket: Duplex): void {
    const latestResponse = this.admission.connections.getBySocket(socket).latestResponse;

    // If an upload has been refused and the client has then stopped sending, no second response is needed.
    // `headersSent` means that the response has begun, and `req.complete` that the whole request has arrived.
    const wasUploadRefused = latestResponse?.headersSent === true && !latestResponse.req.complete;
    if (wasUploadRefused) {
      socket.end(() => socket.destroy());
      return;
    }

    const isEarlierResponsePending =
      latestResponse !== null && latestResponse.req.complete && !latestResponse.writableFinished;
    if (isEarlierResponsePending && socket.writable) {
      latestResponse.once('finish', () => refuseUnreadableRequest(error, socket));
    } else {
      refuseUnreadableRequest(error, socket);
    }
  }

  /** Returns the reason to refuse a request, or null if the request may be passed to the app. */
  #findRequestProblem(request: IncomingMessage): HttpProblem | null {
    return (
      findHeaderCountProblem(request) ??
      findHostHeaderProblem(request) ??
      this.#tlsListener?.findPlainHttpProblem(request, this.#claimsToBeMember) ??
      null
    );
  }

  /**
   * Enables TLS, unless the certificate or the key is null. Plain HTTP stays available for the requests that need no
   * TLS (see tls-listener.ts). Call this method only once.
   *
   * @throws The error of Node.js if the certificate or the key is invalid.
   */
  async enableTls({ cert, key, clientCa }: WithNullableFields<TlsOptions>): Promise<void> {
    if (cert === null || key === null) return;

    const options = { cert, key, clientCa };
    // The module is loaded on demand, because most nodes have no certificate.
    const { TlsListener } = await import('./tls-listener.ts');
    this.#tlsListener = new TlsListener(this.#server, options, (rawSocket, tlsSocket) =>
      this.admission.connections.attachTlsSocket(rawSocket, tlsSocket),
    );
  }

  /**
   * Replaces the certificates, if TLS is enabled.
   *
   * @throws The error of Node.js if the certificate or the key is invalid. The old certificates then stay in use.
   */
  renewCertificates({ cert, key, clientCa }: WithNullableFields<TlsOptions>): void {
    if (cert === null || key === null) return;
    this.#tlsListener?.renewCertificates({ cert, key, clientCa });
  }

  /**
   * Makes the app end the open requests whose token or certificate no longer grants access. Call this method after the
   * settings have been reloaded.
   */
  recheckAccess(): void {
    this.#app?.emit(SETTINGS_RELOADED_EVENT);
  }

  /** Passes all further requests to the app. Call this method only once. */
  attachApp(app: ServedApp): void {
    // Express normally changes the prototype of each request to `app.request`, and likewise for responses. Changing
    // prototypes slows down all HTTP code in Node.js. So the prototypes of this server's own classes become
    // `app.request` and `app.response`, and Express has nothing left to change. See "Overriding the Express API" in the
    // Express guide.
    const requestPrototype = this.#RequestClass.prototype;
    const responsePrototype = this.#ResponseClass.prototype;
    app.request = Object.setPrototypeOf(requestPrototype, app.request) as Express['request'];
    app.response = Object.setPrototypeOf(responsePrototype, app.response) as Express['response'];
    this.#app = app;
  }

  /**
   * Starts to listen.
   *
   * @returns The port on which the server listens.
   * @throws The operating system's error, such as EADDRINUSE or EACCES.
   */
  async listen(): Promise<number> {
    const { promise: listening, resolve, reject } = Promise.withResolvers<void>();
    const { host, port } = this.#options;
    this.#server.once('error', reject);
    this.#server.listen({ host, port, backlog: LISTEN_BACKLOG }, resolve);
    await listening;
    this.#server.off('error', reject);

    // Without this listener, a failure to accept one connection (such as EMFILE) would end the process.
    this.#server.on('error', (error) => this.#reportRefusedConnection(error.message));
    this.#server.on('drop', () => this.#reportRefusedConnection('too many connections are open'));

    this.#port = (this.#server.address() as AddressInfo).port;
    return this.#port;
  }

  #reportRefusedConnection(reason: string): void {
    this.onProblem(new HttpProblem('unavailable', `Connections cannot be accepted: ${reason}.`));
  }

  /** The port on which the server listens, or 0 before it listens. */
  get port(): number {
    return this.#port;
  }

  /**
   * Resolves when clients have stopped sending writes, or at the latest after `timeoutMs`.
   *
   * `close` resets idle connections and connections that have not been accepted yet. A client that has just sent a
   * write cannot distinguish such a reset from a crash. A stopping node therefore first refuses writes, which makes its
   * clients move to other nodes, and then calls this method before it calls `close`.
   */
  async waitUntilDrained(timeoutMs: number): Promise<void> {
    const deadlineMs = performance.now() + timeoutMs;
    for (;;) {
      // Let the event loop read any requests that are waiting in the sockets. The first wait only finishes the current
      // turn of the loop, and the second wait lasts for a complete turn.
      await waitForNextTurn();
      await waitForNextTurn();

      // `drainedAt` is the estimated time when the last writing client has left. Each new write postpones it, so the
      // loop checks it again after sleeping.
      const remainingMs = Math.min(this.#drainTimer.drainedAt, deadlineMs) - performance.now();
      if (remainingMs <= 0) return;
      await sleep(remainingMs);
    }
  }

  /** Closes the server, and resolves when all sockets are closed. Repeated calls return the same promise. */
  close(): Promise<void> {
    this.#closePromise ??= this.#closeGracefully();
    return this.#closePromise;
  }

  async #closeGracefully(): Promise<void> {
    if (!this.#server.listening) return;

    const { promise: closed, resolve } = Promise.withResolvers<void>();
    this.#server.close(() => resolve());
    this.#tlsListener?.close();
    this.#app?.emit(SERVER_CLOSING_EVENT);

    const drainMs = this.#options.drainMs ?? DEFAULT_DRAIN_MS;
    const idleCheckTimer = setInterval(() => this.#server.closeIdleConnections(), IDLE_CHECK_INTERVAL_MS);
    const forceCloseTimer = setTimeout(() => this.#server.closeAllConnections(), drainMs);
    await closed;
    clearInterval(idleCheckTimer);
    clearTimeout(forceCloseTimer);
  }
}

function isWrite({ method }: IncomingMessage): boolean {
  return method === 'PUT' || method === 'POST' || method === 'DELETE';
}

function findHeaderCountProblem({ rawHeaders }: IncomingMessage): HttpProblem | null {
  // `rawHeaders` has two elements for each header: its name and its value.
  const headerCount = rawHeaders.length / 2;
  return headerCount > MAX_HEADER_COUNT ? createHeadersTooLargeProblem() : null;
}

function createHeadersTooLargeProblem(): HttpProblem {
  const detail =
    `A request may have at most ${MAX_HEADER_COUNT} headers, and 16 KiB for its URL and its headers together. ` +
    'Shorten the URL, or remove some headers.';
  return new HttpProblem('headers-too-large', detail, { headers: { Connection: 'close' } });
}

/**
 * Checks that the request has exactly one Host header, as RFC 9112, section 3.2 requires. Otherwise a proxy and the
 * node might disagree about the host.
 */
function findHostHeaderProblem(request: IncomingMessage): HttpProblem | null {
  const { host } = request.headers;
  const isMissing = host === undefined && request.httpVersion === '1.1';
  // Node.js joins duplicate headers with commas.
  const isDuplicated = host !== undefined && host.includes(',');
  if (!isMissing && !isDuplicated) return null;

  const detail = isMissing ? 'The Host header is missing.' : 'There is more than one Host header.';
  return new HttpProblem('bad-request', detail, { headers: { Connection: 'close' } });
}

/** An error of Node's HTTP parser. `rawPacket` has the bytes in which the parser found the mistake. */
type ParserError = NodeJS.ErrnoException & { readonly rawPacket?: Buffer };

/**
 * Closes the connection of a request that is malformed, has oversized headers or arrives too slowly. The client gets an
 * error response first if the socket is still writable.
 */
function refuseUnreadableRequest(error: ParserError, socket: Duplex): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy();
    return;
  }

  // Reading stops, because the rest of the request may arrive before the socket is closed, and a refused request must
  // not be applied.
  socket.pause();
  const problem = createUnreadableRequestProblem(error);
  socket.end(formatRawProblemResponse(problem), () => socket.destroy());
}

/**
 * Returns whether the URL alone has exceeded the limit. Node.js reports a long URL and long headers with one code, and
 * provides only the last bytes that it has read. If those lack the start of the request, the cause is unknown.
 */
function isUrlTooLong({ rawPacket }: ParserError): boolean {
  const start = rawPacket?.toString('latin1', 0, maxHeaderSize) ?? '';
  return /^[A-Z]+ \S+$/.test(start);
}

function createUnreadableRequestProblem(error: ParserError): HttpProblem {
  if (error.code === 'HPE_HEADER_OVERFLOW') {
    if (!isUrlTooLong(error)) return createHeadersTooLargeProblem();
    return new HttpProblem(
      'url-too-long',
      'The URL is longer than 16 KiB. A key may have at most 512 bytes, and a value belongs in the body.',
    );
  }
  if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT') {
    return new HttpProblem(
      'request-timeout',
      'The request did not arrive completely before the node’s timeout. Retry over a faster connection, or ' +
        'send a smaller request.',
    );
  }
  return new HttpProblem('bad-request', 'The request is not valid HTTP/1.1.');
}
