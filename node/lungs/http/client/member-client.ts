/**
 * Sends the requests of the HTTP transport to other members of the cluster. Each request is encrypted with the Noise
 * protocol (see ../noise/) and sent as the body of an outer POST request. The response is encrypted in the same way.
 *
 * The client opens a Noise session if there is none, accepts only responses from that session, and limits the duration
 * and the size of each response. It retries once after each of two harmless failures: the member has forgotten the
 * session, or the other side had already closed the keep-alive socket.
 */
import type { Socket } from 'node:net';
import axios from 'axios';
import {
  MAX_EXCHANGE_BYTES,
  type Clock,
  type ConnectionStep,
  type TrafficCounter,
  type TrafficKind,
} from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { getErrorCode, getErrorMessage } from '../../../errors.ts';
import type { HostResolver } from '../../../system/network/host-resolver.ts';
import { HTTP_UNAUTHORIZED, type ProxiedRequestResult } from '../../../system/network/proxy-login.ts';
import { computeBackoffMs, type HealthMultiplierSource } from '../../overload.ts';
import {
  SENDER_INSTANCE_HEADER,
  DUPLICATE_INSTANCES_HEADER,
  type DuplicateIdDetector,
} from '../duplicate-id-detector.ts';
import {
  parseStateFlags,
  parseIntegerHeader,
  RECORD_COUNT_HEADER,
  SYNC_PATH,
  WALL_CLOCK_HEADER,
  type MemberKeys,
  type StateFlags,
} from '../member-protocol.ts';
import { createHandshakeCredentials, type HandshakeCredentials } from '../noise/handshake.ts';
import { computeMaxEncryptedBytes, type Message } from '../noise/message.ts';
import { ClientHandshake } from '../noise/client-session.ts';
import { postDirectly, type PostResponse } from './direct-post.ts';
import { hasWaitingSocket, type Endpoint } from './endpoint.ts';
import {
  CARRIED_REQUEST_TIMEOUT_MS,
  type CarriedResponse,
  type ReverseChannel,
} from '../reverse/reverse-channel.ts';
import { RequestWatch } from './request-watch.ts';
import { SocketByteCounter } from '../socket-byte-counter.ts';

export interface MemberClientDependencies {
  /** The id of this node. */
  readonly self: NodeId;
  /** Returns the current keys of the cluster, which may change while the node runs. */
  readonly getKeys: () => MemberKeys;
  readonly clock: Clock;
  readonly onBytes: TrafficCounter;
  /** Returns the factor by which this node lengthens its timeouts while it is overloaded. */
  readonly getHealthMultiplier: HealthMultiplierSource;
  readonly hostResolver: HostResolver;
  /** Returns the headers that tell the member at the endpoint how to reach this node. */
  readonly createAddressHeaders: (endpoint: Endpoint) => Readonly<Record<string, string>>;
  /** Detects other processes that use this node's identity. If it is omitted, there is no such detection. */
  readonly duplicateIdDetector?: DuplicateIdDetector;
  /** Signs bytes with this node's Ed25519 key, in order to prove the node's identity. */
  readonly sign: (bytes: Uint8Array) => Uint8Array;
}

/** The value of `expectedMember` for a request that accepts a response from any member. */
export const ANY_MEMBER = '';

/** A request to a member, before it is encrypted. */
export interface MemberRequest {
  /** The category under which the metrics count the bytes of the request and its response. */
  readonly trafficKind: TrafficKind;
  readonly method: 'GET' | 'POST';
  /** The member that must respond. */
  readonly expectedMember: NodeId | typeof ANY_MEMBER;
  /** The path and the query string. */
  readonly target: string;
  /** The value of the If-None-Match header, or an empty string to omit the header. */
  readonly ifNoneMatch: string;
  readonly body: Uint8Array;
  readonly maxResponseBytes: number;
  /**
   * For a long poll, how long the member may delay its response while it waits for changes. It is 0 for other requests.
   */
  readonly longPollMs: number;
  /** The base time of each step of the request, without `longPollMs`. See request-watch.ts. */
  readonly timeoutMs: number;
  /** Is called from time to time while a long response is arriving. */
  readonly onProgress?: () => void;
  /** Aborts the request. The client also uses this controller when the request times out. */
  readonly abortController: AbortController;
}

