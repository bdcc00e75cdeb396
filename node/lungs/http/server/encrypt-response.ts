/** Encrypts an answer to a member once its status, headers and body are known. */
import type { Response } from 'express';
import type { Clock } from '../../../ports.ts';
import type { DuplicateIdDetector } from '../duplicate-ids.ts';
import { RECORDS_HEADER, suffixOf, SYNC_PATH, WALL_HEADER, type StateFlags } from '../member.ts';
import type { ServerSession } from '../noise/server-sessions.ts';
import { encryptMessage } from '../noise/message.ts';

export interface AnswerModules {
  readonly clock: Clock;
  /** the number of records behind the root, sent with every state; absent: members use `state_size` */
  readonly records?: () => number;
  /** sent with the number of records */
  readonly flags?: () => StateFlags;
  /** detects other processes with this node's identity; absent: no detection */
  readonly duplicateIds?: DuplicateIdDetector;
}

export interface Question {
  readonly session: ServerSession;
  readonly number: number;
  /** a poll of the state, whose answer also says how many records there are, and what time it is */
  readonly isOfState: boolean;
}

/** Headers that stay unencrypted, because they reveal nothing about the answer. */
const PLAIN_HEADERS: ReadonlySet<string> = new Set([
  'connection',
  'content-security-policy',
  'cross-origin-resource-policy',
  'x-content-type-options',
]);
const OWN_HEADER = /^aethel-/;
const NO_BODY = new Uint8Array(0);

/** Wraps `response.end`. An answer that a route sends in pieces never leaves the node. */
export function encryptResponse(response: Response, modules: AnswerModules, question: Question): void {
  const { session, number, isOfState } = question;
  const { req: request } = response;
  const end = response.end.bind(response) as (body: Uint8Array) => Response;
  const encryptingEnd = (...args: unknown[]): Response => {
    // Only one answer per request: a second one would reuse the nonce.
    response.end = () => response;
    if (response.headersSent) return response.destroy();
    const { statusCode: status } = response;
    const body = status === 304 || status === 204 ? NO_BODY : bytesOf(args[0], args[1]);
    const headers = {
      ...ownHeadersOf(response),
      ...(isOfState && stateHeaders(modules)),
      ...modules.duplicateIds?.headersFor(session.keys.peer),
    };
    const encrypted = encryptMessage(session.keys.responseKey, number, { head: { status, headers }, body });
    for (const name of response.getHeaderNames()) if (!PLAIN_HEADERS.has(name)) response.removeHeader(name);
    response.status(200).setHeader('Cache-Control', 'no-store');
    response.setHeader('Content-Type', 'application/octet-stream');
    response.setHeader('Content-Length', String(encrypted.length));
    // Restores the outer request: the server later checks it to see whether a member owns the connection.
    request.method = 'POST';
    request.url = SYNC_PATH;
    return end(encrypted);
  };
  response.end = encryptingEnd;
  response.write = () => {
    response.destroy();
    return false;
  };
}

function ownHeadersOf(response: Response): Readonly<Record<string, string>> {
  const own = response.getHeaderNames().filter((name) => OWN_HEADER.test(name));
  return Object.fromEntries(own.map((name) => [name, String(response.getHeader(name))]));
}

/** What members learn with every state: the number of records behind the root, and the time. */
function stateHeaders({ clock, records, flags }: AnswerModules): Readonly<Record<string, string>> {
  return {
    ...(records !== undefined && { [RECORDS_HEADER]: `${records()}${suffixOf(flags?.())}` }),
    [WALL_HEADER]: String(Math.round(clock.wallMs())),
  };
}

/** What a route gave to `response.end`. */
function bytesOf(chunk: unknown, encoding: unknown): Uint8Array {
  if (typeof chunk === 'string') {
    return Buffer.from(
      chunk,
      typeof encoding === 'string' && Buffer.isEncoding(encoding) ? encoding : 'utf8',
    );
  }
  if (ArrayBuffer.isView(chunk)) return new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength);
  return NO_BODY;
}
