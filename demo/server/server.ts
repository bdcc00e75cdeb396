/**
 * The HTTP server of the control room, which is the demo's web page. It serves the page's files, streams live events to
 * the page, and accepts the page's commands. It also offers downloads of the results of the audits, in which the
 * demo checks the cluster's guarantees.
 *
 * The server is meant for this machine only. Every request must pass the checks in request-guard.ts, and every command
 * must match the schema in demo/room/commands.ts.
 */
import http from 'node:http';
import { once } from 'node:events';
import path from 'node:path';
import express from 'express';
import type { NextFunction, Request, Response } from 'express';
import { getErrorMessage } from '../../chaos/core/util/error-message.ts';
import { Command } from '../room/commands.ts';
import type { PageFiles } from '../build.ts';
import type { EventFeed } from './event-feed.ts';
import { findRefusalReason } from './request-guard.ts';
import type { GuardOptions } from './request-guard.ts';

/** What the HTTP routes need from the control room. */
export interface RoomHandlers {
  /** Executes a command. Throws a `RoomRefusal` if the command is not possible now. */
  readonly execute: (command: Command) => Promise<void>;
  /** The paths of the signed archives that hold the results of the audits, oldest first. */
  readonly evidencePackPaths: readonly string[];
}

interface RoomAppDependencies {
  readonly pageFiles: PageFiles;
  readonly feed: EventFeed;
  readonly handlers: RoomHandlers;
}

/**
 * Reports that a command is valid but not possible now, for example because the fault has already been healed or the
 * node is already down. The page shows the message to the visitor, so the error has it in English and in Portuguese.
 */
export class RoomRefusal extends Error {
  readonly code = 'room_refusal';
  readonly portugueseMessage: string;

  constructor(englishMessage: string, portugueseMessage: string) {
    super(englishMessage);
    this.portugueseMessage = portugueseMessage;
  }
}

/** How long a browser waits before it reconnects to an event stream that has ended. */
const RECONNECT_DELAY_MS = 250;

/**
 * Forbids inline scripts, inline styles and all resources from other origins. The page's script can still set styles.
 */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ');

export function createRoomApp(
  { pageFiles, feed, handlers }: RoomAppDependencies,
  guardOptions: GuardOptions,
): express.Express {
  const app = express();
  app.disable('x-powered-by');

  app.use((request, response, next) => {
    setSecurityHeaders(response);
    const refusalReason = findRefusalReason(request, guardOptions);
    if (refusalReason === null) next();
    else sendProblem(response, 403, 'Refused', refusalReason);
  });

  app.get('/room/events', (request, response) => streamEvents(request, response, feed, guardOptions.token));
  app.post('/room/command', express.json({ limit: '64kb' }), (request: Request, response) =>
    handleCommand(request, response, handlers),
  );
  app.get('/room/evidence{/:fileName}', (request, response) =>
    sendEvidence(response, handlers.evidencePackPaths, request.params.fileName),
  );
  app.get(['/', '/{*path}'], (request, response) => sendPageFile(request, response, pageFiles));

  app.use((_request, response) =>
    sendProblem(response, 405, 'Method not allowed', 'The demo has no route for this method and path.'),
  );
  app.use(handleError);
  return app;
}

export interface RoomServer {
  readonly port: number;
  close(): Promise<void>;
}

/**
 * Tries the ports in order, and serves the app on the first port that is free.
 *
 * @throws The error of the last port, if no port is free.
 */
export async function listenOnFirstFreePort(
  app: express.Express,
  host: string,
  ports: readonly number[],
): Promise<RoomServer> {
  let lastError: unknown = new RangeError('no port to listen on');

  for (const port of ports) {
    const server = http.createServer(app);
    try {
      server.listen(port, host);
      await once(server, 'listening');
    } catch (error) {
      lastError = error;
      continue;
    }

    // If the requested port is 0, the operating system chooses the actual port.
    const address = server.address();
    const actualPort = typeof address === 'object' && address !== null ? address.port : port;
    return {
      port: actualPort,
      close: async () => {
        server.close();
        server.closeAllConnections();
        await once(server, 'close');
      },
    };
  }

  throw lastError;
}