/** Describes how a request ended. */
export type RequestOutcome =
  /** The expected member has responded. This is the only outcome that has a response. */
  | {
      readonly kind: 'authenticated';
      readonly member: NodeId;
      /** The HTTP status inside the encrypted response. */
      readonly status: number;
      /** The number of records in the member's state, or null if the response does not include the number. */
      readonly recordCount: number | null;
      readonly flags: StateFlags;
      /** The member's wall clock in ms since the epoch, or null if the response does not include the time. */
      readonly wallMs: number | null;
      readonly body: Uint8Array;
      /** Whether the responder is another process that uses this node's identity. */
      readonly hasDuplicateIdentity: boolean;
      /** The round-trip time of the last attempt, without the handshake. */
      readonly rttMs: number;
    }
  /** A response has arrived, but nothing proves that it comes from a member. */
  | {
      readonly kind: 'unauthenticated';
      readonly reason: string;
      /** The status of the outer response, if that status is the problem. */
      readonly status?: number;
    }
  /** A different member than the expected member is at the URL. */
  | { readonly kind: 'misdirected'; readonly reason: string }
  /** The request timed out, the connection failed, or a proxy refused the request. */
  | {
      readonly kind: 'failed';
      readonly step: ConnectionStep;
      readonly reason: string;
      /** Whether the member or a proxy ended the request before the member had responded. */
      readonly wasCutOff: boolean;
      /** True if a proxy refused the request because of the size of its body. */
      readonly isTooLarge?: true;
    }
  /** The caller has aborted the request. */
  | { readonly kind: 'aborted' };

type RetryableFailure = { readonly kind: 'lost-session' } | { readonly kind: 'stale-socket' };
type AttemptOutcome = RequestOutcome | RetryableFailure;

/** The response to the outer POST request, before it is decrypted. */
interface OuterResponse {
  readonly kind: 'reply';
  /** The body of a response with status 200, or null if the server refused the request with status 401. */
  readonly bytes: Uint8Array | null;
  readonly rttMs: number;
}

/** The reason with which a request is aborted when it times out. */
class RequestTimeout {
  readonly step: ConnectionStep;
  /** Whether the remote machine had accepted the connection, but its process had sent nothing. */
  readonly isStalled: boolean;

  constructor(step: ConnectionStep, isStalled: boolean) {
    this.step = step;
    this.isStalled = isStalled;
  }
}

/**
 * A reused socket is stale if the other side had closed it before the request was sent. The request then fails almost
 * at once. A long poll that fails later than this limit was cut off while it was waiting.
 */
const MAX_STALE_SOCKET_FAILURE_MS = 250;

/**
 * The statuses with which a proxy responds in place of the member, because it has waited too
 * long. A member that is still starting also responds with 503.
 */
const PROXY_ERROR_STATUSES = new Set([408, 502, 503, 504]);
/** Only a proxy responds with this status, because members accept every size that this transport sends. */
const HTTP_CONTENT_TOO_LARGE = 413;
/** A forward proxy responds with this status if its rules do not allow the member's URL. */
const HTTP_FORBIDDEN = 403;

/** A long poll that has waited for its whole time ends with one of these statuses. */
const UNCHANGED_STATUSES = new Set([204, 304]);

/** The duration of a smaller request says little about the rate of the line. */
const MIN_MEASURED_UPLOAD_BYTES = 32 * 1024;
/** At this rate, a message of 1 MiB arrives within the 10 s for which a transfer may be silent. */
const FAST_UPLOAD_BYTES_PER_MS = 105;

const MAX_HANDSHAKE_RESPONSE_BYTES = 1024;
/** The room for the session fields that precede the encrypted message in a request. */
const MAX_SESSION_PREFIX_BYTES = 1024;
const MAX_ERROR_MESSAGE_LENGTH = 200;

const OUTER_HEADERS = {
  'user-agent': 'aethel',
  'accept-encoding': 'identity',
  'content-type': 'application/octet-stream',
} as const;

/**
 * Sends requests to members: polls and probes with axios, and exchanges with Node's own client. An `Endpoint` holds the
 * session, the sockets and the timing of one member's URL.
 */
