/**
 * The Express middleware that authenticates and decrypts the requests of other members of the cluster, and encrypts the
 * responses. It uses the Noise protocol, and ../noise/client-session.ts describes the format of the request bodies.
 *
 * Every request of a member arrives as an outer `POST /api/lattice/sync`, whose body holds either a handshake message
 * or an encrypted inner request. The routes after this middleware see only the inner request. That request is either a
 * GET of the node's state, identity or status, or a POST with a synchronization message for sync-route.ts. A member
 * that accepts no incoming connections also sends the requests of ../reverse/.
 *
 * The handshake has three messages. The client sends message 1 alone, and this server responds with message 2. The
 * client then sends message 3 inside its first encrypted request. A long request is encrypted in several parts.
 */
import type { Request, RequestHandler, Response } from 'express';
import {
  MAX_EXCHANGE_BYTES,
  type TrafficCounter,
  type TrafficKind,
  type Clock,
  type LungSink,
} from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { setRequester } from './requester.ts';
import { SENDER_INSTANCE_HEADER, DUPLICATE_INSTANCES_HEADER } from '../duplicate-id-detector.ts';
import {
  listAcceptedKeys,
  DIAL_OUT_ONLY_HEADER,
  formatHttpUrl,
  IDENTITY_PATH,
  isSyncRequest,
  parseIntegerHeader,
  PORT_HEADER,
  REPLY_PATH,
  STATE_PATH,
  STATUS_PATH,
  SYNC_PATH,
  URL_HEADER,
  WALL_CLOCK_HEADER,
  type MemberKeys,
} from '../member-protocol.ts';
import { parsePickupTarget } from '../reverse/pickup.ts';
import { sendRefusal, type Refusal } from './refusals.ts';
import { SocketByteCounter } from '../socket-byte-counter.ts';
import { BodyReader } from './body-reader.ts';
import { ServerSessions, type ServerSession } from '../noise/server-sessions.ts';
import { MESSAGE_1_BYTES, createHandshakeCredentials, MESSAGE_3_BYTES } from '../noise/handshake.ts';
import { MessageDecrypter, MAX_PART_BYTES, computeMaxEncryptedBytes } from '../noise/message.ts';
import { enableResponseEncryption, type ResponseEncryptionDependencies } from './response-encryption.ts';
import { SESSION_ID_BYTES, BODY_TYPE, REQUEST_NUMBER_BYTES } from '../noise/client-session.ts';

export interface MemberRoutesDependencies extends ResponseEncryptionDependencies {
  /** The id of this node. */
  readonly self: NodeId;
  /** Signs bytes with this node's Ed25519 key, in order to prove the node's identity. */
  readonly sign: (bytes: Uint8Array) => Uint8Array;
  /** Returns the current keys of the cluster. It is called for each request, because the keys may change. */
  readonly getKeys: () => MemberKeys;
  /** Receives the events about requests, such as signs of life and refusals. */
  readonly sink: LungSink;
  /**
   * Returns whether the cluster's operator has revoked a node or has never admitted it. If the function is omitted,
   * every node that has the cluster key counts as a member.
   */
  readonly isNonMember?: (node: NodeId) => boolean;
  /**
   * Called for each request of a member, with the base URL of the member's own HTTP server. The URL may be invalid, and
   * is null if the request reveals none.
   */
  readonly onRequesterAddress?: (member: NodeId, url: string | null, isDialOutOnly: boolean) => void;
  /** Counts the bytes of members' requests and of their responses, including headers. */
  readonly onBytes?: TrafficCounter;
}

/** The request inside an encrypted request, without its body. */
interface InnerRequest {
  readonly method: 'GET' | 'POST';
  /** The path and the query string. */
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
}

/** A request whose first part has been decrypted, which proves who sent it. */
interface AuthenticatedRequest {
  readonly session: ServerSession;
  readonly requestNumber: number;
  readonly innerRequest: InnerRequest;
  /** Decrypts the remaining parts of the body. */
  readonly decrypter: MessageDecrypter;
}

