/** The tries of one call: what the next one demands of its node, where it goes, and when the call gives up. */
import { LatticeError, UnknownOutcomeError } from './errors.ts';
import { PROBLEM, type Failed } from './failures.ts';

export interface RetriesOptions {
  /** `put`: a write that does not depend on what its keys hold */
  readonly kind: 'read' | 'watch' | 'put' | 'delete' | 'conditional';
  readonly endpointCount: number;
  /** the value of `Aethel-Session` */
  readonly session: string;
  /** whether the node must reach another member; `preferred`: only until the search for such a node has failed */
  readonly contact: 'required' | 'preferred' | 'optional';
}

/** Tries at a node that may have done a write. It can tell from the Idempotency-Key; another node cannot. */
const TRIES_AT_ONE = 3;
/** A search has at least so many tries, because one endpoint may be a load balancer. A guess. */
const SEARCH_TRIES_MIN = 5;

export class Retries {
  readonly #options: RetriesOptions;
  /** the last failure at each endpoint */
  readonly #failures = new Map<number, Failed>();
  /** the types of all problems so far */
  readonly #problems = new Map<string, LatticeError>();
  #session: string;
  #contact: RetriesOptions['contact'];
  /** why the write may have been done */
  #doubt: LatticeError | null = null;
  #triesHere = 0;
  /** endpoints left since the demands last changed */
  #moves = 0;

  constructor(options: RetriesOptions) {
    this.#options = options;
    this.#session = options.session;
    this.#contact = options.contact;
  }

  get headers(): Readonly<Record<string, string>> {
    return {
      'Aethel-Session': this.#session,
      ...(this.#contact !== 'optional' && { 'Aethel-Require': 'contact' }),
    };
  }

  /** Whether the call looks for a better node than one that has answered. That needs no pauses. */
  get isSearching(): boolean {
    return this.hasMet('cut-off') && this.#contact === 'preferred';
  }

  hasAsked(at: number): boolean {
    return this.#failures.has(at);
  }

  hasMet(problem: 'cut-off' | 'behind-session' | 'too-late'): boolean {
    return this.#problems.has(PROBLEM + problem);
  }

  /**
   * @param at the number of the endpoint
   * @param isHurried the time left is too short to go on with a search
   * @returns where the next try goes; `nowhere`: the call ends with `error`
   */
  next(at: number, failed: Failed, isHurried: boolean): number | 'nowhere' {
    const { kind, endpointCount } = this.#options;
    const { failure, error, isSilent = false } = failed;
    const needsMoreTime = error.type === `${PROBLEM}too-late` && !this.hasMet('too-late');
    this.#failures.set(at, failed);
    this.#problems.set(error.type, error);
    if (failure === 'unknown' && kind !== 'read' && kind !== 'watch') this.#doubt = error;
    const unusable = [...this.#failures.values()].filter((one) => one.failure === 'unusable');
    if (failure === 'refused' || unusable.length === endpointCount) return 'nowhere';
    if (needsMoreTime) return at;

    if (this.#doubt !== null && kind === 'conditional') {
      if ((this.#moves += 1) >= SEARCH_TRIES_MIN && this.isSearching) this.#contact = 'optional';
      return at;
    }
    this.#triesHere += 1;
    if (failure === 'unknown' && this.#doubt !== null && !isSilent && this.#triesHere < TRIES_AT_ONE)
      return at;
    this.#triesHere = 0;
    this.#moves += 1;
    const following = (at + 1) % endpointCount;
    // Another round would wait for the silent endpoints again.
    const hasSilent = [...this.#failures.values()].some((one) => one.isSilent === true);
    const isSearched = this.#moves >= Math.max(endpointCount, hasSilent ? 0 : SEARCH_TRIES_MIN);
    return isSearched || (isHurried && isSilent && this.isSearching)
      ? this.#lowerDemands(following)
      : following;
  }

  /** No node meets the demands. */
  #lowerDemands(following: number): number | 'nowhere' {
    const { kind } = this.#options;
    const isBehind = this.hasMet('behind-session') && this.#session !== 'new';
    if (isBehind && kind === 'put') {
      // If the earlier write turns up, the two are shown as a conflict.
      this.#session = 'new';
      return this.#searchAgainAt('behind-session') ?? following;
    }
    if (this.isSearching) {
      this.#contact = 'optional';
      return this.#searchAgainAt('cut-off') ?? following;
    }
    return isBehind || kind === 'watch' ? 'nowhere' : following;
  }

  #searchAgainAt(problem: string): number | undefined {
    this.#moves = 0;
    return [...this.#failures].find(([, { error }]) => error.type === PROBLEM + problem)?.[0];
  }

  /** The error of the call. It is a node's answer if there is one, and its message has the cause at each endpoint. */
  error(last: Failed): LatticeError {
    const isRefused = last.failure === 'refused';
    if (isRefused && (this.#doubt === null || last.error.problem['accepted'] === true)) return last.error;
    const errors = [last, ...this.#failures.values()].map(({ error }) => error);
    const behind =
      isRefused || this.#session === 'new' ? undefined : this.#problems.get(`${PROBLEM}behind-session`);
    const main = behind ?? errors.find(({ type }) => type !== '') ?? last.error;
    const causes = [...new Set([this.#doubt ?? main, main, ...errors].map(({ message }) => message))].join(
      '; ',
    );
    if (this.#doubt === null)
      return new LatticeError(causes, main.status, main.problem, { cause: main.cause });
    // The lost try may be the reason for a 412, so that status must not reach a caller's retry loop.
    return new UnknownOutcomeError(
      `Nobody knows whether the write was done: ${causes}`,
      0,
      {},
      { cause: main },
    );
  }
}
