/**
 * Implements the two consistency guarantees that a client can request from whichever node receives its request (see ADR
 * 88 in docs/adr). The routes for keys, listings and watches use this file.
 *
 * - With the header `Aethel-Session`, the node must have the client's earlier writes. The response to a write contains
 *   session tokens, which the client sends back with later requests. Each token encodes a span, which is a range of
 *   sequence numbers of the node that accepted the writes.
 * - With the header `Aethel-Require: contact`, the node must be able to reach another member of the cluster. A node
 *   that reaches no other member is "cut off".
 *
 * @see Terry et al.: Session Guarantees for Weakly Consistent Replicated Data, 1994
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { HttpProblem } from '../../errors.ts';
import type { RequestHead, ResponseHead } from '../request/head.ts';
import type { LatticeApi, WriteSpan } from '../../ports.ts';
import type { NodeId } from '../../protocol/ids.ts';

/** How long a request waits for the client's earlier writes. Replication normally needs a fifth of this at most. */
const SESSION_WAIT_MS = 500;
/**
 * Matches 1 to 64 comma-separated session tokens, with no comma at the end. A token has the form
 * `<author>.<runStart>.<from>.<to>`, and names the author's sequence numbers from `from` to `to`. `runStart` is a
 * further sequence number, which the client needs to merge tokens (see `WriteSpan` in ports.ts).
 */
const SESSION_HEADER_PATTERN = /^(\w{1,64}(\.\d{1,16}){3}(, ?(?!$)|$)){1,64}$/;
/** A response contains at most this many tokens, because nginx accepts only 4 KiB of response headers. */
const MAX_TOKENS_PER_RESPONSE = 32;
/** The options of an error response for a request that had no effect and may be retried. */
const RETRYABLE_PROBLEM_OPTIONS = { headers: { 'Retry-After': '1' }, extra: { accepted: false } };

/**
 * Calls `action` as soon as the node meets the guarantees that the request demands. If the request has no session
 * tokens, `action` is called synchronously.
 *
 * @throws HttpProblem if a header is malformed or a guarantee cannot be met.
 */
export function runWhenConsistent<T>(
  api: LatticeApi,
  response: ResponseHead,
  action: () => T | Promise<T>,
): T | Promise<T> {
  checkClusterContact(api, response);

  const spans = parseSessionHeader(response.req);
  if (spans.length === 0) return action();
  return waitForSpans(api, spans).then(action);
}

/**
 * Adds the header `Aethel-Cut-Off` to the response if this node reaches no other member.
 *
 * @throws HttpProblem if the node is cut off and the client has required contact.
 */
export function checkClusterContact(api: LatticeApi, response: ResponseHead): void {
  // The header is parsed first, so that a malformed value is refused even if the node is not cut off.
  const mustHaveContact = isContactRequired(response.req);
  if (!api.isCutOff()) return;

  response.setHeader('Aethel-Cut-Off', 'true');
  if (mustHaveContact) {
    const detail =
      'This node cannot reach any other cluster member, so its data may be stale. Use another node, or omit ' +
      'the header "Aethel-Require: contact" to accept stale data.';
    throw new HttpProblem('cut-off', detail, RETRYABLE_PROBLEM_OPTIONS);
  }
}

/**
 * Returns the response header with the session tokens for these writes. Returns an empty object if the request has no
 * `Aethel-Session` header or there are no tokens.
 */
export function buildSessionHeader(
  api: LatticeApi,
  { headers }: RequestHead,
  writes: Parameters<LatticeApi['computeSpans']>[0],
): Readonly<Record<string, string>> {
  if (headers['aethel-session'] === undefined) return {};

  const spans = api.computeSpans(writes).slice(0, MAX_TOKENS_PER_RESPONSE);
  if (spans.length === 0) return {};

  const tokens = spans.map(({ author, runStart, from, to }) => `${author}.${runStart}.${from}.${to}`);
  return { 'Aethel-Session': tokens.join() };
}

/** Returns whether the request has `Aethel-Require: contact`. Throws an HttpProblem if the header has another value. */
export function isContactRequired({ headers }: RequestHead): boolean {
  const requirement = headers['aethel-require'];
  if (requirement === undefined) return false;
  if (requirement === 'contact') return true;
  throw new HttpProblem(
    'bad-request',
    'Aethel-Require: the only supported value of this header is "contact".',
  );
}

/**
 * Returns the spans of the client's earlier writes. The list is empty if the header `Aethel-Session` is absent or has
 * the value `new`, which starts a session.
 *
 * @throws HttpProblem if the header is malformed.
 */
export function parseSessionHeader({ headers }: RequestHead): readonly WriteSpan[] {
  const header = String(headers['aethel-session'] ?? 'new');
  if (header === 'new') return [];

  if (!SESSION_HEADER_PATTERN.test(header)) {
    throw new HttpProblem(
      'bad-request',
      'Aethel-Session: must be "new", or up to 64 comma-separated tokens from the Aethel-Session headers of ' +
        'earlier responses.',
    );
  }
  return header.split(',').map(parseSessionToken);
}

function parseSessionToken(token: string): WriteSpan {
  const [author, runStart, from, to] = token.trim().split('.');
  return { author: author as NodeId, runStart: Number(runStart), from: Number(from), to: Number(to) };
}

/** Polls with exponential backoff until the node has all spans. Rejects with an HttpProblem after `SESSION_WAIT_MS`. */
async function waitForSpans(api: LatticeApi, spans: readonly WriteSpan[]): Promise<void> {
  const deadlineMs = performance.now() + SESSION_WAIT_MS;
  let pauseMs = 1;
  while (true) {
    const missingSpan = spans.find((span) => !api.hasSpan(span));
    if (missingSpan === undefined) return;

    if (performance.now() >= deadlineMs) {
      const { author } = missingSpan;
      const detail =
        `Your earlier write at node ${author}, which the header Aethel-Session lists, has not been replicated ` +
        'to this node yet. Retry, or use another node.';
      throw new HttpProblem('behind-session', detail, RETRYABLE_PROBLEM_OPTIONS);
    }

    const remainingMs = Math.ceil(deadlineMs - performance.now());
    await sleep(Math.min(pauseMs, remainingMs));
    pauseMs *= 2;
  }
}
