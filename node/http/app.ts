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
import type { AdmissionControl } from './admission/admission-control.ts';
import { createReadAccessChecks, createWriteAccessChecks } from './auth/auth.ts';
import { makeChecksRecheckable, type RecheckableAccessChecks } from './auth/access-recheck.ts';
import type { ApiTokens, ConfiguredTokens } from './auth/tokens.ts';
import { createProblemHandler, createProblemReporter, rejectUnknownRoute } from './middleware/problems.ts';
import { applySecurityHeaders } from './middleware/security-headers.ts';
import { isPublicPath } from './openapi/calls.ts';
import { createBackupRouter } from './routes/backup.ts';
import type { RouteContext, RouteLimits } from './routes/context.ts';
import { createDocsRouter } from './routes/docs.ts';
import { createEventRouter } from './routes/events.ts';
import { IDEMPOTENCY_DEFAULTS, type IdempotencyOptions } from './routes/idempotency-cache.ts';
import { createKeyRouter } from './routes/keys.ts';
import { createCommitLogRouter } from './routes/log.ts';
import { createMonitoringRouter } from './routes/monitoring.ts';
import { createNodeRouter } from './routes/node.ts';
import { createSwaggerUiRouter } from './routes/swagger-ui.ts';
import { createWatchRouter } from './routes/watch.ts';
import { MAX_KEY_BYTES, MAX_VALUE_BYTES, MAX_WAIT_SECONDS } from './schemas.ts';
import { SERVER_CLOSING_EVENT, SETTINGS_RELOADED_EVENT, type ServedApp } from './server/server.ts';

const DEFAULT_MAX_BODY_BYTES = 1_048_576;
const DEFAULT_MAX_STREAM_BUFFER_BYTES = 1_048_576;
const DEFAULT_STREAM_HEARTBEAT_MS = 15_000;

/** The other parts of the node that the app uses. */
export interface AppDependencies {
  readonly api: LatticeApi;
  /** The admission control of the server that will serve this app. It limits the memory that clients can occupy. */
  readonly admission: AdmissionControl;
  /** Returns the node's metrics in the Prometheus text format. */
  readonly renderMetrics: () => Promise<string>;
  readonly logger: Logger;
  /** The handlers through which other members replicate over HTTP. They are mounted before the routes of the API. */
  readonly extensions?: readonly RequestHandler[];
  /**
   * Returns whether a request claims to come from a member. The extensions verify that claim later. By default, this
   * function always returns false.
   */
  readonly claimsToBeMember?: (request: IncomingMessage) => boolean;
  /** Returns whether a response goes to a member that an extension has authenticated. By default, no response does. */
  readonly isForMember?: (response: Response) => boolean;
  /** Called before the app handles a request, unless the request comes from a member. */
  readonly onRequestStart?: (request: IncomingMessage) => void;
  /** Called for each request that ends with an error response. */
  readonly onProblem?: (problem: HttpProblem, clientAddress?: string) => void;
  /** Records an operator's action in the audit log. By default, actions are not recorded. */
  readonly recordOperatorAction?: (action: OperatorAction) => void;
}

/**
 * Who may use the API, and the limits on the size and duration of a single request. The limits on all requests together
 * are in admission/limits.ts.
 *
 * The app reads `apiToken`, `apiTokens` and the three flags for tokens again for each request. The caller can
 * therefore pass getters whose values change when the settings are reloaded.
 */
export interface AppOptions {
  /** A bearer token that allows everything. Without it and without a token file, every client may do anything. */
  readonly apiToken: string | null;
  /** The tokens from the token file, each with its own rights. Null or undefined means that there is no token file. */
  readonly apiTokens?: ApiTokens | null;
  /** Whether reads of data need a token, as writes do. Default: true. */
  readonly readsNeedToken?: boolean;
  /** Whether the status pages need a token. Default: false. */
  readonly statusNeedsToken?: boolean;
  /** Whether reading `/metrics` needs a token. Default: the value of `readsNeedToken`. */
  readonly metricsNeedToken?: boolean;
  /** The public host names under which clients reach this node. IP addresses and private names are always accepted. */
  readonly hostNames?: readonly string[];
  /**
   * A random id that changes whenever the node's store loses records or is restored from a backup. Default: null, which
   * means that this has never happened.
   */
  readonly incarnation?: string | null;
  /** The maximum size of a key. The default and maximum is 512 bytes. */
  readonly maxKeyBytes?: number;
  /** The maximum size of a value's JSON text. Default: 64 KiB. */
  readonly maxValueBytes?: number;
  /** The maximum size of a request body. Default: 1 MiB. */
  readonly maxBodyBytes?: number;
  /** The longest time that the long poll `GET /api/lattice/state?wait=` may wait. The default and maximum is 30 s. */
  readonly maxLongPollMs?: number;
  /** The limits of the cache that stores the responses to writes with an `Idempotency-Key` header. */
  readonly idempotency?: Partial<IdempotencyOptions>;
  /** A client of the event stream is disconnected when more than this many bytes are unsent. Default: 1 MiB. */
  readonly maxStreamBufferBytes?: number;
  /**
   * The interval between heartbeats on a stream of server-sent events. The default of 15 s is less than the 30–60 s
   * after which proxies close silent connections.
   */
  readonly streamHeartbeatMs?: number;
}

