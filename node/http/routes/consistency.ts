/**
 * What a client can ask of whichever node gets its request (ADR 88): that it has the client's earlier writes
 * (`Aethel-Session`), and that it reaches another member (`Aethel-Require`).
 *
 * @see Terry et al.: Session Guarantees for Weakly Consistent Replicated Data, 1994
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { HttpProblem } from '../../errors.ts';
import type { LatticeApi, Span } from '../../ports.ts';
import type { NodeId } from '../../protocol/ids.ts';

/** Five times the budget of gossip. */
const SESSION_WAIT_MS = 500;
const SESSION = /^(\w{1,64}(\.\d{1,16}){3}(, ?(?!$)|$)){1,64}$/;
/** nginx accepts 4 KiB of headers in an answer. */
const SPANS_SENT_MAX = 32;
const NOT_DONE = { headers: { 'Retry-After': '1' }, extra: { accepted: false } };

/** Calls `act` when the node meets the request's demands; at once if it has no session. @throws HttpProblem */
export function whenConsistent<T>(
  api: LatticeApi,
  response: ServerResponse,
  act: () => T | Promise<T>,
): T | Promise<T> {
  checkContact(api, response);
  const spans = sessionOf(response.req);
  return spans.length === 0 ? act() : awaitSpans(api, spans).then(act);
}

/** Marks the answer of a node that is cut off. @throws HttpProblem if the client wants no such answer */
export function checkContact(api: LatticeApi, response: ServerResponse): void {
  const isRequired = requiresContact(response.req);
  if (!api.isCutOff()) return;
  response.setHeader('Aethel-Cut-Off', 'true');
  if (isRequired)
    throw new HttpProblem('cut-off', 'This node reaches no other member. Use another node.', NOT_DONE);
}

/** The session token for these writes, if the client has asked for one. */
export function sessionHeader(
  api: LatticeApi,
  { headers }: IncomingMessage,
  writes: Parameters<LatticeApi['spansOf']>[0],
): Readonly<Record<string, string>> {
  const spans = headers['aethel-session'] === undefined ? [] : api.spansOf(writes).slice(0, SPANS_SENT_MAX);
  const token = spans.map(({ author, run, from, to }) => `${author}.${run}.${from}.${to}`).join();
  return token === '' ? {} : { 'Aethel-Session': token };
}

/** @throws HttpProblem for a malformed header */
export function requiresContact({ headers }: IncomingMessage): boolean {
  const required = headers['aethel-require'];
  if (required === undefined || required === 'contact') return required !== undefined;
  throw new HttpProblem('bad-request', 'Aethel-Require: must be contact.');
}

/** The client's earlier writes. @throws HttpProblem for a malformed header */
export function sessionOf({ headers }: IncomingMessage): readonly Span[] {
  const header = String(headers['aethel-session'] ?? 'new');
  if (header === 'new') return [];
  if (!SESSION.test(header))
    throw new HttpProblem(
      'bad-request',
      'Aethel-Session: must be new, or up to 64 tokens of earlier answers.',
    );
  return header.split(',').map((token) => {
    const [author, run, from, to] = token.trim().split('.');
    return { author: author as NodeId, run: Number(run), from: Number(from), to: Number(to) };
  });
}

async function awaitSpans(api: LatticeApi, spans: readonly Span[]): Promise<void> {
  const deadline = performance.now() + SESSION_WAIT_MS;
  for (let pauseMs = 1; ; pauseMs *= 2) {
    const missing = spans.find((span) => !api.hasSpan(span));
    if (missing === undefined) return;
    if (performance.now() >= deadline) {
      const detail = `Your earlier write at ${missing.author} has not reached this node. Retry, or use another node.`;
      throw new HttpProblem('behind-session', detail, NOT_DONE);
    }
    await sleep(Math.min(pauseMs, Math.ceil(deadline - performance.now())));
  }
}
