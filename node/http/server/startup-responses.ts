/**
 * Responds to HTTP requests while the node is still loading its code and its store. The health probes report that the
 * node is alive but not ready, and all other requests get an error. server.ts uses these responses until the Express
 * app takes over. They have the same headers as the app's responses, but need only node:http.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { HttpProblem } from '../../errors.ts';
import { sendProblem } from '../middleware/problems.ts';
import { setSecurityHeaders } from '../middleware/security-headers.ts';

/** The body of the response to `/health`, both during startup and afterwards. */
export const HEALTHY_BODY = { status: 'healthy' };
const NOT_READY_BODY = { status: 'not ready', reasons: ['starting'], warnings: [] };

/** Responds to the probes `/health` and `/ready`, and refuses all other requests because the node is starting. */
export function respondDuringStartup(request: IncomingMessage, response: ServerResponse): void {
  const isRead = request.method === 'GET' || request.method === 'HEAD';
  if (isRead && request.url === '/health') {
    sendProbeResponse(response, 200, HEALTHY_BODY);
  } else if (isRead && request.url === '/ready') {
    sendProbeResponse(response, 503, NOT_READY_BODY);
  } else {
    sendProblem(response, createStartingProblem());
  }
}

function sendProbeResponse(response: ServerResponse, status: number, body: object): void {
  const json = JSON.stringify(body);
  setSecurityHeaders(response);
  response.writeHead(status, {
    'Content-Type': 'application/json; charset=utf-8',
    'Content-Length': Buffer.byteLength(json),
  });
  response.end(json);
}

function createStartingProblem(): HttpProblem {
  return new HttpProblem('starting', 'The node is still starting. Retry, or use another node.', {
    headers: { 'Retry-After': '1' },
  });
}
