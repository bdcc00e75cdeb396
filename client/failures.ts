/**
 * What a failed try says about its request:
 *
 *   refused    a node says that the request is wrong, or that too few members have acknowledged it
 *   not done   a node says that it did nothing, or could not be reached
 *   unusable   not done, and a retry will not help here: TLS failed, or a proxy turned the request down
 *   unknown    the node went away, its disk failed, or a proxy gave up on it
 */
import { LatticeError } from './errors.ts';

export interface Failed {
  readonly failure: 'refused' | 'not done' | 'unusable' | 'unknown';
  readonly error: LatticeError;
  /** the try ran out of time */
  readonly isSilent?: boolean;
  /** the node reaches no other member */
  readonly isCutOff?: boolean;
}

export const PROBLEM = 'urn:aethel:problem:';
/** Problems which mean that the node did not act, although they lack `"accepted": false`. */
const NOT_DONE: ReadonlySet<string> = new Set(
  ['starting', 'catching-up', 'unavailable', 'healing', 'unknown-host', 'request-timeout'].map(
    (slug) => PROBLEM + slug,
  ),
);
/** Error codes which mean that no connection was made, unless a read or a write has failed. */
const UNREACHED = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|E(HOST|NET)UNREACH|UND_ERR_CONNECT_TIMEOUT)$/;
/** Error codes of a TLS handshake. Other TLS errors can come after the request was sent. */
const BAD_CERTIFICATE = /CERT|CRL|^UNABLE_TO_|^INVALID_(CA|PURPOSE)$|^PATH_LENGTH_EXCEEDED$|UNKNOWN_CA$/;
const BAD_PROTOCOL = /^ERR_SSL_.*(HANDSHAKE|PROTOCOL|WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)/;

/** For any answer but a node's success. @param text its body */
export function failureOfAnswer(endpoint: string, { status }: Response, text: string): Failed {
  const body = objectIn(text);
  const error = new LatticeError(String(body['detail']), status, body);
  if (!error.type.startsWith(PROBLEM)) {
    const words = text
      .slice(0, 1000)
      .replace(/(<[^<>]*>|\s)+/g, ' ')
      .slice(0, 100)
      .trim();
    const message = `The answer of ${endpoint} is not from a node: HTTP ${status} ${words}`;
    return { failure: failureOfProxy(status), error: new LatticeError(message.trim(), status) };
  }
  if (NOT_DONE.has(error.type) || body['accepted'] === false) return { failure: 'not done', error };
  return { failure: status < 500 || body['accepted'] === true ? 'refused' : 'unknown', error };
}

/** @returns {} when the text is not a JSON object */
export function objectIn(text: string): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(text)) as Record<string, unknown>;
  } catch {
    return {};
  }
}

function failureOfProxy(status: number): Failed['failure'] {
  if (status === 429) return 'not done';
  // Some proxies report their own time-out as 408 or 499.
  return status >= 300 && status < 499 && status !== 408 ? 'unusable' : 'unknown';
}

/** For an error of `fetch`. Browsers give no cause, so there every such failure is unknown. */
export function failureOfError(endpoint: string, thrown: unknown): Failed {
  const cause = fieldOf(thrown, 'cause') ?? thrown;
  const [code = '', message = '', syscall] = ['code', 'message', 'syscall'].map((name) =>
    textOf(cause, name),
  );
  const reason = message.includes(code) ? message : `${message} (${code})`;
  const error = new LatticeError(`No answer from ${endpoint}: ${reason.trim()}`, 0, {}, { cause: thrown });
  if (BAD_CERTIFICATE.test(code) || BAD_PROTOCOL.test(code)) return { failure: 'unusable', error };
  const isUnreached =
    syscall === 'connect' ||
    message.includes('before secure TLS connection was established') ||
    (UNREACHED.test(code) && syscall !== 'read' && syscall !== 'write');
  return { failure: isUnreached ? 'not done' : 'unknown', error };
}

/** Whether an error of `fetch` shows that no connection was made, so nothing was sent. Always false in browsers. */
export function isConnectError(error: unknown): boolean {
  return failureOfError('', error).failure === 'not done';
}

function textOf(error: unknown, name: string): string {
  const field = fieldOf(error, name);
  return typeof field === 'string' ? field : '';
}

/** Errors of `fetch` may come from another realm, where `instanceof` fails. */
function fieldOf(error: unknown, name: string): unknown {
  return typeof error === 'object' && error !== null ? Reflect.get(error, name) : undefined;
}
