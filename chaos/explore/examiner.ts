/** What `explore` and `sweep` do with a failure: play it again, shrink it, and count its repeats. */
import { ddmin } from '../core/util/ddmin.ts';
import type { Verdict } from '../core/verdict.ts';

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

export interface ExaminerOptions<Step, Attempt> {
  readonly repeats: number;
  /** Throws when it is interrupted. */
  readonly attempt: (steps: readonly Step[], seed: number) => Promise<Attempt>;
  readonly inWords: (steps: readonly Step[]) => string;
  readonly progress: (line: string) => void;
}

export const RELIABLE_SHARE = 0.8;
/** Characters of the steps in a line of progress. */
const SHOWN_MAX = 300;

export class Examiner<Step, Attempt extends Judged> {
  readonly #options: ExaminerOptions<Step, Attempt>;

  constructor(options: ExaminerOptions<Step, Attempt>) {
    this.#options = options;
  }

  /** Faults keep their lengths: the shortest one that fails would fail only now and then. @param singles tried first */
  async shrink<F extends Failure<Step, Attempt>>(found: F, singles: readonly Step[] = []): Promise<F> {
    const { inWords } = this.#options;
    let best = found;
    const played = new Set([inWords([]), inWords(found.steps)]);
    const accept = async (steps: readonly Step[]): Promise<boolean> => {
      if (played.has(inWords(steps))) return false;
      played.add(inWords(steps));
      const attempt = await this.failing({ ...best, steps }, 'shrinking');
      if (attempt !== null) best = { ...best, steps, attempt };
      return attempt !== null;
    };
    for (const step of singles) if (await accept([step])) return best;
    const candidates = ddmin(() => best.steps);
    for (let next = candidates.next(); next.done !== true;) next = candidates.next(await accept(next.value));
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
    const { inWords, progress } = this.#options;
    const attempt = await this.#options.attempt(steps, seed);
    const { failed, verdict } = attempt;
    const outcome = failed.length > 0 ? `breaks ${failed.join(', ')}` : `no (${verdict})`;
    progress(`${phase}: ${inWords(steps).slice(0, SHOWN_MAX)}: ${outcome}`);
    return attempt;
  }
}

export function shareOf({ repeated: { failed, of } }: Pick<Failure<unknown, unknown>, 'repeated'>): number {
  return of === 0 ? 0 : failed / of;
}
