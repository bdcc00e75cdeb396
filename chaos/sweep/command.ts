/**
 * Implements the `sweep` command of the command line and of the `Lab` API.
 *
 * A sweep searches a compose project for bugs. It first records a run without faults to find the fault points, which
 * are the project's message types, its system calls on files, and its services. It then runs trials, each of which
 * injects one fault at one point. A trial that makes a checker fail leads to a finding, which is written out as a
 * scenario file and a jest test.
 *
 * Read ./sweep.ts next, which has the search loop. ./points.ts derives the fault points, ./trials.ts combines them with
 * faults, ./trial-runner.ts runs the trials on real containers, and ./sweep-report.ts formats the results.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { crc32 } from 'node:zlib';
import type { SweepOptions, SweepResult } from '../api/types.ts';
import { findBudgetMs } from '../core/history/properties.ts';
import { NotSteadyError } from '../core/run-context.ts';
import { listCheckers } from '../core/run/history-evaluator.ts';
import { RUN_FILES, makeRunDirectory, createRunId, writeJson } from '../core/run/run-directory.ts';
import type { StepFields } from '../core/search/variants.ts';
import type { Target } from '../core/target.ts';
import { getErrorMessage } from '../core/util/error-message.ts';
import { Duration, parseText } from '../core/util/files.ts';
import { UsageError } from '../core/util/usage-error.ts';
import { CheckerCategories } from '../explore/checker-categories.ts';
import { formatAsCode, createEmptyScenario, writeFailure } from '../explore/failure-files.ts';
import type { CommonScenarioFields } from '../explore/failure-files.ts';
import { formatSweepReport, renderSweepReport } from './sweep-report.ts';
import { TrialRunner } from './trial-runner.ts';
import type { TrialRunnerOptions } from './trial-runner.ts';
import { SweepState, Sweep } from './sweep.ts';
import type { SweepFinding } from './sweep.ts';
import { getTrialKey, SweepVariants } from './trials.ts';
import type { Trial } from './trials.ts';

export interface SweepCommandOptions extends TrialRunnerOptions, SweepOptions {
  readonly seed: number;
  /** The directory for the generated scenarios and tests. If it is null, none are written. */
  readonly outputDirectory: string | null;
  /** The user's claims and variables, which apply to every run of the sweep. */
  readonly commonFields?: CommonScenarioFields;
}

/**
 * How long the nodes must keep serving after a trial to count as recovered. A short time is enough: the next trial runs
 * on the same nodes, so it would still notice if they stopped serving later.
 */
export const SWEEP_STABLE_MS = 200;

const STATE_FILE = 'sweep.json';
/** How often a failure is run again to measure how reliably it reproduces. */
const DEFAULT_REPEATS = 5;
/** The time limit for a recovery, unless the user has claimed another. The value is a guess. */
const DEFAULT_RECOVERY_LIMIT_MS = 20_000;
/** The time limit for a client's call, unless the user has claimed another. The value is a guess. */
const DEFAULT_CALL_LIMIT_MS = 10_000;
/** Both time limits are extended by this multiple of the slowest call in the fault-free run. */
const SLOWEST_CALL_FACTOR = 3;
const MAX_TIME_LIMIT_MS = 600_000;
/**
 * A fault on a message has an effect only when the project next sends that message, which may take as long as its
 * slowest call. The lab waits a few seconds for the effect anyway. If the slowest call exceeds this threshold, the
 * faults get extra time.
 */
const SLOW_CALL_THRESHOLD_MS = 2_000;
/**
 * The claims that a sweep does not check, each with the reason. `needed` is the claim that each fault hits a node that
 * the clients' calls depend on.
 */
const EXCLUDED_CLAIMS = {
  availability: 'a sweep also kills services that have no replica',
  needed: 'a sweep injects faults only into traffic that it has recorded',
};

