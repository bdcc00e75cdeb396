/**
 * Sends a client's call to a cluster, and retries it at other endpoints (node URLs) if necessary. ./endpoint.ts sends
 * each attempt, and ./retry-state.ts decides where the next attempt goes.
 *
 * A node is "cut off" if it cannot reach any other member of its cluster, so its data may be outdated. When a call
 * meets such a node, it starts a "search": it tries the other endpoints to find a connected node. It accepts a cut-off
 * node only if the search fails.
 *
 * Each attempt of a write has a deadline, after which a node refuses to apply it. If an attempt gets no response, the
 * call does not end before that deadline. Otherwise a frozen node could apply the attempt later, and overwrite a value
 * that the same client has written in the meantime.
 */
import { Endpoint, type NodeResponse, type EndpointRequest } from './endpoint.ts';
import { isDecision, type FailedAttempt } from './failures.ts';
import type { ClientOptions } from './options.ts';
import { RetryState, type RetryOptions } from './retry-state.ts';

export interface CallRequest extends EndpointRequest, Pick<RetryOptions, 'kind' | 'session'> {
  /** How long the node may deliberately wait before it responds, which extends the timeouts. The default is 0. */
  readonly waitMs?: number;
}

export const DEFAULT_CALL_TIMEOUT_MS = 30_000;
const DEFAULT_ATTEMPT_TIMEOUT_MS = 10_000;
/** How long a node has to begin a write. It is short, because a call whose response is lost must wait this long. */
const WRITE_DEADLINE_MS = 2_000;
/**
 * During a search, the client sends a probe (a harmless request) to each new endpoint before the real request. The
 * endpoint may well be unreachable, and a write that timed out there would have an unknown outcome.
 */
const PROBE_TIMEOUT_MS = 1_000;
/** With less time than this left, a call ends its search at the next endpoint that times out. */
const MIN_SEARCH_TIME_MS = 2 * PROBE_TIMEOUT_MS;
/**
 * After a failed search, calls accept cut-off nodes without searching for a while. This cooldown lasts for
 * `SEARCH_COOLDOWN_MS + SEARCH_COOLDOWN_FACTOR * search duration`. Both values are guesses.
 */
const SEARCH_COOLDOWN_MS = 3_000;
const SEARCH_COOLDOWN_FACTOR = 4;
/**
 * The cluster remembers the outcome of a conditional write for ten minutes. A later retry could be refused although the
 * first attempt has succeeded, so the retries end a minute earlier.
 */
const MAX_DECISION_CALL_MS = 540_000;
const INITIAL_RETRY_DELAY_MS = 50;
const MAX_RETRY_DELAY_MS = 2_000;

export class EndpointPool {
  readonly #endpoints: readonly Endpoint[];
  readonly #options: ClientOptions;
  /** The index of the endpoint that a new call tries first. */
  #preferredIndex = 0;
  /** Until this time, on the clock of `performance.now()`, calls do not search for a connected node. */
  #searchCooldownEndsAt = 0;

