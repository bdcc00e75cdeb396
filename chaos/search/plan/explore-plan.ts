/**
 * Decides what `explore` runs next. Each run has a few rounds of randomly generated faults, and each round is a trial.
 * The search ends with the first bug that repeats reliably. Less serious failures, such as a crash or a slow recovery,
 * are examined only when the time is up, because stopping at one of them would hide the more serious ones.
 */
import { z } from 'zod';
import { describeFaults, FAULT_MOMENTS } from '../../core/random/generator.ts';
import type { FaultChoice, FaultGenerator, GeneratedFault } from '../../core/random/generator.ts';
import { createSeededRandom } from '../../core/util/random.ts';
import type { Verdict } from '../../core/verdict.ts';
import type { CheckerCategories } from '../checker-categories.ts';
import { Baseline } from '../confirm/baseline.ts';
import { isReliable } from '../confirm/examination.ts';
import type { Finding } from '../confirm/findings.ts';
import { SearchRecord } from '../record.ts';
import { SearchLoop } from '../run/loop.ts';
import type { SearchPlan, Work } from '../run/loop.ts';
import type { TrialRunRequest, TrialRunResult } from '../run/trial-run.ts';
import type { FailureEvidence } from '../state.ts';
import { listDistinctTrials } from '../trial-lists.ts';
import type { Trial, TrialStep } from '../trial.ts';

/** What one run of generated faults has shown. */
export interface ExploredRun {
  readonly verdict: Verdict;
  /** Why the run did not pass. */
  readonly reasons: readonly string[];
  /** One symptom for each checker that failed, the most serious first. */
  readonly symptoms: readonly FailureEvidence[];
  /** Whether the run has ended early, or a check could not decide. */
  readonly isUndecided: boolean;
  /** The faults that provably took effect. */
  readonly provenFaults: readonly GeneratedFault[];
  /** The faults that this cluster cannot inject. */
  readonly unsupportedFaults: readonly GeneratedFault[];
  /** How many rounds the run has begun. The count is 0 if the system never became healthy. */
  readonly startedRoundCount: number;
  readonly directory: string;
}

export interface ExplorePlanOptions {
  /** The combinations of a variant and its victims that the search may try. */
  readonly choices: readonly FaultChoice[];
  readonly generator: FaultGenerator;
  readonly seed: number;
  /** After this time, the search generates no new faults. Examining a failure may take longer. */
  readonly budgetMs: number;
  /** How often a failure is run again to measure how reliably it repeats. */
  readonly repeats: number;
  readonly categories: CheckerCategories;
  readonly getElapsedMs: () => number;
  /** Runs the faults once. Throws if the search is interrupted. */
  readonly runFaults: (faults: readonly GeneratedFault[], seed: number) => Promise<ExploredRun>;
  readonly reportProgress: (line: string) => void;
}

/** The search gives up after this many runs have ended with an error of the lab. */
const MAX_LAB_ERRORS = 3;

/** The fields of a generated fault that a step keeps in the `aim` of its point. */
const FaultOptions = z.object({
  moment: z.enum(FAULT_MOMENTS),
  holdMs: z.number(),
  port: z.string().exactOptional(),
});

const describeRounds = (trials: readonly Trial[]): string =>
  `the lab injects ${describeFaults(toFaults(trials))}`;
export const EXPLORE_CATALOGUE = {
  describeTrials: describeRounds,
  summarizeTrials: describeRounds,
  findControlTrial: () => null,
};

export class ExplorePlan implements SearchPlan {
  readonly stopsAtFinding = true;
  readonly loop: SearchLoop;
  /** The runs with newly generated faults. Those that examine a failure are not included. */
  readonly runs: ExploredRun[] = [];
  readonly #options: ExplorePlanOptions;
  readonly #random: () => number;
  readonly #triedFaults: GeneratedFault[] = [];