export class MemberClient {
  readonly #dependencies: MemberClientDependencies;
  readonly #byteCounter: SocketByteCounter;
  readonly #credentials: HandshakeCredentials;

  constructor(dependencies: MemberClientDependencies) {
    this.#dependencies = dependencies;
    this.#byteCounter = new SocketByteCounter(dependencies.onBytes);
    this.#credentials = createHandshakeCredentials({ id: dependencies.self, sign: dependencies.sign });
  }

  /**
   * Sends a request and returns its outcome. The promise never rejects.
   *
   * A member is stalled if its operating system accepts connections, but its process does not respond in time. The
   * client sends only one request at a time to a stalled member, and further requests fail at once.
   */
  async send(endpoint: Endpoint, request: MemberRequest): Promise<RequestOutcome> {
    const { clock, hostResolver } = this.#dependencies;
    const { signal } = request.abortController;
    // A socket is waiting if it is connected, but the member has sent nothing on it yet.
    if (endpoint.isStalled && hasWaitingSocket(endpoint))
      return createFailure('response', 'timeout: an earlier connection is still waiting');

    if (endpoint.reverseChannel === null && !hostResolver.hasAddress(endpoint.firstHop)) {
      const lookupFailure = await this.#resolveFirstHop(endpoint, signal);
      if (lookupFailure !== null) return lookupFailure;
    }

    const startedAtMs = clock.getMonotonicMs();
    const outcome = await this.#sendWithRetries(endpoint, request);
    if (outcome.kind === 'aborted') return outcome;
    const isStalled = signal.reason instanceof RequestTimeout && signal.reason.isStalled;

    const elapsedMs = clock.getMonotonicMs() - startedAtMs;
    const isMachineReachable = isStalled || outcome.kind === 'authenticated';
    endpoint.backoffMs = isMachineReachable ? computeNextBackoffMs(endpoint, request, outcome, elapsedMs) : 0;

    const hasTimedOut = signal.reason instanceof RequestTimeout && signal.reason.step === 'response';
    if (request.body.length >= MIN_MEASURED_UPLOAD_BYTES && (hasTimedOut || outcome.kind === 'authenticated'))
      endpoint.isUploadSlow = hasTimedOut || request.body.length < FAST_UPLOAD_BYTES_PER_MS * elapsedMs;

    endpoint.isStalled = isStalled;
    return outcome;
  }

  /** Waits for the first lookup of the endpoint's host or proxy. Returns the failure, or null on success. */
  async #resolveFirstHop({ firstHop }: Endpoint, signal: AbortSignal): Promise<RequestOutcome | null> {
    if (signal.aborted) return { kind: 'aborted' };

