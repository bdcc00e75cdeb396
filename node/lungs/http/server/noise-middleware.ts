/**
 * Decrypts the requests of members, which all come as `POST /api/lattice/sync`, and encrypts the answers. The routes
 * behind it see the request that is inside: a GET of the state, of the identity or of the status, or an exchange.
 */
import type { Request, RequestHandler, Response } from 'express';
import {
  EXCHANGE_BYTES_MAX,
  type CountBytes,
  type TrafficKind,
  type Clock,
  type LungSink,
} from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { setAsker } from './askers.ts';
import { HOLDER_HEADER, TWINS_HEADER } from '../duplicate-ids.ts';
import {
  acceptedOf,
  IDENTITY_PATH,
  isSync,
  numberIn,
  PORT_HEADER,
  STATE_PATH,
  STATUS_PATH,
  SYNC_PATH,
  WALL_HEADER,
  type MemberKeys,
} from '../member.ts';
import { refuse, type Refusal } from './refusals.ts';
import { SocketBytes } from '../socket-bytes.ts';
import { BodyReader } from './body-reader.ts';
import { ServerSessions, type ServerSession } from '../noise/server-sessions.ts';
import { MESSAGE_1_BYTES, newCredentials, MESSAGE_3_BYTES } from '../noise/handshake.ts';
import { MessageDecrypter, PART_BYTES, encryptedBytesMax } from '../noise/message.ts';
import { encryptResponse, type AnswerModules } from './encrypt-response.ts';
import { ID_BYTES, KIND, NUMBER_BYTES } from '../noise/client-session.ts';

export interface MemberModules extends AnswerModules, OutsiderModules {
  readonly self: NodeId;
  /** Ed25519 of this node, which proves its identity */
  readonly sign: (bytes: Uint8Array) => Uint8Array;
  /** read for each request */
  readonly keys: () => MemberKeys;
  /** called when a member asks and names the port at which it answers; `host` is the address from which it connects */
  readonly onAsker?: (member: NodeId, host: string, port: number) => void;
  /** counts requests of members, headers included */
  readonly onBytes?: CountBytes;
}

/** The request inside an encrypted one. */
interface Inner {
  readonly method: 'GET' | 'POST';
  /** path and query */
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
}

interface Decrypted {
  readonly session: ServerSession;
  readonly number: number;
  readonly inner: Inner;
  readonly decrypter: MessageDecrypter;
}

const INNER_HEADERS = ['if-none-match', PORT_HEADER, HOLDER_HEADER, TWINS_HEADER, WALL_HEADER] as const;
const REQUEST_BYTES_MAX = encryptedBytesMax(EXCHANGE_BYTES_MAX);

