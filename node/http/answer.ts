/**
 * Sends answers, with the same headers whichever way the request took:
 *
 *   long    through Express. Headers are set one by one and sent by `end`, because an extension may add its own until
 *           then: the HTTP lung signs answers to members there
 *   short   past Express (short-way.ts). All headers leave in one call, which costs half as much
 */
import type { ServerResponse } from 'node:http';

/** Header values by name. They are added to those of `SECURITY` and override them. */
export type Headers = Readonly<Record<string, string>>;

const SECURITY: Headers = {
  'X-Content-Type-Options': 'nosniff',
  'Content-Security-Policy': "default-src 'none'; frame-ancestors 'none'",
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Cache-Control': 'no-store',
};
const NO_HEADERS: Headers = {};
/** How long a refused upload may pause, and go on. Guesses; nginx allows 5 s and 30 s. */
const LINGER_IDLE_MS = 1_000;
const LINGER_MS_MAX = 10_000;
const JSON_TYPE = 'application/json; charset=utf-8';

/** For requests that go through Express. Call it before any route runs. */
export function setSecurityHeaders(response: ServerResponse): void {
  setAll(response, SECURITY);
}

/** An answer that is sent many times. Its headers and its encoding are computed once. */
export interface Prepared {
  readonly text: string;
  readonly encoding: 'latin1' | 'utf8';
  /** all headers of the answer, including those of `SECURITY` */
  readonly headers: Headers;
}

function prepareText(type: string, text: string, headers: Headers = NO_HEADERS): Prepared {
  const length = Buffer.byteLength(text);
  const all: Record<string, string> = {
    ...SECURITY,
    'Content-Type': type,
    'Content-Length': String(length),
  };
  // Spreading the headers would take as long as everything else in writing the head.
  for (const name in headers) all[name] = headers[name] ?? '';
  // ASCII needs no encoding on its way to the socket.
  return { text, encoding: length === text.length ? 'latin1' : 'utf8', headers: all };
}

/** @param text JSON */
export function prepareJson(text: string, headers?: Headers): Prepared {
  return prepareText(JSON_TYPE, text, headers);
}

export function sendPrepared(
  response: ServerResponse,
  status: number,
  { text, encoding, headers }: Prepared,
): void {
  if (isOnLongWay(response)) {
    response.statusCode = status;
    setAll(response, headers);
  } else response.writeHead(status, headers);
  if (status >= 400 && closesEarly(response, headers)) {
    response.write(text, encoding);
    endAfterUpload(response);
  } else response.end(text, encoding);
}

function closesEarly({ req, shouldKeepAlive }: ServerResponse, headers: Headers): boolean {
  return !req.complete && !req.readableEnded && (!shouldKeepAlive || headers['Connection'] === 'close');
}

/**
 * A lingering close (RFC 9112, 9.6): drops the rest of the body first. A close with unread data resets the connection,
 * and the client would get EPIPE instead of the answer.
 */
function endAfterUpload(response: ServerResponse): void {
  const end = (): void => void response.end();
  const idle = setTimeout(end, LINGER_IDLE_MS);
  const limit = setTimeout(end, LINGER_MS_MAX);
  response.once('close', () => [idle, limit].forEach(clearTimeout));
  response.req
    .on('data', () => idle.refresh())
    .once('end', end)
    .resume();
}

/** @param text JSON */
export function sendJson(response: ServerResponse, status: number, text: string, headers?: Headers): void {
  sendPrepared(response, status, prepareJson(text, headers));
}

export function sendText(
  response: ServerResponse,
  status: number,
  type: string,
  text: string,
  headers?: Headers,
): void {
  sendPrepared(response, status, prepareText(type, text, headers));
}

export function sendNotModified(response: ServerResponse, headers: Headers): void {
  if (isOnLongWay(response)) {
    response.statusCode = 304;
    setAll(response, headers);
  } else response.writeHead(304, { ...SECURITY, ...headers });
  response.end();
}

function isOnLongWay(response: ServerResponse): boolean {
  return response.hasHeader('X-Content-Type-Options');
}

function setAll(response: ServerResponse, headers: Headers): void {
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
}
