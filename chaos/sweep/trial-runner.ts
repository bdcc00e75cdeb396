/**
 * Executes the runs of a sweep (see ./command.ts) on a Docker Compose project. It first records the project without
 * faults to find its fault points. A fault point is a place where a fault can strike, such as one type of message. It
 * then runs batches of trials, each of which injects one fault at one fault point.
 *
 * The runs share one started project, which is restarted after a failure.
 */
import path from 'node:path';
import { CallTracker } from '../core/history/call.ts';
import { FAULT_EVENT, LAB_EVENTS } from '../core/history/events.ts';
import { NotSteadyError } from '../core/run-context.ts';
import type { RunContext } from '../core/run-context.ts';
import type { LinkConditionSelector } from '../core/link.ts';
import { runScheduledSteps } from '../core/nemesis/schedule-runner.ts';
import type { ScheduledStep } from '../core/nemesis/schedule.ts';
import { toMessagePattern } from '../core/run/diagnosis.ts';
import type { RunResults, Run } from '../core/run/results.ts';
import { RUN_FILES } from '../core/run/run-directory.ts';
import { createRunSchedule } from '../core/run/run.ts';
import type { RunOptions } from '../core/run/run.ts';
import { summarizeCheck } from '../core/run/verdict.ts';
import { SharedCluster } from '../core/run/shared-cluster.ts';
import { listFailedCheckers } from '../core/run/results.ts';
import type { StepFields } from '../core/search/variants.ts';
import type { Target } from '../core/target.ts';
import { getErrorMessage } from '../core/util/error-message.ts';
import { Duration } from '../core/util/files.ts';
import { poll } from '../core/util/poll.ts';
import { REDACTED } from '../core/util/secrets.ts';
import { toScenarioFields } from '../explore/failure-files.ts';
import type { CheckerCategories } from '../explore/checker-categories.ts';
import type { CommonScenarioFields } from '../explore/failure-files.ts';
import { runAndReport } from '../report/reporting.ts';
import { DATA_CHECKERS } from '../workloads/adapter/index.ts';
import { isCustomCall } from '../workloads/custom/history.ts';
import { listMessagePoints, listServicePoints, listSyscallPoints } from './points.ts';
import type { RecordedRequest, FaultPoint } from './points.ts';
import type { TrialRunResult, SweepState } from './sweep.ts';

export type TrialRunnerOptions = Pick<RunOptions, 'nodes' | 'resultsDirectory' | 'signal' | 'reportProgress'>;

/**
 * The type of the nemesis, taken from the first parameter of `runScheduledSteps`. The nemesis is the part of the lab
 * that injects and heals faults.
 */
type RunNemesis = Parameters<typeof runScheduledSteps>[0];
/**
 * The outcome of one trial:
 *
 * - `held`: The trial passed.
 * - `not reached`: The fault had no effect, or the run was inconclusive.
 * - `unsupported`: The lab cannot inject this fault.
 */
type StepOutcome = TrialRunResult['outcomes'][number];

/** The progress of the trials of one run. The arrays have one entry for each step that has begun or ended. */
interface BatchProgress {
  readonly outcomes: StepOutcome[];
  /** When the project had recovered from each step, on the history's clock. */
  readonly recoveryTimes: number[];
  hasHangingCall: boolean;
}

/** What a recording has learnt about the clients' calls. */
interface CallSummary {
  slowestCallMs: number;
  /** Whether all calls came from a user's workloads, and none from the lab's built-in clients. */
  hasOnlyCustomCalls: boolean;
}

/** A recording lasts at least this long, which lets the timers of most projects fire twice. */
const MIN_RECORDING_MS = 3_000;
const MAX_RECORDING_MS = 300_000;
const MAX_REQUESTS_PER_RECORDING = 20_000;
const MAX_RECORDED_TEXT_LENGTH = 500;
const RECORDING_POLL_INTERVAL_MS = 100;
const OPEN_CALLS_POLL_INTERVAL_MS = 10;
/** The error about a failed fault-free run shows at most this many reasons. */
const MAX_REPORTED_REASONS = 5;
/** The clients work for this long before the first trial of a run. */
const WARM_UP_MS = 700;
/** The shortest time between two progress messages of a run. */
const PROGRESS_INTERVAL_MS = 20_000;
/** The checkers that need the final state, which is read only after the project has recovered. */
const FINAL_STATE_CHECKERS = new Set([
  'no-lost-items',
  'no-duplicates',
  'all-processed',
  ...DATA_CHECKERS.map((checker) => checker.name),
]);

