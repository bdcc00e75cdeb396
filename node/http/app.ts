/**
 * The node's HTTP API as one Express app (DESIGN, "Contract: HTTP"). It reads and writes through LatticeApi.
 *
 * Order: security headers, the HTTP lung's routes for members, the check of readers, the routers, 404, and last the one
 * handler that turns failures into problems.
 */
import express from 'express';
import type { IncomingMessage } from 'node:http';
import type { RequestHandler, Response } from 'express';
import type { HttpProblem } from '../errors.ts';
import type { LatticeApi, Logger, OperatorAction } from '../ports.ts';
import type { Admission } from './admission/admission.ts';
import { readerCheck, writerCheck } from './auth/auth.ts';
import { withGrants } from './auth/grants.ts';
import type { ApiTokens, Tokens } from './auth/tokens.ts';
import { problemHandler, unknownRoute } from './middleware/problems.ts';
import { securityHeaders } from './middleware/security-headers.ts';
import { isOpen } from './openapi/calls.ts';
import { backupRoutes } from './routes/backup.ts';
import type { RouteContext } from './routes/context.ts';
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

/** What the app works with. */
export interface AppModules {
  readonly api: LatticeApi;
  /** of the server that will serve this app */
  readonly admission: Admission;
  readonly metricsText: () => Promise<string>;
  readonly logger: Logger;
  /** mounted before the routes, after the security headers */
  readonly extensions?: readonly RequestHandler[];
  /** tells which requests claim to come from a member. An extension must refuse false claims. Default: none */
  readonly claimsMember?: (request: IncomingMessage) => boolean;
  /** tells which answers go to a member that an extension has authenticated; default: none */
  readonly isForMember?: (response: Response) => boolean;
  /** called before each request is answered, except for those of members; default: none */
  readonly began?: (request: IncomingMessage) => void;
  /** called for each request that ends with a problem, with its client's address; default: none */
  readonly onProblem?: (problem: HttpProblem, from?: string) => void;
  /** records the actions of operators; default: none */
  readonly audit?: (action: OperatorAction) => void;
}

/** Who may use the API, and the sizes and times of single requests. admission/limits.ts limits their sum. */
export interface AppOptions {
  /** a bearer token that allows everything; null: there is none. Read on each call, because it may change */
  readonly apiToken: string | null;
  /** tokens with rights of their own, also read on each call; null or left out: there is no list of them */
  readonly apiTokens?: ApiTokens | null;
  /** if no token is configured, any client may write, not just those on this machine */
  readonly insecure: boolean;
  /** whether reads need a token, too; read on each call; default false */
  readonly closedReads?: boolean;
  /** the same for metrics; default: as `closedReads` */
  readonly closedMetrics?: boolean;
  /** host names under which clients reach this node, in addition to IP addresses and private names; default none */
  readonly hostNames?: readonly string[];
  /** of the store; default null: it has never lost records */
  readonly incarnation?: string | null;
  /** at most KEY_BYTES_MAX, which is also the default */
  readonly keyBytesMax?: number;
  /** of a value's JSON text; default VALUE_BYTES_MAX */
  readonly valueBytesMax?: number;
  /** of a whole request body; default 1 MiB, like the largest message between members */
  readonly bodyBytesMax?: number;
  /** longest hold of `GET /api/lattice/state?wait=`; default WAIT_SECONDS_MAX */
  readonly waitMaxMs?: number;
  /** limits of the cache for Idempotency-Key */
  readonly idempotency?: Partial<IdempotencyOptions>;
  /** unsent bytes after which an event client is disconnected; default 1 MiB */
  readonly streamBufferBytesMax?: number;
  /** default 15000: less than the 30–60 s after which proxies close silent connections */
  readonly streamHeartbeatMs?: number;
}

/** Builds the app. Hand it to `HttpServer.serve`. */
export function createApp(modules: AppModules, options: AppOptions): ServedApp {
  const app = express();
  app.disable('x-powered-by');
  app.disable('etag');
  // Routes with an ETag check conditions themselves. Express would answer `If-None-Match: *` with 304 everywhere.
  Object.defineProperty(app.request, 'fresh', { configurable: true, get: () => false });
  app.set('query parser', false);

  const closing = new AbortController();
  app.once(CLOSING, () => closing.abort());

  const tokens: Tokens = {
    get apiToken() {
      return options.apiToken;
    },
    get apiTokens() {
      return options.apiTokens ?? null;
    },
  };
  const reader = readerCheck(tokens, {
    get closed() {
      return options.closedReads ?? false;
    },
    get closedMetrics() {
      return options.closedMetrics ?? this.closed;
    },
    hostNames: options.hostNames ?? [],
  });
  const checks = withGrants({ ...reader, ...writerCheck(tokens, { insecure: options.insecure }) });
  app.addListener(RELOADED, () => checks.recheck(modules.admission.connections.sockets()));
  const context: RouteContext = {
    api: modules.api,
    admission: modules.admission,
    metricsText: modules.metricsText,
    isForMember: modules.isForMember ?? (() => false),
    audit: (request, by, action, detail = {}) =>
      modules.audit?.({ action, by, from: request.socket.remoteAddress ?? null, detail }),
    ...checks,
    closing: closing.signal,
    incarnation: options.incarnation ?? null,
    limits: {
      keyBytesMax: Math.min(options.keyBytesMax ?? KEY_BYTES_MAX, KEY_BYTES_MAX),
      valueBytesMax: options.valueBytesMax ?? VALUE_BYTES_MAX,
      bodyBytesMax: options.bodyBytesMax ?? 1_048_576,
      waitMaxMs: Math.min(options.waitMaxMs ?? WAIT_SECONDS_MAX * 1000, WAIT_SECONDS_MAX * 1000),
      idempotency: { ...IDEMPOTENCY_DEFAULTS, ...options.idempotency },
      streamBufferBytesMax: options.streamBufferBytesMax ?? 1_048_576,
      streamHeartbeatMs: options.streamHeartbeatMs ?? 15_000,
    },
  };

  app.use(securityHeaders, ...(modules.extensions ?? []));
  app.use((request, response, next) => {
    if (context.isForMember(response)) return next();
    modules.began?.(request);
    const isRead = request.method === 'GET' || request.method === 'HEAD';
    // mutation point: check-reader
    if (isRead && !isOpen(request.path)) checks.assertReader(request, request.path);
    next();
  });
  app.use(keyRoutes(context));
  app.use(monitorRoutes(context));
  app.use(nodeRoutes(context));
  app.use(logRoutes(context));
  app.use(eventRoutes(context));
  app.use(watchRoutes(context));
  app.use(backupRoutes(context, modules.logger));
  app.use(docRoutes(), swaggerUi(context));
  app.use(unknownRoute);
  app.use(problemHandler(modules.logger, modules.onProblem));
  return Object.assign(app, { claimsMember: modules.claimsMember ?? (() => false) });
}
