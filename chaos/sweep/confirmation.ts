/**
 * Confirms a failure that a sweep (see ./command.ts) has observed, by reproducing it on newly started projects. The
 * candidates are tried in this order, until one of them fails reliably:
 *
 * 1. The most likely suspect alone.
 * 2. Each other suspect alone.
 * 3. One suspect several times in a row, which reveals damage that accumulates or that occurs by chance.
 * 4. The trials that the project had gone through, shrunk to the fewest that still fail.
 *
 * A failure is dismissed only if every candidate has really run, and has passed all checks.
 */
import {
  computeFailureRate,
  FailureReproducer,
  MIN_RELIABLE_FAILURE_RATE,
} from '../core/search/reproducer.ts';
import { waitForAll } from '../core/util/promises.ts';
import type { Reproduction, SweepFinding } from './state.ts';
import type { ProjectChoice, RunFailure, TrialExecutor, TrialRunResult } from './trial-run.ts';
import { getTrialKey } from './trials.ts';
import type { SweepVariants, Trial } from './trials.ts';

export interface ConfirmationOptions {
  readonly variants: SweepVariants;
  readonly runTrials: TrialExecutor;
  /** How often failing steps are run to measure how reliably they fail. */
  readonly repeats: number;
  /** Returns whether a trial's point is reached only on a project with empty volumes. */
  readonly needsEmptyProject: (trial: Trial) => boolean;
  /** Called whenever the finding has changed. */
  readonly onChange: () => void;
  readonly reportProgress: (line: string) => void;
}

/**
 * How often a trial is repeated within one run to reveal damage that accumulates, such as leaked connections. Twelve
 * leaks exhaust a typical pool of ten connections.
 */
const MAX_REPETITIONS = 12;
/** A sequence of repetitions is never shortened below this length, because an early failure may have been chance. */
const MIN_REPETITIONS = 3;
/** At most this many of the trials before a failure are replayed. */
const MAX_HISTORY_LENGTH = 24;
const MAX_SHRINKING_RUNS = 12;

export class Confirmation {
  /** The suspects that have passed when they ran alone. */
  readonly clearedSuspects: Trial[] = [];
  readonly #finding: SweepFinding;
  readonly #options: ConfirmationOptions;

  /** @param finding The confirmation records its results by modifying this object. */
  constructor(finding: SweepFinding, options: ConfirmationOptions) {
    this.#finding = finding;
    this.#options = options;
  }

