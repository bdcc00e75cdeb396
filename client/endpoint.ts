/**
 * Sends one attempt of a request to one endpoint, which is the URL of a node or of a load balancer. ./endpoint-pool.ts
 * chooses the endpoints and retries failed attempts.
 */
import { waitUnlessAborted } from './abortable-wait.ts';
import { LatticeError } from './errors.ts';
import {
  classifyErrorResponse,
  classifyFetchError,
  parseJsonObject,
  PROBLEM_TYPE_PREFIX,
  type FailedAttempt,
} from './failures.ts';
import type { ClientOptions } from './options.ts';
import { WriteGrouper, type HttpRequest, type HttpResponse } from './write-groups.ts';

export interface EndpointRequest extends Pick<HttpRequest, 'key'> {
  /** The path of the URL, including its query. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * The JSON body of a write. Every write is a POST, because a proxy may repeat a PUT or a DELETE at another node,
   * which would apply the write twice.
   */
  readonly body?: string;
  /** Whether the response is a stream of events, which the caller reads itself. */
  readonly isStream?: boolean;
  /** Called with the session token of a response (see ./session.ts), even if the response is an error. */
  readonly onSessionToken?: (token: string) => void;
  readonly signal?: AbortSignal | undefined;
}

/** A node's successful response. */
export interface NodeResponse {
  /** The JSON body, or an empty string if the response is a stream. */
  readonly text: string;
  /** The result of JSON.parse for `text`. Stored values in it may be inexact (see ./json.ts). */
  readonly json: Readonly<Record<string, unknown>>;
  /** Null unless the response is a stream. */
  readonly stream: ReadableStream<Uint8Array> | null;
  /** Whether the node cannot reach any other member of its cluster. */
  readonly isCutOff: boolean;
}

/** Matches a character that is not printable ASCII. */
const INVALID_HEADER_CHARACTER = /[^ -~]/;

export class Endpoint {
  readonly #baseUrl: string;
  readonly #options: ClientOptions;
  readonly #writeGrouper = new WriteGrouper((request) => this.#fetch(request));
  /** How far the node's clock is ahead of the client's. It is 0 until the node refuses a write for being too late. */
  #clockOffsetMs = 0;

  constructor(url: string, options: ClientOptions) {
    const { origin, pathname, username, password } = new URL(url);
    const hasCredentials = username !== '' || password !== '';
    if (!origin.startsWith('http') || hasCredentials)
      throw new TypeError(
        'Each URL in the option `endpoints` must be an http or https URL without a ' +
          'user name or password. To authenticate, use the option `token`.',
      );

    const pathWithoutTrailingSlashes = pathname.replace(/\/+$/, '');
    this.#baseUrl = origin + pathWithoutTrailingSlashes;
    this.#options = options;
  }

  /**
   * Sends the request once. A failure of the node or the network is returned instead of thrown.
   *
   * @param timeoutMs How long to wait for the response.
   * @param writeDeadlineMs How long the node has to begin a write. It must refuse a write that arrives later.
   * @throws The error of the option `token` if that is a function, or the reason of a read's signal.
   */
  async send(
    request: EndpointRequest,
    timeoutMs: number,
    writeDeadlineMs: number,
  ): Promise<NodeResponse | FailedAttempt> {
    const timeoutController = new AbortController();
    const hint = request.isStream === true ? '; a proxy may be buffering the stream' : '';
    const timer = setTimeout(() => {
      timeoutController.abort(new Error(`timeout after ${Math.round(timeoutMs)} ms${hint}`));
    }, timeoutMs);
    const timeoutSignal = timeoutController.signal;
    const signal =
      request.signal === undefined ? timeoutSignal : AbortSignal.any([timeoutSignal, request.signal]);

    const deadlineOnNodeClock = Math.floor(Date.now() + this.#clockOffsetMs + writeDeadlineMs);
    const result = await this.#fetchResponse(request, deadlineOnNodeClock, signal).finally(() =>
      clearTimeout(timer),
    );
    if (!('failure' in result)) return result;
    // An aborted write may have been applied, which the caller must learn from the failure.
    if (request.body === undefined) request.signal?.throwIfAborted();

    // A node that refuses a write as too late includes its current time, which corrects the next deadlines.
    const { type, problem } = result.error;
    if (type === `${PROBLEM_TYPE_PREFIX}too-late`) this.#clockOffsetMs = Number(problem['now']) - Date.now();

    return { ...result, hasTimedOut: timeoutSignal.aborted };
  }

