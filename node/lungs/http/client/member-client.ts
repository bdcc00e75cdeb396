/**
 * One exchange with a member, encrypted in both directions (noise/). It opens a session if there is none, accepts only
 * answers from that session, and limits time and size. Two failures are corrected and retried once: a session that the
 * member no longer knows, and a kept-alive socket that the other side had already closed.
 */
import type { Socket } from 'node:net';
import axios, { type AxiosResponse } from 'axios';
import { EXCHANGE_BYTES_MAX, type Clock, type CountBytes, type TrafficKind } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { afterScaledTimeout, backedOffMs, type Health } from '../../overload.ts';
import { HOLDER_HEADER, TWINS_HEADER, type DuplicateIdDetector } from '../duplicate-ids.ts';
import {
  flagsIn,
  numberIn,
  PORT_HEADER,
  RECORDS_HEADER,
  SYNC_PATH,
  WALL_HEADER,
  type MemberKeys,
  type StateFlags,
} from '../member.ts';
import { newCredentials, type Credentials } from '../noise/handshake.ts';
import { encryptedBytesMax, type Message } from '../noise/message.ts';
import { SessionStart } from '../noise/client-session.ts';
import { hasWaitingSocket, type Endpoint } from './endpoint.ts';
import { SocketBytes } from '../socket-bytes.ts';

export interface MemberClientModules {
  readonly self: NodeId;
  /** read for each session */
  readonly keys: () => MemberKeys;
  readonly clock: Clock;
  readonly onBytes: CountBytes;
  readonly health: Health;
  /** the port at which this node answers HTTP, as seen by a member at that URL; null: none */
  readonly portFor: (url: string) => number | null;
  readonly duplicateIds?: DuplicateIdDetector;
  /** Ed25519 of this node, which proves its identity */
  readonly sign: (bytes: Uint8Array) => Uint8Array;
}

/** One request to a member, as it is before encryption. */
export interface Call {
  readonly kind: TrafficKind;
  readonly method: 'GET' | 'POST';
  /** the member that must answer; '' accepts any */
  readonly to: NodeId | '';
  /** path and query */
  readonly target: string;
  readonly ifNoneMatch: string;
  readonly body: Uint8Array;
  readonly answerBytesMax: number;
  /** ms that the member may hold its answer; 0: it answers at once */
  readonly heldMs: number;
  /** limit of the whole call: connecting, sending and receiving */
  readonly timeoutMs: number;
  /** aborts the call; the time limit uses it too */
  readonly controller: AbortController;
}

/** How a call ended. Only an `authenticated` answer comes from the member. */
export type Answer =
  | {
      readonly kind: 'authenticated';
      readonly member: NodeId;
      readonly status: number;
      readonly records: number | null;
      readonly flags: StateFlags;
      readonly wallMs: number | null;
      readonly body: Uint8Array;
      /** the sender has our own identity but is another process */
      readonly isTwin: boolean;
      /** duration of the last attempt, without the handshake */
      readonly rttMs: number;
    }
  | { readonly kind: 'unauthenticated'; readonly reason: string }
  /** a member answered, but not the one that was asked */
  | { readonly kind: 'misdirected'; readonly reason: string }
  /**
   * `isCut`: the member or a proxy closed the connection before it answered. `isTooLarge`: a proxy refused a body of
   * that size
   */
  | { readonly kind: 'failed'; readonly reason: string; readonly isCut: boolean; readonly isTooLarge?: true }
  | { readonly kind: 'aborted' };

type Retryable = { readonly kind: 'lost-session' } | { readonly kind: 'stale-socket' };
type Attempt = Answer | Retryable;
/** An answer with status 200 and its body, or 401 without one. */
type Reply = { readonly kind: 'reply'; readonly bytes: Uint8Array | null; readonly rttMs: number };

const TIME_IS_UP = Symbol('time is up');
/** A socket that the other side had closed fails within a round trip. A held answer that fails later was cut off. */
const STALE_MS_MAX = 250;
/**
 * Statuses with which proxies answer in place of a member: they require credentials, or the wait was too long. A member
 * that is starting also answers 503.
 */
const INTERMEDIARY = new Set([407, 408, 502, 503, 504]);
/** Members accept everything that a lung sends, but a proxy may not. */
const TOO_LARGE = 413;
const UNAUTHORIZED = 401;
const HANDSHAKE = { kind: 'probe', heldMs: 0, answerBytesMax: 1024 } as const;

/** Sends calls to members with axios. The sessions and sockets belong to the endpoints. */
export class MemberClient {
  readonly #modules: MemberClientModules;
  readonly #bytes: SocketBytes;
  readonly #credentials: Credentials;