/**
 * Runs or resumes a sweep, and writes its report. An interrupted sweep also returns a result.
 *
 * @throws UsageError if the sweep cannot be resumed.
 * @throws BadFileError if the claims or variables are invalid.
 * @throws BackendUnavailableError if containers cannot be started.
 */
export async function runSweep(target: Target, options: SweepCommandOptions): Promise<SweepResult> {
  const { nodes, signal, resume: resumeDirectory, reportProgress } = options;

  const savedState = resumeDirectory === undefined ? null : readState(resumeDirectory, target.name);
  // A variant is one way to inject a fault, such as a kill or a freeze. A trial combines a variant with a fault point.
  const variants = new SweepVariants(target.faults);
  if (savedState !== null) requireKnownVariants(savedState, variants);
  const budgetMs = parseBudgetMs(options.duration);

  // This scenario is never run. It only shows which claims and checkers the runs will have. No call has been timed yet,
  // so 0 stands in for the duration of the slowest call.
  const emptyScenario = createEmptyScenario(target, createCommonScenarioFields(target, options, 0), {
    file: 'sweep',
    nodes,
  });
  const categories = new CheckerCategories(listCheckers(target, emptyScenario));
  const directory = resumeDirectory ?? makeRunDirectory(options.resultsDirectory, `sweep-${createRunId()}`);
  const runner = new TrialRunner(target, { ...options, categories, resultsDirectory: directory });

  const startedAt = performance.now();
  const getElapsedMs = (): number => performance.now() - startedAt;
  const hasTimeLeft = (): boolean => getElapsedMs() < budgetMs;

  const state = savedState ?? createInitialState(target.name, options.seed);
  const resumedOutcomeCount = Object.keys(state.outcomes).length;
  const latencyLimitMs = findBudgetMs(emptyScenario.claims, 'latency') ?? 0;
  const toSteps = (trials: readonly Trial[]): readonly StepFields[] => {
    // `slowestMs` is the duration of the slowest call in the fault-free run.
    const extraWaitMs = state.slowestMs > SLOW_CALL_THRESHOLD_MS ? state.slowestMs : 0;
    return trials.map((trial) => variants.toStep(trial, extraWaitMs, latencyLimitMs));
  };

  // The search stays null if the fault-free run fails or is interrupted.
  let search: Sweep | null = null;
  // The resources, such as containers, that the clean-up could not remove.
  let leftovers: readonly string[];
  // The error message if the project is "not steady", which means that it does not work even without faults.
  let notSteadyMessage: string | null = null;
  try {
    if (savedState === null) {
      const recording = await runner.recordFaultPoints(
        createCommonScenarioFields(target, options, null),
        state.seed,
      );
      Object.assign(state, recording);
    }

    const commonFields = createCommonScenarioFields(target, options, state.slowestMs);
    search = new Sweep(state, {
      isSelected: (trial) => isTrialSelected(trial, options),
      categories,
      variants,
      repeats: options.repeats ?? DEFAULT_REPEATS,
      failFast: options.failFast ?? false,
      budgetMs,
      getElapsedMs,
      runTrials: (trials, seed) => {
        // A run that tests several trials may stop when the time is up. A run that reproduces a failure must complete.
        // The latter is recognised because it repeats a single trial, or because it starts after the time is up.
        const mayStopEarly = hasTimeLeft() && new Set(trials).size > 1;
        const shouldContinue = (): boolean => !mayStopEarly || hasTimeLeft();
        return runner.runTrials(toSteps(trials), commonFields, seed, shouldContinue);
      },
      discardProject: () => runner.close(),
      saveState: () => writeJson(directory, STATE_FILE, state),
      reportProgress,
    });
    if (savedState !== null && search.pendingTrials.length === 0)
      throw new UsageError(
        `the sweep in ${directory} has already run all selected trials. Omit --resume to start a new sweep.`,
      );

    const points = new Set(search.trials.map((trial) => trial.point));
    reportProgress(
      `found ${points.size} fault points, which need ${search.trials.length} trials; seed ${state.seed}`,
    );
    await search.run();
  } catch (error) {
    // A report is still written if the project is not steady, or if the sweep was interrupted.
    if (error instanceof NotSteadyError) notSteadyMessage = error.message;
    else if (!signal.aborted) throw error;
  } finally {
    leftovers = await runner.close();
  }

  // The source code with which a generated test starts this target. Null means that the `Lab` API cannot start it.
  const builderCode = target.formatBuilder?.(nodes, 'containers') ?? null;

  /** Writes a scenario and a test that reproduce the finding, and returns the report's lines about them. */
  const writeReproduction = (finding: SweepFinding): readonly string[] => {
    const steps = mergeIdenticalSteps(toSteps(finding.steps));
    const script = { ...finding, steps, description: variants.describeTrials(finding.steps) };
    const inlineSteps = `steps: await lab.run(${formatAsCode(steps)});`;
    if (options.outputDirectory === null) return [inlineSteps];

    try {
      const commonFields = createCommonScenarioFields(target, options, state.slowestMs);
      const subject = { name: target.name, builderCode, hasCommand: target.hasCommand };
      const files = writeFailure(script, commonFields, subject, options.outputDirectory);

      const fileLines = [`scenario: ${files.scenario}`];
      if (files.test !== null) fileLines.push(`test: ${files.test}`);
      return fileLines;
    } catch (error) {
      return [`the test for this finding could not be written: ${getErrorMessage(error)}`, inlineSteps];
    }
  };

  const verdict = decideVerdict(search, signal, leftovers);
  const problems = listProblems(search, notSteadyMessage, resumedOutcomeCount, leftovers);
  const report = { state, variants, trials: search?.trials ?? [], verdict, problems };
  const reportPath = path.join(directory, RUN_FILES.report);
  writeFileSync(reportPath, renderSweepReport(report, directory));
  if (search !== null) writeJson(directory, STATE_FILE, state);

  const findings = state.findings.map((finding) => ({
    checker: finding.checker,
    fault: variants.describeTrials(finding.steps),
    repeated: finding.repeated,
    foundAtMs: finding.foundAtMs,
  }));

  const lines = [...formatSweepReport(report, writeReproduction)];
  if (search !== null && search.pendingTrials.length > 0)
    lines.push(`To run the remaining trials, repeat the command with --resume ${directory}`);
  lines.push(`report: ${reportPath}`);

  return { verdict, findings, lines, directory };
}