/** All other headers of an inner request are dropped. */
const ALLOWED_INNER_HEADERS = [
  'if-none-match',
  PORT_HEADER,
  URL_HEADER,
  DIAL_OUT_ONLY_HEADER,
  SENDER_INSTANCE_HEADER,
  DUPLICATE_INSTANCES_HEADER,
  WALL_CLOCK_HEADER,
] as const;

/** Matches the target of a long poll, which waits for the state to change. */
const LONG_POLL_TARGET_PATTERN = /^\/api\/lattice\/state\?wait=[0-9.]{1,10}$/;

const MAX_REQUEST_BYTES = computeMaxEncryptedBytes(MAX_EXCHANGE_BYTES);

/** The number of TCP ports. Every valid port is smaller. */
const PORT_COUNT = 65_536;

/**
 * The minimum time between two events about refused non-members. Without it, there would be an event for each of their
 * retries, which happen once a second.
 */
const NON_MEMBER_REPORT_INTERVAL_MS = 60_000;

/** Creates the middleware. Mount it before all routes that members call. Other requests pass through unchanged. */
export function createNoiseMiddleware(dependencies: MemberRoutesDependencies): RequestHandler {
  const { self, sign, getKeys, clock, sink, onBytes } = dependencies;

  // A PSK is a pre-shared key of the Noise handshake. It is derived from the cluster key.
  // mutation point: member-keys
  const listPsks = (): readonly Uint8Array[] => listAcceptedKeys(getKeys()).map((key) => key.psk);
  const credentials = createHandshakeCredentials({ id: self, sign });
  const sessions = new ServerSessions(credentials, listPsks, () => clock.getMonotonicMs());
  const byteCounter = onBytes === undefined ? null : new SocketByteCounter(onBytes);
  const reportNonMember = createNonMemberReporter(clock, sink);

  return async (request, response, next) => {
    if (!isSyncRequest(request)) return next();

    const { socket } = request;
    const reader = new BodyReader(request);
    const [bodyType = 0] = await reader.read(1);
    if (bodyType === BODY_TYPE.handshake) {
      // The traffic metrics count a handshake in the category `probe`.
      response.once('close', () => byteCounter?.count(socket, 'probe'));
      // Reading one extra byte reveals a message that is too long.
      const message1 = await reader.read(MESSAGE_1_BYTES + 1);
      return handleHandshake(message1, response, sessions, sink);
    }

    const requestOrRefusal = await authenticateRequest(reader, bodyType, sessions, sink);
    if (typeof requestOrRefusal === 'string') {
      const hasBodyEnded = await reader.discardRest(MAX_REQUEST_BYTES);
      if (!hasBodyEnded) response.setHeader('Connection', 'close');
      return sendRefusal(response, requestOrRefusal);
    }

    const { session, requestNumber, innerRequest, decrypter } = requestOrRefusal;
    const isStateRequest = innerRequest.target.startsWith(STATE_PATH);
    enableResponseEncryption(response, dependencies, { session, requestNumber, isStateRequest });
    replaceWithInnerRequest(request, innerRequest);
    response.once('close', () => byteCounter?.count(socket, getTrafficKind(innerRequest)));
    response.once('finish', () => {
      // If a route refuses the request, the unread body would block the next request on this connection.
      void reader.discardRest(MAX_REQUEST_BYTES);
    });

    // The sender has the cluster key, but the operator may have revoked the sender or may never have admitted it.
    const sender = session.keys.peer;
    if (dependencies.isNonMember?.(sender) === true) {
      reportNonMember(sender);
      return sendRefusal(response, 'outsider');
    }

    setRequester(response, {
      member: sender,
      readBody: (timeoutMs) => readDecryptedBody(reader, decrypter, clock, timeoutMs),
    });
    reportSender(sender, socket, innerRequest, dependencies);
    return next();
  };
}

