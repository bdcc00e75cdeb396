/**
 * Builds the Express app that serves a node's HTTP API (see "Contract: HTTP" in docs/DESIGN.md). The app reads and
 * writes the node's state only through the interface `LatticeApi`.
 *
 * A request passes these handlers in order:
 *
 *   1. the middleware that adds security headers
 *   2. the extensions, which are the routes through which other members (nodes of the cluster) replicate over HTTP
 *   3. the check that the client may read
 *   4. the routers of the API
 *   5. the handler that responds with 404 for unknown paths
 *   6. the error handler, which turns every failure into a problem (an error response as in RFC 9457)
 *
 * Read routes/keys.ts next. The other folders contain the HTTP server (server/), the limits on clients (admission/),
 * access control (auth/), the parsing of requests (request/) and the API's description (schemas/ and openapi/).
 */
import express from 'express';
import type { IncomingMessage } from 'node:http';
import type { Express, RequestHandler, Response } from 'express';
import type { HttpProblem } from '../errors.ts';
import type { LatticeApi, Logger, OperatorAction } from '../ports.ts';
import type { Admission } from './admission/admission.ts';
import { readerCheck, writerCheck } from './auth/auth.ts';
import { withGrants, type RecheckableAccessChecks } from './auth/grants.ts';
import type { ApiTokens, Tokens } from './auth/tokens.ts';
import { problemHandler, unknownRoute } from './middleware/problems.ts';
import { securityHeaders } from './middleware/security-headers.ts';
import { isOpen } from './openapi/calls.ts';
import { backupRoutes } from './routes/backup.ts';
import type { RouteContext, RouteLimits } from './routes/context.ts';
import { docRoutes } from './routes/docs.ts';
import { eventRoutes } from './routes/events.ts';
import { IDEMPOTENCY_DEFAULTS, type IdempotencyOptions } from './routes/idempotency-cache.ts';
import { keyRoutes } from './routes/keys.ts';
import { logRoutes } from './routes/log.ts';
import { monitorRoutes } from './routes/monitoring.ts';
import { nodeRoutes } from './routes/node.ts';
import { swaggerUi } from './routes/swagger-ui.ts';
import { watchRoutes } from './routes/watch.ts';
import { KEY_BYTES_MAX, VALUE_BYTES_MAX, WAIT_SECONDS_MAX } from './schemas.ts';
import { CLOSING, RELOADED, type ServedApp } from './server/server.ts';

const DEFAULT_MAX_BODY_BYTES = 1_048_576;
const DEFAULT_MAX_STREAM_BUFFER_BYTES = 1_048_576;
const DEFAULT_STREAM_HEARTBEAT_MS = 15_000;

/** The other parts of the node that the app uses. */
export interface AppModules {
  readonly api: LatticeApi;
  /** The admission control of the server that will serve this app. It limits the memory that clients can occupy. */
  readonly admission: Admission;
  /** Returns the node's metrics in the Prometheus text format. */
  readonly metricsText: () => Promise<string>;
  readonly logger: Logger;
  /** Additional handlers. They are mounted after the security headers and before the routes of the API. */
  readonly extensions?: readonly RequestHandler[];
  /**
   * Returns whether a request claims to come from a member. The claim is not verified yet, so an extension must refuse
   * false claims. By default, no request counts as such a claim.
   */
  readonly claimsMember?: (request: IncomingMessage) => boolean;
  /** Returns whether a response goes to a member that an extension has authenticated. By default, no response does. */
  readonly isForMember?: (response: Response) => boolean;
  /** Called before the app handles a request, unless the request comes from a member. */
  readonly began?: (request: IncomingMessage) => void;
  /** Called for each request that ends with an error response. */
  readonly onProblem?: (problem: HttpProblem, clientAddress?: string) => void;
  /** Records an operator's action in the audit log. By default, actions are not recorded. */
  readonly audit?: (action: OperatorAction) => void;
}

/**
 * Who may use the API, and the limits on the size and duration of a single request. The limits on all requests together
 * are in admission/limits.ts.
 *
 * The app reads `apiToken`, `apiTokens`, `readsNeedToken` and `metricsNeedToken` again for each request. The caller can
 * therefore pass getters whose values change when the settings are reloaded.
 */
export interface AppOptions {
  /** A bearer token that allows everything, or null if no such token is configured. */
  readonly apiToken: string | null;
  /** The tokens from the token file, each with its own rights. Null or undefined means that there is no token file. */
  readonly apiTokens?: ApiTokens | null;
  /** Applies only if no token is configured. If true, any client may write. If false, only local clients may write. */
  readonly insecure: boolean;
  /** Whether reads need a token, as writes do. Default: false. */
  readonly closedReads?: boolean;
  /** Whether reading `/metrics` needs a token. Default: the value of `readsNeedToken`. */
  readonly closedMetrics?: boolean;
  /** The public host names under which clients reach this node. IP addresses and private names are always accepted. */
  readonly hostNames?: readonly string[];
  /**
   * The store's incarnation: a random id that changes whenever the store loses records or is restored. The default,
   * null, means that the store has never lost records.
   */
  readonly incarnation?: string | null;
  /** The maximum size of a key. The default, 512 bytes, is also the highest value that takes effect. */
  readonly keyBytesMax?: number;
  /** The maximum size of a value's JSON text. Default: 64 KiB. */
  readonly valueBytesMax?: number;
  /** The maximum size of a request body. Default: 1 MiB, which is also the size of the largest gossip message. */
  readonly bodyBytesMax?: number;
  /** The longest time that the long poll `GET /api/lattice/state?wait=` may wait. The default and maximum is 30 s. */
  readonly waitMaxMs?: number;
  /** The limits of the cache that stores the responses to writes with an `Idempotency-Key` header. */
  readonly idempotency?: Partial<IdempotencyOptions>;
  /** A client of the event stream is disconnected when more than this many bytes are unsent. Default: 1 MiB. */
  readonly streamBufferBytesMax?: number;
  /**
   * The interval between heartbeats on a stream of server-sent events. The default of 15 s is less than the 30–60 s
   * after which proxies close silent connections.
   */
  readonly streamHeartbeatMs?: number;
}

