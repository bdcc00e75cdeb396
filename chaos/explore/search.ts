/**
 * Plays drawn schedules until one breaks a claim about data, or the time is over. It then leaves out as many faults as
 * it can, and counts how often the rest fails again. If that is rare, the search goes on for a better failure.
 * A crash or a missed recovery is examined last, because it would hide the worse failures.
 */
import { seeded } from '../core/util/seeded.ts';
import type { Verdict } from '../core/verdict.ts';
import type { CheckerCategories } from './checker-categories.ts';
import { describeFaults } from '../core/search/generator.ts';
import type { DrawnFault, FaultChoice, FaultGenerator } from '../core/search/generator.ts';
import { FailureReproducer, RELIABLE_SHARE, shareOf } from '../core/search/reproducer.ts';
import type { Failure as ReproducedFailure, Judged } from '../core/search/reproducer.ts';

/** What the search needs to know of one run. */
export interface Attempt extends Judged {
  readonly reasons: readonly string[];
  /** steps whose faults are proven */
  readonly proven: readonly DrawnFault[];
  /** steps that this cluster cannot play */
  readonly unsupported: readonly DrawnFault[];
  /** how many it has begun; 0: the system never reached its steady state */
  readonly rounds: number;
  readonly directory: string;
}

export interface SearchOptions {
  readonly choices: readonly FaultChoice[];
  readonly generator: FaultGenerator;
  readonly seed: number;
  /** no new schedule begins after this time; shrinking and repeats come on top */
  readonly budgetMs: number;
  readonly repeats: number;
  readonly categories: CheckerCategories;
  /** ms since the start */
  readonly now: () => number;
  /** Throws when the search is interrupted. */
  readonly attempt: (steps: readonly DrawnFault[], seed: number) => Promise<Attempt>;
  readonly progress: (line: string) => void;
}

export interface Failure extends ReproducedFailure<DrawnFault, Attempt> {
  readonly foundAtMs: number;
}

const DEFERRED_EXAMINED_MAX = 3;
const ERRORS_MAX = 3;

export class Search {
  /** of the drawn schedules */
  readonly attempts: Attempt[] = [];
  readonly #deferred: Failure[] = [];
  #best: Failure | null = null;
  readonly #options: SearchOptions;
  readonly #reproducer: FailureReproducer<DrawnFault, Attempt>;

  constructor(options: SearchOptions) {
    this.#options = options;
    this.#reproducer = new FailureReproducer({ ...options, describe: describeFaults });
  }

  /** The best one so far, also after an interruption. */
  get failure(): Failure | null {
    return this.#best ?? this.#deferred[0] ?? null;
  }

  /** As in a gate, at least half of the runs must pass. */
  get verdict(): Verdict {
    const attempts = this.attempts.filter(({ unsupported }) => unsupported.length === 0);
    const count = (wanted: Verdict): number => attempts.filter(({ verdict }) => verdict === wanted).length;
    const failedCheckers = attempts.flatMap(({ failed }) => failed);
    const isCertain = failedCheckers.some((checker) => !this.#options.categories.mayBeNoise(checker));
    if (isCertain || (this.failure?.repeated.failed ?? 0) > 0) return 'fail';
    if (count('error') > 0) return 'error';
    return count('fail') === 0 && 2 * count('pass') >= Math.max(1, attempts.length) ? 'pass' : 'inconclusive';
  }

  async run(): Promise<void> {
    const { generator, budgetMs, now, progress, categories } = this.#options;
    const random = seeded(this.#options.seed);
    const tried: DrawnFault[] = [];
    let { choices } = this.#options;
    while (choices.length > 0 && now() < budgetMs && !this.#isHopeless) {
      const drawn = generator.drawRounds(choices, tried, random);
      const seed = Math.floor(random() * 2 ** 32);
      const label = `run ${this.attempts.length + 1}`;
      progress(`${label}: ${describeFaults(drawn)}`);
      const attempt = await this.#options.attempt(drawn, seed);
      this.attempts.push(attempt);
      const proven = `${this.attempts.flatMap((one) => one.proven).length} faults proven so far`;
      progress([`${label}: ${attempt.verdict}`, proven, ...attempt.reasons.slice(0, 1)].join('; '));
      choices = choices.filter((choice) => !attempt.unsupported.some((step) => isOf(choice, step)));
      const steps = drawn.filter(({ round }) => round <= attempt.rounds);
      // What keeps a run from starting must not be drawn first for ever.
      tried.push(...(steps.length === 0 && attempt.unsupported.length === 0 ? drawn : steps));
      const [checker] = attempt.failed;
      if (checker === undefined || steps.length === 0) continue;
      const found = { checker, steps, seed, attempt, foundAtMs: now(), repeated: { failed: 0, of: 0 } };
      if (categories.mayHideWorse(checker)) this.#deferred.push(found);
      else if (await this.#examine(found)) return;
    }
    if (this.#best !== null) return;
    this.#deferred.sort((a, b) => categories.compare(a.checker, b.checker));
    for (const found of this.#deferred.slice(0, DEFERRED_EXAMINED_MAX))
      if (await this.#examine(found)) return;
  }

  get #isHopeless(): boolean {
    const [first] = this.attempts;
    const hasNotStarted = first?.rounds === 0 && first.unsupported.length === 0;
    return hasNotStarted || this.attempts.filter(({ verdict }) => verdict === 'error').length >= ERRORS_MAX;
  }

  /** @returns whether it repeats reliably */
  async #examine(found: Failure): Promise<boolean> {
    this.#best ??= found;
    const reproducer = this.#reproducer;
    // Most failures need one fault, and such runs are the shortest.
    const singles = found.steps.filter(({ moment }) => moment === 'calm');
    const mayBeNoise = this.#options.categories.mayBeNoise(found.checker);
    const isOnce = mayBeNoise && (await reproducer.failing(found, 'once more')) === null;
    const failure = isOnce
      ? { ...found, repeated: { failed: 0, of: 1 } }
      : await reproducer.repeat(await reproducer.shrink(found, { singles }));
    if (this.#best === found || shareOf(failure) > shareOf(this.#best)) this.#best = failure;
    return shareOf(failure) >= RELIABLE_SHARE;
  }
}

/** A second fault may name its node by its place, instead of the role of its choice. */
function isOf({ kind, who }: FaultChoice, step: DrawnFault): boolean {
  return step.kind === kind && (step.who === who || step.moment !== 'calm');
}