    const { promise: outcome, resolve } = Promise.withResolvers<RequestOutcome | null>();
    signal.addEventListener('abort', () => resolve({ kind: 'aborted' }), { once: true });
    this.#dependencies.hostResolver.resolve(firstHop).then(
      () => resolve(null),
      (error: unknown) => resolve(createFailure('dns', `the DNS lookup failed: ${getErrorMessage(error)}`)),
    );
    return outcome;
  }

  /** Sends a request, and retries it at most once for each kind of retryable failure. */
  async #sendWithRetries(endpoint: Endpoint, request: MemberRequest): Promise<RequestOutcome> {
    const { signal } = request.abortController;
    const retriedFailures = new Set<RetryableFailure['kind']>();

    for (;;) {
      const outcome = await this.#sendOnce(endpoint, request);
      if (signal.reason instanceof RequestTimeout) return createFailure(signal.reason.step, 'timeout');
      if (signal.aborted) return { kind: 'aborted' };

      const isRetryable = outcome.kind === 'lost-session' || outcome.kind === 'stale-socket';
      if (!isRetryable) return outcome;

      if (retriedFailures.has(outcome.kind)) {
        return {
          kind: 'failed',
          step: 'response',
          reason: `${outcome.kind}, twice`,
          wasCutOff: outcome.kind === 'stale-socket',
        };
      }
      retriedFailures.add(outcome.kind);
    }
  }

  /** Opens a session if necessary, sends the encrypted request, and decrypts the response. */
  async #sendOnce(endpoint: Endpoint, request: MemberRequest): Promise<AttemptOutcome> {
    const { clock, getKeys } = this.#dependencies;
    // `own.psk` is the cluster's pre-shared key, which this node currently uses for its handshakes.
    const hasUsableSession = endpoint.session?.isUsable(getKeys().own.psk, clock.getMonotonicMs()) ?? false;
    if (!hasUsableSession) {
      const handshakeFailure = await this.#openSession(endpoint, request);
      if (handshakeFailure !== null) return handshakeFailure;
    }

    const { session } = endpoint;
    if (session === null) return { kind: 'lost-session' };

    const isWrongMember = request.expectedMember !== ANY_MEMBER && session.peer !== request.expectedMember;
    if (isWrongMember) return { kind: 'misdirected', reason: 'a different member responded at this address' };

    const requestMessage = this.#createMessage(endpoint, request, session.peer);
    const encryptedRequest = session.encrypt(requestMessage);
    const outerResponse = await this.#post(endpoint, request, encryptedRequest.bytes);
    if (outerResponse.kind !== 'reply') return outerResponse;

    if (outerResponse.bytes === null) {
      // The member no longer knows the session. Another request may already have replaced it with a new session.
      if (endpoint.session === session) endpoint.session = null;
      return { kind: 'lost-session' };
    }

    const responseMessage = encryptedRequest.decrypt(outerResponse.bytes);
    if (responseMessage === null) {
      return {
        kind: 'unauthenticated',
        reason: 'a response that the member did not encrypt for this request',
      };
    }
    return this.#readResponse(responseMessage, session.peer, outerResponse.rttMs);
  }

  /**
   * Performs a handshake with the member at the endpoint, and stores the new session in the endpoint.
   *
   * @param request The request that needs the session. Aborting that request also aborts the handshake.
   * @returns The failure, or null if the handshake succeeded.
   */
  async #openSession(endpoint: Endpoint, request: MemberRequest): Promise<AttemptOutcome | null> {
    const { getKeys, clock } = this.#dependencies;
    const handshake = new ClientHandshake(this.#credentials, getKeys().own.psk);
    const handshakeRequest: MemberRequest = {
      ...request,
      // The metrics count a handshake together with the probes that test whether a member is reachable.
      trafficKind: 'probe',
      longPollMs: 0,
      // Nothing shows yet that a member is responding.
      onProgress: () => undefined,
      maxResponseBytes: MAX_HANDSHAKE_RESPONSE_BYTES,
    };

    const outerResponse = await this.#post(endpoint, handshakeRequest, handshake.requestBody);
    if (outerResponse.kind !== 'reply') return outerResponse;

    const { bytes } = outerResponse;
    const session = bytes === null ? null : handshake.finish(bytes, clock.getMonotonicMs());
    if (session === null)
      return {
        kind: 'unauthenticated',
        reason: 'no member of this cluster responds at this address',
      };

    endpoint.session = session;
    return null;
  }

  /** Builds the message that will be encrypted, which consists of the request and the headers of this protocol. */
  #createMessage(endpoint: Endpoint, request: MemberRequest, receiver: NodeId): Message {
    const { createAddressHeaders, duplicateIdDetector, clock } = this.#dependencies;

    const headers: Record<string, string> = {
      ...createAddressHeaders(endpoint),
      [WALL_CLOCK_HEADER]: String(Math.round(clock.getWallMs())),
    };
    if (request.ifNoneMatch !== '') headers['if-none-match'] = request.ifNoneMatch;
    if (duplicateIdDetector !== undefined)
      Object.assign(headers, duplicateIdDetector.createHeaders(receiver));

    const head = { method: request.method, target: request.target, headers };
    return { head, body: request.body };
  }

  /** Sends the outer POST request, whose body is a handshake message or an encrypted request. */
  async #post(
    endpoint: Endpoint,
    request: MemberRequest,
    body: Uint8Array,
  ): Promise<OuterResponse | AttemptOutcome> {
    const { reverseChannel, proxyLogin } = endpoint;
    const loginProblem = proxyLogin === null ? null : await proxyLogin.waitForTurn();
    if (loginProblem !== null) return createFailure('proxy', loginProblem);

    const watch = this.#startWatch(endpoint, request, body.length);
    try {
      if (reverseChannel === null) return await this.#postOverSocket(endpoint, request, body, watch);
      watch.awaitResponse();
      return await this.#postOverChannel(reverseChannel, request, body, watch);
    } finally {
      watch.stop();
    }
  }

  #startWatch(endpoint: Endpoint, request: MemberRequest, requestBytes: number): RequestWatch {
    const { clock, getHealthMultiplier } = this.#dependencies;
    const { timeoutMs, longPollMs, abortController, onProgress = () => undefined } = request;
    const isCarried = endpoint.reverseChannel !== null;

    // The kernel and proxies hide the progress of an upload, so a slow request looks like a lost one. The member's
    // other responses prolong a request only if the line is known to be slow, or if a loss would be reported. On a thin
    // line, the first large request may therefore time out, and its repetition gets the time that it needs.
    const isSilenceExpected = endpoint.isUploadSlow || isCarried;

    const watch: RequestWatch = new RequestWatch(
      {
        clock,
        getHealthMultiplier,
        getPeerSeenAtMs: () => (isSilenceExpected ? endpoint.lastResponseAtMs : null) ?? -Infinity,
        onProgress,
        // The sockets must be inspected before the abort closes them.
        onExpired: () => abortController.abort(new RequestTimeout(watch.step, hasWaitingSocket(endpoint))),
      },
      {
        isProxied: endpoint.proxyOrigin !== null,
        // `backoffMs` extends the time for a member that was slow to respond to the previous request.
        stepMs: Math.max(timeoutMs, endpoint.backoffMs, isCarried ? CARRIED_REQUEST_TIMEOUT_MS : 0),
        longPollMs,
        requestBytes,
        maxResponseBytes: computeMaxEncryptedBytes(request.maxResponseBytes),
      },
    );
    return watch;
  }

  async #postOverChannel(
    channel: ReverseChannel,
    request: MemberRequest,
    body: Uint8Array,
    watch: RequestWatch,
  ): Promise<OuterResponse | AttemptOutcome> {
    const { clock } = this.#dependencies;
    const startedAtMs = clock.getMonotonicMs();

    const response = await channel.send(body, request.abortController.signal, () =>
      watch.handleServingReport(),
    );
    if (response === null) return { kind: 'aborted' };
    if (response.body.length > computeMaxEncryptedBytes(request.maxResponseBytes))
      return createFailure('response', 'the response is too large');
    return classifyResponse(response, clock.getMonotonicMs() - startedAtMs);
  }

  async #postOverSocket(
    endpoint: Endpoint,
    request: MemberRequest,
    body: Uint8Array,
    watch: RequestWatch,
  ): Promise<OuterResponse | AttemptOutcome> {
    const { clock } = this.#dependencies;
    const { proxyLogin } = endpoint;
    const startedAtMs = clock.getMonotonicMs();

    let response: PostResponse;
    try {
      const post = request.trafficKind === 'exchange' ? postWithNode : postWithAxios;
      response = await post(endpoint, request, body, watch);
    } catch (error) {
      this.#byteCounter.count(findSocket(error), request.trafficKind);
      const refusal =
        proxyLogin?.recordResult({ kind: 'error', url: endpoint.url, code: getErrorCode(error) }) ?? null;
      if (refusal !== null) return createFailure('proxy', refusal);

      const isLongPoll = request.longPollMs > 0;
      const longPollElapsedMs = isLongPoll ? clock.getMonotonicMs() - startedAtMs : 0;
      return classifyError(error, watch.step, longPollElapsedMs);
    }

    this.#byteCounter.count(findSocket(response), request.trafficKind);
    const { status, headers, data } = response;
    const result: ProxiedRequestResult = {
      kind: 'response',
      url: endpoint.url,
      status,
      hasChallenge: 'proxy-authenticate' in headers,
      serverChallenge: headers['www-authenticate'],
      isSocketReused: response.request.reusedSocket,
    };
    const refusal = proxyLogin?.recordResult(result) ?? null;
    if (refusal !== null) return createFailure('proxy', refusal);

    if (usesPlainHttpProxy(endpoint) && status === HTTP_FORBIDDEN) {
      const advice = 'allow the member there, or add its host to NO_PROXY';
      return createFailure('proxy', `the proxy ${endpoint.proxyOrigin} refused the request (403); ${advice}`);
    }
    return classifyResponse({ status, body: data }, clock.getMonotonicMs() - startedAtMs);
  }

  /** Converts a decrypted response to an outcome, and passes its headers to the detector of duplicate identities. */
  #readResponse(message: Message, member: NodeId, rttMs: number): RequestOutcome {
    const { duplicateIdDetector } = this.#dependencies;
    const { status, getHeader } = parseResponseHead(message.head);
    const isDuplicate = duplicateIdDetector?.handleHeaders(
      member,
      getHeader(SENDER_INSTANCE_HEADER),
      getHeader(DUPLICATE_INSTANCES_HEADER),
    );

    // This header holds a number, followed by flags that each begin with a semicolon.
    const recordCountHeader = getHeader(RECORD_COUNT_HEADER);
    const recordCountText = recordCountHeader.replace(/;.*/, '');

    return {
      kind: 'authenticated',
      member,
      status,
      recordCount: parseIntegerHeader(recordCountText),
      flags: parseStateFlags(recordCountHeader),
      wallMs: parseIntegerHeader(getHeader(WALL_CLOCK_HEADER)),
      body: message.body,
      hasDuplicateIdentity: isDuplicate ?? false,
      rttMs,
    };
  }
}

