/** Names and classifies an HTTP request, and follows it until its response. HTTP/1 and HTTP/2 share this code. */
import { createHash } from 'node:crypto';
import type { Hash } from 'node:crypto';
import type { CommittedWrite, ParsedRequest } from '../../../core/wire-protocol.ts';

export interface HttpRequestHead {
  readonly method: string;
  /** The path with its query, or a complete URL. */
  readonly target: string;
  /** The values of the headers, by their names in small letters. */
  readonly headers: ReadonlyMap<string, string>;
}

const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS', 'PROPFIND', 'QUERY']);
/** gRPC does not say which calls write, but the names of those that do not follow a convention. */
const GRPC_READ_PATTERN =
  /\/(BatchGet|Check|Describe|Find|Get|List|Lookup|Ping|Query|Range|Read|Search|Subscribe|Watch)[^/]*$/;
/**
 * Matches a segment of a path that is probably an id or a token: it has a digit, an escape, an `@`, or many letters. A
 * version such as `v1` does not match.
 */
const VARIABLE_SEGMENT_PATTERN = /^(?!v\d+$)(.*[\d%@]|[A-Za-z]{20}[\w=-]*$)/;
const MAX_ROUTE_CHARS = 200;

export class HttpExchange {
  readonly request: ParsedRequest;
  readonly method: string;
  /** The hash of a POST without an idempotency key, or null for any other request. */
  readonly #postHash: Hash | null;

  constructor(head: HttpRequestHead, fields: Pick<ParsedRequest, 'impliedText' | 'createStatusResponse'>) {
    const { method, target, headers } = head;
    const path = target.replace(/^https?:\/\/[^/]*/, '').replace(/\?.*/s, '') || '/';
    const isGrpc = isGrpcRequest(head);
    const route = (isGrpc ? path : toRoute(path)).slice(0, MAX_ROUTE_CHARS);

    const isRead = isGrpc ? GRPC_READ_PATTERN.test(path) : SAFE_METHODS.has(method);
    this.request = { name: `${method} ${route}`, kind: isRead ? 'read' : 'write', ...fields };
    this.method = method;

    const hasIdempotencyKey = [...headers.keys()].some((name) => name.includes('idempotency'));
    const isUnprotectedPost = method === 'POST' && !isGrpc && !hasIdempotencyKey;
    this.#postHash = isUnprotectedPost ? createHash('sha256').update(`${target}\n`) : null;
  }

  addRequestBody(data: Buffer): void {
    this.#postHash?.update(data);
  }

  /** Returns the writes that a response with this status confirms. */
  listWrites(status: number): readonly CommittedWrite[] {
    if (this.#postHash === null || status < 200 || status >= 300) return [];

    const { name } = this.request;
    return [{ effect: 'post', name, collection: name, fingerprint: this.#postHash.copy().digest('base64') }];
  }
}

export function isGrpcRequest({ headers }: HttpRequestHead): boolean {
  return headers.get('content-type')?.startsWith('application/grpc') === true;
}

/** Converts a path such as `/v1/orders/17` to `/v1/orders/*`. */
function toRoute(path: string): string {
  const segments = path.slice(0, MAX_ROUTE_CHARS).split('/');
  return segments.map((segment) => (VARIABLE_SEGMENT_PATTERN.test(segment) ? '*' : segment)).join('/');
}
