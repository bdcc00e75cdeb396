/**
 * Keeps a wrong proxy password from locking its account. Directories lock an account after a few failed logins, and
 * every request through a proxy is a login.
 *
 * Until the proxy has accepted a request, requests go out one at a time. After a refusal, all requests through the
 * proxy fail at once for a while, and each further refusal lengthens that pause. A result that either the proxy or the
 * target may have caused starts no pause, but a check of the login (see proxy-login-check.ts).
 */
import type { Clock } from '../../ports.ts';

export const HTTP_UNAUTHORIZED = 401;
export const HTTP_PROXY_AUTHENTICATION_REQUIRED = 407;

/** The error code with which a request fails if the proxy refuses the credentials. */
export const LOGIN_REFUSED_CODE = 'ERR_PROXY_LOGIN';
/** The error code with which a request fails if the proxy refuses the tunnel for another reason. */
export const TUNNEL_REFUSED_CODE = 'ERR_PROXY_TUNNEL';

/** Describes how a request through a proxy has ended. */
export type ProxiedRequestResult =
  | { readonly kind: 'error'; readonly url: string; readonly code: unknown }
  | {
      readonly kind: 'response';
      /** The URL that was requested. An https:// URL is reached through a tunnel. */
      readonly url: string;
      readonly status: number;
      /** Whether the response has the header `Proxy-Authenticate`. */
      readonly hasChallenge: boolean;
      /** The value of the header `WWW-Authenticate`, if there is one. */
      readonly serverChallenge?: string | undefined;
      /** Whether the request was sent on a connection that an earlier request had opened. */
      readonly isSocketReused: boolean;
    };

/** Tests the login with a request for an http:// URL whose target cannot fake the result. It never rejects. */
export type LoginCheck = (url: string) => Promise<'refused' | 'not-refused' | 'no-response'>;

/** With these values, there are four attempts to log in during the first 40 minutes, and then two per hour. */
const FIRST_PAUSE_MS = 30_000;
const PAUSE_GROWTH_FACTOR = 4;
const MAX_PAUSE_MS = 1_800_000;

/**
 * How long a trial request holds back the other requests. A proxy checks the login before it contacts the target, so a
 * trial that takes longer is probably waiting for its target.
 */
const MAX_TRIAL_MS = 2_000;

/** The delay after a check that found no refusal, so that a target cannot cause many checks. */
const CHECK_INTERVAL_MS = 30_000;

/** The error codes of a connection that the other side has cut. axios reports a cut response as ERR_BAD_RESPONSE. */
const RESET_CODES: ReadonlySet<unknown> = new Set(['ECONNRESET', 'EPIPE', 'ERR_BAD_RESPONSE']);

/** Decides when requests may go through one proxy. */
export class ProxyLogin {
  readonly #clock: Clock;
  readonly #checkLogin: LoginCheck;
  /** The proxy's URL without credentials. */
  readonly #proxyOrigin: string;
  #isAccepted = false;
  /** The request that is testing the login, or null if there is none. */
  #trial: { readonly ended: Promise<void>; readonly end: () => void } | null = null;
  #pausedUntilMs = -Infinity;
  #nextPauseMs = FIRST_PAUSE_MS;
  #runningCheck: Promise<void> | null = null;
  #nextCheckAtMs = -Infinity;
  /** The URL for which the latest check was refused, or null if that check was not refused. */
  #refusedCheckUrl: string | null = null;

  constructor(clock: Clock, checkLogin: LoginCheck, proxyOrigin: string) {
    this.#clock = clock;
    this.#checkLogin = checkLogin;
    this.#proxyOrigin = proxyOrigin;
  }