/** Responds to the first message of a handshake, or refuses it if the sender does not have the cluster key. */
function handleHandshake(
  message1: Uint8Array,
  response: Response,
  sessions: ServerSessions,
  sink: LungSink,
): void {
  const responseBody = message1.length === MESSAGE_1_BYTES ? sessions.acceptHandshake(message1) : null;
  if (responseBody === null) {
    sink({ type: 'refused', peer: null, what: 'peer', reason: 'a handshake without the cluster’s key' });
    sendRefusal(response, 'not-a-member');
    return;
  }

  response.status(200).setHeader('Content-Type', 'application/octet-stream');
  response.end(responseBody);
}

/**
 * Reads the session fields of a request and decrypts its first part.
 *
 * @param bodyType The first byte of the body, which the caller has already read.
 * @returns The authenticated request, or the reason to refuse the request.
 */
async function authenticateRequest(
  reader: BodyReader,
  bodyType: number,
  sessions: ServerSessions,
  sink: LungSink,
): Promise<AuthenticatedRequest | Refusal> {
  if (bodyType !== BODY_TYPE.firstRequest && bodyType !== BODY_TYPE.laterRequest) return 'not-a-member';

  const sessionId = await reader.read(SESSION_ID_BYTES);
  const numberBytes = Buffer.from(await reader.read(REQUEST_NUMBER_BYTES));
  const message3 = bodyType === BODY_TYPE.firstRequest ? await reader.read(MESSAGE_3_BYTES) : null;
  // `numberBytes` is shorter if the body has ended too early.
  const session = numberBytes.length === REQUEST_NUMBER_BYTES ? sessions.find(sessionId, message3) : null;
  if (session === null) return 'unknown-session';

  const reportRefusal = (peer: NodeId | null, reason: string): void =>
    sink({ type: 'refused', peer, what: 'message', reason });

  const requestNumber = numberBytes.readUInt32BE();
  const decrypter = new MessageDecrypter(session.keys.requestKey, requestNumber);
  const firstPart = await reader.read(MAX_PART_BYTES);
  const isAuthentic = decrypter.decryptNextPart(firstPart);
  if (!isAuthentic) {
    // The report does not name the session's member, because any eavesdropper can learn and use the session id.
    reportRefusal(null, 'a request that its member did not encrypt');
    return 'unknown-session';
  }

  const isNewNumber = session.acceptRequestNumber(requestNumber);
  if (!isNewNumber) {
    reportRefusal(session.keys.peer, 'a replayed request');
    return 'replayed';
  }

  const innerRequest = parseInnerRequest(decrypter.head);
  if (innerRequest === null) {
    reportRefusal(session.keys.peer, 'a request that members do not send');
    return 'not-understood';
  }
  return { session, requestNumber, innerRequest, decrypter };
}

/** Reads and decrypts the remaining parts of a request. Returns the whole body, or the reason to refuse the request. */
async function readDecryptedBody(
  reader: BodyReader,
  decrypter: MessageDecrypter,
  clock: Clock,
  partTimeoutMs: number,
): Promise<Uint8Array | Refusal> {
  if (decrypter.missingBodyBytes > MAX_EXCHANGE_BYTES) return 'too-large';

  while (decrypter.body === null) {
    // Each part has its own time limit, so that a large body can arrive over a slow line.
    const { promise: timeout, resolve: resolveTimeout } = Promise.withResolvers<null>();
    const cancelTimer = clock.setTimer(partTimeoutMs, () => resolveTimeout(null));
    const part = await Promise.race([reader.read(MAX_PART_BYTES), timeout]).finally(cancelTimer);
    // The part is null after a timeout, and empty if the request has ended too early.
    if (part === null || part.length === 0) return 'request-timeout';

    const isAuthentic = decrypter.decryptNextPart(part);
    // The refusal `other-body` means that this part does not belong to the authenticated request.
    if (!isAuthentic) return 'other-body';
  }
  return decrypter.body;
}

/**
 * Passes on what a request reveals about its sender: that the sender is alive, its clock, its address, and any evidence
 * that two processes share an identity.
 */