  constructor(modules: MemberClientModules) {
    this.#modules = modules;
    this.#bytes = new SocketBytes(modules.onBytes);
    this.#credentials = newCredentials({ id: modules.self, sign: modules.sign });
  }

  /**
   * Never rejects. While the member's process leaves connections waiting, only one call at a time is sent, and its time
   * limit doubles (see `backedOffMs`). The others fail at once.
   */
  async call(endpoint: Endpoint, call: Call): Promise<Answer> {
    const { clock, health } = this.#modules;
    if (endpoint.isStalled && hasWaitingSocket(endpoint))
      return { kind: 'failed', reason: 'timeout: an earlier connection is still waiting', isCut: false };
    const startedAt = clock.monotonicMs();
    let isWaiting = false;
    const limitMs = Math.max(call.timeoutMs, call.heldMs + endpoint.backoffMs);
    const cancel = afterScaledTimeout(clock, limitMs, health, () => {
      isWaiting = hasWaitingSocket(endpoint);
      call.controller.abort(TIME_IS_UP);
    });
    const answer = await this.#withRetries(endpoint, call).finally(cancel);
    if (answer.kind === 'aborted') return answer;
    const isAlive = isWaiting || answer.kind === 'authenticated';
    endpoint.backoffMs = isAlive
      ? backedOffMs(Math.max(0, clock.monotonicMs() - startedAt - call.heldMs))
      : 0;
    endpoint.isStalled = isWaiting;
    return answer;
  }

  async #withRetries(endpoint: Endpoint, call: Call): Promise<Answer> {
    const { signal } = call.controller;
    const retried = new Set<Retryable['kind']>();
    for (;;) {
      const attempt = await this.#attempt(endpoint, call);
      if (signal.reason === TIME_IS_UP) return { kind: 'failed', reason: 'timeout', isCut: false };
      if (signal.aborted) return { kind: 'aborted' };
      if (attempt.kind !== 'lost-session' && attempt.kind !== 'stale-socket') return attempt;
      if (retried.has(attempt.kind))
        return { kind: 'failed', reason: `${attempt.kind}, twice`, isCut: attempt.kind === 'stale-socket' };
      retried.add(attempt.kind);
    }
  }

  async #attempt(endpoint: Endpoint, call: Call): Promise<Attempt> {
    const { clock, keys } = this.#modules;
    if (endpoint.session?.isFresh(keys().own.psk, clock.monotonicMs()) !== true) {
      const failure = await this.#handshake(endpoint, call);
      if (failure !== null) return failure;
    }
    const { session } = endpoint;
    if (session === null) return { kind: 'lost-session' };
    if (call.to !== '' && session.peer !== call.to)
      return { kind: 'misdirected', reason: 'another member answered' };
    const { bytes, decrypt } = session.encrypt(this.#messageOf(endpoint, call, session.peer));
    const reply = await this.#post(endpoint, call, bytes);
    if (reply.kind !== 'reply') return reply;
    if (reply.bytes === null) {
      // Another call may have opened a new one in the meantime.
      if (endpoint.session === session) endpoint.session = null;
      return { kind: 'lost-session' };
    }
    const message = decrypt(reply.bytes);
    return message === null
      ? { kind: 'unauthenticated', reason: 'an answer that the member did not encrypt for this request' }
      : this.#read(message, session.peer, reply.rttMs);
  }

  /** Opens a session with the member that answers at this URL. @returns null when that succeeded */
  async #handshake(endpoint: Endpoint, call: Call): Promise<Attempt | null> {
    const start = new SessionStart(this.#credentials, this.#modules.keys().own.psk);
    const reply = await this.#post(endpoint, { ...call, ...HANDSHAKE }, start.bytes);
    if (reply.kind !== 'reply') return reply;
    const session = reply.bytes && start.end(reply.bytes, this.#modules.clock.monotonicMs());
    if (session === null)
      return { kind: 'unauthenticated', reason: 'no member of this cluster answers there' };
    endpoint.session = session;
    return null;
  }

  #messageOf(endpoint: Endpoint, { method, target, ifNoneMatch, body }: Call, peer: NodeId): Message {
    const { portFor, duplicateIds, clock } = this.#modules;
    const port = portFor(endpoint.url);
    const headers = {
      [WALL_HEADER]: String(Math.round(clock.wallMs())),
      ...(ifNoneMatch !== '' && { 'if-none-match': ifNoneMatch }),
      ...(port !== null && { [PORT_HEADER]: String(port) }),
      ...duplicateIds?.headersFor(peer),
    };
    return { head: { method, target, headers }, body };
  }

  async #post(endpoint: Endpoint, call: Call, body: Uint8Array): Promise<Reply | Attempt> {
    const { clock } = this.#modules;
    const startedAt = clock.monotonicMs();
    let response: AxiosResponse<unknown>;
    try {
      response = await axios.request<unknown>({
        adapter: 'http',
        url: endpoint.url + SYNC_PATH,
        method: 'POST',
        data: Buffer.from(body.buffer, body.byteOffset, body.length),
        headers: {
          'user-agent': 'aethel',
          'accept-encoding': 'identity',
          'content-type': 'application/octet-stream',
        },
        // mutation point: http-pool
        httpAgent: endpoint.agent,
        httpsAgent: endpoint.agent,
        // `false` keeps axios from applying the variables of the process. But it would also bypass the proxy of
        // Node's own agent, which http:// members use.
        ...(!(endpoint.isProxied && endpoint.url.startsWith('http:')) && { proxy: false }),
        maxRedirects: 0,
        maxContentLength: encryptedBytesMax(call.answerBytesMax),
        maxBodyLength: encryptedBytesMax(EXCHANGE_BYTES_MAX) + MARGIN_BYTES,
        decompress: false,
        responseType: 'arraybuffer',
        transformRequest: [],
        transformResponse: [],
        validateStatus: null,
        signal: call.controller.signal,
      });
    } catch (error) {
      this.#bytes.count(socketIn(error), call.kind);
      return failureOf(error, call.heldMs > 0 ? clock.monotonicMs() - startedAt : 0);
    }
    this.#bytes.count(socketIn(response), call.kind);
    return replyIn(response, clock.monotonicMs() - startedAt);
  }

  #read({ head, body }: Message, member: NodeId, rttMs: number): Answer {
    const { status, header } = headIn(head);
    const records = header(RECORDS_HEADER);
    const { duplicateIds } = this.#modules;
    return {
      kind: 'authenticated',
      member,
      status,
      records: numberIn(records.replace(/;.*/, '')),
      flags: flagsIn(records),
      wallMs: numberIn(header(WALL_HEADER)),
      body,
      isTwin: duplicateIds?.onHeaders(member, header(HOLDER_HEADER), header(TWINS_HEADER)) ?? false,
      rttMs,
    };
  }
}

