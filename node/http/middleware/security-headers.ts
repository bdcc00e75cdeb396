/** The headers of every answer. They stop browsers from sniffing, embedding and caching it. */
import type { ServerResponse } from 'node:http';
import type { RequestHandler } from 'express';

const HEADERS = new Map([
  ['X-Content-Type-Options', 'nosniff'],
  ['Content-Security-Policy', "default-src 'none'; frame-ancestors 'none'"],
  ['Cross-Origin-Resource-Policy', 'same-origin'],
  ['Cache-Control', 'no-store'],
]);

/** Mount it first. A route may override single headers. */
export const securityHeaders: RequestHandler = (_request, response, next) => {
  setSecurityHeaders(response);
  next();
};

/** For answers that the server sends without the app: while the node starts, and when it refuses a request. */
export function setSecurityHeaders(response: ServerResponse): void {
  response.setHeaders(HEADERS);
}
