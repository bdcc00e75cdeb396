/** The problem with which a member's request is refused, in the format of all other failures of the API. */
import type { Response } from 'express';
import { HttpProblem, type ProblemSlug } from '../../../errors.ts';
import { EXCHANGE_BYTES_MAX } from '../../../ports.ts';

const CLOSE = { Connection: 'close' };
const AGAIN_SOON = { 'Retry-After': '1' };

const REFUSALS = {
  'not-a-member': ['This call needs a request encrypted with the cluster’s key.', CLOSE],
  outsider: ['The cluster’s operator has revoked this node, or has not admitted it.', CLOSE],
  'unknown-session': ['This session is unknown or has expired. Open a new one.', {}],
  replayed: ['The node has already answered this request.', {}],
  'other-body': ['The body is not the one that was encrypted.', {}],
  'too-large': [`A message holds at most ${EXCHANGE_BYTES_MAX} bytes.`, CLOSE],
  'request-timeout': ['The body did not arrive in time.', CLOSE],
  busy: ['Too many exchanges are running. Try again.', AGAIN_SOON],
  'not-understood': ['The node does not understand this message.', {}],
  'no-answer': ['The node could not answer in time.', {}],
} as const satisfies Partial<Record<ProblemSlug, readonly [string, Readonly<Record<string, string>>]>>;

export type Refusal = keyof typeof REFUSALS;

/** Ends the response with this problem, unless it has begun or is closed. */
export function refuse(response: Response, refusal: Refusal): void {
  if (response.destroyed || response.headersSent) return;
  const [detail, headers] = REFUSALS[refusal];
  const problem = new HttpProblem(refusal, detail);
  response.status(problem.status).set({ 'Cache-Control': 'no-store', ...headers });
  response.setHeader('Content-Type', 'application/problem+json');
  response.end(problem.text());
}
