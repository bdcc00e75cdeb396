/**
 * Defines and sends the error responses with which a node refuses a request from another node. They have the same
 * format (RFC 9457) as all other errors of the API.
 */
import type { Response } from 'express';
import { HttpProblem, type ProblemSlug } from '../../../errors.ts';
import { MAX_EXCHANGE_BYTES } from '../../../ports.ts';

interface RefusalResponse {
  /** The explanation for a human reader. */
  readonly detail: string;
  readonly headers: Readonly<Record<string, string>>;
}

const CLOSE_CONNECTION = { Connection: 'close' };
const RETRY_SOON = { 'Retry-After': '1' };

/** The response for each reason. The key is the error type, from which `HttpProblem` derives the HTTP status. */
const REFUSAL_RESPONSES = {
  'not-a-member': {
    detail: 'This call needs a request encrypted with the cluster’s key.',
    headers: CLOSE_CONNECTION,
  },
  outsider: {
    detail: 'The cluster’s operator has revoked this node, or has not admitted it.',
    headers: CLOSE_CONNECTION,
  },
  'unknown-session': { detail: 'This session is unknown or has expired. Open a new one.', headers: {} },
  replayed: { detail: 'The node has already answered this request.', headers: {} },
  'other-body': { detail: 'The body is not the one that was encrypted.', headers: {} },
  'too-large': { detail: `A message holds at most ${MAX_EXCHANGE_BYTES} bytes.`, headers: CLOSE_CONNECTION },
  'request-timeout': { detail: 'The body did not arrive in time.', headers: CLOSE_CONNECTION },
  busy: { detail: 'Too many exchanges are running. Try again.', headers: RETRY_SOON },
  'not-understood': { detail: 'The node does not understand this message.', headers: {} },
  'no-answer': { detail: 'The node could not answer in time.', headers: {} },
} as const satisfies Partial<Record<ProblemSlug, RefusalResponse>>;

/** A reason for refusing a request. */
export type Refusal = keyof typeof REFUSAL_RESPONSES;

/** Sends the error response for a refusal, unless a response has already begun or the connection is closed. */
export function sendRefusal(response: Response, refusal: Refusal): void {
  if (response.destroyed || response.headersSent) return;

  const { detail, headers } = REFUSAL_RESPONSES[refusal];
  const problem = new HttpProblem(refusal, detail);
  response.status(problem.status).set({ 'Cache-Control': 'no-store', ...headers });
  response.setHeader('Content-Type', 'application/problem+json');
  response.end(problem.toJsonText());
}