/** Builds the app. Pass the result to `HttpServer.serve`. */
export function createApp(dependencies: AppModules, options: AppOptions): ServedApp {
  const app = createEmptyExpressApp();

  const serverClosing = new AbortController();
  app.once(CLOSING, () => serverClosing.abort());

  const accessChecks = createAccessChecks(options);
  app.addListener(RELOADED, () => accessChecks.recheck(dependencies.admission.connections.sockets()));

  const context: RouteContext = {
    api: dependencies.api,
    admission: dependencies.admission,
    metricsText: dependencies.metricsText,
    isForMember: dependencies.isForMember ?? (() => false),
    audit: (request, operatorName, action, detail = {}) =>
      dependencies.audit?.({ action, by: operatorName, from: request.socket.remoteAddress ?? null, detail }),
    ...accessChecks,
    closing: serverClosing.signal,
    incarnation: options.incarnation ?? null,
    limits: resolveRouteLimits(options),
  };

  const checkReadAccess: RequestHandler = (request, response, next) => {
    // An extension has already authenticated the requests of members.
    if (context.isForMember(response)) return next();

    dependencies.began?.(request);
    const isRead = request.method === 'GET' || request.method === 'HEAD';
    // mutation point: check-reader
    if (isRead && !isOpen(request.path)) accessChecks.assertReader(request, request.path);
    next();
  };

  const extensions = dependencies.extensions ?? [];
  app.use(securityHeaders, ...extensions);
  app.use(checkReadAccess);
  app.use(keyRoutes(context));
  app.use(monitorRoutes(context));
  app.use(nodeRoutes(context));
  app.use(logRoutes(context));
  app.use(eventRoutes(context));
  app.use(watchRoutes(context));
  app.use(backupRoutes(context, dependencies.logger));
  app.use(docRoutes(), swaggerUi(context));
  app.use(unknownRoute);
  app.use(problemHandler(dependencies.logger, dependencies.onProblem));

  // The server calls this function before it admits a request, because members are exempt from the limit on requests.
  const claimsMember = dependencies.claimsMember ?? (() => false);
  return Object.assign(app, { claimsMember });
}

/** Creates an Express app without routes, and turns off the features that this API implements itself. */
function createEmptyExpressApp(): Express {
  const app = express();
  app.disable('x-powered-by');

  // The routes that send an ETag evaluate conditional requests themselves. If Express computed `request.fresh`, it
  // would respond to `If-None-Match: *` with 304 on every route.
  app.disable('etag');
  Object.defineProperty(app.request, 'fresh', { configurable: true, get: () => false });

  // The routes use the stricter parser in request/query.ts.
  app.set('query parser', false);
  return app;
}

/** Creates the checks of who may read, write and operate. The getters let the checks see reloaded settings. */
function createAccessChecks(options: AppOptions): RecheckableAccessChecks {
  const tokens: Tokens = {
    get apiToken() {
      return options.apiToken;
    },
    get apiTokens() {
      return options.apiTokens ?? null;
    },
  };

  const readChecks = readerCheck(tokens, {
    get closed() {
      return options.closedReads ?? false;
    },
    get closedMetrics() {
      return options.closedMetrics ?? this.closed;
    },
    hostNames: options.hostNames ?? [],
  });
  const writeChecks = writerCheck(tokens, { insecure: options.insecure });
  return withGrants({ ...readChecks, ...writeChecks });
}

/** Fills in the defaults. The key size and the wait are capped at what the request schemas accept. */
function resolveRouteLimits(options: AppOptions): RouteLimits {
  const longestAllowedWaitMs = WAIT_SECONDS_MAX * 1000;
  return {
    keyBytesMax: Math.min(options.keyBytesMax ?? KEY_BYTES_MAX, KEY_BYTES_MAX),
    valueBytesMax: options.valueBytesMax ?? VALUE_BYTES_MAX,
    bodyBytesMax: options.bodyBytesMax ?? DEFAULT_MAX_BODY_BYTES,
    waitMaxMs: Math.min(options.waitMaxMs ?? longestAllowedWaitMs, longestAllowedWaitMs),
    idempotency: { ...IDEMPOTENCY_DEFAULTS, ...options.idempotency },
    streamBufferBytesMax: options.streamBufferBytesMax ?? DEFAULT_MAX_STREAM_BUFFER_BYTES,
    streamHeartbeatMs: options.streamHeartbeatMs ?? DEFAULT_STREAM_HEARTBEAT_MS,
  };
}