function usesPlainHttpProxy({ proxyOrigin, url }: Endpoint): boolean {
  return proxyOrigin !== null && url.startsWith('http:');
}

function postWithNode(
  endpoint: Endpoint,
  request: MemberRequest,
  body: Uint8Array,
  watch: RequestWatch,
): Promise<PostResponse> {
  return postDirectly({
    target: endpoint.syncTarget,
    agent: endpoint.agent,
    transport: watch.transport,
    headers: { ...OUTER_HEADERS, 'content-length': String(body.length) },
    body,
    maxResponseBytes: computeMaxEncryptedBytes(request.maxResponseBytes),
    signal: request.abortController.signal,
  });
}

function postWithAxios(
  endpoint: Endpoint,
  request: MemberRequest,
  body: Uint8Array,
  watch: RequestWatch,
): Promise<PostResponse> {
  // `proxy: false` makes axios ignore environment variables such as HTTP_PROXY. For an http:// URL, it would also
  // bypass the endpoint's own proxy, so the option is left out in that case.
  const proxyOption = usesPlainHttpProxy(endpoint) ? {} : { proxy: false as const };

  return axios.request<Uint8Array, PostResponse>({
    adapter: 'http',
    transport: watch.transport,
    url: endpoint.url + SYNC_PATH,
    method: 'POST',
    data: Buffer.from(body.buffer, body.byteOffset, body.length),
    headers: OUTER_HEADERS,
    // mutation point: http-pool
    httpAgent: endpoint.agent,
    httpsAgent: endpoint.agent,
    ...proxyOption,
    maxRedirects: 0,
    maxContentLength: computeMaxEncryptedBytes(request.maxResponseBytes),
    maxBodyLength: computeMaxEncryptedBytes(MAX_EXCHANGE_BYTES) + MAX_SESSION_PREFIX_BYTES,
    decompress: false,
    responseType: 'arraybuffer',
    transformRequest: [],
    transformResponse: [],
    validateStatus: null,
    signal: request.abortController.signal,
  });
}

