/**
 * Plays each trial once, many in one run. The final checks of a run count for all its trials. If a claim breaks, the
 * trial during which it first did so is examined on a fresh project, and the later ones are played again.
 */
import { z } from 'zod';
import type { Verdict } from '../core/verdict.ts';
import type { CheckerCategories } from '../explore/checker-categories.ts';
import { FailureReproducer, RELIABLE_SHARE, shareOf } from '../core/search/reproducer.ts';
import type { Failure, Judged } from '../core/search/reproducer.ts';
import { Point } from './points.ts';
import { getTrialKey, Trial } from './trials.ts';
import type { SweepVariants } from './trials.ts';

/** What the sweep needs to know of one run. */
export interface Played extends Judged {
  /** one for each trial that it got to */
  readonly outcomes: readonly ('held' | 'not reached' | 'unsupported')[];
  /** the trial during which the first violation happened */
  readonly blamed: number;
  /** the claims about data were judged, if there are any */
  readonly isWhole: boolean;
  /** what is wrong, and its first counterexample */
  readonly reasons: readonly string[];
  /** equal for failures that look alike */
  readonly symptom: string;
  /** the first error that a node has logged, and never before the fault */
  readonly logged: string | null;
  readonly report: string;
}

type Broken = Failure<Trial, Played>;

const Outcome = z.enum(['held', 'broke', 'not reached', 'unsupported']);
export type Outcome = z.infer<typeof Outcome>;

const Count = z.strictObject({ failed: z.int(), of: z.int() });
const Finding = z.strictObject({
  checker: z.string(),
  /** the fewest trials that break it */
  steps: z.array(Trial).readonly(),
  seed: z.int(),
  repeated: Count,
  contrast: Count.extend({ says: z.string() }).nullable(),
  cause: z.string(),
  /** the keys of other trials that failed alike */
  alike: z.array(z.string()),
  reasons: z.array(z.string()).readonly(),
  logged: z.string().nullable(),
  report: z.string(),
  foundAtMs: z.number(),
});
export type Finding = z.infer<typeof Finding>;

/** sweep.json: all that a later sweep needs to go on. */
export const State = z.strictObject({
  version: z.literal(1),
  target: z.string(),
  seed: z.int(),
  /** of the longest call in the clean run */
  slowestMs: z.number(),
  points: z.array(Point).readonly(),
  /** by the key of a trial */
  outcomes: z.record(z.string(), Outcome),
  findings: z.array(Finding),
  /** what was left out, and what failed only once */
  notes: z.array(z.string()),
});
export type State = z.infer<typeof State>;

export interface SweepOptions {
  /** the trials of this shard */
  readonly isOwn: (trial: Trial) => boolean;
  readonly variants: SweepVariants;
  readonly categories: CheckerCategories;
  readonly repeats: number;
  readonly failFast: boolean;
  /** no further run of trials begins after this time; a failure is still examined */
  readonly budgetMs: number;
  /** ms since the start */
  readonly now: () => number;
  /** Throws when the sweep is interrupted. A project is never used again after a failure. */
  readonly play: (trials: readonly Trial[], seed: number) => Promise<Played>;
  /** The next run starts a new project. */
  readonly refresh: () => Promise<unknown>;
  /** Called whenever the state has changed. */
  readonly save: () => void;
  readonly progress: (line: string) => void;
}

/** Trials in one run. A failure wastes up to so many. */
const BATCH = { min: 4, max: 32 };
/** How often a trial is played in a row, if it does no harm once. Most pools have ten connections. */
const TIMES_MAX = 12;
/** If it then breaks a claim at once, that was chance. */
const TIMES_MIN = 3;
/** So many trials that fail like an unreliable finding are examined too. */
const RETRIES_MAX = 2;
const ERRORS_MAX = 3;

export class Sweep {
  /** why runs have ended without a verdict on the project */
  readonly errors: string[] = [];
  readonly trials: readonly Trial[];
  readonly #state: State;
  readonly #options: SweepOptions;
  readonly #reproducer: FailureReproducer<Trial, Played>;

