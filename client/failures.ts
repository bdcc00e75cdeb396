/**
 * Classifies a failed attempt of a request by what it reveals: whether the request may have taken effect, and whether
 * a retry can help. ./retry-state.ts uses the classification to decide on the next attempt.
 */
import { LatticeError } from './errors.ts';

export interface FailedAttempt {
  /**
   * The class of the failure.
   *
   * - `refused`: A node has reported a definite outcome, so the call is not retried. Either the request is invalid, or
   *   it is a write that was applied but that too few members have acknowledged.
   * - `not done`: A node has reported that it did nothing, or the node could not be reached.
   * - `unusable`: Nothing was done, and a retry at this endpoint will not help, because TLS failed or a proxy rejected
   *   the request.
   * - `unknown`: The request may have taken effect. The node went offline, its disk failed, or a proxy timed out.
   */
  readonly failure: 'refused' | 'not done' | 'unusable' | 'unknown';
  readonly error: LatticeError;
  /** Whether the client's timeout expired before the response arrived. */
  readonly hasTimedOut?: boolean;
  /** Whether the node cannot reach any other member of its cluster. */
  readonly isCutOff?: boolean;
}

/** The field `type` of every error response from a node begins with this prefix. */
export const PROBLEM_TYPE_PREFIX = 'urn:aethel:problem:';
/** These types of error response mean that the node did nothing, even without the field `"accepted": false`. */
const NOT_DONE_PROBLEM_TYPES: ReadonlySet<string> = new Set(
  ['starting', 'catching-up', 'unavailable', 'healing', 'unknown-host', 'request-timeout'].map(
    (name) => PROBLEM_TYPE_PREFIX + name,
  ),
);
/** The error codes which mean that no connection was made, unless they come from reading or writing a socket. */
const CONNECT_ERROR_CODES = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|E(HOST|NET)UNREACH|UND_ERR_CONNECT_TIMEOUT)$/;

// These two patterns match only errors of the TLS handshake. Other TLS errors can occur after the request was sent.
const TLS_CERTIFICATE_ERROR_CODES =
  /CERT|CRL|^UNABLE_TO_|^INVALID_(CA|PURPOSE)$|^PATH_LENGTH_EXCEEDED$|UNKNOWN_CA$/;
const TLS_PROTOCOL_ERROR_CODES =
  /^ERR_SSL_.*(HANDSHAKE|PROTOCOL|WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)/;

/**
 * An error message quotes the body of a proxy's response. Only this many characters of the body are stripped of HTML,
 * and the result is then cut to `MAX_EXCERPT_LENGTH`.
 */
const MAX_EXAMINED_BODY_LENGTH = 1000;
const MAX_EXCERPT_LENGTH = 100;
const HTML_TAGS_AND_SPACES = /(<[^<>]*>|\s)+/g;

/** Classifies any response other than a node's success. The response may come from a node or from a proxy. */
export function classifyErrorResponse(
  endpointUrl: string,
  { status }: Pick<Response, 'status'>,
  bodyText: string,
): FailedAttempt {
  const body = parseJsonObject(bodyText);
  const error = new LatticeError(String(body['detail']), status, body);

  const isFromNode = error.type.startsWith(PROBLEM_TYPE_PREFIX);
  if (!isFromNode) {
    const message =
      `The response from ${endpointUrl} is not from a node, so check the URL and any proxy in between: ` +
      `HTTP ${status} ${createExcerpt(bodyText)}`;
    return { failure: classifyProxyStatus(status), error: new LatticeError(message.trim(), status) };
  }

  // A node sets `accepted` to false if it has not applied a write. It sets the field to true if it has applied the
  // write, but too few members have acknowledged it. A server error without that field leaves the outcome unknown.
  if (NOT_DONE_PROBLEM_TYPES.has(error.type) || body['accepted'] === false)
    return { failure: 'not done', error };

  // An applied write also counts as `refused`, because its outcome is known and it must not be retried.
  const isOutcomeKnown = status < 500 || body['accepted'] === true;
  return { failure: isOutcomeKnown ? 'refused' : 'unknown', error };
}

