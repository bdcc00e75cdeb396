/** Tells `explore` and `sweep` how serious a failure is. Results name a checker, but not its category. */
import type { Checker, CheckerCategory } from '../core/checker.ts';

interface Policy {
  /** Failures with a lower rank are examined first. */
  readonly rank: number;
  /** Whether a failure counts only if it can be reproduced. */
  readonly mayBeNoise: boolean;
}

const POLICIES: Readonly<Record<CheckerCategory, Policy>> = {
  safety: { rank: 0, mayBeNoise: false },
  calls: { rank: 0, mayBeNoise: true },
  crash: { rank: 1, mayBeNoise: false },
  timing: { rank: 2, mayBeNoise: true },
};

export class CheckerCategories {
  readonly #policies: ReadonlyMap<string, Policy>;

  constructor(checkers: readonly Pick<Checker, 'name' | 'category'>[]) {
    this.#policies = new Map(checkers.map(({ name, category = 'safety' }) => [name, POLICIES[category]]));
  }

  /** Whether a failure of this checker may hide the failure of a checker of the first rank. */
  mayHideWorse(checker: string): boolean {
    const hasFirstRank = [...this.#policies.values()].some(({ rank }) => rank === 0);
    return hasFirstRank && this.#getPolicy(checker).rank > 0;
  }

  /** Whether a busy machine can make this checker fail. */
  mayBeNoise(checker: string): boolean {
    return this.#getPolicy(checker).mayBeNoise;
  }

  /** Compares the names of two checkers for `sort`, which then puts the more serious failure first. */
  readonly compare = (one: string, other: string): number =>
    this.#getPolicy(one).rank - this.#getPolicy(other).rank;

  /** An unknown checker counts as `safety`, so that its failure is never dismissed as noise. */
  #getPolicy(checker: string): Policy {
    return this.#policies.get(checker) ?? POLICIES.safety;
  }
}
