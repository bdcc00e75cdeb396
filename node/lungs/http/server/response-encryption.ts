/**
 * Encrypts the response to a request of another member of the cluster. A route writes an ordinary Express response, and
 * this file turns its status, headers and body into the encrypted body of an outer response with status 200. The
 * middleware in noise-middleware.ts enables the encryption for each authenticated request.
 */
import type { Response } from 'express';
import type { Clock } from '../../../ports.ts';
import type { DuplicateIdDetector } from '../duplicate-id-detector.ts';
import {
  RECORD_COUNT_HEADER,
  formatStateFlags,
  SYNC_PATH,
  WALL_CLOCK_HEADER,
  type StateFlags,
} from '../member-protocol.ts';
import type { ServerSession } from '../noise/server-sessions.ts';
import { encryptMessage } from '../noise/message.ts';

export interface ResponseEncryptionDependencies {
  readonly clock: Clock;
  /**
   * Returns the number of records in this node's state. It is sent in a header whenever a member reads that state. If
   * the function is omitted, so is the header.
   */
  readonly getRecordCount?: () => number;
  /** Returns the flags that are appended to the number of records in the same header. By default no flag is set. */
  readonly getStateFlags?: () => StateFlags;
  /** Detects other processes that use this node's identity. If it is omitted, there is no such detection. */
  readonly duplicateIdDetector?: DuplicateIdDetector;
}

/** Describes the request whose response is to be encrypted. */
export interface ResponseEncryptionContext {
  readonly session: ServerSession;
  /** The number of the request within its session. The response is encrypted under the same number. */
  readonly requestNumber: number;
  /** Whether the request reads the node's state. The response then also gets the number of records and the time. */
  readonly isStateRequest: boolean;
}

type HeaderValues = Readonly<Record<string, string>>;

/** These headers stay on the outer response, because they reveal nothing about its content. */
const UNENCRYPTED_HEADERS: ReadonlySet<string> = new Set([
  'connection',
  'content-security-policy',
  'cross-origin-resource-policy',
  'x-content-type-options',
]);

/**
 * Matches the names of the headers that this project defines. These headers move into the encrypted message. A header
 * that neither matches nor is in `UNENCRYPTED_HEADERS` is dropped.
 */
const CUSTOM_HEADER_PATTERN = /^aethel-/;

const EMPTY_BODY = new Uint8Array(0);

/**
 * Replaces `response.end` with a version that encrypts the response.
 *
 * A route must send its whole response in one call of `end`. If the route streams the response instead, the connection
 * is destroyed, so that no plaintext leaves the node.
 */
export function enableResponseEncryption(
  response: Response,
  dependencies: ResponseEncryptionDependencies,
  context: ResponseEncryptionContext,
): void {
  const request = response.req;
  const originalEnd = response.end.bind(response) as (body: Uint8Array) => Response;

  response.end = (chunk?: unknown, encoding?: unknown): Response => {
    // Further calls are ignored, because encrypting a second response would reuse the nonce.
    response.end = () => response;
    if (response.headersSent) return response.destroy();

    const status = response.statusCode;
    const isStatusWithoutBody = status === 304 || status === 204;
    const body = isStatusWithoutBody ? EMPTY_BODY : toBytes(chunk, encoding);
    const headers = collectInnerHeaders(response, dependencies, context);
    const message = { head: { status, headers }, body };
    const ciphertext = encryptMessage(context.session.keys.responseKey, context.requestNumber, message);

    setOuterStatusAndHeaders(response, ciphertext.length);

    // Restore the method and the URL of the outer request, which the middleware has replaced with the decrypted ones.
    // The server later recognises a member's connection by these two values.
    request.method = 'POST';
    request.url = SYNC_PATH;
    return originalEnd(ciphertext);
  };

  // A route that calls `write` is streaming, which would send plaintext.
  response.write = () => {
    response.destroy();
    return false;
  };
}

/** Returns the headers to send inside the encrypted message. */
function collectInnerHeaders(
  response: Response,
  dependencies: ResponseEncryptionDependencies,
  context: ResponseEncryptionContext,
): HeaderValues {
  const customHeaders = getCustomHeaders(response);
  const stateHeaders = context.isStateRequest ? createStateHeaders(dependencies) : {};
  const duplicateIdHeaders = dependencies.duplicateIdDetector?.createHeaders(context.session.keys.peer);
  return { ...customHeaders, ...stateHeaders, ...duplicateIdHeaders };
}

function getCustomHeaders(response: Response): HeaderValues {
  const names = response.getHeaderNames().filter((name) => CUSTOM_HEADER_PATTERN.test(name));
  return Object.fromEntries(names.map((name) => [name, String(response.getHeader(name))]));
}

/** Creates the headers with the number of records and the current time, which accompany the node's state. */
function createStateHeaders({
  clock,
  getRecordCount,
  getStateFlags,
}: ResponseEncryptionDependencies): HeaderValues {
  const headers: Record<string, string> = {};
  if (getRecordCount !== undefined) {
    const recordCount = getRecordCount();
    const flagsSuffix = formatStateFlags(getStateFlags?.());
    headers[RECORD_COUNT_HEADER] = `${recordCount}${flagsSuffix}`;
  }
  headers[WALL_CLOCK_HEADER] = String(Math.round(clock.getWallMs()));
  return headers;
}

/** Replaces the status and the headers that the route has set, so that they do not appear in plaintext. */
function setOuterStatusAndHeaders(response: Response, contentLength: number): void {
  for (const name of response.getHeaderNames()) {
    if (!UNENCRYPTED_HEADERS.has(name)) response.removeHeader(name);
  }

  response.status(200);
  response.setHeader('Cache-Control', 'no-store');
  response.setHeader('Content-Type', 'application/octet-stream');
  response.setHeader('Content-Length', String(contentLength));
}

/** Converts the first two arguments of `response.end` to the bytes of the body. Either argument may be a callback. */
function toBytes(chunk: unknown, encoding: unknown): Uint8Array {
  if (typeof chunk === 'string') {
    const isValidEncoding = typeof encoding === 'string' && Buffer.isEncoding(encoding);
    return Buffer.from(chunk, isValidEncoding ? encoding : 'utf8');
  }
  if (ArrayBuffer.isView(chunk)) return new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength);
  return EMPTY_BODY;
}