/**
 * Returns whether the body of a response reports a majority's decision. A decision covers all attempts of a write,
 * whereas a node that checks a condition locally speaks only of the attempt that it has received.
 */
export function isDecision(body: Readonly<Record<string, unknown>>): boolean {
  const isSettled = body['success'] === true || body['status'] === 412 || body['status'] === 404;
  return isSettled && body['condition'] === 'majority';
}

/** Parses a response's body so that its fields can be read. Invalid JSON results in an empty object. */
export function parseJsonObject(text: string): Readonly<Record<string, unknown>> {
  try {
    // `Object()` converts null and primitive values into objects.
    return Object(JSON.parse(text)) as Record<string, unknown>;
  } catch {
    return {};
  }
}

/** Classifies an error that `fetch` has thrown. Browsers do not reveal the cause, so the result there is `unknown`. */
export function classifyFetchError(endpointUrl: string, fetchError: unknown): FailedAttempt {
  const cause = getProperty(fetchError, 'cause') ?? fetchError;
  const code = getStringProperty(cause, 'code');
  const message = getStringProperty(cause, 'message');
  const syscall = getStringProperty(cause, 'syscall');

  const reason = message.includes(code) ? message : `${message} (${code})`;
  // The status is 0 and the body is empty, because there was no response.
  const error = new LatticeError(
    `No response from ${endpointUrl}: ${reason.trim()}. Check that the node is running and reachable`,
    0,
    {},
    { cause: fetchError },
  );

  const hasHandshakeFailed = TLS_CERTIFICATE_ERROR_CODES.test(code) || TLS_PROTOCOL_ERROR_CODES.test(code);
  if (hasHandshakeFailed) return { failure: 'unusable', error };

  const wasSocketInUse = syscall === 'read' || syscall === 'write';
  const hasConnectFailed =
    syscall === 'connect' ||
    message.includes('before secure TLS connection was established') ||
    (CONNECT_ERROR_CODES.test(code) && !wasSocketInUse);
  return { failure: hasConnectFailed ? 'not done' : 'unknown', error };
}

/**
 * Returns whether an error of `fetch` shows that no connection was made, which means that nothing was sent. In
 * browsers, the result is always false.
 *
 * @example
 * try {
 *   await fetch('http://127.0.0.1:8001/health');
 * } catch (error) {
 *   if (isConnectError(error)) console.log('The request was not sent, so it is safe to repeat it.');
 * }
 */
export function isConnectError(error: unknown): boolean {
  // The endpoint's URL is needed only for the message, which is not used here.
  return classifyFetchError('', error).failure === 'not done';
}

function classifyProxyStatus(status: number): FailedAttempt['failure'] {
  const isRateLimited = status === 429;
  if (isRateLimited) return 'not done';

  // Some proxies report their own timeout as 408 or 499, and by then the node may have received the request.
  const isProxyTimeout = status === 408 || status === 499;
  const isRedirectOrClientError = status >= 300 && status < 500;
  return isRedirectOrClientError && !isProxyTimeout ? 'unusable' : 'unknown';
}

/** Returns the first words of a body, which is often an HTML page. */
function createExcerpt(bodyText: string): string {
  const plainText = bodyText.slice(0, MAX_EXAMINED_BODY_LENGTH).replace(HTML_TAGS_AND_SPACES, ' ');
  return plainText.slice(0, MAX_EXCERPT_LENGTH).trim();
}

/** Returns a property of an error, or an empty string if the property is not a string. */
function getStringProperty(error: unknown, name: string): string {
  const value = getProperty(error, name);
  return typeof value === 'string' ? value : '';
}

/**
 * Reads a property of a thrown value. It does not test `instanceof Error`, because that test fails if `fetch` belongs
 * to another JavaScript realm, such as a VM context.
 */
function getProperty(error: unknown, name: string): unknown {
  return typeof error === 'object' && error !== null ? Reflect.get(error, name) : undefined;
}
