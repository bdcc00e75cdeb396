/**
 * One call to a cluster: which node is asked, and whether a call that failed is repeated there, elsewhere or not at
 * all.
 *
 *   refused      a node says that the request is wrong: never repeated
 *   not done     a node says that it did nothing, or could not be reached: repeated at the next node
 *   unknown      the node went away, or its disk failed: repeated at the same node first, which can tell from the
 *                Idempotency-Key whether it has already applied the write. A node that is silent is left at once
 *
 * Each try of a write has a deadline. Otherwise a frozen node would apply the abandoned try when it wakes up, and so
 * replace what the same client has written since.
 */
import { LatticeError, UnknownOutcomeError } from './errors.ts';
import type { ClientOptions } from './options.ts';

export interface Request {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** with its query */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** JSON text */
  readonly body?: string;
  /**
   * whether it may be retried at another node after an unknown outcome: true for reads and unconditional writes.
   * Default true
   */
  readonly isMovable?: boolean;
  /** how long the node may wait before it answers, ms; default 0 */
  readonly waitMs?: number;
  readonly signal?: AbortSignal | undefined;
}

export interface Answer {
  readonly status: number;
  readonly body: Readonly<Record<string, unknown>>;
}

interface Failed {
  readonly failure: 'refused' | 'not done' | 'unknown';
  readonly error: LatticeError;
  /** the try ran out of time */
  readonly isSilent?: boolean;
}

/** Problem types which mean that the node did not act on the request. */
const NOT_DONE: ReadonlySet<string> = new Set(
  [
    'starting',
    'unavailable',
    'healing',
    'bad-clock',
    'identity-in-use',
    'not-admitted',
    'too-few-members',
    'too-few-zones',
    'unknown-host',
  ].map((slug) => `urn:aethel:problem:${slug}`),
);
const TOO_LATE = 'urn:aethel:problem:too-late';
/** System error codes which mean that no connection was made. */
const UNREACHED: ReadonlySet<unknown> = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'UND_ERR_CONNECT_TIMEOUT',
]);
/** Tries at a node that may have done a write, before another node is asked. */
const TRIES_AT_ONE = 3;
const PAUSE_MS = 50;
const PAUSE_MS_MAX = 2_000;

export class Nodes {
  readonly #endpoints: readonly string[];
  readonly #options: ClientOptions;
  readonly #fetch: typeof globalThis.fetch;
  /** by node: how far its clock is ahead of ours, ms, if it has told us */
  readonly #aheadMs = new Map<number, number>();
  /** which node new calls ask first */
  #preferred = 0;

  constructor(options: ClientOptions) {
    const endpoints = [options.endpoints].flat().map((url) => new URL(url).href.replace(/\/+$/, ''));
    if (endpoints.length === 0) throw new TypeError('endpoints is empty');
    this.#endpoints = endpoints;
    this.#options = options;
    this.#fetch = options.fetch ?? ((input, init) => globalThis.fetch(input, init));
  }