/** Room for the session fields that precede the encrypted message. */
const MARGIN_BYTES = 1024;

function replyIn({ status, data }: AxiosResponse<unknown>, rttMs: number): Reply | Attempt {
  if (status === 200 && ArrayBuffer.isView(data)) {
    return { kind: 'reply', bytes: new Uint8Array(data.buffer, data.byteOffset, data.byteLength), rttMs };
  }
  if (status === UNAUTHORIZED) return { kind: 'reply', bytes: null, rttMs };
  if (INTERMEDIARY.has(status))
    return {
      kind: 'failed',
      reason: `a proxy, or a member that is starting, answered ${status}`,
      isCut: true,
    };
  if (status === TOO_LARGE)
    return {
      kind: 'failed',
      reason: 'a proxy refused a body of this size (413)',
      isCut: false,
      isTooLarge: true,
    };
  return { kind: 'unauthenticated', reason: `an answer that is not encrypted (${status})` };
}

/** The status and the headers of an encrypted answer. The member may have put anything there. */
function headIn(head: unknown): { readonly status: number; readonly header: (name: string) => string } {
  const given = typeof head === 'object' && head !== null ? head : {};
  const status = 'status' in given && Number.isSafeInteger(given.status) ? Number(given.status) : 0;
  const headers: Readonly<Record<string, unknown>> =
    'headers' in given && typeof given.headers === 'object' ? { ...given.headers } : {};
  return {
    status,
    header: (name) => {
      const value = headers[name];
      return typeof value === 'string' ? value : '';
    },
  };
}

/** @returns null when the body is not JSON */
export function parseJson(body: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(body).toString('utf8'));
  } catch {
    return null;
  }
}

/** Recognised by shape, because Node's own errors may come from another realm. */
interface Failure {
  readonly code?: unknown;
  readonly message?: unknown;
  readonly request?: { readonly reusedSocket?: unknown };
}

/** @param waitedMs how long the call had waited for a held answer */
function failureOf(error: unknown, waitedMs: number): Attempt {
  const { code, message, request } = error as Failure;
  const isReset = code === 'ECONNRESET' || code === 'EPIPE';
  if (isReset && request?.reusedSocket === true && waitedMs < STALE_MS_MAX) return { kind: 'stale-socket' };
  const detail = typeof message === 'string' ? message.slice(0, 200) : 'unknown';
  return {
    kind: 'failed',
    reason: typeof code === 'string' ? `${code}: ${detail}` : detail,
    isCut: isReset || code === 'ECONNABORTED' || code === 'ERR_BAD_RESPONSE',
  };
}

function socketIn(answer: unknown): Socket | null {
  const { request } = answer as { readonly request?: { readonly socket?: Socket | null } };
  return request?.socket ?? null;
}
