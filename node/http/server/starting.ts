/**
 * What a node answers before it has loaded its code and its store: alive, not ready yet. It needs nothing but node:http
 * and sends the same headers as the app does later.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { HttpProblem } from '../../errors.ts';
import { sendProblem } from '../middleware/problems.ts';
import { setSecurityHeaders } from '../middleware/security-headers.ts';

/** The answer to `/health`, during the start and later. */
export const HEALTHY = { status: 'healthy' };
const NOT_READY = { status: 'not ready', reasons: ['starting'], warnings: [] };

/** Answers the two probes, and every other request with the problem `starting`. */
export function answerStarting(request: IncomingMessage, response: ServerResponse): void {
  const isRead = request.method === 'GET' || request.method === 'HEAD';
  if (isRead && request.url === '/health') sendProbe(response, 200, HEALTHY);
  else if (isRead && request.url === '/ready') sendProbe(response, 503, NOT_READY);
  else sendProblem(response, starting());
}

function sendProbe(response: ServerResponse, status: number, body: object): void {
  const text = JSON.stringify(body);
  setSecurityHeaders(response);
  response.writeHead(status, {
    'Content-Type': 'application/json; charset=utf-8',
    'Content-Length': Buffer.byteLength(text),
  });
  response.end(text);
}

function starting(): HttpProblem {
  return new HttpProblem('starting', 'The node is still starting. Retry, or use another node.', {
    headers: { 'Retry-After': '1' },
  });
}
