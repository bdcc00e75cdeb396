/** One try of a request at one URL, which is a node or a load balancer. */
import { LatticeError } from './errors.ts';
import { failureOfAnswer, failureOfError, objectIn, PROBLEM, type Failed } from './failures.ts';
import type { ClientOptions } from './options.ts';

export interface Try {
  /** with its query */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** JSON text of a write. Every write is a POST, because proxies repeat PUT and DELETE at other nodes */
  readonly body?: string;
  /** the answer is a stream of events, and is left unread */
  readonly isStream?: boolean;
  /** gets the session token of an answer, also of a failure */
  readonly onSession?: (token: string) => void;
  readonly signal?: AbortSignal | undefined;
}

export interface Answer {
  /** JSON; '' for a stream */
  readonly text: string;
  readonly stream: ReadableStream<Uint8Array> | null;
  /** the node reaches no other member */
  readonly isCutOff: boolean;
}

export class Endpoint {
  readonly #url: string;
  readonly #options: ClientOptions;
  /** how far the node's clock is ahead of ours, if it has told us */
  #aheadMs = 0;

  constructor(url: string, options: ClientOptions) {
    const { origin, pathname, username, password } = new URL(url);
    if (!origin.startsWith('http') || username + password !== '')
      throw new TypeError('An endpoint must be an http or https URL without a user name or password.');
    this.#url = origin + pathname.replace(/\/+$/, '');
    this.#options = options;
  }

  /**
   * @param ms how long to wait for the answer
   * @param beginMs how long the node has to begin a write
   * @throws the error of the token function, or the signal's reason
   */
  async ask(request: Try, ms: number, beginMs: number): Promise<Answer | Failed> {
    const late = new AbortController();
    const hint = request.isStream === true ? '; a proxy may be buffering the stream' : '';
    const timer = setTimeout(() => late.abort(new Error(`timeout after ${Math.round(ms)} ms${hint}`)), ms);
    const signal =
      request.signal === undefined ? late.signal : AbortSignal.any([late.signal, request.signal]);
    const deadline = Math.floor(Date.now() + this.#aheadMs + beginMs);
    const outcome = await this.#send(request, deadline, signal).finally(() => clearTimeout(timer));
    if (!('failure' in outcome)) return outcome;
    request.signal?.throwIfAborted();
    const { type, problem } = outcome.error;
    if (type === `${PROBLEM}too-late`) this.#aheadMs = Number(problem['now']) - Date.now();
    return { ...outcome, isSilent: late.signal.aborted };
  }

  /** @returns null if anything answers within `ms` */
  async probe(ms: number, signal?: AbortSignal): Promise<Failed | null> {
    const outcome = await this.ask({ path: '/health', signal }, ms, ms);
    return 'failure' in outcome && outcome.isSilent === true ? { ...outcome, failure: 'not done' } : null;
  }

  async #send(request: Try, deadline: number, signal: AbortSignal): Promise<Answer | Failed> {
    const { token, fetch = globalThis.fetch } = this.#options;
    const { body } = request;
    const bearer = typeof token === 'function' ? await unlessAborted(token(), signal) : token;
    if (signal.aborted)
      return { failure: 'not done', error: new LatticeError('The token did not come in time.', 0) };
    const headers = {
      ...request.headers,
      ...(body !== undefined && { 'Content-Type': 'application/json', 'Aethel-Deadline': String(deadline) }),
      ...(bearer !== undefined && { Authorization: `Bearer ${bearer.trim()}` }),
    };
    // The error of `fetch` would look like a lost connection, and show the token.
    for (const [name, value] of Object.entries(headers))
      if (/[^ -~]/.test(value)) throw new TypeError(`${name} has a character that is not printable ASCII.`);
    const init = { headers, signal, ...(body === undefined ? { method: 'GET' } : { method: 'POST', body }) };
    try {
      // A redirect can turn a POST into a GET, whose success would pass for that of the write.
      return await this.#read(
        request,
        await fetch(this.#url + request.path, { ...init, redirect: 'manual' }),
      );
    } catch (error) {
      return failureOfError(this.#url, error);
    }
  }

  async #read({ isStream = false, onSession }: Try, response: Response): Promise<Answer | Failed> {
    const { ok, headers } = response;
    const isCutOff = headers.has('Aethel-Cut-Off');
    if (ok && isStream && headers.get('Content-Type')?.startsWith('text/event-stream') === true)
      return { text: '', stream: response.body, isCutOff };
    const session = headers.get('Aethel-Session');
    if (session !== null) onSession?.(session);
    const text = await response.text();
    if (ok && !isStream && objectIn(text)['success'] === true) return { text, stream: null, isCutOff };
    return { ...failureOfAnswer(this.#url, response, text), isCutOff };
  }
}

/** @returns undefined if the signal aborts first */
function unlessAborted<T>(value: T | Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const end = (): void => resolve(undefined);
    if (signal.aborted) end();
    signal.addEventListener('abort', end);
    void Promise.resolve(value)
      .then(resolve, reject)
      .finally(() => signal.removeEventListener('abort', end));
  });
}
