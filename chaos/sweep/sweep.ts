/**
 * The search loop of a sweep, which looks for bugs in a project (the system under test). A trial injects one fault at
 * one fault point, such as one type of message. The loop runs each trial once. To save time, a batch of trials shares
 * one run. At the end of the run, checkers test the project's claims, and their result counts for the whole batch.
 *
 * If a checker fails, the trial during which the first violation happened is the suspect. The loop tries to reproduce
 * the failure on a freshly started project, records a finding, and runs the trials after the suspect again. Failures
 * have the same "cause" if their faults hit the same service and their symptoms are equal.
 *
 * The stored outcome `held` means that a trial passed, and `broke` means that it failed.
 */
import { z } from 'zod';
import type { Verdict } from '../core/verdict.ts';
import type { CheckerCategories } from '../explore/checker-categories.ts';
import {
  FailureReproducer,
  MIN_RELIABLE_FAILURE_RATE,
  computeFailureRate,
} from '../core/search/reproducer.ts';
import type { Failure, AttemptOutcome } from '../core/search/reproducer.ts';
import { FaultPoint } from './points.ts';
import { getTrialKey, Trial } from './trials.ts';
import type { SweepVariants } from './trials.ts';

/** The result of one run with one or more trials. */
export interface TrialRunResult extends AttemptOutcome {
  /** One outcome for each trial that the run has begun. If a checker has failed, the outcomes are provisional. */
  readonly outcomes: readonly ('held' | 'not reached' | 'unsupported')[];
  /** The index of the trial during which the first violation happened. */
  readonly suspectIndex: number;
  /** Whether the run got far enough for all of its checkers, including those that need the final data. */
  readonly hasRunAllChecks: boolean;
  /** A description of the failure, followed by its first counterexample. */
  readonly reasons: readonly string[];
  /** A text that is equal for failures that look the same. */
  readonly symptom: string;
  /** The first error that a node logged after the fault and never before it, or null if there is none. */
  readonly firstLoggedError: string | null;
  /** The path of the run's HTML report. */
  readonly reportPath: string;
}

/** A sequence of trials that has made a checker fail, together with the run in which that happened. */
type TrialFailure = Failure<Trial, TrialRunResult>;

/** `not reached` means that the fault had no verifiable effect, or that its run was inconclusive. */
const TrialOutcome = z.enum(['held', 'broke', 'not reached', 'unsupported']);
export type TrialOutcome = z.infer<typeof TrialOutcome>;

/** For example, `{ failed: 3, of: 5 }` means that three of five runs failed. */
const FailureCount = z.strictObject({ failed: z.int(), of: z.int() });

const SweepFinding = z.strictObject({
  checker: z.string(),
  /** The shortest known sequence of trials that makes the checker fail. */
  steps: z.array(Trial).readonly(),
  seed: z.int(),
  /** How often the failure occurred again when the steps were repeated. */
  repeated: FailureCount,
  /**
   * The result of the control runs, which repeat the steps with a slightly different fault. `says` describes that
   * fault. The field is null if there is no such fault, or if a control run did not pass.
   */
  contrast: FailureCount.extend({ says: z.string() }).nullable(),
  /** The affected service and the symptom. Findings with the same cause are merged. */
  cause: z.string(),
  /** The keys of the other trials that failed with the same cause. */
  alike: z.array(z.string()),
  reasons: z.array(z.string()).readonly(),
  /** The first new error in a node's log, or null if there is none. */
  logged: z.string().nullable(),
  /** The path of the failed run's HTML report. */
  report: z.string(),
  /** The time from the start of the sweep to the first failure. */
  foundAtMs: z.number(),
});
export type SweepFinding = z.infer<typeof SweepFinding>;

/** The content of sweep.json, which is everything that is needed to resume a sweep. */
export const SweepState = z.strictObject({
  version: z.literal(1),
  target: z.string(),
  seed: z.int(),
  /** The duration of the slowest call in the fault-free run. */
  slowestMs: z.number(),
  points: z.array(FaultPoint).readonly(),
  /** The outcomes so far, keyed by `getTrialKey`. */
  outcomes: z.record(z.string(), TrialOutcome),
  findings: z.array(SweepFinding),
  /** Remarks for the report, such as points that were left out and failures that could not be reproduced. */
  notes: z.array(z.string()),
});
export type SweepState = z.infer<typeof SweepState>;