/**
 * Returns the scenario fields that all runs of a sweep have in common: the user's claims and variables, the claims that
 * a sweep excludes, and the time limits for recoveries and calls.
 *
 * @param slowestCallMs The duration of the slowest call in the fault-free run. Pass null for the fault-free run itself,
 *   which gets no additional time limits.
 */
export function createCommonScenarioFields(
  target: Target,
  options: Pick<SweepCommandOptions, 'nodes' | 'commonFields'>,
  slowestCallMs: number | null,
): CommonScenarioFields {
  const { nodes, commonFields: userFields = {} } = options;
  const { claims } = createEmptyScenario(target, userFields, { file: 'sweep', nodes });

  const applicableExclusions = Object.entries(EXCLUDED_CLAIMS).filter(([claim]) => claim in claims);
  const except = Object.fromEntries(applicableExclusions);
  if (slowestCallMs === null) return { ...userFields, except };

  // A limit that the user has stated replaces the sweep's default. `claims` also contains the default limits of the
  // workloads, and those are ignored.
  const explicitClaims = [...(target.explicitClaims ?? []), ...Object.keys(userFields.claims ?? {})];
  const formatTimeLimit = (claim: string, defaultLimitMs: number): string => {
    const explicitLimitMs = explicitClaims.includes(claim) ? findBudgetMs(claims, claim) : null;
    const extendedLimitMs = (explicitLimitMs ?? defaultLimitMs) + SLOWEST_CALL_FACTOR * slowestCallMs;
    const limitMs = Math.min(MAX_TIME_LIMIT_MS, extendedLimitMs);
    return `${Math.ceil(limitMs / 1_000)}s`;
  };
  const timeLimits = {
    recovery: formatTimeLimit('recovery', DEFAULT_RECOVERY_LIMIT_MS),
    'calls-end': formatTimeLimit('calls-end', DEFAULT_CALL_LIMIT_MS),
  };
  return { ...userFields, claims: { ...userFields.claims, ...timeLimits }, except };
}