/** Computes the minimum timeout of the next request, which is twice the delay of this response, up to a limit. */
function computeNextBackoffMs(
  endpoint: Endpoint,
  request: MemberRequest,
  outcome: RequestOutcome,
  elapsedMs: number,
): number {
  const minBackoffMs = computeBackoffMs(Math.max(0, elapsedMs - request.longPollMs));
  const mayHaveEndedEarly = outcome.kind === 'authenticated' && !UNCHANGED_STATUSES.has(outcome.status);
  if (!mayHaveEndedEarly) return minBackoffMs;

  // The member has held a long poll for an unknown time, so the duration gives only bounds for the delay.
  const maxBackoffMs = computeBackoffMs(elapsedMs);
  return Math.min(Math.max(endpoint.backoffMs, minBackoffMs), maxBackoffMs);
}

function createFailure(step: ConnectionStep, reason: string): RequestOutcome {
  return { kind: 'failed', step, reason, wasCutOff: false };
}

/** Returns the outer response if it may come from a member, or else the failure that its status indicates. */
function classifyResponse({ status, body }: CarriedResponse, rttMs: number): OuterResponse | AttemptOutcome {
  if (status === 200) {
    return { kind: 'reply', bytes: new Uint8Array(body.buffer, body.byteOffset, body.byteLength), rttMs };
  }
  if (status === HTTP_UNAUTHORIZED) return { kind: 'reply', bytes: null, rttMs };

  if (PROXY_ERROR_STATUSES.has(status)) {
    const reason = `a proxy, or a member that is starting, responded with status ${status}`;
    return { kind: 'failed', step: 'response', reason, wasCutOff: true };
  }
  if (status === HTTP_CONTENT_TOO_LARGE) {
    const reason = 'a proxy refused a body of this size (413)';
    return { kind: 'failed', step: 'proxy', reason, wasCutOff: false, isTooLarge: true };
  }
  return { kind: 'unauthenticated', reason: `the response is not encrypted (status ${status})`, status };
}

