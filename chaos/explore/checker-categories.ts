/** Tells `explore` and `sweep` how serious a failure is. Results name a checker, but not its category. */
import type { Checker, CheckerCategory } from '../core/checker.ts';

const MOST_SERIOUS_FIRST: readonly CheckerCategory[] = ['safety', 'crash', 'timing'];

export class CheckerCategories {
  readonly #byName: ReadonlyMap<string, CheckerCategory>;

  constructor(checkers: readonly Pick<Checker, 'name' | 'category'>[]) {
    this.#byName = new Map(checkers.map(({ name, category = 'safety' }) => [name, category]));
  }

  get hasSafetyChecker(): boolean {
    return [...this.#byName.values()].includes('safety');
  }

  /** An unknown checker counts as `safety`, so that its failure is never dismissed as noise. */
  get(checker: string): CheckerCategory {
    return this.#byName.get(checker) ?? 'safety';
  }

  /** Compares the names of two checkers for `sort`, which then puts the more serious failure first. */
  readonly compare = (one: string, other: string): number =>
    MOST_SERIOUS_FIRST.indexOf(this.get(one)) - MOST_SERIOUS_FIRST.indexOf(this.get(other));
}