  /**
   * Tests with a harmless GET whether the endpoint responds. A write that timed out would have an unknown outcome.
   *
   * @returns A failure if the test times out. Returns null for any other result, including an error.
   */
  async probe(timeoutMs: number, signal?: AbortSignal): Promise<FailedAttempt | null> {
    const result = await this.send({ path: '/health', signal }, timeoutMs, timeoutMs);
    const hasTimedOut = 'failure' in result && result.hasTimedOut === true;
    // `not done` tells the caller that no write has happened, so it can safely try another endpoint.
    return hasTimedOut ? { ...result, failure: 'not done' } : null;
  }

  async #fetchResponse(
    request: EndpointRequest,
    deadline: number,
    signal: AbortSignal,
  ): Promise<NodeResponse | FailedAttempt> {
    const { token, groupWrites = true } = this.#options;

    const bearerToken = typeof token === 'function' ? await waitUnlessAborted(token(), signal) : token;
    // The error's status 0 means that there was no HTTP response.
    if (signal.aborted)
      return {
        failure: 'not done',
        error: new LatticeError(
          'The request was not sent, because the function in the option `token` did not return a ' +
            'token in time. Make that function faster, or raise the option `tryMs`.',
          0,
        ),
      };

    const { path, body, key } = request;
    const httpRequest = { path, headers: createHeaders(request, deadline, bearerToken), body, key, signal };
    try {
      const response = await (groupWrites ? this.#writeGrouper.send(httpRequest) : this.#fetch(httpRequest));
      return await this.#readResponse(request, response);
    } catch (error) {
      return classifyFetchError(this.#baseUrl, error);
    }
  }

  #fetch({ path, headers, body, signal }: HttpRequest): Promise<Response> {
    const { fetch = globalThis.fetch } = this.#options;
    const methodAndBody = body === undefined ? { method: 'GET' } : { method: 'POST', body };
    // Redirects are not followed. A redirect can turn a POST into a GET, whose success would look like a write.
    return fetch(this.#baseUrl + path, { headers, signal, ...methodAndBody, redirect: 'manual' });
  }

  async #readResponse(
    request: EndpointRequest,
    response: HttpResponse,
  ): Promise<NodeResponse | FailedAttempt> {
    const { isStream = false, onSessionToken } = request;
    const { headers } = response;
    const isOk = response.status >= 200 && response.status < 300;
    const isCutOff = headers.get('Aethel-Cut-Off') !== null;

    if (isOk && isStream) {
      const isEventStream = headers.get('Content-Type')?.startsWith('text/event-stream') === true;
      if (isEventStream) return { text: '', json: {}, stream: response.body, isCutOff };
    }

    const sessionToken = headers.get('Aethel-Session');
    if (sessionToken !== null) onSessionToken?.(sessionToken);

    // A successful status is not enough, because the response might come from something other than a node.
    const text = await response.text();
    const json = isOk && !isStream ? parseJsonObject(text) : {};
    if (json['success'] === true) return { text, json, stream: null, isCutOff };

    return { ...classifyErrorResponse(this.#baseUrl, response, text), isCutOff };
  }
}

/** @throws TypeError if the value of a header is invalid. */
function createHeaders(
  request: EndpointRequest,
  deadline: number,
  bearerToken: string | undefined,
): Record<string, string> {
  const headers: Record<string, string> = { ...request.headers };
  if (request.body !== undefined) {
    headers['Content-Type'] = 'application/json';
    headers['Aethel-Deadline'] = String(deadline);
  }
  if (bearerToken !== undefined) headers['Authorization'] = `Bearer ${bearerToken.trim()}`;

  // `fetch` would refuse an invalid header too. But its error would look like a lost connection, and would reveal the
  // token.
  for (const [name, value] of Object.entries(headers)) {
    if (INVALID_HEADER_CHARACTER.test(value))
      throw new TypeError(
        `The request was not sent, because its header ${name} has a character that is not ` +
          'printable ASCII. Check the token or option that this header is built from.',
      );
  }
  return headers;
}