export class TrialRunner {
  readonly #target: Target;
  readonly #options: TrialRunnerOptions & { readonly categories: CheckerCategories };
  /** Keeps the project running after a run with one of these verdicts. */
  readonly #sharedCluster = new SharedCluster(['pass', 'inconclusive']);
  /** The number of runs so far that needed a freshly started project. */
  #unsharedRunCount = 0;

  constructor(target: Target, options: TrialRunnerOptions & { readonly categories: CheckerCategories }) {
    this.#target = target;
    this.#options = options;
  }

  /**
   * Removes the project. A later run starts it again.
   *
   * @returns The resources that this or an earlier clean-up has failed to remove.
   */
  close(): Promise<readonly string[]> {
    return this.#sharedCluster.close();
  }

  /**
   * Finds the project's fault points by recording two runs without faults. The second run closes all connections first,
   * so that their handshakes are recorded too.
   *
   * @throws NotSteadyError if the project does not work without faults, or if its workload has no visible effect.
   */
  async recordFaultPoints(
    commonFields: CommonScenarioFields,
    seed: number,
  ): Promise<Pick<SweepState, 'points' | 'slowestMs' | 'notes'>> {
    const layout = this.#target.createLayout(this.#options.nodes);
    const requests: RecordedRequest[] = [];
    const syscallPoints: FaultPoint[] = [];
    const notes: string[] = [];
    let callSummary: CallSummary = { slowestCallMs: 0, hasOnlyCustomCalls: false };

    const cleanRun = await this.#executeRun([], commonFields, seed, async ({ lab: context }) => {
      this.#options.reportProgress('recording a run without faults');
      callSummary = await recordRequests(context, requests, { closesConnections: false });

      const traceDurationMs = MIN_RECORDING_MS + callSummary.slowestCallMs;
      // This picks the first node of each service.
      const nodeNames = listServicePoints(layout).map((point) => point.victim);
      const pointsByNode = await Promise.all(
        nodeNames.map((nodeName) => recordSyscallPoints(context, nodeName, traceDurationMs, notes)),
      );
      syscallPoints.push(...pointsByNode.flat());
    });

    // A run that is inconclusive but has passed all checks is good enough here.
    const { verdict, reasons } = cleanRun.results;
    if (verdict !== 'pass' && !hasPassedAllChecks(cleanRun.results)) {
      const headline = `The project did not pass even without faults (verdict: ${verdict}). Fix this before you sweep:`;
      throw new NotSteadyError([headline, ...reasons.slice(0, MAX_REPORTED_REASONS)].join('\n'));
    }

    // Check that a user's workload really uses this project, and not another running copy. The check is skipped for the
    // lab's built-in clients, because their requests may bypass the recording proxies.
    if (callSummary.hasOnlyCustomCalls) {
      if (requests.length === 0 && syscallPoints.length === 0)
        throw new NotSteadyError(
          'The workload caused no network traffic and no file write in the project, so faults would prove nothing. ' +
            'Check that the workload sends its requests to the address that the lab gives it.',
        );

      const hasOnlyInternalRequests = requests.every((request) => layout.nodes.includes(request.from));
      if (hasOnlyInternalRequests)
        notes.push(
          'The lab saw no request from the workload. Check that the workload uses the address that the lab gives it, ' +
            'and not another running copy of the project.',
        );
    }

    // The verdict of this run is ignored. If closing connections breaks the project, the handshake trials will show it.
    await this.#executeRun([], commonFields, seed, async ({ lab: context }) => {
      await recordRequests(context, requests, { closesConnections: true });
    });

    const { points, omittedCount } = listMessagePoints(requests, layout);
    if (omittedCount > 0)
      notes.push(`The sweep skips ${omittedCount} types of message that occurred only rarely.`);
    return {
      points: [...points, ...listServicePoints(layout), ...syscallPoints],
      slowestMs: callSummary.slowestCallMs,
      notes,
    };
  }

  /**
   * Executes trials in one run. Each trial begins when the project has recovered from the previous trial, and the calls
   * that the previous trial has delayed have ended.
   *
   * @param trialSteps One scenario step for each trial.
   * @param shouldContinue Called between the steps. If it returns false, the remaining steps are skipped.
   */
  async runTrials(
    trialSteps: readonly StepFields[],
    commonFields: CommonScenarioFields,
    seed: number,
    shouldContinue: () => boolean,
  ): Promise<TrialRunResult> {
    const batch: BatchProgress = { outcomes: [], recoveryTimes: [], hasHangingCall: false };
    const steps = trialSteps.map((step, index) => ({ ...step, after: index === 0 ? WARM_UP_MS : 0 }));

    const run = await this.#executeRun(steps, commonFields, seed, async (nemesis, scheduledSteps) => {
      const context = nemesis.lab;
      const { history } = context;
      const callLimitMs = Duration.parse(commonFields.claims?.['calls-end']);
      const waitForOlderCalls = watchForHangingCalls(context, callLimitMs);

      let hasNodeCrashed = false;
      history.addListener((op) => {
        // A crash is excused if the system under test allows that node to exit and restart.
        if (!hasNodeCrashed) hasNodeCrashed = LAB_EVENTS.died.is(op) && op.value.isExcused !== true;
        // The lab could not verify that the fault had an effect, for example because the message was not sent again.
        if (FAULT_EVENT.is(op) && op.value.phase === 'unproven') batch.outcomes[op.value.id] = 'not reached';
      });

      let lastProgressAt = 0;
      for (const step of scheduledSteps) {
        if (hasNodeCrashed || batch.hasHangingCall) break;
        const isFirstStep = step.id === 0;
        if (!isFirstStep && !shouldContinue()) break;

        if (history.now() > lastProgressAt + PROGRESS_INTERVAL_MS) {
          lastProgressAt = history.now();
          this.#options.reportProgress(`trial ${step.id + 1} of ${scheduledSteps.length} in this run`);
        }

        // A supported trial counts as passed (`held`) unless the listener above or a checker shows otherwise.
        const isSupported = nemesis.findUnsupportedReason([step]) === null;
        batch.outcomes.push(isSupported ? 'held' : 'unsupported');
        if (isSupported) await runScheduledSteps(nemesis, [step]);

        const haveCallsEnded = await waitForOlderCalls();
        batch.hasHangingCall = !haveCallsEnded;
        batch.recoveryTimes.push(history.now());
      }
    });

    return this.#toTrialRunResult(run, batch);
  }

  #toTrialRunResult({ results, directory }: Run, batch: BatchProgress): TrialRunResult {
    // The most serious failure comes first.
    const failedCheckers = listFailedCheckers(results).toSorted(this.#options.categories.compare);
    const worstCheck = results.checks.find((check) => check.checker === failedCheckers[0]);
    const firstViolation = worstCheck?.violations[0];

    let reasons = results.reasons;
    if (worstCheck !== undefined) {
      const summary = summarizeCheck(worstCheck);
      reasons = firstViolation === undefined ? [summary] : [summary, firstViolation.what];
    }

    const isConclusive = failedCheckers.length > 0 || hasPassedAllChecks(results);
    return {
      verdict: results.verdict,
      failedCheckers: results.verdict === 'fail' ? failedCheckers : [],
      outcomes: isConclusive ? batch.outcomes : batch.outcomes.map(() => 'not reached'),
      suspectIndex: findSuspectIndex(results, batch),
      hasRunAllChecks: hasRunAllChecks(results, failedCheckers),
      reasons,
      // Failures that look the same get the same symptom, because the pattern omits ids, counts and times.
      symptom: `${worstCheck?.checker} ${toMessagePattern(firstViolation?.what ?? '')}`,
      firstLoggedError: findFirstLoggedError(results),
      reportPath: path.join(directory, RUN_FILES.report),
    };
  }

  /**
   * Executes one run of the lab on the shared project.
   *
   * @param injectFaults Called when the clients are working. It receives the scheduled steps, and must execute them
   *   itself, because the run's own schedule is empty.
   */
  async #executeRun(
    steps: readonly StepFields[],
    commonFields: CommonScenarioFields,
    seed: number,
    injectFaults: (nemesis: RunNemesis, scheduledSteps: readonly ScheduledStep[]) => Promise<void>,
  ): Promise<Run> {
    const target = this.#target;
    const { nodes, signal, reportProgress } = this.#options;

    const fields = toScenarioFields(
      'sweep',
      { steps, description: 'the trials of a sweep', seed },
      commonFields,
    );
    const scenario = target.parse(fields, { file: 'sweep', nodes });
    const scheduleSettings = { target, scenario, nodes, seed, rounds: 1, durationMs: null };
    const schedule = createRunSchedule(scheduleSettings);

    // A run reuses the project if it has the same `sharingKey` as the previous run. The data checkers need an empty
    // project, because the lab's built-in clients write the same data in every run. A run with such a checker therefore
    // gets a unique `sharingKey`.
    const needsEmptyProject = DATA_CHECKERS.some((checker) => checker.name in scenario.claims);
    if (needsEmptyProject) this.#unsharedRunCount += 1;
    const sharingKey = needsEmptyProject ? String(this.#unsharedRunCount) : '';

    const options: RunOptions = {
      ...this.#options,
      ...scheduleSettings,
      scenario: { ...scenario, createSchedule: () => ({ ...schedule, steps: [] }) },
      // Every link gets a proxy, which records the messages and later injects faults into them.
      preparation: { faults: [], hasAllProxies: true },
      backend: 'containers',
      // The sweep reports its own progress, and passes on only the messages about image builds.
      reportProgress: (line) => {
        if (line.startsWith('building')) reportProgress(line);
      },
      runCustomSteps: (nemesis) => injectFaults(nemesis, schedule.steps),
    };
    const run = await this.#sharedCluster.run(options, sharingKey, runAndReport);
    signal.throwIfAborted();
    return run;
  }
}