export interface SweepLoopOptions {
  /** Returns whether this sweep should run the trial. A sweep may be limited to one shard of all trials. */
  readonly isSelected: (trial: Trial) => boolean;
  /** The faults that can be tried at each type of fault point. */
  readonly variants: SweepVariants;
  /** Classifies the checkers, for example by whether a busy machine alone can make them fail. */
  readonly categories: CheckerCategories;
  /** How often a failure is run again to measure how reliably it reproduces. */
  readonly repeats: number;
  /** Whether the sweep stops at its first new finding. */
  readonly failFast: boolean;
  /** No new batch begins after this much time has elapsed, but a failure is still examined. */
  readonly budgetMs: number;
  /** Returns the time since the start of the sweep. */
  readonly getElapsedMs: () => number;
  /** Executes the trials in one run, and throws if the sweep is interrupted. A failed run's project is not reused. */
  readonly runTrials: (trials: readonly Trial[], seed: number) => Promise<TrialRunResult>;
  /** Removes the running project, so that the next run starts a fresh one. */
  readonly discardProject: () => Promise<unknown>;
  /** Called whenever the state has changed. */
  readonly saveState: () => void;
  readonly reportProgress: (line: string) => void;
}

/** The limits for the number of trials in one run. Larger batches are faster, but a failure wastes more trials. */
const MIN_BATCH_SIZE = 4;
const MAX_BATCH_SIZE = 32;
const INITIAL_BATCH_SIZE = MAX_BATCH_SIZE / 2;
/**
 * How often a trial is repeated within one run to reveal damage that accumulates, such as leaked connections. Twelve
 * leaks exhaust a typical pool of ten connections.
 */
const MAX_REPETITIONS = 12;
/** A sequence of repetitions is never shortened below this length, because an early failure may have been chance. */
const MIN_REPETITIONS = 3;
/**
 * If a finding reproduces unreliably, this many more failures with the same cause are examined, in case one of them
 * reproduces better.
 */
const MAX_REEXAMINATIONS = 2;
/** The sweep gives up after this many runs without a usable result. */
const MAX_RUN_ERRORS = 3;
/** Seeds are unsigned 32-bit integers. */
const SEED_MODULUS = 2 ** 32;

export class Sweep {
  /** For each run that ended without a usable result, the reason. */
  readonly errors: string[] = [];
  /** All selected trials, including those that already have an outcome. */
  readonly trials: readonly Trial[];
  readonly #state: SweepState;
  readonly #options: SweepLoopOptions;
  readonly #reproducer: FailureReproducer<Trial, TrialRunResult>;

