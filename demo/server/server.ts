/**
 * The control room over HTTP, on this machine only: the page, its live events, its commands, the evidence. Everything
 * is behind the guard (guard.ts); commands are checked against the schemas of demo/room/commands.ts.
 */
import http from 'node:http';
import { once } from 'node:events';
import path from 'node:path';
import express from 'express';
import type { NextFunction, Request, Response } from 'express';
import { errorMessage } from '../../chaos/core/util/error-message.ts';
import { Command } from '../room/commands.ts';
import type { PageFiles } from '../build.ts';
import type { Feed } from './feed.ts';
import { refusalOf } from './guard.ts';
import type { Door } from './guard.ts';

export interface RoomHandlers {
  /** Carries out a command. Throws RoomRefusal if that is not possible now. */
  readonly execute: (command: Command) => Promise<void>;
  /** the file of the latest evidence pack; null: there is none yet */
  readonly pack: string | null;
}

/** The command is valid but not possible now: for example, the fault is over, or the node is already down. */
export class RoomRefusal extends Error {
  readonly code = 'room_refusal';
  readonly portuguese: string;

  constructor(english: string, portuguese: string) {
    super(english);
    this.portuguese = portuguese;
  }
}

/** The placeholder in the page's HTML for this session's token. */
const TOKEN_PLACE = '%AETHEL_ROOM_TOKEN%';

/** No foreign origin, no inline script; inline style attributes are set by script only, which this allows. */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ');

export function roomApp(
  modules: { readonly page: PageFiles; readonly feed: Feed; readonly handlers: RoomHandlers },
  door: Door,
): express.Express {
  const { page, feed, handlers } = modules;
  const app = express();
  app.disable('x-powered-by');
  app.use((request, response, next) => {
    response.set({
      'Content-Security-Policy': POLICY,
      'X-Content-Type-Options': 'nosniff',
      'Referrer-Policy': 'no-referrer',
      'Cross-Origin-Resource-Policy': 'same-origin',
      'Cache-Control': 'no-store',
    });
    const refusal = refusalOf(request, door);
    if (refusal === null) next();
    else problem(response, 403, 'Refused', refusal);
  });

  app.get('/room/events', (request, response) => {
    response.writeHead(200, { 'Content-Type': 'text/event-stream' });
    response.write('retry: 500\n\n');
    const lastEventId = request.headers['last-event-id'];
    if (!feed.connect(response, typeof lastEventId === 'string' ? lastEventId : undefined)) response.end();
  });

  app.post('/room/command', express.json({ limit: '64kb' }), async (request: Request, response) => {
    const command = Command.safeParse(request.body);
    if (!command.success) {
      const [issue] = command.error.issues;
      problem(response, 400, 'Bad request', `${issue?.path.join('.') ?? ''}: ${issue?.message ?? 'invalid'}`);
      return;
    }
    try {
      await handlers.execute(command.data);
      response.json({ success: true });
    } catch (error) {
      if (!(error instanceof RoomRefusal)) throw error;
      const isPortuguese = request.acceptsLanguages('en', 'pt') === 'pt';
      problem(response, 409, 'Not now', isPortuguese ? error.portuguese : error.message);
    }
  });

  app.get('/room/evidence', (_request, response) => {
    if (handlers.pack === null) problem(response, 404, 'Not found', 'No session has been audited yet.');
    else response.download(handlers.pack, path.basename(handlers.pack), { dotfiles: 'allow' });
  });

  app.get(['/', '/{*path}'], (request, response) => {
    const name = request.path === '/' ? '/index.html' : request.path;
    const file = page.get(name);
    if (file === undefined) {
      problem(response, 404, 'Not found', `There is no ${request.path}.`);
      return;
    }
    // Names of assets carry a hash of their content.
    if (name.startsWith('/assets/')) response.set('Cache-Control', 'public, max-age=31536000, immutable');
    const body =
      name === '/index.html' ? file.body.toString('utf8').replace(TOKEN_PLACE, door.token) : file.body;
    response.type(file.type).send(body);
  });

  app.use((_request, response) => problem(response, 405, 'Method not allowed', 'No such method and path.'));

  app.use((error: unknown, _request: Request, response: Response, next: NextFunction) => {
    if (response.headersSent) {
      next(error);
      return;
    }
    const status = statusOf(error);
    problem(response, status, status < 500 ? 'Bad request' : 'The lab failed', errorMessage(error));
  });
  return app;
}

export interface RoomServer {
  readonly port: number;
  close(): Promise<void>;
}

/** Listens on the first free port of these. Throws the error of the last port if none is free. */
export async function listenOn(
  app: express.Express,
  host: string,
  ports: readonly number[],
): Promise<RoomServer> {
  let refused: unknown = new RangeError('no port to listen on');
  for (const port of ports) {
    const server = http.createServer(app);
    try {
      server.listen(port, host);
      await once(server, 'listening');
    } catch (error) {
      refused = error;
      continue;
    }
    const address = server.address();
    return {
      port: typeof address === 'object' && address !== null ? address.port : port,
      close: async () => {
        server.close();
        server.closeAllConnections();
        await once(server, 'close');
      },
    };
  }
  throw refused;
}

function problem(response: Response, status: number, title: string, detail: string): void {
  response
    .status(status)
    .type('application/problem+json')
    .send(JSON.stringify({ success: false, type: 'about:blank', title, status, detail }));
}

/** The error of express.json for a body that is too large or not JSON. */
function statusOf(error: unknown): number {
  const status = typeof error === 'object' && error !== null && 'status' in error ? error.status : 500;
  return typeof status === 'number' && status >= 400 && status < 500 ? status : 500;
}