/**
 * Returns whether the run passed, or was inconclusive for one of two harmless reasons:
 *
 * - The lab could not verify that a fault had an effect.
 * - The checker `graceful-stop` had nothing to check, because no call was open when a service was stopped.
 */
function hasPassedAllChecks({ checks, aborts, verdict }: RunResults): boolean {
  const hasUndecidedCheck = checks.some(
    (check) => check.verdict === 'unknown' && check.checker !== 'graceful-stop',
  );
  return ['pass', 'inconclusive'].includes(verdict) && aborts.length === 0 && !hasUndecidedCheck;
}

/** Returns whether the run got far enough for all of its checkers, including those that need the final state. */
function hasRunAllChecks(results: RunResults, failedCheckers: readonly string[]): boolean {
  if (results.aborts.length > 0) return false;

  // The checker `limits` fails if the run has ended early, for example because the project did not recover.
  const hasEndedEarly = failedCheckers.includes('limits');
  const needsFinalState = results.checks.some(({ checker, claim }) => {
    // A user-defined check is recognised by its `claim` text, which only repeats the checker's name.
    const isUserCheck = checker === claim;
    return FINAL_STATE_CHECKERS.has(checker) || isUserCheck;
  });
  const hasMissedFinalState = hasEndedEarly && needsFinalState;
  return !hasMissedFinalState;
}

