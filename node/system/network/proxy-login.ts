/**
 * Keeps a wrong proxy password from locking its account. Directories lock an account after a few failed logins, and
 * every request through a proxy is a login.
 *
 * Until the proxy has accepted a request, requests go out one at a time. After a refusal (status 407), all requests
 * through the proxy fail at once for a while, and each further refusal lengthens that pause.
 */
import type { Clock } from '../../ports.ts';

export const HTTP_PROXY_AUTHENTICATION_REQUIRED = 407;

/** The error code with which a request fails if the proxy refuses the credentials. */
export const LOGIN_REFUSED_CODE = 'ERR_PROXY_LOGIN';
/** The error code with which a request fails if the proxy refuses the tunnel for another reason. */
export const TUNNEL_REFUSED_CODE = 'ERR_PROXY_TUNNEL';

/** Describes how a request through a proxy has ended. */
export type ProxiedRequestResult =
  | { readonly kind: 'error'; readonly code: unknown }
  | {
      readonly kind: 'response';
      /** The URL that was requested. An https:// URL is reached through a tunnel. */
      readonly url: string;
      readonly status: number;
      /** Whether the response has the header `Proxy-Authenticate`. */
      readonly hasChallenge: boolean;
      /** Whether the request was sent on a connection that an earlier request had opened. */
      readonly isSocketReused: boolean;
    };

/** With these values, there are four failed logins in the first 40 minutes, and then two per hour. */
const FIRST_PAUSE_MS = 30_000;
const PAUSE_GROWTH_FACTOR = 4;
const MAX_PAUSE_MS = 1_800_000;

/**
 * How long a trial request holds back the other requests. A proxy checks the login before it contacts the target, so a
 * trial that takes longer is probably waiting for its target.
 */
const MAX_TRIAL_MS = 2_000;

/** Decides when requests may go through one proxy. */
export class ProxyLogin {
  readonly #clock: Clock;
  /** The proxy's URL without credentials. */
  readonly #proxyOrigin: string;
  #isAccepted = false;
  /** The request that is testing the login, or null if there is none. */
  #trial: { readonly ended: Promise<void>; readonly end: () => void } | null = null;
  #pausedUntilMs = -Infinity;
  #nextPauseMs = FIRST_PAUSE_MS;

  constructor(clock: Clock, proxyOrigin: string) {
    this.#clock = clock;
    this.#proxyOrigin = proxyOrigin;
  }

  /** Describes the refused login for the operator, or is null unless requests are paused. */
  get problem(): string | null {
    const remainingSeconds = Math.ceil((this.#pausedUntilMs - this.#clock.getMonotonicMs()) / 1_000);
    if (remainingSeconds <= 0) return null;
    return (
      `the proxy ${this.#proxyOrigin} refused the login (407); check the user and the password in its URL. ` +
      `The next attempt is in ${remainingSeconds} s, so that the account is not locked`
    );
  }

  /**
   * Waits until a request may be sent. The caller must then call `recordResult`.
   *
   * @returns The reason why the request must not be sent, or null if it may be sent.
   */
  async waitForTurn(): Promise<string | null> {
    while (this.#trial !== null) await this.#trial.ended;

    const { problem } = this;
    if (problem === null && !this.#isAccepted) this.#startTrial();
    return problem;
  }

  /**
   * Records what the result of a request shows about the login.
   *
   * @returns The explanation for the operator if the proxy has refused this request's login, and otherwise null.
   */
  recordResult(result: ProxiedRequestResult): string | null {
    const outcome = getLoginOutcome(result);

    // A request that began before the pause says nothing new.
    const isPaused = this.problem !== null;
    if (outcome === 'accepted' && !isPaused) {
      this.#isAccepted = true;
      this.#nextPauseMs = FIRST_PAUSE_MS;
    }
    if (outcome === 'refused' && !isPaused) {
      this.#isAccepted = false;
      this.#pausedUntilMs = this.#clock.getMonotonicMs() + this.#nextPauseMs;
      this.#nextPauseMs = Math.min(PAUSE_GROWTH_FACTOR * this.#nextPauseMs, MAX_PAUSE_MS);
    }
    this.#trial?.end();

    return outcome === 'refused' ? this.problem : null;
  }

  #startTrial(): void {
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const end = (): void => {
      cancelTimer();
      this.#trial = null;
      resolve();
    };
    const cancelTimer = this.#clock.setTimer(MAX_TRIAL_MS, end);
    this.#trial = { ended, end };
  }
}

/** A target can also respond with 407, but must not be able to pause the requests to all other targets. */
function getLoginOutcome(result: ProxiedRequestResult): 'accepted' | 'refused' | 'unknown' {
  if (result.kind === 'error') {
    if (result.code === LOGIN_REFUSED_CODE) return 'refused';
    return result.code === TUNNEL_REFUSED_CODE ? 'accepted' : 'unknown';
  }

  // Every response inside a tunnel comes from the target. Only the request that opens the tunnel involves a login.
  const isTunnelled = result.url.startsWith('https:');
  if (isTunnelled) return result.isSocketReused ? 'unknown' : 'accepted';

  // A proxy must add a challenge to its own 407 (RFC 9110, section 11.7.1). The challenge applies to one hop only, so
  // proxies remove it from the responses that they forward.
  const isRefusal = result.status === HTTP_PROXY_AUTHENTICATION_REQUIRED && result.hasChallenge;
  return isRefusal ? 'refused' : 'accepted';
}
