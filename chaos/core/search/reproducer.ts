/** What `explore`, `sweep` and `shrink` do with a failure: run it again, shrink it, and count its repeats. */
import { ddmin } from '../util/ddmin.ts';
import type { Verdict } from '../verdict.ts';

export interface Judged {
  readonly verdict: Verdict;
  /** the checkers that failed, those of data first */
  readonly failed: readonly string[];
}

export interface Failure<Step, Attempt> {
  readonly checker: string;
  readonly steps: readonly Step[];
  readonly seed: number;
  /** the last run of these steps that failed */
  readonly attempt: Attempt;
  /** in runs after the shrinking */
  readonly repeated: { readonly failed: number; readonly of: number };
}

export interface ReproducerOptions<Step, Attempt> {
  readonly repeats: number;
  /** Throws when it is interrupted. */
  readonly attempt: (steps: readonly Step[], seed: number) => Promise<Attempt>;
  readonly describe: (steps: readonly Step[]) => string;
  readonly progress: (line: string) => void;
}

export interface ShrinkOptions<Step> {
  /** Steps that are tried alone first, because most failures need only one fault. */
  readonly singles?: readonly Step[];
  /**
   * Returns a shorter version of a step, or null if the step is short enough. Default: steps keep their lengths,
   * because the shortest fault that fails would fail only now and then.
   */
  readonly shorten?: (step: Step) => Step | null;
  /** Default: no limit. */
  readonly runsMax?: number;
}

export const RELIABLE_SHARE = 0.8;
/** Characters of the steps in a line of progress. */
const SHOWN_MAX = 300;

export class FailureReproducer<Step, Attempt extends Judged> {
  readonly #options: ReproducerOptions<Step, Attempt>;

  constructor(options: ReproducerOptions<Step, Attempt>) {
    this.#options = options;
  }

  /** Returns the failure with the fewest steps with which its checker still fails. */
  async shrink<F extends Failure<Step, Attempt>>(found: F, options: ShrinkOptions<Step> = {}): Promise<F> {
    const { singles = [], shorten = () => null, runsMax = Infinity } = options;
    let best = found;
    let runs = 0;
    const tried = new Set([JSON.stringify([]), JSON.stringify(found.steps)]);
    const keepIfFailing = async (steps: readonly Step[]): Promise<boolean> => {
      const key = JSON.stringify(steps);
      if (tried.has(key) || runs >= runsMax) return false;
      tried.add(key);
      runs += 1;

      const attempt = await this.failing({ ...best, steps }, 'shrinking');
      if (attempt !== null) best = { ...best, steps, attempt };
      return attempt !== null;
    };

    for (const step of singles) if (await keepIfFailing([step])) return best;

    const dropSteps = async (): Promise<void> => {
      const candidates = ddmin(() => best.steps);
      let candidate = candidates.next();
      while (candidate.done !== true) candidate = candidates.next(await keepIfFailing(candidate.value));
    };
    const shortenSteps = async (): Promise<boolean> => {
      const before = best;
      for (const [index, step] of before.steps.entries()) {
        let shorter = shorten(step);
        while (shorter !== null && (await keepIfFailing(best.steps.with(index, shorter))))
          shorter = shorten(shorter);
      }
      return best !== before;
    };

    // A step may become needless once another step is shorter.
    do await dropSteps();
    while (await shortenSteps());
    return best;
  }

  /** Stops early when the failure can no longer count as reliable. */
  async repeat<F extends Failure<Step, Attempt>>(failure: F): Promise<F> {
    const { repeats } = this.#options;
    let [attempt, failed, of] = [failure.attempt, 0, 0];
    for (; of < repeats && (repeats - of + failed) / repeats >= RELIABLE_SHARE; of += 1) {
      const again = await this.failing(failure, `repeat ${of + 1} of ${repeats}`);
      if (again !== null) [attempt, failed] = [again, failed + 1];
    }
    return { ...failure, attempt, repeated: { failed, of } };
  }

  /** @returns null unless the same checker fails */
  async failing(failure: Failure<Step, Attempt>, phase: string): Promise<Attempt | null> {
    const attempt = await this.play(failure, phase);
    return attempt.failed.includes(failure.checker) ? attempt : null;
  }

  /** Plays the steps once, and says what breaks. */
  async play({ steps, seed }: Failure<Step, Attempt>, phase: string): Promise<Attempt> {
    const { describe, progress } = this.#options;
    const attempt = await this.#options.attempt(steps, seed);
    const { failed, verdict } = attempt;
    const outcome = failed.length > 0 ? `breaks ${failed.join(', ')}` : `no (${verdict})`;
    progress(`${phase}: ${describe(steps).slice(0, SHOWN_MAX)}: ${outcome}`);
    return attempt;
  }
}

export function shareOf({ repeated: { failed, of } }: Pick<Failure<unknown, unknown>, 'repeated'>): number {
  return of === 0 ? 0 : failed / of;
}