/** Returns the index of the trial during which the first violation happened. The default is the last trial. */
function findSuspectIndex(results: RunResults, batch: BatchProgress): number {
  // If a call hangs, the violations of the checker `calls-end` are ignored. That checker dates them to the start of the
  // call, which may be before the fault. A hanging call ends the run, so the last trial is the right suspect.
  const checks = batch.hasHangingCall
    ? results.checks.filter((check) => check.checker !== 'calls-end')
    : results.checks;
  const violations = checks.flatMap((check) => check.violations);
  const firstViolationAt = Math.min(...violations.map((violation) => violation.at ?? Infinity));

  const earlierTrialCount = batch.recoveryTimes.filter((time) => time < firstViolationAt).length;
  const lastTrialIndex = batch.outcomes.length - 1;
  return Math.min(lastTrialIndex, earlierTrialCount);
}

/** Returns the earliest error that any node logged only after a fault, or null if there is none. */
function findFirstLoggedError(results: RunResults): string | null {
  const nodeDiagnoses = results.diagnosis?.nodes ?? [];
  const errors = nodeDiagnoses.flatMap(({ node, firstError }) =>
    firstError ? [{ node, ...firstError }] : [],
  );
  const [earliestError] = errors.toSorted((a, b) => a.at - b.at);
  return earliestError === undefined ? null : `${earliestError.node}: ${earliestError.text}`;
}

/**
 * Detects calls that hang. The sweep checks for them after each trial, because the next fault could end a hanging call
 * and thereby hide it. An open call is suspicious only if a call that began later has already succeeded.
 *
 * @returns A function that waits up to `limitMs` for the suspicious calls to end, and resolves with whether they did.
 */