/** Converts the option `duration`, which is a number of milliseconds or a text like `5m`. The default is no limit. */
function parseBudgetMs(duration: SweepOptions['duration']): number {
  if (duration === undefined) return Infinity;

  const durationMs = Number(duration);
  const isNonZeroNumber = !Number.isNaN(durationMs) && durationMs !== 0;
  return isNonZeroNumber ? durationMs : Duration.parse(duration);
}

/** Returns whether the options `only` and `shard` select this trial. */
function isTrialSelected(trial: Trial, options: SweepOptions): boolean {
  const { only: selectedKinds, shard = { index: 1, count: 1 } } = options;
  const isKindSelected = selectedKinds?.includes(trial.point.kind) ?? true;
  if (!isKindSelected) return false;

  // Shards are numbered from 1.
  return crc32(getTrialKey(trial)) % shard.count === shard.index - 1;
}

function decideVerdict(
  search: Sweep | null,
  signal: AbortSignal,
  leftovers: readonly string[],
): SweepResult['verdict'] {
  if (signal.aborted) return 'interrupted';
  if (leftovers.length > 0) return 'error';
  return search?.verdict ?? 'inconclusive';
}

/** Lists the errors and warnings that concern the sweep itself, as opposed to its findings. */
function listProblems(
  search: Sweep | null,
  notSteadyMessage: string | null,
  resumedOutcomeCount: number,
  leftovers: readonly string[],
): readonly string[] {
  const problems: string[] = [];
  if (notSteadyMessage !== null) problems.push(...notSteadyMessage.split('\n'));
  if (search !== null) problems.push(...search.errors);
  if (resumedOutcomeCount > 0)
    problems.push(
      `${resumedOutcomeCount} results are from before --resume. If the project has changed, start a new sweep.`,
    );
  for (const leftover of leftovers)
    problems.push(
      `the clean-up after the sweep failed, and left behind: ${leftover}. Run the ` +
        "lab's `clean` command to remove the remaining resources",
    );
  return problems;
}

/** If all steps are identical, replaces them with one step that repeats. Otherwise returns the steps unchanged. */
function mergeIdenticalSteps(steps: readonly StepFields[]): readonly StepFields[] {
  const areIdentical = steps.length > 1 && new Set(steps.map(formatAsCode)).size === 1;
  return areIdentical ? [{ ...steps[0], after: '0s', times: steps.length }] : steps;
}

function createInitialState(targetName: string, seed: number): SweepState {
  return {
    version: 1,
    target: targetName,
    seed,
    slowestMs: 0,
    points: [],
    outcomes: {},
    findings: [],
    notes: [],
  };
}

/** Reads the state that an earlier sweep of the same target has saved in `directory`. */
function readState(directory: string, targetName: string): SweepState {
  const file = path.join(directory, STATE_FILE);
  let state: SweepState;
  try {
    state = parseText(readFileSync(file, 'utf8'), SweepState, file);
  } catch (error) {
    throw new UsageError(`cannot resume: ${(error as Error).message}`);
  }

  if (state.target !== targetName)
    throw new UsageError(
      `cannot resume: ${file} is a sweep of the target ${state.target}, not of ${targetName}`,
    );
  return state;
}

/** Throws a UsageError if a saved finding uses a fault variant that the target no longer has. */
function requireKnownVariants(savedState: SweepState, variants: SweepVariants): void {
  const trials = savedState.findings.flatMap((finding) => finding.steps);
  // The lookup throws for an unknown variant.
  for (const trial of trials) variants.getVariant(trial);
}
