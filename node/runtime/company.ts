/**
 * How many writes are worth waiting for, so that they are stepped and committed together. A group of one costs as much
 * as a group of sixteen: a signature, a flush, and on every other member a verification and a flush (ADR 44).
 *
 * Clients that wait for an answer send their next write soon after it. So the node expects as many writes as were in
 * flight at the end of the last commit. With only a few writers, no write waits.
 */
export interface CompanyOptions {
  /** With fewer writers than this, no write waits. Default 4: a guess. */
  readonly writersMin: number;
  /**
   * This many writes never wait for more. Default 16: a larger group saves little, and leaves the node idle (ADR 10).
   */
  readonly writesMax: number;
  /** Longest wait, in ms. Default 5: a commit takes about as long where five nodes share a disk. */
  readonly waitMsMax: number;
}

export const COMPANY_DEFAULTS: CompanyOptions = { writersMin: 4, writesMax: 16, waitMsMax: 5 };

export class Company {
  readonly #options: CompanyOptions;
  #expected = 1;

  constructor(options: CompanyOptions) {
    this.#options = options;
  }

  /** ms */
  get waitMsMax(): number {
    return this.#options.waitMsMax;
  }

  /** Whether this many writes need not wait for more. */
  suffices(writes: number): boolean {
    return writes >= this.#expected;
  }

  /** A commit ended. @param underWay the writes in it, plus those that arrived meanwhile */
  expect(underWay: number): void {
    const { writersMin, writesMax } = this.#options;
    this.#expected = underWay < writersMin ? 1 : Math.min(underWay, writesMax);
  }

  /** The expected writes did not arrive in time, so the next writes do not wait. */
  giveUp(): void {
    this.#expected = 1;
  }
}