function setSecurityHeaders(response: Response): void {
  response.set({
    'Content-Security-Policy': CONTENT_SECURITY_POLICY,
    'X-Content-Type-Options': 'nosniff',
    'Referrer-Policy': 'no-referrer',
    'Cross-Origin-Resource-Policy': 'same-origin',
    'Cache-Control': 'no-store',
  });
}

function streamEvents(request: Request, response: Response, feed: EventFeed, token: string): void {
  response.writeHead(200, { 'Content-Type': 'text/event-stream' });
  // Each stream begins with the token, so a page that stays open during a restart of the demo gets the new token.
  response.write(`retry: ${RECONNECT_DELAY_MS}\nevent: token\ndata: ${token}\n\n`);

  const header = request.headers['last-event-id'];
  const lastEventId = typeof header === 'string' ? header : undefined;
  const staysConnected = feed.connect(response, lastEventId);
  if (!staysConnected) response.end();
}

async function handleCommand(request: Request, response: Response, handlers: RoomHandlers): Promise<void> {
  const parseResult = Command.safeParse(request.body);
  if (!parseResult.success) {
    const [firstIssue] = parseResult.error.issues;
    const fieldPath = firstIssue?.path.join('.') ?? '';
    const message = firstIssue?.message ?? 'invalid';
    sendProblem(response, 400, 'Bad request', `${fieldPath}: ${message}`);
    return;
  }

  try {
    await handlers.execute(parseResult.data);
    response.json({ success: true });
  } catch (error) {
    if (!(error instanceof RoomRefusal)) throw error;
    const prefersPortuguese = request.acceptsLanguages('en', 'pt') === 'pt';
    sendProblem(response, 409, 'Not now', prefersPortuguese ? error.portugueseMessage : error.message);
  }
}

/** Sends the pack with this file name. Without a name, it sends the latest pack. */
function sendEvidence(response: Response, packPaths: readonly string[], fileName: string | undefined): void {
  const packPath =
    fileName === undefined
      ? packPaths.at(-1)
      : packPaths.find((candidate) => path.basename(candidate) === fileName);
  if (packPath === undefined) {
    const detail =
      'No audit of this demo has produced such a pack. Press Evidence, or run the tour to its end.';
    sendProblem(response, 404, 'Not found', detail);
    return;
  }

  // Without `dotfiles`, Express would refuse a path that has a directory whose name starts with a dot.
  response.download(packPath, path.basename(packPath), { dotfiles: 'allow' });
}

function sendPageFile(request: Request, response: Response, files: PageFiles): void {
  const filePath = request.path === '/' ? '/index.html' : request.path;
  const file = files.get(filePath);
  if (file === undefined) {
    sendProblem(response, 404, 'Not found', `There is no ${request.path}.`);
    return;
  }

  // The name of an asset contains a hash of its content, so browsers may cache the asset indefinitely.
  if (filePath.startsWith('/assets/')) response.set('Cache-Control', 'public, max-age=31536000, immutable');

  response.type(file.type).send(file.body);
}

function handleError(error: unknown, _request: Request, response: Response, next: NextFunction): void {
  if (response.headersSent) {
    next(error);
    return;
  }

  const status = getErrorStatus(error);
  const title = status < 500 ? 'Bad request' : 'The lab failed';
  sendProblem(response, status, title, getErrorMessage(error));
}

/** Sends an error response in the "problem details" format of RFC 9457. */
function sendProblem(response: Response, status: number, title: string, detail: string): void {
  const body = JSON.stringify({ success: false, type: 'about:blank', title, status, detail });
  response.status(status).type('application/problem+json').send(body);
}

/**
 * Returns the HTTP status for an error. The errors of `express.json`, such as for a body that is too large or is not
 * JSON, carry their own 4xx status. All other errors get the status 500.
 */
function getErrorStatus(error: unknown): number {
  const hasStatus = typeof error === 'object' && error !== null && 'status' in error;
  if (!hasStatus) return 500;

  const { status } = error;
  const isClientError = typeof status === 'number' && status >= 400 && status < 500;
  return isClientError ? status : 500;
}