/** The status and the headers of a decrypted response. */
interface ResponseHead {
  /** The HTTP status, or 0 if the member sent no valid status. */
  readonly status: number;
  /** Returns the value of a header, or an empty string if the header is missing or is not a string. */
  readonly getHeader: (name: string) => string;
}

/** Parses the head of a decrypted response, which may be any JSON value if the member is faulty or malicious. */
function parseResponseHead(head: unknown): ResponseHead {
  const fields = typeof head === 'object' && head !== null ? head : {};

  const hasStatus = 'status' in fields && Number.isSafeInteger(fields.status);
  const status = hasStatus ? Number(fields.status) : 0;

  const rawHeaders = 'headers' in fields ? fields.headers : undefined;
  const headers: Readonly<Record<string, unknown>> = typeof rawHeaders === 'object' ? { ...rawHeaders } : {};
  const getHeader = (name: string): string => {
    const value = headers[name];
    return typeof value === 'string' ? value : '';
  };

  return { status, getHeader };
}

/** Parses a body as JSON. Returns null if the body is not valid JSON. */
export function parseJson(body: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(body).toString('utf8'));
  } catch {
    return null;
  }
}

/**
 * The fields of a failed request's error. `instanceof` cannot be used on the error, because it fails for errors from
 * another JavaScript realm, such as a `vm` context.
 */
interface RequestErrorFields {
  readonly code?: unknown;
  readonly message?: unknown;
  readonly request?: { readonly reusedSocket?: unknown };
}

/**
 * Converts the error of a request to the outcome of an attempt.
 *
 * @param step The step that the request had reached.
 * @param longPollElapsedMs How long a long poll had been running when it failed. It is 0 for other requests.
 */
function classifyError(error: unknown, step: ConnectionStep, longPollElapsedMs: number): AttemptOutcome {
  const { code, message, request } = error as RequestErrorFields;
  const isConnectionReset = code === 'ECONNRESET' || code === 'EPIPE';

  const wasSocketReused = request?.reusedSocket === true;
  const isStaleSocket =
    isConnectionReset && wasSocketReused && longPollElapsedMs < MAX_STALE_SOCKET_FAILURE_MS;
  if (isStaleSocket) return { kind: 'stale-socket' };

  const detail = typeof message === 'string' ? message.slice(0, MAX_ERROR_MESSAGE_LENGTH) : 'unknown';
  return {
    kind: 'failed',
    step: code === 'ENOTFOUND' ? 'dns' : step,
    reason: typeof code === 'string' ? `${code}: ${detail}` : detail,
    wasCutOff: isConnectionReset || code === 'ECONNABORTED' || code === 'ERR_BAD_RESPONSE',
  };
}

/** Returns the socket of the request that led to a response or an error, or null if the request had no socket. */
function findSocket(responseOrError: unknown): Socket | null {
  const { request } = responseOrError as { readonly request?: { readonly socket?: Socket | null } };
  return request?.socket ?? null;
}
