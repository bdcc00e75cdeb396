/**
 * One call to a cluster, in as many tries as it takes (retries.ts).
 *
 * Each try of a write has a deadline, and the call does not end before the deadlines of its lost tries. Otherwise a
 * frozen node could apply such a try later, and so replace what the same client has written since.
 */
import { Endpoint, type Answer, type Try } from './endpoint.ts';
import type { ClientOptions } from './options.ts';
import { Retries, type RetriesOptions } from './retries.ts';

export interface Request extends Try, Pick<RetriesOptions, 'kind' | 'session'> {
  /** how long the node may wait before it answers, ms; default 0 */
  readonly waitMs?: number;
}

export const CALL_MS = 30_000;
/** The deadline of a try, and so the cost of a lost answer. If a node needs longer, later tries get all their time. */
const BEGIN_MS = 2_000;
/** The client may be cut off together with its node. A write to a silent endpoint would have an unknown outcome. */
const PROBE_MS = 1_000;
/** After a search in vain, cut-off nodes are used this long, plus a multiple of what the search took. Guesses. */
const SEARCH_PAUSE_MS = 3_000;
const SEARCH_PAUSE_FACTOR = 4;
const PAUSE_MS = 50;
const PAUSE_MS_MAX = 2_000;

export class Nodes {
  readonly #endpoints: readonly Endpoint[];
  readonly #options: ClientOptions;
  /** which endpoint new calls ask first */
  #preferred = 0;
  #nextSearchAt = 0;

  constructor(options: ClientOptions) {
    this.#endpoints = [options.endpoints].flat().map((url) => new Endpoint(url, options));
    if (this.#endpoints.length === 0) throw new TypeError('endpoints is empty');
    this.#options = options;
  }

  /** Whether a recent search found only nodes that are cut off. */
  get acceptsCutOff(): boolean {
    return performance.now() < this.#nextSearchAt;
  }

  /** @throws LatticeError, the error of the token function, or the signal's reason */
  async call(request: Request): Promise<Answer> {
    const { callMs = CALL_MS, tryMs = 10_000 } = this.#options;
    const { waitMs = 0 } = request;
    const endpointCount = this.#endpoints.length;
    const retries = new Retries({ ...request, endpointCount, contact: this.#contact() });
    const beganAt = performance.now();
    const leftMs = (): number => beganAt + callMs + waitMs - performance.now();
    let mayApplyUntil = 0;
    try {
      for (let at = this.#preferred, tries = 1, pauses = 0; ; tries += 1) {
        const endpoint = this.#endpoints[at] as Endpoint;
        const isDoubtful = retries.isSearching && !retries.hasAsked(at);
        const silence = isDoubtful ? await endpoint.probe(Math.min(PROBE_MS, tryMs), request.signal) : null;
        const ms = Math.min(tryMs + waitMs, Math.max(leftMs(), 1));
        const beginMs = retries.hasMet('too-late') ? ms : Math.min(ms, BEGIN_MS);
        const deadline = performance.now() + beginMs;
        const headers = { ...request.headers, ...retries.headers };
        const outcome = silence ?? (await endpoint.ask({ ...request, headers }, ms, beginMs));
        if (!('failure' in outcome) || outcome.failure === 'refused')
          this.#noteContact(outcome.isCutOff === true, retries, beganAt);
        if (!('failure' in outcome)) return outcome;
        if (outcome.failure === 'unknown' && request.body !== undefined) mayApplyUntil = deadline;

        const wasSearching = retries.isSearching;
        const next = retries.next(at, outcome, leftMs() < 2 * PROBE_MS);
        const isUrgent = wasSearching || retries.isSearching || (next !== at && tries < endpointCount);
        const pauseMs = isUrgent ? 0 : pauseAfter(pauses++);
        if (next === 'nowhere' || pauseMs >= leftMs()) {
          if (outcome.failure !== 'refused' && this.#preferred === at) this.skip();
          throw retries.error(outcome);
        }
        if (this.#preferred === at) this.#preferred = next;
        at = next;
        await pause(pauseMs, request.signal);
      }
    } finally {
      while (performance.now() < mayApplyUntil) await pause(mayApplyUntil - performance.now() + 1);
    }
  }

  /** Moves on to the next endpoint. */
  skip(): void {
    this.#preferred = (this.#preferred + 1) % this.#endpoints.length;
  }

  #contact(): RetriesOptions['contact'] {
    if (this.#options.requireContact === true) return 'required';
    return this.acceptsCutOff ? 'optional' : 'preferred';
  }

  #noteContact(isCutOff: boolean, retries: Retries, beganAt: number): void {
    const now = performance.now();
    if (!isCutOff) this.#nextSearchAt = 0;
    // A node that lacks one write of the session still serves the other keys.
    else if (retries.hasMet('cut-off') && !retries.hasMet('behind-session'))
      this.#nextSearchAt = now + SEARCH_PAUSE_MS + SEARCH_PAUSE_FACTOR * (now - beganAt);
  }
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