function reportSender(
  sender: NodeId,
  socket: Request['socket'],
  innerRequest: InnerRequest,
  dependencies: MemberRoutesDependencies,
): void {
  const { self, sink, duplicateIdDetector } = dependencies;
  const getHeader = (name: string): string => innerRequest.headers[name] ?? '';

  duplicateIdDetector?.handleHeaders(
    sender,
    getHeader(SENDER_INSTANCE_HEADER),
    getHeader(DUPLICATE_INSTANCES_HEADER),
  );
  if (sender === self) return;

  // A request reveals neither a round-trip time nor a beacon (a summary of the sender's state).
  const peerSeenEvent = { type: 'peer-seen', peer: sender, rttMs: null, beacon: null } as const;
  const wallMs = parseIntegerHeader(getHeader(WALL_CLOCK_HEADER));
  sink(wallMs === null ? peerSeenEvent : { ...peerSeenEvent, wallMs });

  const url = innerRequest.headers[URL_HEADER] ?? findSenderUrl(socket, getHeader(PORT_HEADER));
  dependencies.onRequesterAddress?.(sender, url, getHeader(DIAL_OUT_ONLY_HEADER) === '1');
}

/** Combines the sender's IP address with the port that it has named. Returns null if it has named no valid port. */
function findSenderUrl({ remoteAddress = '' }: Request['socket'], portHeader: string): string | null {
  const port = parseIntegerHeader(portHeader);
  const isValidPort = port !== null && port > 0 && port < PORT_COUNT;
  return isValidPort ? formatHttpUrl(remoteAddress, port) : null;
}

/** Creates a function that emits an event about a refused non-member, but at most once a minute. */
function createNonMemberReporter(clock: Clock, sink: LungSink): (nonMember: NodeId) => void {
  let lastReportAtMs = -Infinity;
  return (nonMember) => {
    const nowMs = clock.getMonotonicMs();
    if (nowMs - lastReportAtMs <= NON_MEMBER_REPORT_INTERVAL_MS) return;

    lastReportAtMs = nowMs;
    sink({ type: 'refused', peer: nonMember, what: 'peer', reason: 'not_admitted' });
  };
}

/** Overwrites the outer request, so that later handlers see the decrypted request. */
function replaceWithInnerRequest(request: Request, { method, target, headers }: InnerRequest): void {
  request.method = method;
  request.url = target;
  request.originalUrl = target;
  request.headers = { host: request.headers.host, ...headers };
}

/**
 * Validates the head of a decrypted message, which is the inner request without its body. Returns null unless it
 * describes a request that members may send.
 */
function parseInnerRequest(head: unknown): InnerRequest | null {
  if (typeof head !== 'object' || head === null) return null;
  if (!('method' in head) || !('target' in head)) return null;

  const { method, target } = head;
  if (typeof target !== 'string') return null;

  const headers = pickAllowedHeaders('headers' in head ? head.headers : undefined);
  if (method === 'POST' && [SYNC_PATH, REPLY_PATH].includes(target)) return { method, target, headers };
  if (method === 'GET' && isAllowedGetTarget(target)) return { method, target, headers };
  return null;
}

function pickAllowedHeaders(rawHeaders: unknown): Record<string, string> {
  const allHeaders: Readonly<Record<string, unknown>> =
    typeof rawHeaders === 'object' ? { ...rawHeaders } : {};

  const allowedHeaders: Record<string, string> = {};
  for (const name of ALLOWED_INNER_HEADERS) {
    const value = allHeaders[name];
    if (typeof value === 'string') allowedHeaders[name] = value;
  }
  return allowedHeaders;
}

function isAllowedGetTarget(target: string): boolean {
  return (
    [STATE_PATH, IDENTITY_PATH, STATUS_PATH].includes(target) ||
    parsePickupTarget(target) !== null ||
    LONG_POLL_TARGET_PATTERN.test(target)
  );
}

/**
 * Returns the category under which the metrics count a request. A GET with If-None-Match is a periodic poll of the
 * state, and any other GET counts as a `probe`.
 */
function getTrafficKind({ method, headers }: InnerRequest): TrafficKind {
  if (method === 'POST') return 'exchange';
  return headers['if-none-match'] === undefined ? 'probe' : 'poll';
}