  /** @param state is changed in place */
  constructor(state: State, options: SweepOptions) {
    this.#state = state;
    this.#options = options;
    this.#reproducer = new FailureReproducer({
      ...options,
      describe: (trials) => this.#describe(trials),
      attempt: (...given) => this.#playFresh(...given),
    });
    this.trials = options.variants.createTrials(state.points).filter(options.isOwn);
  }

  /** As in a gate, at least half of the trials must have proven something. */
  get verdict(): Verdict {
    if (this.#state.findings.length > 0) return 'fail';
    if (this.errors.length >= ERRORS_MAX) return 'error';
    const held = this.trials.filter((trial) => this.#state.outcomes[getTrialKey(trial)] === 'held').length;
    return this.left.length === 0 && 2 * held >= Math.max(1, this.trials.length) ? 'pass' : 'inconclusive';
  }

  async run(): Promise<void> {
    const { play, save, now, budgetMs, failFast, progress } = this.#options;
    const { outcomes, findings, seed } = this.#state;
    const inherited = findings.length;
    const pace = { ms: 0, trials: 0 };
    for (
      let size = BATCH.max / 2;
      this.left.length > 0 && now() < budgetMs && this.errors.length < ERRORS_MAX;
    ) {
      if (failFast && findings.length > inherited) return;
      const batch = this.left.slice(0, size);
      const startedAt = now();
      const played = await play(batch, seed);
      pace.ms += now() - startedAt;
      pace.trials += played.outcomes.length;
      const hasFailed = played.failed.length > 0 && played.outcomes.length > 0;
      if (!hasFailed && (played.outcomes.length === 0 || !played.isWhole)) {
        this.errors.push(played.reasons[0] ?? played.verdict);
        continue;
      }
      const settled = hasFailed
        ? played.outcomes.slice(0, played.isWhole ? played.blamed : 0)
        : played.outcomes;
      for (const [i, outcome] of settled.entries()) outcomes[getTrialKey(batch[i] as Trial)] = outcome;
      save();
      if (hasFailed) await this.#examine(batch.slice(0, played.outcomes.length), played);
      save();
      size = hasFailed ? Math.max(BATCH.min, played.blamed) : Math.min(BATCH.max, 2 * size);
      const [left, { length }] = [this.left.length, this.trials];
      const seconds = Math.round((pace.ms * left) / pace.trials / 1_000);
      progress(`${length - left} of ${length} trials, ${findings.length} findings; about ${seconds} s left`);
    }
  }

  /** the trials without an outcome */
  get left(): readonly Trial[] {
    return this.trials.filter((trial) => !Object.hasOwn(this.#state.outcomes, getTrialKey(trial)));
  }

  async #examine(batch: readonly Trial[], played: Played): Promise<void> {
    const { outcomes, findings, notes } = this.#state;
    const suspect = batch[played.blamed] as Trial;
    const [checker = ''] = played.failed;
    const known = findings.find(({ cause }) => cause === causeOf(suspect, played));
    if (known !== undefined && (shareOf(known) >= RELIABLE_SHARE || known.alike.length >= RETRIES_MAX)) {
      known.alike.push(getTrialKey(suspect));
      return void (outcomes[getTrialKey(suspect)] = 'broke');
    }
    const foundAtMs = this.#options.now();
    this.#options.progress(`${checker} broke: ${this.#describe([suspect])}`);
    // Each finding has its own seed, which names its files.
    const seed = (this.#state.seed + findings.length) % 2 ** 32;
    const found = { checker, steps: batch, seed, attempt: played, repeated: { failed: 0, of: 1 } };
    const confirmed = await this.#confirm(found, suspect);
    const mayBeNoise = this.#options.categories.mayBeNoise(checker);
    const isNoise = confirmed === null && known === undefined && mayBeNoise;
    if (isNoise || (confirmed?.checker ?? checker) !== checker)
      notes.push(
        `${checker} broke at ${this.#describe([suspect])}, but not on a fresh project; see ${played.report}`,
      );
    if (isNoise) return void (outcomes[getTrialKey(suspect)] = 'held');
    const { attempt, ...failure } = confirmed ?? { ...found, steps: batch.slice(0, played.blamed + 1) };
    const { reasons, logged, report } = attempt;
    for (const trial of confirmed?.steps ?? [suspect]) outcomes[getTrialKey(trial)] = 'broke';
    const cause = causeOf(suspect, attempt);
    const finding = { ...failure, cause, reasons, logged, report, foundAtMs, contrast: null, alike: [] };
    const kept = this.#keep(finding, suspect);
    if (kept !== null && confirmed !== null) kept.contrast = await this.#contrast(confirmed);
  }

  /** Of two findings with one cause, the more reliable one stands for both. @returns null if that is the earlier one */
  #keep(finding: Finding, suspect: Trial): Finding | null {
    const { findings } = this.#state;
    const earlier = findings.find(({ cause }) => cause === finding.cause);
    if (earlier === undefined) {
      findings.push(finding);
      return finding;
    }
    if (shareOf(finding) <= shareOf(earlier)) {
      earlier.alike.push(getTrialKey(suspect));
      return null;
    }
    const alike = [...earlier.alike, getTrialKey(earlier.steps.at(-1) as Trial)];
    return Object.assign(earlier, finding, { seed: earlier.seed, alike });
  }

  /** @returns the first candidate that always fails, or else the most reliable one; null: none has failed again */
  async #confirm(found: Broken, suspect: Trial): Promise<Broken | null> {
    let best: Broken | null = null;
    for await (const candidate of this.#candidates(found, suspect)) {
      const repeated = await this.#reproducer.repeat(candidate);
      if (best === null || shareOf(repeated) > shareOf(best)) best = repeated;
      if (shareOf(best) === 1) break;
    }
    return best;
  }

  /** The suspect alone, and several times in a row. If that does no harm, the fewest trials of its run that do. */
  async *#candidates(found: Broken, suspect: Trial): AsyncGenerator<Broken> {
    const alone = await this.#failing(found, [suspect]);
    if (alone !== null) yield alone;
    const failsInARow = yield* this.#inARow(found, suspect);
    if (alone !== null || failsInARow || found.steps.length === 1) return;
    const whole = await this.#failing(found, found.steps);
    if (whole === null) return;
    const fewest = await this.#reproducer.shrink(whole);
    yield fewest;
    if (fewest.steps.length === 1) yield* this.#inARow(found, fewest.steps[0] as Trial);
  }

  /** For damage that builds up, or comes by chance. @returns whether there is any */
  async *#inARow(found: Broken, trial: Trial): AsyncGenerator<Broken, boolean> {
    const times = (length: number): readonly Trial[] => Array.from({ length }, () => trial);
    const many = await this.#failing(found, times(TIMES_MAX));
    if (many === null) return false;
    const needed = Math.max(TIMES_MIN, many.attempt.blamed + 1);
    if (needed < TIMES_MAX) yield { ...many, steps: times(needed) };
    yield many;
    return true;
  }

  /** @returns null unless a claim breaks, which need not be the one that did at first */
  async #failing(found: Broken, steps: readonly Trial[]): Promise<Broken | null> {
    const attempt = await this.#reproducer.play({ ...found, steps }, 'on a fresh project');
    const [checker] = attempt.failed;
    return checker === undefined ? null : { ...found, checker, attempt, steps };
  }

  async #playFresh(trials: readonly Trial[], seed: number): Promise<Played> {
    await this.#options.refresh();
    return this.#options.play(trials, seed);
  }

  /** @returns null unless the most similar fault always holds. So these runs can share a project */
  async #contrast({ steps, seed }: Broken): Promise<Finding['contrast']> {
    const { play, repeats, progress, variants } = this.#options;
    const others = steps.flatMap((trial) => variants.findContrast(trial) ?? []);
    const [first] = others;
    if (first === undefined || new Set(steps.map(getTrialKey)).size > 1) return null;
    for (let run = 1; run <= repeats; run += 1) {
      const { failed, outcomes } = await play(others, seed);
      const holds = failed.length === 0 && outcomes.includes('held');
      progress(
        `for contrast, ${run} of ${repeats}: ${this.#describe(others)}: ${holds ? 'holds' : 'does not hold'}`,
      );
      if (!holds) return null;
    }
    return { failed: 0, of: repeats, says: variants.get(first).description };
  }

  #describe(trials: readonly Trial[]): string {
    return this.#options.variants.describeTrials(trials);
  }
}

function causeOf({ point }: Trial, { symptom }: Played): string {
  return `${point.victim} ${symptom}`;
}
