/**
 * Asks a running node over its HTTP API. Responses stay text, because parsing and serialising a value may change it:
 * `-0` loses its sign, and names that look like numbers change their order.
 */
import { once } from 'node:events';
import { request as requestHttp, type IncomingMessage } from 'node:http';
import { request as requestHttps } from 'node:https';
import type { SecureContextOptions } from 'node:tls';
import { codeOf, CommandError, EXIT, messageOf, RefusedError } from '../errors.ts';

/** A response of the node, with its body as text. */
export interface Answer {
  readonly status: number;
  readonly text: string;
}

/** A request to the node. */
export interface Question {
  readonly method?: 'GET' | 'HEAD' | 'POST';
  /** JSON text */
  readonly body?: string;
  /** how long the node may be silent */
  readonly silenceMaxMs?: number;
  /** damaged values are to be named, and not to fail the request */
  readonly isLenient?: boolean;
  /** statuses that the caller understands, beside 2xx; others are thrown */
  readonly expected?: readonly number[];
}

/** A write may wait for up to 60 s for other members. */
const SILENCE_MAX_MS = 65_000;
const STATUS_UNAUTHORIZED = 401;
const STATUS_NOT_FOUND = 404;
const NO_VALUE = 'urn:aethel:problem:not-found';

/** A proxy sends these when it gets no answer. */
const GATEWAY_STATUSES: ReadonlySet<number> = new Set([502, 503, 504]);

/** OpenSSL's codes for a certificate whose authority is unknown. */
const UNKNOWN_AUTHORITY = /^UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)|SELF_SIGNED_CERT|^CERT_SIGNATURE_FAILURE/;

export const CUT_OFF = 'the node reaches no other member, so its data may be old';

/** The HTTP client with which commands ask one node. */
export class NodeClient {
  /** without a slash at the end */
  readonly url: string;
  readonly #token: string | null;
  readonly #tls: SecureContextOptions | null;
  #hasWarned = false;

  /** @param tls null: the cluster is not known to use TLS */
  constructor(url: string, token: string | null, tls: SecureContextOptions | null = null) {
    this.url = url;
    this.#token = token;
    this.#tls = tls;
  }

  /** Another node, with the same credentials. Members name each other by `http://`, which would expose the token. */
  at(url: string): NodeClient {
    return new NodeClient(this.#tls ? url.replace(/^http:/, 'https:') : url, this.#token, this.#tls);
  }

  /** @throws CommandError when the node does not answer, or refuses */
  async ask(path: string, question: Question = {}): Promise<Answer> {
    const response = await this.open(path, { ...question, expected: null });
    const status = response.statusCode ?? 0;
    const text = await this.#textOf(response);
    if (response.headers['aethel-cut-off'] !== undefined && !this.#hasWarned) {
      this.#hasWarned = true;
      console.error(`aethel: ${CUT_OFF}`);
    }
    if (question.method === 'POST' && GATEWAY_STATUSES.has(status) && !text.includes('urn:aethel:'))
      throw this.#unreachable(`a proxy says ${status}, and the request may have been applied`);
    // A wrong path or a proxy also gives 404, which says nothing about a key.
    const isMisrouted = status === STATUS_NOT_FOUND && !text.includes(NO_VALUE);
    if (isSuccess(status) || (question.expected?.includes(status) === true && !isMisrouted))
      return { status, text };
    throw this.#refused(status, text);
  }

  /** As `ask`, for an answer that is read piece by piece. @param question `expected` null: any status */
  async open(
    path: string,
    question: Omit<Question, 'expected'> & { readonly expected?: null } = {},
  ): Promise<IncomingMessage> {
    const { method = 'GET', body, silenceMaxMs } = question;
    const request = (this.url.startsWith('https:') ? requestHttps : requestHttp)(this.url + path, {
      method,
      agent: false,
      ...this.#tls,
      headers: {
        ...(this.#token !== null && { authorization: `Bearer ${this.#token}` }),
        ...(question.isLenient === true && { prefer: 'handling=lenient' }),
        ...(body !== undefined && {
          'content-type': 'application/json',
          'content-length': Buffer.byteLength(body),
        }),
      },
    });
    const patienceMs = silenceMaxMs ?? SILENCE_MAX_MS;
    request.setTimeout(patienceMs, () => request.destroy(new Error(`no answer for ${patienceMs / 1000} s`)));
    request.end(body);
    let response: IncomingMessage;
    try {
      [response] = (await once(request, 'response')) as [IncomingMessage];
    } catch (error) {
      throw this.#withoutResponse(error);
    }
    const status = response.statusCode ?? 0;
    if (isSuccess(status) || question.expected === null) return response;
    throw this.#refused(status, await this.#textOf(response));
  }

  async #textOf(response: IncomingMessage): Promise<string> {
    const chunks: Buffer[] = [];
    try {
      for await (const chunk of response) chunks.push(chunk as Buffer);
    } catch (error) {
      throw this.#unreachable(error);
    }
    return Buffer.concat(chunks).toString('utf8');
  }

  #refused(status: number, text: string): CommandError {
    return new RefusedError(`${this.url} refused (${status}): ${reasonIn(text)}`, status);
  }

  #withoutResponse(error: unknown): CommandError {
    const code = codeOf(error);
    if (code.endsWith('CERTIFICATE_REQUIRED'))
      return new RefusedError(
        `${this.url} requires a client certificate: name the file that \`aethel tls client\` printed in ` +
          '--cert-file or AETHEL_CLI_CERT_FILE',
        STATUS_UNAUTHORIZED,
      );
    if (UNKNOWN_AUTHORITY.test(code))
      return new CommandError(
        `the certificate of ${this.url} is not trusted: name its ca.pem in --ca-file or AETHEL_CLI_CA_FILE`,
      );
    // A node closes the connection without an alert when it does not accept a certificate.
    if (this.#tls?.cert === undefined || !['ECONNRESET', 'EPIPE'].includes(code))
      return this.#unreachable(error);
    return this.#unreachable(
      `${messageOf(error)}; is the client certificate expired, or from another authority?`,
    );
  }

  #unreachable(error: unknown): CommandError {
    return new CommandError(`${this.url} does not answer: ${messageOf(error)}`, EXIT.unreachable, {
      cause: error,
    });
  }
}

function isSuccess(status: number): boolean {
  return status >= 200 && status < 300;
}

/** The title and detail of an RFC 9457 problem. @returns the start of the text if it is not one */
function reasonIn(text: string): string {
  try {
    const { title, detail } = JSON.parse(text) as Readonly<Record<string, unknown>>;
    if (typeof title === 'string' && typeof detail === 'string') return `${title}. ${detail}`;
  } catch {
    // The response may come from a proxy, in any format.
  }
  return text.slice(0, 300).replaceAll(/\s+/g, ' ');
}