  /** Describes the refused login for the operator, or is null unless requests are paused. */
  get problem(): string | null {
    const remainingSeconds = Math.ceil((this.#pausedUntilMs - this.#clock.getMonotonicMs()) / 1_000);
    if (remainingSeconds <= 0) return null;
    return (
      `the proxy ${this.#proxyOrigin} refused the login; check the user and the password in its URL. ` +
      `The next attempt is in ${remainingSeconds} s, so that the account is not locked`
    );
  }

  /**
   * Waits until a request may be sent. The caller must then call `recordResult`.
   *
   * @returns The reason why the request must not be sent, or null if it may be sent.
   */
  async waitForTurn(): Promise<string | null> {
    // After a pause that a check has caused, the check comes first. A request would only add a failed login.
    if (this.#refusedCheckUrl !== null) this.#startCheck(this.#refusedCheckUrl);
    while (this.#trial !== null) await this.#trial.ended;

    const { problem } = this;
    if (problem === null && !this.#isAccepted) this.#startTrial();
    return problem;
  }

  /**
   * Records what the result of a request shows about the login.
   *
   * @returns The explanation for the operator if the result proves that the proxy has refused the login, and otherwise
   *   null. The result of a check arrives later, and affects the following requests.
   */
  recordResult(result: ProxiedRequestResult): string | null {
    const outcome = getLoginOutcome(result);

    // A request that began before the pause says nothing new.
    const isPaused = this.problem !== null;
    if (outcome === 'accepted' && !isPaused) {
      this.#isAccepted = true;
      this.#nextPauseMs = FIRST_PAUSE_MS;
    }
    if (outcome === 'refused') this.#pause();
    if (outcome === 'doubtful') this.#startCheck(result.url);

    const isWaitingForCheck = this.#runningCheck !== null && !this.#isAccepted;
    if (!isWaitingForCheck) this.#trial?.end();

    return outcome === 'refused' ? this.problem : null;
  }

  /** Like `recordResult`, but waits for the check if the result needs one. That can take some seconds. */
  async recordResultAndCheck(result: ProxiedRequestResult): Promise<string | null> {
    const refusal = this.recordResult(result);
    if (getLoginOutcome(result) !== 'doubtful') return refusal;

    await this.#runningCheck;
    return this.problem;
  }

  #pause(): void {
    if (this.problem !== null) return;

    this.#isAccepted = false;
    this.#pausedUntilMs = this.#clock.getMonotonicMs() + this.#nextPauseMs;
    this.#nextPauseMs = Math.min(PAUSE_GROWTH_FACTOR * this.#nextPauseMs, MAX_PAUSE_MS);
  }

  /** Starts a check if one is due. The check holds back other requests only while the login is not accepted. */
  #startCheck(url: string): void {
    const isDue = this.problem === null && this.#clock.getMonotonicMs() >= this.#nextCheckAtMs;
    if (!isDue || this.#runningCheck !== null) return;

    if (!this.#isAccepted && this.#trial === null) this.#startTrial();
    this.#runningCheck = this.#checkLogin(url).then((outcome) => {
      this.#runningCheck = null;
      this.#refusedCheckUrl = outcome === 'refused' ? url : null;
      if (outcome === 'refused') this.#pause();
      if (outcome === 'not-refused') this.#nextCheckAtMs = this.#clock.getMonotonicMs() + CHECK_INTERVAL_MS;
      this.#trial?.end();
    });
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

/** A target can also respond with 401 or 407, but must not be able to pause the requests to all other targets. */
function getLoginOutcome(result: ProxiedRequestResult): 'accepted' | 'refused' | 'doubtful' | 'unknown' {
  const isTunnelled = result.url.startsWith('https:');

  if (result.kind === 'error') {
    if (result.code === LOGIN_REFUSED_CODE) return 'refused';
    if (result.code === TUNNEL_REFUSED_CODE) return 'accepted';
    return !isTunnelled && RESET_CODES.has(result.code) ? 'doubtful' : 'unknown';
  }

  // Every response inside a tunnel comes from the target. Only the request that opens the tunnel involves a login.
  if (isTunnelled) return result.isSocketReused ? 'unknown' : 'accepted';

  // A proxy must add a challenge to its own 407 (RFC 9110, section 11.7.1). The challenge applies to one hop only, so
  // proxies remove it from the responses that they forward.
  const isRefusal = result.status === HTTP_PROXY_AUTHENTICATION_REQUIRED && result.hasChallenge;
  if (isRefusal) return 'refused';

  // The 401 of a node has either no challenge or the scheme Bearer.
  const hasForeignChallenge =
    result.serverChallenge !== undefined && !/^bearer\b/i.test(result.serverChallenge);
  return result.status === HTTP_UNAUTHORIZED && hasForeignChallenge ? 'doubtful' : 'accepted';
}