  /** @throws LatticeError, or the signal's reason */
  async call(request: Request): Promise<Answer> {
    const { callMs = 30_000, tryMs = 10_000 } = this.#options;
    const { waitMs = 0 } = request;
    const endsAt = Date.now() + callMs + waitMs;
    let at = this.#preferred;
    let mayBeDone = false;
    let triesHere = 0;
    for (let tries = 0; ; tries += 1) {
      const leftMs = Math.max(endsAt - Date.now(), 1);
      const outcome = await this.#try(at, request, Math.min(tryMs + waitMs, leftMs));
      if (!('failure' in outcome)) return outcome;
      const { failure, error, isSilent = false } = outcome;
      // A condition or a delete may be refused only because an earlier try of this write succeeded.
      if (failure === 'refused')
        throw mayBeDone && error.problem['accepted'] !== true ? unknown(error) : error;
      mayBeDone ||= failure === 'unknown' && request.method !== 'GET';
      triesHere += 1;
      const pauseMs = pauseAfter(tries);
      if (Date.now() + pauseMs >= endsAt) {
        this.#leave(at);
        throw mayBeDone ? unknown(error) : error;
      }
      const stays = mayBeDone && (request.isMovable === false || (!isSilent && triesHere < TRIES_AT_ONE));
      if (!stays) {
        at = this.#leave(at);
        triesHere = 0;
      }
      // The first try at each node needs no pause.
      if (stays || tries >= this.#endpoints.length - 1) await pause(pauseMs, request.signal);
    }
  }

  /**
   * Opens a stream at the next node that has one.
   *
   * @returns null when none has
   * @throws LatticeError when refused, the error of the token function, or the signal's reason
   */
  async open(path: string, signal: AbortSignal): Promise<Response | null> {
    let at = this.#preferred;
    for (let tries = 0; ; tries += 1) {
      const outcome = await this.#send(at, { method: 'GET', path }, signal);
      if (outcome instanceof Response && outcome.ok) return outcome;
      const failed =
        outcome instanceof Response
          ? await read(outcome).catch((error: unknown) => brokenOff(outcome, error))
          : outcome;
      if (!('failure' in failed))
        throw new LatticeError('The node answered without a stream.', failed.status);
      if (failed.failure === 'refused') throw failed.error;
      at = this.#leave(at);
      if (tries >= this.#endpoints.length - 1) return null;
    }
  }

  /** Moves on to the next node. Call it when the preferred node is connected but silent. */
  skip(): void {
    this.#leave(this.#preferred);
  }

  /** @returns the next node, which new calls ask as well */
  #leave(at: number): number {
    const next = (at + 1) % this.#endpoints.length;
    if (this.#preferred === at) this.#preferred = next;
    return next;
  }

  async #try(at: number, request: Request, ms: number): Promise<Answer | Failed> {
    const late = AbortSignal.timeout(ms);
    const signal = request.signal === undefined ? late : AbortSignal.any([late, request.signal]);
    const deadline = String(Math.round(Date.now() + (this.#aheadMs.get(at) ?? 0) + ms));
    const headers = { ...request.headers, ...(request.method !== 'GET' && { 'Aethel-Deadline': deadline }) };
    const response = await this.#send(at, { ...request, headers }, signal);
    if (!(response instanceof Response)) return { ...response, isSilent: late.aborted };
    try {
      const outcome = await read(response);
      // We still waited for this answer, so the try was not late: the clocks differ.
      const now = 'error' in outcome && outcome.error.type === TOO_LATE ? outcome.error.problem['now'] : null;
      if (typeof now === 'number') this.#aheadMs.set(at, now - Date.now());
      return outcome;
    } catch (error) {
      request.signal?.throwIfAborted();
      return { ...brokenOff(response, error), isSilent: late.aborted };
    }
  }

  async #send(
    at: number,
    { method, path, headers = {}, body }: Request,
    signal: AbortSignal,
  ): Promise<Response | Failed> {
    const url = `${this.#endpoints[at] ?? ''}${path}`;
    const { token } = this.#options;
    const bearer = typeof token === 'function' ? await unlessAborted(token(), signal) : token;
    if (signal.aborted) {
      if (!isTimeout(signal.reason)) throw signal.reason;
      return { failure: 'not done', error: new LatticeError('The token did not come in time.', 0) };
    }
    try {
      return await this.#fetch(url, {
        method,
        headers: {
          ...headers,
          ...(body !== undefined && { 'Content-Type': 'application/json' }),
          ...(bearer !== undefined && { Authorization: `Bearer ${bearer}` }),
        },
        ...(body !== undefined && { body }),
        signal,
      });
    } catch (error) {
      // Rethrow when the caller aborted, but not when this try timed out.
      if (signal.aborted && !isTimeout(signal.reason)) throw signal.reason;
      return { failure: isUnreached(error) ? 'not done' : 'unknown', error: unreached(url, error) };
    }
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

/** @throws when the answer breaks off, or a successful one is not JSON */
async function read(response: Response): Promise<Answer | Failed> {
  const { status } = response;
  const text = await response.text();
  if (response.ok) return { status, body: text === '' ? {} : (JSON.parse(text) as Answer['body']) };
  const body = problemIn(text);
  // A proxy wrote this, and the request may have reached the node.
  if (body === null)
    return {
      failure: 'unknown',
      error: new LatticeError(`No node answered at ${response.url}: HTTP ${status}`, 0),
    };
  const detail = typeof body['detail'] === 'string' ? body['detail'] : `HTTP ${status}`;
  const error = new LatticeError(detail, status, body);
  if (NOT_DONE.has(error.type) || body['accepted'] === false) return { failure: 'not done', error };
  // `accepted`: the write is durable and spreads, but too few members had it in time.
  return { failure: status < 500 || body['accepted'] === true ? 'refused' : 'unknown', error };
}

function brokenOff({ url }: Response, cause: unknown): Failed {
  return { failure: 'unknown', error: unreached(url, cause) };
}

/** @returns null when the text is not a JSON object */
function problemIn(text: string): Answer['body'] | null {
  try {
    const json: unknown = text === '' ? {} : JSON.parse(text);
    return typeof json === 'object' ? (json as Answer['body'] | null) : null;
  } catch {
    return null;
  }
}

function unknown(cause: LatticeError): UnknownOutcomeError {
  return new UnknownOutcomeError(
    `Nobody knows whether the write was done: ${cause.message}`,
    cause.status,
    cause.problem,
    { cause },
  );
}

function unreached(url: string, cause: unknown): LatticeError {
  const reason = cause instanceof Error ? cause.message : String(cause);
  return new LatticeError(`No answer from ${url}: ${reason}`, 0, {}, { cause });
}

/** Browsers give no error code, so in a browser any failure may have happened after the request arrived. */
function isUnreached(error: unknown): boolean {
  return UNREACHED.has(fieldOf(fieldOf(error, 'cause'), 'code'));
}

function isTimeout(reason: unknown): boolean {
  return fieldOf(reason, 'name') === 'TimeoutError';
}

/** Errors of `fetch` may come from another realm, where `instanceof` fails. */
function fieldOf(error: unknown, name: string): unknown {
  return typeof error === 'object' && error !== null ? Reflect.get(error, name) : undefined;
}

/** Doubles with each try; half of it is random, so that clients of a node that restarts do not come all at once. */
export function pauseAfter(tries: number): number {
  const ms = Math.min(PAUSE_MS * 2 ** tries, PAUSE_MS_MAX);
  return ms / 2 + (Math.random() * ms) / 2;
}

/** @throws the signal's reason */
export async function pause(ms: number, signal?: AbortSignal): Promise<void> {
  signal?.throwIfAborted();
  await new Promise<void>((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal?.addEventListener('abort', end);
  });
  signal?.throwIfAborted();
}