/** Mount it before every route that members read. Other requests pass unchanged. */
export function noiseMiddleware(modules: MemberModules): RequestHandler {
  const { self, sign, keys, clock, sink, duplicateIds } = modules;
  // mutation point: member-keys
  const psks = (): readonly Uint8Array[] => acceptedOf(keys()).map(({ psk }) => psk);
  const sessions = new ServerSessions(newCredentials({ id: self, sign }), psks, () => clock.monotonicMs());
  const bytes = modules.onBytes === undefined ? null : new SocketBytes(modules.onBytes);
  const refusesOutsider = outsiderCheck(modules);

  return async (request, response, next) => {
    if (!isSync(request)) return next();
    const { socket } = request;
    const reader = new BodyReader(request);
    const [kind = 0] = await reader.read(1);
    if (kind === KIND.handshake) {
      response.once('close', () => bytes?.count(socket, 'probe'));
      return handshake(response, await reader.read(MESSAGE_1_BYTES + 1));
    }
    const decrypted = await decrypt(reader, kind);
    if (typeof decrypted === 'string') {
      if (!(await reader.skip(REQUEST_BYTES_MAX))) response.setHeader('Connection', 'close');
      return refuse(response, decrypted);
    }
    const { session, number, inner, decrypter } = decrypted;
    const member = session.keys.peer;
    encryptResponse(response, modules, { session, number, isOfState: inner.target.startsWith(STATE_PATH) });
    rewrite(request, inner);
    response.once('close', () => bytes?.count(socket, trafficOf(inner)));
    // The unread body of a refused exchange would block the next request on this connection.
    response.once('finish', () => void reader.skip(REQUEST_BYTES_MAX));
    if (refusesOutsider(member, response)) return;
    setAsker(response, { member, readBody: (limitMs) => bodyOf(reader, decrypter, limitMs) });
    const header = (name: string): string => inner.headers[name] ?? '';
    duplicateIds?.onHeaders(member, header(HOLDER_HEADER), header(TWINS_HEADER));
    if (member !== self) {
      const wallMs = numberIn(header(WALL_HEADER));
      sink({
        type: 'peer-seen',
        peer: member,
        rttMs: null,
        beacon: null,
        ...(wallMs !== null && { wallMs }),
      });
      const port = numberIn(header(PORT_HEADER)) ?? 0;
      if (port > 0 && port < 65_536) modules.onAsker?.(member, socket.remoteAddress ?? '', port);
    }
    return next();
  };

  function handshake(response: Response, message1: Uint8Array): void {
    const answer = message1.length === MESSAGE_1_BYTES ? sessions.respond(message1) : null;
    if (answer === null) {
      sink({ type: 'refused', peer: null, what: 'peer', reason: 'a handshake without the cluster’s key' });
      return refuse(response, 'not-a-member');
    }
    response.status(200).setHeader('Content-Type', 'application/octet-stream');
    response.end(answer);
  }

  async function decrypt(reader: BodyReader, kind: number): Promise<Decrypted | Refusal> {
    if (kind !== KIND.first && kind !== KIND.request) return 'not-a-member';
    const id = await reader.read(ID_BYTES);
    const numberBytes = Buffer.from(await reader.read(NUMBER_BYTES));
    const message3 = kind === KIND.first ? await reader.read(MESSAGE_3_BYTES) : null;
    const session = numberBytes.length === NUMBER_BYTES ? sessions.find(id, message3) : null;
    if (session === null) return 'unknown-session';
    const number = numberBytes.readUInt32BE();
    const decrypter = new MessageDecrypter(session.keys.requestKey, number);
    const refused = (reason: string, refusal: Refusal, peer: NodeId | null = session.keys.peer): Refusal => {
      sink({ type: 'refused', peer, what: 'message', reason });
      return refusal;
    };
    // An eavesdropper knows the session id, so this request may not be from the member.
    if (!decrypter.feed(await reader.read(PART_BYTES)))
      return refused('a request that its member did not encrypt', 'unknown-session', null);
    if (!session.acceptNumber(number)) return refused('a replayed request', 'replayed');
    const inner = innerOf(decrypter.head);
    return inner === null
      ? refused('a request that members do not send', 'not-understood')
      : { session, number, inner, decrypter };
  }

  async function bodyOf(
    reader: BodyReader,
    decrypter: MessageDecrypter,
    limitMs: number,
  ): Promise<Uint8Array | Refusal> {
    if (decrypter.missing > EXCHANGE_BYTES_MAX) return 'too-large';
    const { promise: tooLate, resolve } = Promise.withResolvers<null>();
    const cancel = clock.after(limitMs, () => resolve(null));
    try {
      while (decrypter.body === null) {
        const part = await Promise.race([reader.read(PART_BYTES), tooLate]);
        if (part === null || part.length === 0) return 'request-timeout';
        if (!decrypter.feed(part)) return 'other-body';
      }
      return decrypter.body;
    } finally {
      cancel();
    }
  }
}

/** Rewrites the request, so that later handlers see the decrypted one. */
function rewrite(request: Request, { method, target, headers }: Inner): void {
  request.method = method;
  request.url = target;
  request.originalUrl = target;
  request.headers = { host: request.headers.host, ...headers };
}

/** @returns null when it is none of the requests that members send */
function innerOf(head: unknown): Inner | null {
  if (typeof head !== 'object' || head === null || !('method' in head) || !('target' in head)) return null;
  const { method, target } = head;
  if (typeof target !== 'string') return null;
  const given = 'headers' in head && typeof head.headers === 'object' ? { ...head.headers } : {};
  const all: Readonly<Record<string, unknown>> = given;
  const headers = Object.fromEntries(
    INNER_HEADERS.flatMap((name) => (typeof all[name] === 'string' ? [[name, all[name]]] : [])),
  );
  if (method === 'POST' && target === SYNC_PATH) return { method, target, headers };
  const isRead = [STATE_PATH, IDENTITY_PATH, STATUS_PATH].includes(target) || POLL.test(target);
  return method === 'GET' && isRead ? { method, target, headers } : null;
}

const POLL = /^\/api\/lattice\/state\?wait=[0-9.]{1,10}$/;

function trafficOf({ method, headers }: Inner): TrafficKind {
  if (method === 'POST') return 'exchange';
  return headers['if-none-match'] === undefined ? 'probe' : 'poll';
}

// Refuses nodes that have the cluster key but are revoked or not admitted. Such nodes retry once a second.

interface OutsiderModules {
  readonly clock: Clock;
  readonly sink: LungSink;
  /** whether the operator has revoked this node or never admitted it; absent: there are no outsiders */
  readonly isOutsider?: (member: NodeId) => boolean;
}

/** Least time between two events about refused outsiders, ms. */
const TELL_EVERY_MS = 60_000;

/** @returns a function that says whether it has refused this member's request */
function outsiderCheck({
  isOutsider,
  sink,
  clock,
}: OutsiderModules): (member: NodeId, response: Response) => boolean {
  let toldMs = -Infinity;
  return (member, response) => {
    if (isOutsider?.(member) !== true) return false;
    const now = clock.monotonicMs();
    if (now - toldMs > TELL_EVERY_MS) {
      toldMs = now;
      sink({ type: 'refused', peer: member, what: 'peer', reason: 'not_admitted' });
    }
    refuse(response, 'outsider');
    return true;
  };
}