  constructor(options: ClientOptions) {
    // The option is either one URL or an array of URLs.
    const urls = [options.endpoints].flat();
    this.#endpoints = urls.map((url) => new Endpoint(url, options));
    if (this.#endpoints.length === 0)
      throw new TypeError('The option `endpoints` is empty. Pass the URL of at least one node.');
    this.#options = options;
  }

  /** Whether calls currently accept a cut-off node, because a recent search has found no other nodes. */
  get acceptsCutOffNodes(): boolean {
    return performance.now() < this.#searchCooldownEndsAt;
  }

  /**
   * Sends a request, and retries it until it succeeds, it is refused, or the call's time is up.
   *
   * @throws LatticeError if the call fails.
   * @throws The abort reason if the request's signal is aborted, or any error that the `token` callback throws. If
   *   a write may have been applied, such an error is the cause of an UnknownOutcomeError.
   */
  async call(request: CallRequest): Promise<NodeResponse> {
    const {
      callMs: callTimeoutMs = DEFAULT_CALL_TIMEOUT_MS,
      tryMs: attemptTimeoutMs = DEFAULT_ATTEMPT_TIMEOUT_MS,
    } = this.#options;
    const { waitMs = 0, signal } = request;
    const endpointCount = this.#endpoints.length;
    const retryState = new RetryState({ ...request, endpointCount, contact: this.#getContactRequirement() });

    const startedAt = performance.now();
    // This limit uses the wall clock, which also advances while the machine is suspended.
    const retriesEndAt = request.kind === 'majority-condition' ? Date.now() + MAX_DECISION_CALL_MS : Infinity;
    const getRemainingMs = (): number =>
      Math.min(startedAt + callTimeoutMs + waitMs - performance.now(), retriesEndAt - Date.now());
    // Until this time, a node may still apply an attempt of this write whose outcome is unknown. It is 0 if there is no
    // such attempt.
    let lostWriteDeadline = 0;
    let endpointIndex = this.#preferredIndex;
    let delayCount = 0;
    let finalFailure: FailedAttempt;

    signal?.throwIfAborted();
    try {
      // Each iteration makes one attempt. The loop ends with a response, or when no further attempt is possible.
      for (let attemptCount = 1; ; attemptCount += 1) {
        const endpoint = this.#endpoints[endpointIndex] as Endpoint;
        const needsProbe = retryState.isSearchingForContact && !retryState.hasTriedEndpoint(endpointIndex);
        const probeTimeoutMs = Math.min(PROBE_TIMEOUT_MS, attemptTimeoutMs);
        const probeFailure = needsProbe ? await endpoint.probe(probeTimeoutMs, signal) : null;

        // Send the attempt, unless the probe has failed.
        const timeoutMs = Math.min(attemptTimeoutMs + waitMs, Math.max(getRemainingMs(), 1));
        // If a node has missed the short deadline (the error `too-late`), later attempts allow their whole timeout.
        const hasMissedDeadline = retryState.hasSeenProblem('too-late');
        const timeToBeginWriteMs = hasMissedDeadline ? timeoutMs : Math.min(timeoutMs, WRITE_DEADLINE_MS);
        const writeDeadline = performance.now() + timeToBeginWriteMs;
        const attempt = { ...request, headers: { ...request.headers, ...retryState.headers } };
        const result = probeFailure ?? (await endpoint.send(attempt, timeoutMs, timeToBeginWriteMs));

        // A decision also settles the lost attempts, so the call need not wait for their deadline.
        if (lostWriteDeadline > 0) {
          const body = 'failure' in result ? result.error.problem : result.json;
          if (isDecision(body)) lostWriteDeadline = 0;
        }

        if (!('failure' in result)) {
          this.#updateSearchCooldown(result.isCutOff, retryState, startedAt);
          return result;
        }

        const isRefused = result.failure === 'refused';
        if (isRefused) this.#updateSearchCooldown(result.isCutOff === true, retryState, startedAt);
        const isWrite = request.body !== undefined;
        if (isWrite && result.failure === 'unknown') lostWriteDeadline = writeDeadline;

        // Choose the next endpoint. There is no delay during a search, or during the first pass over the endpoints.
        const wasSearching = retryState.isSearchingForContact;
        const isShortOfTime = getRemainingMs() < MIN_SEARCH_TIME_MS;
        const nextIndex = retryState.chooseNextEndpoint(endpointIndex, result, isShortOfTime);
        const isFirstPass = nextIndex !== endpointIndex && attemptCount < endpointCount;
        const needsDelay = !wasSearching && !retryState.isSearchingForContact && !isFirstPass;
        const delayMs = needsDelay ? computeRetryDelayMs(delayCount) : 0;
        if (needsDelay) delayCount += 1;

        // A concurrent call may already have changed the preferred endpoint, and its choice is then kept.
        const isPreferredEndpoint = this.#preferredIndex === endpointIndex;
        if (nextIndex === 'nowhere' || delayMs >= getRemainingMs()) {
          // The call gives up. Later calls start at another endpoint, unless this one did respond with a refusal.
          if (isPreferredEndpoint && !isRefused) this.preferNextEndpoint();
          if (!isRefused) signal?.throwIfAborted();
          finalFailure = result;
          break;
        }

        if (isPreferredEndpoint) this.#preferredIndex = nextIndex;
        endpointIndex = nextIndex;
        await sleep(delayMs, signal);
      }
    } catch (error) {
      throw retryState.createInterruptionError(error);
    } finally {
      // The call must not end while a node may still apply a lost write. A timer may fire slightly early, so this waits
      // an extra millisecond and then checks again.
      while (performance.now() < lostWriteDeadline) await sleep(lostWriteDeadline - performance.now() + 1);
    }
    throw retryState.createError(finalFailure);
  }

  /** Makes new calls begin at the endpoint that follows the currently preferred endpoint. */
  preferNextEndpoint(): void {
    this.#preferredIndex = (this.#preferredIndex + 1) % this.#endpoints.length;
  }

  /** Returns how strictly a new call insists on a node that is in contact with its cluster. */
  #getContactRequirement(): RetryOptions['contact'] {
    if (this.#options.requireContact === true) return 'required';
    return this.acceptsCutOffNodes ? 'optional' : 'preferred';
  }

  /** Ends the cooldown if a connected node has responded, and starts it if the call's search has failed. */
  #updateSearchCooldown(isNodeCutOff: boolean, retryState: RetryState, callStartedAt: number): void {
    if (!isNodeCutOff) {
      this.#searchCooldownEndsAt = 0;
      return;
    }

    // `behind-session` means that a connected node refused this call only because it lacks one of the client's earlier
    // writes. That node can still serve other keys, so the search has not failed.
    const hasSearchFailed =
      retryState.hasSeenProblem('cut-off') && !retryState.hasSeenProblem('behind-session');
    if (!hasSearchFailed) return;

    const now = performance.now();
    this.#searchCooldownEndsAt = now + SEARCH_COOLDOWN_MS + SEARCH_COOLDOWN_FACTOR * (now - callStartedAt);
  }
}

/**
 * Returns the delay before a retry, which doubles with each earlier delay. Half of it is random, so that the clients of
 * a restarting node do not all return at once.
 */
export function computeRetryDelayMs(earlierDelayCount: number): number {
  const fullDelayMs = Math.min(INITIAL_RETRY_DELAY_MS * 2 ** earlierDelayCount, MAX_RETRY_DELAY_MS);
  return fullDelayMs / 2 + (Math.random() * fullDelayMs) / 2;
}

/** Waits for this long. If the signal aborts, it rejects immediately with the signal's reason. */
export async function sleep(durationMs: number, signal?: AbortSignal): Promise<void> {
  signal?.throwIfAborted();
  await new Promise<void>((resolve) => {
    const finish = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', finish);
      resolve();
    };
    const timer = setTimeout(finish, durationMs);
    signal?.addEventListener('abort', finish);
  });
  signal?.throwIfAborted();
}