  constructor(options: ExplorePlanOptions) {
    const { categories, repeats } = options;
    this.#options = options;
    this.#random = createSeededRandom(options.seed);

    const fixedRules = { jobs: 1, activeJobs: 1, canRepeat: () => false, recordedPace: null };
    this.loop = new SearchLoop(
      new SearchRecord(),
      { ...fixedRules, catalogue: EXPLORE_CATALOGUE, baseline: new Baseline(), categories, repeats },
      // With one job, no other run is in progress when the loop stops.
      { ...options, runTrials: (request) => this.#runTrials(request), cancelRuns: () => undefined },
    );
  }

  /** Whether at least half of the runs have passed. Runs with unsupported faults do not count. */
  get haveEnoughRunsPassed(): boolean {
    const runs = this.runs.filter(({ unsupportedFaults }) => unsupportedFaults.length === 0);
    const passCount = runs.filter(({ verdict }) => verdict === 'pass').length;
    return passCount > 0 && passCount >= runs.length / 2;
  }

  takeNext(): Work | null {
    const { generator, budgetMs, getElapsedMs } = this.#options;
    const unsupportedFaults = this.runs.flatMap((run) => run.unsupportedFaults);
    const choices = this.#options.choices.filter(
      (choice) => !unsupportedFaults.some((fault) => mayComeFromChoice(fault, choice)),
    );
    if (choices.length === 0 || getElapsedMs() >= budgetMs || this.#shouldGiveUp()) return null;

    const trials = toTrials(generator.generateRounds(choices, this.#triedFaults, this.#random));
    return {
      purpose: 'search',
      trials,
      seed: Math.floor(this.#random() * 2 ** 32),
      project: 'empty',
      isLong: false,
    };
  }

  needsEmptyProject(): boolean {
    return true;
  }

  isFinal({ cause }: Finding): boolean {
    return cause !== null && isReliable(cause);
  }

  isDeferred({ evidence }: Finding): boolean {
    return this.#options.categories.mayHideMoreSeriousFailure(evidence.checker);
  }

  /** Further runs are pointless if the system did not even start in the first run, or if the lab keeps failing. */
  #shouldGiveUp(): boolean {
    const [firstRun] = this.runs;
    const labErrorCount = this.runs.filter(({ verdict }) => verdict === 'error').length;
    return (firstRun !== undefined && hasFailedToStart(firstRun)) || labErrorCount >= MAX_LAB_ERRORS;
  }

  async #runTrials({ trials, seed, isConfirmation = false }: TrialRunRequest): Promise<TrialRunResult> {
    const { runFaults, reportProgress } = this.#options;
    const faults = toFaults(trials);
    if (isConfirmation) return toRunResult(trials, await runFaults(faults, seed));

    const label = `run ${this.runs.length + 1}`;
    reportProgress(`${label}: ${describeFaults(faults)}`);
    const run = await runFaults(faults, seed);
    this.runs.push(run);
    // If a run could not start, all its faults count as tried. Otherwise, the generator would pick them forever.
    this.#triedFaults.push(
      ...faults.filter(({ round }) => round <= run.startedRoundCount || hasFailedToStart(run)),
    );

    const provenCount = this.runs.flatMap(({ provenFaults }) => provenFaults).length;
    reportProgress(`${label}: ${run.verdict}; ${provenCount} faults verified so far`);
    return toRunResult(trials, run);
  }
}

/** Converts trials back to the faults of successive rounds. */
export function toFaults(trials: readonly Trial[]): readonly GeneratedFault[] {
  return trials.flatMap(({ steps }, index) =>
    steps.map(({ variant, point, start }) => ({
      kind: variant,
      who: point.victim,
      round: index + 1,
      at: start?.on === 'time' ? start.atMs : 0,
      ...FaultOptions.parse(point.aim),
    })),
  );
}

function toTrials(faults: readonly GeneratedFault[]): readonly Trial[] {
  const toStep = ({ kind, who, at, round: _round, ...aim }: GeneratedFault): TrialStep => ({
    variant: kind,
    point: { kind: 'service', name: [who, at, aim.holdMs, aim.port].join(' '), victim: who, aim, traits: [] },
    start: { on: 'time', atMs: at },
  });
  return Array.from(Map.groupBy(faults, ({ round }) => round).values(), (ownFaults) => ({
    steps: ownFaults.map(toStep),
  }));
}

function toRunResult(trials: readonly Trial[], run: ExploredRun): TrialRunResult {
  const [evidence, ...otherEvidence] = run.symptoms;
  const history = trials.slice(0, run.startedRoundCount);
  const noResult = { trialResults: [], failure: null, problem: null, hadEmptyProject: true };

  if (evidence !== undefined && history.length > 0) {
    const suspects = listDistinctTrials(history.toReversed());
    return { ...noResult, failure: { evidence, otherEvidence, suspects, history } };
  }

  if (evidence !== undefined || run.isUndecided) {
    const problem = run.reasons[0] ?? run.verdict;
    const strayFailure = evidence === undefined ? undefined : { checker: evidence.checker, text: problem };
    return { ...noResult, problem, strayFailure };
  }

  const trialResults = trials.map((_, index) => {
    const hadEffect = run.provenFaults.some(({ round }) => round === index + 1);
    return { outcome: { status: hadEffect ? 'passed' : 'not reached' }, callErrors: [] } as const;
  });
  return { ...noResult, trialResults };
}

function hasFailedToStart({ startedRoundCount, unsupportedFaults }: ExploredRun): boolean {
  return startedRoundCount === 0 && unsupportedFaults.length === 0;
}

/**
 * Returns whether the generator may have created the fault from this choice. For the second fault of a round, only the
 * kind is compared, because the generator may have changed `who`, for example from `leader` to `first`.
 */
function mayComeFromChoice(fault: GeneratedFault, choice: FaultChoice): boolean {
  const isSecondFault = fault.moment !== 'calm';
  return fault.kind === choice.kind && (fault.who === choice.who || isSecondFault);
}