/** Builds the app. Pass the result to `HttpServer.attachApp`. */
export function createApp(dependencies: AppDependencies, options: AppOptions): ServedApp {
  const app = createEmptyExpressApp();

  const serverClosing = new AbortController();
  app.once(SERVER_CLOSING_EVENT, () => serverClosing.abort());

  // A reload of the settings may withdraw a token, so the access of the open connections is then checked again.
  const accessChecks = createAccessChecks(options);
  app.addListener(SETTINGS_RELOADED_EVENT, () =>
    accessChecks.recheck(dependencies.admission.connections.listSockets()),
  );

  const context: RouteContext = {
    api: dependencies.api,
    admission: dependencies.admission,
    renderMetrics: dependencies.renderMetrics,
    isForMember: dependencies.isForMember ?? (() => false),
    recordOperatorAction: (request, operatorName, action, detail = {}) =>
      dependencies.recordOperatorAction?.({
        action,
        by: operatorName,
        from: request.socket.remoteAddress ?? null,
        detail,
      }),
    reportProblem: createProblemReporter(dependencies.logger, dependencies.onProblem),
    ...accessChecks,
    closingSignal: serverClosing.signal,
    incarnation: options.incarnation ?? null,
    limits: resolveRouteLimits(options),
  };

  const checkReadAccess: RequestHandler = (request, response, next) => {
    // An extension has already authenticated the requests of members.
    if (context.isForMember(response)) return next();

    dependencies.onRequestStart?.(request);
    // The routes that change something check the client's rights themselves.
    const isRead = request.method === 'GET' || request.method === 'HEAD';
    // mutation point: check-reader
    if (isRead && !isPublicPath(request.path)) accessChecks.assertCanRead(request, request.path);
    next();
  };

  const extensions = dependencies.extensions ?? [];
  app.use(applySecurityHeaders, ...extensions);
  app.use(checkReadAccess);
  app.use(createKeyRouter(context));
  app.use(createMonitoringRouter(context));
  app.use(createNodeRouter(context));
  app.use(createCommitLogRouter(context));
  app.use(createEventRouter(context));
  app.use(createWatchRouter(context));
  app.use(createBackupRouter(context, dependencies.logger));
  app.use(createDocsRouter(), createSwaggerUiRouter(context));
  app.use(rejectUnknownRoute);
  app.use(createProblemHandler(context.reportProblem));

  // Members are exempt from the server's limit on requests. The server recognises them with `claimsToBeMember`.
  const claimsToBeMember = dependencies.claimsToBeMember ?? (() => false);
  return Object.assign(app, { claimsToBeMember });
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

/**
 * Creates the checks of who may read, write and act as an operator. The getters let the checks see reloaded settings.
 */
function createAccessChecks(options: AppOptions): RecheckableAccessChecks {
  const tokens: ConfiguredTokens = {
    get apiToken() {
      return options.apiToken;
    },
    get apiTokens() {
      return options.apiTokens ?? null;
    },
  };

  const readChecks = createReadAccessChecks(tokens, {
    get readsNeedToken() {
      return options.readsNeedToken ?? true;
    },
    get statusNeedsToken() {
      return options.statusNeedsToken ?? false;
    },
    get metricsNeedToken() {
      return options.metricsNeedToken ?? this.readsNeedToken;
    },
    hostNames: options.hostNames ?? [],
  });
  const writeChecks = createWriteAccessChecks(tokens);
  return makeChecksRecheckable({ ...readChecks, ...writeChecks });
}

/** Fills in the defaults. The key size and the wait are capped at what the request schemas accept. */
function resolveRouteLimits(options: AppOptions): RouteLimits {
  const longestAllowedWaitMs = MAX_WAIT_SECONDS * 1000;
  return {
    maxKeyBytes: Math.min(options.maxKeyBytes ?? MAX_KEY_BYTES, MAX_KEY_BYTES),
    maxValueBytes: options.maxValueBytes ?? MAX_VALUE_BYTES,
    maxBodyBytes: options.maxBodyBytes ?? DEFAULT_MAX_BODY_BYTES,
    maxLongPollMs: Math.min(options.maxLongPollMs ?? longestAllowedWaitMs, longestAllowedWaitMs),
    idempotency: { ...IDEMPOTENCY_DEFAULTS, ...options.idempotency },
    maxStreamBufferBytes: options.maxStreamBufferBytes ?? DEFAULT_MAX_STREAM_BUFFER_BYTES,
    streamHeartbeatMs: options.streamHeartbeatMs ?? DEFAULT_STREAM_HEARTBEAT_MS,
  };
}
