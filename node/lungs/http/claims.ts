/**
 * What a request says about its sender. Members on the previous version sign their requests with a key derived from the
 * cluster key (member.ts). Only a request with a valid MAC is accepted as a member's.
 */
import type { IncomingMessage } from 'node:http';
import type { Request } from 'express';
import type { TrafficKind } from '../../ports.ts';
import { isNodeId, type NodeId } from '../../protocol/ids.ts';
import {
  DIGEST_HEADER,
  isSameMac,
  MAC_HEADER,
  MEMBER_HEADER,
  NONCE_HEADER,
  PORT_HEADER,
  requestMac,
  STATE_PATH,
  SYNC_PATH,
  TIME_HEADER,
  TO_HEADER,
  type MemberKey,
} from './member.ts';

/** What a verified request says about itself. */
export interface Claim {
  readonly member: NodeId;
  readonly to: NodeId | '';
  readonly time: number;
  readonly nonce: string;
  /** SHA-256 that the body must have, hex */
  readonly digest: string;
  /** the key of the request's MAC, and of the answer's */
  readonly key: MemberKey;
}

/**
 * Whether `memberRoutes` will either authenticate this request as a member's or refuse it. Such a request needs no TLS
 * and may use reserved connections, so this must be false for every request that those routes pass on unchecked.
 *
 * @param hasOperator then no route checks a MAC
 */
export function isMembersRequest(request: IncomingMessage, hasOperator: boolean): boolean {
  if (request.method === 'POST') return request.url === SYNC_PATH;
  return !hasOperator && request.method === 'GET' && claimsMembership(request);
}

/** Whether a request claims to come from a member on the previous version. */
export function claimsMembership(request: IncomingMessage): boolean {
  return request.headers[MAC_HEADER] !== undefined;
}

/** @returns null when the claim is malformed or its MAC is wrong */
export function verify(request: Request, keys: readonly MemberKey[]): Claim | null {
  const header = (name: string): string => headerOf(request, name);
  const member = header(MEMBER_HEADER);
  const to = header(TO_HEADER);
  const time = header(TIME_HEADER);
  const nonce = header(NONCE_HEADER);
  const digest = header(DIGEST_HEADER);
  if (!/^[0-9]{1,15}$/.test(time) || !/^[0-9a-f]{32}$/.test(nonce) || !/^[0-9a-f]{64}$/.test(digest))
    return null;
  if (!isNodeId(member) || (to !== '' && !isNodeId(to))) return null;
  const { method, originalUrl: target } = request;
  const facts: Omit<Claim, 'key'> = { member, to, time: Number(time), nonce, digest };
  const ifNoneMatch = header('if-none-match');
  const key = keys.find((one) =>
    isSameMac(header(MAC_HEADER), requestMac(one, { ...facts, method, target, ifNoneMatch })),
  );
  // seam: find-member-key
  return key === undefined ? null : { ...facts, key };
}

export function headerOf(request: Request, name: string): string {
  const value = request.headers[name];
  return typeof value === 'string' ? value : '';
}

/** The port at which the sender itself answers HTTP. */
export function portIn({ headers }: Request): number | null {
  const text = headers[PORT_HEADER];
  const port = typeof text === 'string' && /^[0-9]{1,5}$/.test(text) ? Number(text) : 0;
  return port > 0 && port < 65_536 ? port : null;
}

export function isSync(request: Request): boolean {
  return request.method === 'POST' && request.originalUrl === SYNC_PATH;
}

export function isState(request: Request): boolean {
  return request.originalUrl === STATE_PATH || request.originalUrl.startsWith(`${STATE_PATH}?`);
}

export function trafficOf(request: Request, { to }: Claim): TrafficKind {
  if (isSync(request)) return 'exchange';
  return to !== '' && isState(request) ? 'poll' : 'probe';
}

/** Whether the request asks who answers at a URL. Only such a request may leave out its receiver. */
export function isPlainProbe(request: Request): boolean {
  return (
    request.method === 'GET' &&
    request.originalUrl === STATE_PATH &&
    request.headers['if-none-match'] === undefined
  );
}