  /** Afterwards, the finding has a `reproduction`, or a `doubt`, or neither if all candidates have passed. */
  async run(): Promise<void> {
    const { suspects } = this.#finding;
    const [mainSuspect, ...otherSuspects] = suspects;
    if (mainSuspect === undefined) return;

    await this.#tryAlone(mainSuspect);
    if (!this.#isReliable()) await this.#tryOtherSuspects(otherSuspects);
    if (!this.#isReliable()) await this.#tryRepeated(this.#finding.reproduction?.steps[0] ?? mainSuspect);
    if (this.#finding.reproduction === null) await this.#tryHistory();
  }

  async #tryAlone(suspect: Trial): Promise<void> {
    const firstRun = this.#run([suspect], 'empty');
    // A long trial mostly waits, so its repetitions begin at once instead of after the first run.
    const isWorthMeasuring = this.#isLong(suspect) || (await firstRun).failure !== null;
    const results = isWorthMeasuring ? await this.#measure([suspect], firstRun) : [await firstRun];
    this.#clearIfPassed(suspect, results);
  }

  /** Runs the suspects side by side, and measures those that fail until one fails reliably. */
  async #tryOtherSuspects(suspects: readonly Trial[]): Promise<void> {
    const attempts = await waitForAll(
      suspects.map(async (suspect) => ({ suspect, result: await this.#run([suspect], 'empty') })),
    );
    for (const { suspect, result } of attempts) {
      this.#clearIfPassed(suspect, [result]);
      if (result.failure !== null && !this.#isReliable())
        await this.#measure([suspect], Promise.resolve(result));
    }
  }

  async #tryRepeated(trial: Trial): Promise<void> {
    if (!this.#canRepeat(trial)) return;

    const allRepetitions = repeatTrial(trial, MAX_REPETITIONS);
    const result = await this.#run(allRepetitions, 'empty');
    if (result.failure === null) return;

    // The run has ended at the failure, so its history shows how many repetitions were needed.
    const neededCount = Math.max(MIN_REPETITIONS, result.failure.history.length);
    if (neededCount < MAX_REPETITIONS) {
      const fewerRepetitions = repeatTrial(trial, neededCount);
      await this.#measure(fewerRepetitions, this.#run(fewerRepetitions, 'empty'));
    }
    if (!this.#isReliable()) await this.#measure(allRepetitions, Promise.resolve(result));
  }

  async #tryHistory(): Promise<void> {
    const { history, seed } = this.#finding;
    // A fault at the start can only be the first step.
    const steps = history
      .slice(-MAX_HISTORY_LENGTH)
      .filter((trial, index) => index === 0 || trial.point.kind !== 'start-up');
    if (steps.length < 2) return;

    const result = await this.#run(steps, 'empty');
    if (result.failure === null) return;

    const toAttempt = (attemptResult: TrialRunResult) => ({
      result: attemptResult,
      verdict: toVerdict(attemptResult),
      failedCheckers: attemptResult.failure?.failedCheckers ?? [],
    });
    const reproducer = new FailureReproducer({
      repeats: this.#options.repeats,
      runAttempt: async (trials: readonly Trial[]) => toAttempt(await this.#run(trials, 'empty')),
      describe: (trials) => this.#options.variants.describeTrials(trials),
      // `#run` already reports each attempt.
      reportProgress: () => undefined,
    });
    const { checker } = result.failure.evidence;
    const failure = { checker, steps, seed, attempt: toAttempt(result), repeated: { failed: 1, of: 1 } };
    const smallest = await reproducer.shrink(failure, { maxRuns: MAX_SHRINKING_RUNS });
    await this.#measure(smallest.steps, Promise.resolve(smallest.attempt.result));

    // Shrinking may have singled out a trial that fails only by chance.
    const [onlyStep, ...otherSteps] = smallest.steps;
    if (onlyStep !== undefined && otherSteps.length === 0 && !this.#isReliable())
      await this.#tryRepeated(onlyStep);
  }

  /**
   * Counts how often the steps fail, in runs that take place side by side. The finding is updated after each run, so
   * that it is complete whenever the sweep stops. It keeps an earlier reproduction that is more reliable.
   *
   * @param firstRun One run of these steps on empty volumes, which counts as the first repetition.
   */
  async #measure(
    steps: readonly Trial[],
    firstRun: Promise<TrialRunResult>,
  ): Promise<readonly TrialRunResult[]> {
    const { repeats, needsEmptyProject, onChange } = this.#options;
    const finding = this.#finding;
    const earlier = { evidence: finding.evidence, reproduction: finding.reproduction };
    const results: TrialRunResult[] = [];
    let contrast: Reproduction['contrast'] = null;

    const updateFinding = (): void => {
      const measured = summarizeRuns(steps, results, contrast);
      const earlierRate = earlier.reproduction === null ? 0 : computeFailureRate(earlier.reproduction);
      const isBetter = measured !== null && computeFailureRate(measured.reproduction) > earlierRate;
      Object.assign(finding, isBetter ? measured : earlier);
      onChange();
    };
    const countRun = async (run: Promise<TrialRunResult>): Promise<void> => {
      results.push(await run);
      updateFinding();
    };
    const runControl = async (): Promise<void> => {
      contrast = await this.#runControlTrials(steps);
      updateFinding();
    };

    const project = steps.some(needsEmptyProject) ? 'empty' : 'new';
    const otherRuns = Array.from({ length: repeats - 1 }, () => this.#run(steps, project));
    await waitForAll([...[firstRun, ...otherRuns].map(countRun), runControl()]);
    return results;
  }

  /**
   * Injects the most similar fault instead, for example losing the request instead of the response. If that always
   * passes, the difference between the two faults explains the failure.
   *
   * @returns Null if the steps are not all the same trial, if there is no similar fault, or if that fault did not pass.
   */
  async #runControlTrials(steps: readonly Trial[]): Promise<Reproduction['contrast']> {
    const { variants, repeats, runTrials, needsEmptyProject } = this.#options;
    const [trial] = steps;
    const controlTrial = trial === undefined ? null : variants.findControlTrial(trial);
    if (controlTrial === null || new Set(steps.map(getTrialKey)).size > 1) return null;

    const { trialResults, failure, problem } = await runTrials({
      trials: repeatTrial(controlTrial, Math.max(repeats, steps.length)),
      seed: this.#finding.seed,
      project: needsEmptyProject(controlTrial) ? 'empty' : 'new',
      isConfirmation: true,
    });
    const passedCount = trialResults.filter(({ outcome }) => outcome.status === 'passed').length;
    if (failure !== null || problem !== null || passedCount < steps.length) return null;
    return { description: variants.getVariant(controlTrial).description, passedCount };
  }

  /** Runs the steps once. A run that neither fails nor passes leaves a doubt, which prevents a dismissal. */
  async #run(trials: readonly Trial[], project: ProjectChoice): Promise<TrialRunResult> {
    const { runTrials, variants, reportProgress } = this.#options;
    const result = await runTrials({ trials, seed: this.#finding.seed, project, isConfirmation: true });

    const description = variants.summarizeTrials(trials);
    const verdict = toVerdict(result);
    if (verdict === 'inconclusive') {
      const reason = result.problem ?? result.trialResults[0]?.outcome.reason ?? 'the fault was not injected';
      this.#finding.doubt ??= `an attempt to reproduce it was inconclusive: ${reason}`;
      reportProgress(`on a new project, nothing could be decided when ${description}: ${reason}`);
    } else {
      reportProgress(
        `on a new project, ${verdict === 'fail' ? 'it fails again' : 'all checks pass'} when ${description}`,
      );
    }
    return result;
  }

  #clearIfPassed(suspect: Trial, results: readonly TrialRunResult[]): void {
    if (results.every((result) => toVerdict(result) === 'pass')) this.clearedSuspects.push(suspect);
  }

  #isReliable(): boolean {
    const { reproduction } = this.#finding;
    return reproduction !== null && computeFailureRate(reproduction) >= MIN_RELIABLE_FAILURE_RATE;
  }

  #isLong(trial: Trial): boolean {
    return this.#options.variants.getVariant(trial).isLong === true;
  }

  #canRepeat(trial: Trial): boolean {
    return !this.#isLong(trial) && trial.point.kind !== 'start-up';
  }
}

/** A run has passed only if it ran all checks, and injected a fault. */
function toVerdict({ failure, problem, trialResults }: TrialRunResult): 'pass' | 'fail' | 'inconclusive' {
  if (failure !== null) return 'fail';
  const hasInjectedFault = trialResults.some(({ outcome }) => outcome.status === 'passed');
  return problem === null && hasInjectedFault ? 'pass' : 'inconclusive';
}

/**
 * Summarises the runs of the same steps, or returns null if none has failed. If different checkers have failed, the
 * summary is about the checker that failed most often, because a generated test asserts one checker.
 */
function summarizeRuns(
  steps: readonly Trial[],
  results: readonly TrialRunResult[],
  contrast: Reproduction['contrast'],
): (Pick<SweepFinding, 'evidence'> & { readonly reproduction: Reproduction }) | null {
  const listRunsLike = ({ evidence }: RunFailure): readonly TrialRunResult[] =>
    results.filter((result) => result.failure?.failedCheckers.includes(evidence.checker) === true);
  const failures = results.flatMap((result) => result.failure ?? []);
  const [mainFailure] = failures.toSorted((a, b) => listRunsLike(b).length - listRunsLike(a).length);
  if (mainFailure === undefined) return null;

  const failedRuns = listRunsLike(mainFailure);
  const decidedRuns = results.filter((result) => toVerdict(result) !== 'inconclusive');
  const repeated = { failed: failedRuns.length, of: decidedRuns.length };
  const hasFailedAsTest = failedRuns.some((result) => result.hadEmptyProject);
  return { evidence: mainFailure.evidence, reproduction: { steps, repeated, hasFailedAsTest, contrast } };
}

function repeatTrial(trial: Trial, count: number): readonly Trial[] {
  return Array.from({ length: count }, () => trial);
}