export function watchForHangingCalls(
  { history, signal }: Pick<RunContext, 'history' | 'signal'>,
  limitMs: number,
): () => Promise<boolean> {
  const tracker = new CallTracker();
  let latestSuccessInvokedAt = 0;
  history.addListener((op) => {
    const call = tracker.add(op);
    if (call?.outcome === 'ok') latestSuccessInvokedAt = Math.max(latestSuccessInvokedAt, call.invokedAt);
  });

  return async () => {
    const cutoffTime = latestSuccessInvokedAt;
    // `poll` calls this function again for as long as it returns null.
    const checkOpenCalls = async (): Promise<true | null> => {
      const haveOlderCallsEnded = tracker.openCalls.every((call) => call.invokedAt >= cutoffTime);
      return haveOlderCallsEnded ? true : null;
    };
    const pollResult = await poll(checkOpenCalls, {
      everyMs: OPEN_CALLS_POLL_INTERVAL_MS,
      budgetMs: limitMs,
      signal,
    });
    return pollResult !== null;
  };
}

/**
 * Appends the requests that pass the project's proxies to `requests`. Unless `closesConnections` is set, the recording
 * lasts until each kind of call that the clients have begun has also completed once.
 *
 * @param options.closesConnections Whether all open connections are closed first, so that their handshakes recur.
 */
async function recordRequests(
  { cluster, history, secrets, signal }: RunContext,
  requests: RecordedRequest[],
  { closesConnections }: { readonly closesConnections: boolean },
): Promise<CallSummary> {
  // The recorder is a link fault that sees every request and lets it pass.
  const maxRequestCount = requests.length + MAX_REQUESTS_PER_RECORDING;
  const selectCondition: LinkConditionSelector = (link) => ({
    // `fresh` closes the connections that are open when the fault begins.
    fresh: closesConnections,
    decideAction: async (request) => {
      if (requests.length < maxRequestCount) {
        const text = secrets.redact(request.text.slice(0, MAX_RECORDED_TEXT_LENGTH));
        requests.push({ ...link, ...request, text, isAfterReconnect: closesConnections });
      }
      return null;
    },
  });
  const recorder = cluster.network?.link?.({ kind: 'link', mechanism: 'recording' }, selectCondition);
  await recorder?.inject();

  const tracker = new CallTracker();
  const begunCallKinds = new Set<string>();
  const completedCallKinds = new Set<string>();
  const startedAt = history.now();
  let slowestCallMs = 0;
  let hasOnlyCustomCalls = true;
  history.addListener((op) => {
    const completedCall = tracker.add(op);
    // The field `f` is the kind of a call, such as `read`.
    if (op.type === 'invoke') begunCallKinds.add(op.f);
    if (completedCall === null) return;

    completedCallKinds.add(completedCall.f);
    if (hasOnlyCustomCalls) hasOnlyCustomCalls = isCustomCall(completedCall);
    slowestCallMs = Math.max(slowestCallMs, completedCall.endedAt - completedCall.invokedAt);
  });

  // `poll` calls this function again for as long as it returns null.
  const checkRecordingDone = async (): Promise<true | null> => {
    const hasLastedLongEnough = history.now() - startedAt >= MIN_RECORDING_MS;
    const hasEachKindCompleted = begunCallKinds.size === completedCallKinds.size;
    const hasEnoughCalls = begunCallKinds.size > 0 && (closesConnections || hasEachKindCompleted);
    return hasLastedLongEnough && hasEnoughCalls ? true : null;
  };
  const budgetMs = closesConnections ? MIN_RECORDING_MS : MAX_RECORDING_MS;
  await poll(checkRecordingDone, { everyMs: RECORDING_POLL_INTERVAL_MS, budgetMs, signal });

  // Lifting a fault removes it, which ends the recording.
  await recorder?.lift();
  return { slowestCallMs: Math.round(slowestCallMs), hasOnlyCustomCalls };
}

/**
 * Traces a node's system calls on files, and returns a fault point for each call. If the tracing fails, the reason is
 * appended to `notes`, and the result is empty.
 */
async function recordSyscallPoints(
  { cluster, secrets }: RunContext,
  nodeName: string,
  durationMs: number,
  notes: string[],
): Promise<readonly FaultPoint[]> {
  const node = cluster.nodes.find(({ name }) => name === nodeName);
  const fileCalls = await node?.syscalls?.record(durationMs).catch((error: unknown) => {
    notes.push(
      `The sweep skips the system calls of ${nodeName}, because it could not trace them: ${getErrorMessage(error)}`,
    );
  });

  // A secret in a segment of a path is replaced with a wildcard.
  const redactPath = (file: string): string =>
    file.replaceAll(/[^/]+/g, (segment) => secrets.redact(segment).replaceAll(REDACTED, '*'));
  const redactedCalls = (fileCalls ?? []).map(({ call, file }) => ({ call, file: redactPath(file) }));
  return listSyscallPoints(nodeName, redactedCalls);
}