  /** @param state The sweep records its outcomes, findings and notes by modifying this object. */
  constructor(state: SweepState, options: SweepLoopOptions) {
    this.#state = state;
    this.#options = options;
    this.#reproducer = new FailureReproducer({
      repeats: options.repeats,
      reportProgress: options.reportProgress,
      describe: (trials) => this.#describeTrials(trials),
      runAttempt: (trials, seed) => this.#runOnFreshProject(trials, seed),
    });
    this.trials = options.variants.createTrials(state.points).filter(options.isSelected);
  }

  /** A sweep without findings passes only if all trials were run, and at least half of them passed. */
  get verdict(): Verdict {
    if (this.#state.findings.length > 0) return 'fail';
    if (this.errors.length >= MAX_RUN_ERRORS) return 'error';

    const passedTrials = this.trials.filter((trial) => this.#state.outcomes[getTrialKey(trial)] === 'held');
    const haveEnoughPassed = passedTrials.length > 0 && passedTrials.length >= this.trials.length / 2;
    return this.pendingTrials.length === 0 && haveEnoughPassed ? 'pass' : 'inconclusive';
  }

  /** The selected trials that have no outcome yet. */
  get pendingTrials(): readonly Trial[] {
    return this.trials.filter((trial) => !Object.hasOwn(this.#state.outcomes, getTrialKey(trial)));
  }

  /** Runs batches until all trials have an outcome, the time is up, or too many runs have ended with an error. */
  async run(): Promise<void> {
    const options = this.#options;
    const { findings, seed } = this.#state;
    const initialFindingCount = findings.length;
    let batchSize = INITIAL_BATCH_SIZE;
    let totalRunMs = 0;
    let executedTrialCount = 0;

    while (
      this.pendingTrials.length > 0 &&
      options.getElapsedMs() < options.budgetMs &&
      this.errors.length < MAX_RUN_ERRORS
    ) {
      if (options.failFast && findings.length > initialFindingCount) return;

      const batch = this.pendingTrials.slice(0, batchSize);
      const startedAtMs = options.getElapsedMs();
      const result = await options.runTrials(batch, seed);
      totalRunMs += options.getElapsedMs() - startedAtMs;
      executedTrialCount += result.outcomes.length;

      const hasFailed = result.failedCheckers.length > 0;
      const isUsable = result.outcomes.length > 0 && (hasFailed || result.hasRunAllChecks);
      if (!isUsable) {
        this.errors.push(result.reasons[0] ?? result.verdict);
        continue;
      }

      this.#recordFinalOutcomes(batch, result);
      options.saveState();
      if (hasFailed) await this.#examineFailure(batch.slice(0, result.outcomes.length), result);
      options.saveState();

      // After a failure, the next batch has as many trials as preceded the suspect. Otherwise the size doubles.
      batchSize = hasFailed
        ? Math.max(MIN_BATCH_SIZE, result.suspectIndex)
        : Math.min(MAX_BATCH_SIZE, 2 * batchSize);
      this.#reportBatchProgress(totalRunMs, executedTrialCount);
    }
  }

  /**
   * Records the outcomes that need no further examination. After a failure, those are the outcomes of the trials before
   * the suspect, and only if all checkers were able to run.
   */
  #recordFinalOutcomes(batch: readonly Trial[], result: TrialRunResult): void {
    let finalOutcomes = result.outcomes;
    if (result.failedCheckers.length > 0)
      finalOutcomes = result.hasRunAllChecks ? result.outcomes.slice(0, result.suspectIndex) : [];

    for (const [index, outcome] of finalOutcomes.entries()) this.#setOutcome(batch[index] as Trial, outcome);
  }

  #setOutcome(trial: Trial, outcome: TrialOutcome): void {
    this.#state.outcomes[getTrialKey(trial)] = outcome;
  }

  /** Reports the counts so far, and estimates the remaining time from the average duration of a trial. */
  #reportBatchProgress(totalRunMs: number, executedTrialCount: number): void {
    const totalCount = this.trials.length;
    const pendingCount = this.pendingTrials.length;
    const doneCount = totalCount - pendingCount;
    const findingCount = this.#state.findings.length;
    const remainingSeconds = Math.round((totalRunMs * pendingCount) / executedTrialCount / 1_000);
    this.#options.reportProgress(
      `${doneCount} of ${totalCount} trials done, ${findingCount} findings so far; about ${remainingSeconds} s left`,
    );
  }

  /** Tries to reproduce the failure of a run, and records it as a finding unless it was only timing noise. */
  async #examineFailure(executedTrials: readonly Trial[], result: TrialRunResult): Promise<void> {
    const { findings, notes } = this.#state;
    const suspect = executedTrials[result.suspectIndex] as Trial;
    const checker = result.failedCheckers[0] ?? '';

    const knownFinding = findings.find((finding) => finding.cause === formatCause(suspect, result));
    if (knownFinding !== undefined && !isWorthReexamining(knownFinding)) {
      knownFinding.alike.push(getTrialKey(suspect));
      this.#setOutcome(suspect, 'broke');
      return;
    }

    const foundAtMs = this.#options.getElapsedMs();
    this.#options.reportProgress(`the claim ${checker} was violated when ${this.#describeTrials([suspect])}`);

    // Each finding has its own seed, because the seed is part of the names of its generated files.
    const seed = (this.#state.seed + findings.length) % SEED_MODULUS;
    const original = {
      checker,
      steps: executedTrials,
      seed,
      attempt: result,
      // This is a placeholder. A reproduced failure gets a measured count instead.
      repeated: { failed: 0, of: 1 },
    };
    const reproduced = await this.#reproduce(original, suspect);

    // A failure that did not recur is dismissed as noise if a busy machine can cause it, and if its cause is new.
    const mayBeNoise = this.#options.categories.mayBeNoise(checker);
    const isTimingNoise = reproduced === null && knownFinding === undefined && mayBeNoise;
    const hasOtherCheckerFailed = reproduced !== null && reproduced.checker !== checker;
    if (isTimingNoise || hasOtherCheckerFailed) {
      const description = this.#describeTrials([suspect]);
      notes.push(
        `The claim ${checker} was violated once when ${description}, but not again after a fresh start of ` +
          `the project. The report of that run is ${result.reportPath}`,
      );
    }
    if (isTimingNoise) {
      this.#setOutcome(suspect, 'held');
      return;
    }

    const failedTrials = reproduced?.steps ?? [suspect];
    for (const trial of failedTrials) this.#setOutcome(trial, 'broke');

    // If the failure did not recur but is not noise, it is still reported. Its steps are all trials up to the suspect.
    const failure = reproduced ?? { ...original, steps: executedTrials.slice(0, result.suspectIndex + 1) };
    const storedFinding = this.#mergeFinding(createFinding(failure, suspect, foundAtMs), suspect);
    if (storedFinding !== null && reproduced !== null)
      storedFinding.contrast = await this.#runControlTrials(reproduced);
  }

  /**
   * Adds a finding to the state. Of two findings with the same cause, only the one that reproduces more often is kept.
   *
   * @returns The stored finding, or null if an earlier finding was kept instead.
   */
  #mergeFinding(finding: SweepFinding, suspect: Trial): SweepFinding | null {
    const { findings } = this.#state;
    const earlierFinding = findings.find(({ cause }) => cause === finding.cause);
    if (earlierFinding === undefined) {
      findings.push(finding);
      return finding;
    }

    if (computeFailureRate(finding) <= computeFailureRate(earlierFinding)) {
      earlierFinding.alike.push(getTrialKey(suspect));
      return null;
    }

    // The new finding overwrites the earlier one, but keeps its seed. The earlier suspect is added to `alike`.
    const earlierSuspect = earlierFinding.steps.at(-1) as Trial;
    const similarTrialKeys = [...earlierFinding.alike, getTrialKey(earlierSuspect)];
    Object.assign(earlierFinding, finding, { seed: earlierFinding.seed, alike: similarTrialKeys });
    return earlierFinding;
  }

  /**
   * Searches for a sequence of trials that reproduces a failure on a fresh project.
   *
   * @returns The first candidate that fails in every repeat, or else the candidate that fails most often. Returns null
   *   if nothing failed again.
   */
  async #reproduce(original: TrialFailure, suspect: Trial): Promise<TrialFailure | null> {
    let mostReliable: TrialFailure | null = null;
    for await (const candidate of this.#generateCandidates(original, suspect)) {
      const measured = await this.#reproducer.repeat(candidate);
      if (mostReliable === null || computeFailureRate(measured) > computeFailureRate(mostReliable))
        mostReliable = measured;

      const isFullyReliable = computeFailureRate(mostReliable) === 1;
      if (isFullyReliable) break;
    }
    return mostReliable;
  }

  /**
   * Yields sequences of trials that have failed on a fresh project. It first tries the suspect alone, and then the
   * suspect several times in a row. If neither fails, it shrinks the original batch to the fewest trials that fail.
   */
  async *#generateCandidates(original: TrialFailure, suspect: Trial): AsyncGenerator<TrialFailure> {
    const singleFailure = await this.#findFailure(original, [suspect]);
    if (singleFailure !== null) yield singleFailure;

    const failsWhenRepeated = yield* this.#generateRepeatedCandidates(original, suspect);
    if (singleFailure !== null || failsWhenRepeated || original.steps.length === 1) return;

    const batchFailure = await this.#findFailure(original, original.steps);
    if (batchFailure === null) return;

    const shrunkFailure = await this.#reproducer.shrink(batchFailure);
    yield shrunkFailure;
    // Shrinking may have singled out another trial than the suspect, so that trial is repeated too.
    if (shrunkFailure.steps.length === 1)
      yield* this.#generateRepeatedCandidates(original, shrunkFailure.steps[0] as Trial);
  }

  /**
   * Yields candidates that repeat one trial, the shorter one first. Repetition reveals damage that accumulates, or that
   * occurs only by chance.
   *
   * @returns Whether the repeated trial has failed.
   */
  async *#generateRepeatedCandidates(
    original: TrialFailure,
    trial: Trial,
  ): AsyncGenerator<TrialFailure, boolean> {
    const repeatTrial = (count: number): readonly Trial[] => Array.from({ length: count }, () => trial);

    const failure = await this.#findFailure(original, repeatTrial(MAX_REPETITIONS));
    if (failure === null) return false;

    const neededRepetitions = Math.max(MIN_REPETITIONS, failure.attempt.suspectIndex + 1);
    if (neededRepetitions < MAX_REPETITIONS) yield { ...failure, steps: repeatTrial(neededRepetitions) };
    yield failure;
    return true;
  }

  /**
   * Runs the trials once on a fresh project.
   *
   * @returns The failure, which may be of another checker than the original failure. Returns null if nothing failed.
   */
  async #findFailure(original: TrialFailure, trials: readonly Trial[]): Promise<TrialFailure | null> {
    const result = await this.#reproducer.runOnce({ ...original, steps: trials }, 'retry on a fresh project');
    const [checker] = result.failedCheckers;
    return checker === undefined ? null : { ...original, checker, attempt: result, steps: trials };
  }

  async #runOnFreshProject(trials: readonly Trial[], seed: number): Promise<TrialRunResult> {
    await this.#options.discardProject();
    return this.#options.runTrials(trials, seed);
  }

  /**
   * Runs the failed trial with the most similar fault instead, for example losing the request instead of the response.
   * If that always passes, the difference between the two faults explains the failure. These control runs need no fresh
   * project in between, because they continue only while they pass.
   *
   * @returns Null if the steps are not all the same trial, if there is no similar fault, or if a control run did not
   *   pass.
   */
  async #runControlTrials({ steps, seed }: TrialFailure): Promise<SweepFinding['contrast']> {
    const { repeats, variants } = this.#options;
    const controlTrials = steps.flatMap((trial) => variants.findControlTrial(trial) ?? []);
    const [firstControlTrial] = controlTrials;
    const hasDifferentTrials = new Set(steps.map(getTrialKey)).size > 1;
    if (firstControlTrial === undefined || hasDifferentTrials) return null;

    for (let runNumber = 1; runNumber <= repeats; runNumber += 1) {
      const result = await this.#options.runTrials(controlTrials, seed);
      const hasPassed = result.failedCheckers.length === 0 && result.outcomes.includes('held');

      const description = this.#describeTrials(controlTrials);
      const outcomeText = hasPassed ? 'passed' : 'did not pass';
      this.#options.reportProgress(
        `control run ${runNumber} of ${repeats}, with a similar fault: ${description}: ${outcomeText}`,
      );
      if (!hasPassed) return null;
    }
    return { failed: 0, of: repeats, says: variants.getVariant(firstControlTrial).description };
  }

  #describeTrials(trials: readonly Trial[]): string {
    return this.#options.variants.describeTrials(trials);
  }
}

/** Returns whether another trial with the finding's cause should be examined, because it might fail more reliably. */
function isWorthReexamining(finding: SweepFinding): boolean {
  return computeFailureRate(finding) < MIN_RELIABLE_FAILURE_RATE && finding.alike.length < MAX_REEXAMINATIONS;
}

function createFinding(failure: TrialFailure, suspect: Trial, foundAtMs: number): SweepFinding {
  const failedRun = failure.attempt;
  return {
    checker: failure.checker,
    steps: failure.steps,
    seed: failure.seed,
    repeated: failure.repeated,
    cause: formatCause(suspect, failedRun),
    reasons: failedRun.reasons,
    logged: failedRun.firstLoggedError,
    report: failedRun.reportPath,
    foundAtMs,
    contrast: null,
    alike: [],
  };
}

function formatCause(suspect: Trial, result: TrialRunResult): string {
  return `${suspect.point.victim} ${result.symptom}`;
}
