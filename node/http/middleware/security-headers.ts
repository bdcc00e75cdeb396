/**
 * Sets the security headers that every HTTP response of the node has. They stop browsers from guessing the content type
 * of a response, embedding the response in another page, and caching it.
 */
import type { ServerResponse } from 'node:http';
import type { RequestHandler } from 'express';

const SECURITY_HEADERS = new Map([
  ['X-Content-Type-Options', 'nosniff'],
  ['Content-Security-Policy', "default-src 'none'; frame-ancestors 'none'"],
  ['Cross-Origin-Resource-Policy', 'same-origin'],
  ['Cache-Control', 'no-store'],
]);

/** Express middleware that sets the security headers. Mount it first. A route may override individual headers. */
export const applySecurityHeaders: RequestHandler = (_request, response, next) => {
  setSecurityHeaders(response);
  next();
};

/** Sets the security headers without Express. The server needs this while the node starts, and to refuse requests. */
export function setSecurityHeaders(response: ServerResponse): void {
  response.setHeaders(SECURITY_HEADERS);
}
