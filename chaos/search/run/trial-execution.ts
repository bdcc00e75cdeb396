/**
 * Executes the trials of one run, and observes when each trial begins, whether its faults have an effect, and which
 * requests follow them.
 */
import type { FailedCommandOutput } from '../../compose/assertions-checker.ts';
import { FAULT_EVENT } from '../../core/history/events.ts';
import type { Op } from '../../core/history/op.ts';
import type { Nemesis } from '../../core/nemesis/nemesis.ts';
import { runScheduledSteps } from '../../core/nemesis/schedule-runner.ts';
import type { ScheduledStep } from '../../core/nemesis/schedule.ts';
import { poll } from '../../core/util/poll.ts';
import type { Secrets } from '../../core/util/secrets.ts';
import { MIN_ACCEPTED_ITEMS } from '../../workloads/custom/checkers.ts';
import { listEffectWarnings } from '../../workloads/effects/checkers.ts';
import { listRaceWarnings, RACE_EVENT } from '../../workloads/races/checker.ts';
import type { FaultTraffic } from '../plan/error-paths.ts';
import type { RecordedRequest } from '../plan/message-types.ts';
import { recordRequests, redactRequest } from '../plan/request-recorder.ts';
import { getMainStep, getPoint, isRace } from '../trial.ts';
import type { Trial } from '../trial.ts';
import { CallLog } from './call-log.ts';
import type { RetryTraffic } from './retry-warnings.ts';
import type { BegunTrial } from './run-evaluation.ts';

export interface PlannedTrial {
  readonly trial: Trial;
  /** The trial's steps, whose ids are unique within the run. */
  readonly steps: readonly ScheduledStep[];
  /** Whether the run itself executes the steps, before its clients start. */
  readonly precedesClients: boolean;
  /** Whether the requests that follow the fault are recorded. */
  readonly revealsPoints: boolean;
  /** Whether they are recorded only to see how often a request is repeated. */
  readonly showsRetries: boolean;
  /** Whether the fault needs more than its point, so that a miss says nothing about the other trials at that point. */
  readonly mayMissByItself: boolean;
}

export interface TrialExecutionOptions {
  /** How long after its fault a trial waits for the calls that the fault has delayed. */
  readonly callLimitMs: number;
  /** The names of the claims that the run checks. */
  readonly claimNames: readonly string[];
}

const POLL_INTERVAL_MS = 10;
/** After a slow recovery, the open calls may be ordinary ones. */
const MIN_CALL_WAIT_MS = 5_000;
/** How long a run waits for a slow workload to submit enough items for a meaningful check. */
const ITEM_WAIT_LIMIT_MS = 60_000;
const UNRELATED_REASON = 'the two requests did not both succeed, or did not affect each other';
const NOT_REACHED_REASON =
  'the project did not send this message, or make this call, while the fault was waiting';

export class TrialExecution {
  readonly begunTrials: BegunTrial[] = [];
  readonly callLog = new CallLog();
  /** What may be a bug, but fails no check. */
  readonly warnings = new Set<string>();
  readonly #plans: readonly PlannedTrial[];
  readonly #options: TrialExecutionOptions;
  /** The requests that were sent during or after each trial, by the trial's index. */
  readonly #requestsByTrial = new Map<number, RecordedRequest[]>();
  #secrets: Secrets | null = null;
  #recording: AsyncDisposable | null = null;
  /** Receives the requests from the injection of the latest trial on. A fault can hit before the history shows it. */
  #currentRequests: RecordedRequest[] = [];
  /** The requests since the latest start or end of a call. Those after the last call come from the final checks. */
  #unassignedRequests: RecordedRequest[] = [];
  #hasFailedAssertion = false;

  constructor(plans: readonly PlannedTrial[], options: TrialExecutionOptions) {
    this.#plans = plans;
    this.#options = options;
  }

  add(op: Op): void {
    this.callLog.add(op);
    for (const warning of [...listEffectWarnings(op), ...listRaceWarnings(op)]) this.warnings.add(warning);
    // Only clients have a number as their `process`.
    if (typeof op.process === 'number') this.#assignRequests();
    const isFailedAssertion = (op.value as FailedCommandOutput | null)?.failure === 'assertion';
    if (isFailedAssertion && this.callLog.steadyAt !== null) this.#hasFailedAssertion = true;
    if (RACE_EVENT.is(op) && op.value.isInapplicable === true) {
      const raceTrial = this.begunTrials.find(({ stepIds }) => stepIds?.includes(op.value.step));
      if (raceTrial !== undefined) raceTrial.outcome = { status: 'inapplicable', reason: UNRELATED_REASON };
    }
    if (!FAULT_EVENT.is(op)) return;

    // A trial counts as begun only when its fault does, so that an earlier failure is not blamed on it.
    const { id, phase } = op.value;
    const index = this.#plans.findIndex(({ steps }) => steps.some((step) => step.id === id));
    if (phase === 'begun') {
      // Races all begin at once, and not necessarily in their order.
      const indexes = this.#hasOnlyRaces ? [...this.#plans.keys()] : [index];
      for (const begunIndex of indexes) this.#begin(begunIndex, { status: 'passed' }, op.time);
    }
    const begunTrial = this.begunTrials[index];
    if (phase === 'unproven' && begunTrial?.outcome.status === 'passed')
      begunTrial.outcome = getOutcomeOfMiss(begunTrial.trial);
  }

  /** Returns the recorded requests of each trial. */
  listRetryTraffic(): readonly RetryTraffic[] {
    return this.#plans.map(({ trial }, index) => ({
      variant: getMainStep(trial).variant,
      requests: this.#requestsByTrial.get(index) ?? [],
    }));
  }

  /** Returns the requests that have followed the fault of a trial, or null if they were not recorded. */
  findTraffic(index: number): FaultTraffic | null {
    const plan = this.#plans[index];
    const secrets = this.#secrets;
    if (plan?.revealsPoints !== true || secrets === null) return null;

    const requests = this.#requestsByTrial.get(index) ?? [];
    return {
      point: getPoint(plan.trial),
      requests: requests.map((request) => redactRequest(request, secrets)),
    };
  }

  async run(nemesis: Nemesis): Promise<void> {
    const { cluster, history, secrets, signal } = nemesis.lab;
    this.#secrets = secrets;
    // A race needs a dozen of the workload's requests, so the races of a run all use the same passes of the workload.
    const allSteps = this.#plans.flatMap(({ steps }) => steps);
    if (this.#hasOnlyRaces && nemesis.findUnsupportedReason(allSteps) === null)
      return runScheduledSteps(nemesis, allSteps);

    // The recording goes on while the run checks the final recovery, in which a late retry may still appear.
    if (this.#plans.some((plan) => plan.revealsPoints || plan.showsRetries))
      this.#recording = await recordRequests(cluster, (request) => this.#unassignedRequests.push(request));

    for (const [index, plan] of this.#plans.entries()) {
      if (plan.precedesClients) continue;

      this.#assignRequests();
      this.#currentRequests = [];
      this.#requestsByTrial.set(index, this.#currentRequests);
      await this.#runTrial(nemesis, plan, index);
      // The next fault could end a hanging call, and thereby hide it.
      const remainingMs = this.callLog.lastHealedAt + this.#options.callLimitMs - history.now();
      const haveCallsEnded = await waitUntil(
        this.callLog.watchOvertakenCalls(),
        Math.max(MIN_CALL_WAIT_MS, remainingMs),
        signal,
      );
      if (!haveCallsEnded) return;
      if (this.#hasKnownFailure()) break;
    }
    await waitUntil(() => this.#hasEnoughItems(), ITEM_WAIT_LIMIT_MS, signal);
  }

  /** Ends the recording of requests. Call this after the run, if its project is used again. */
  async close(): Promise<void> {
    await this.#recording?.[Symbol.asyncDispose]();
  }

  get #hasOnlyRaces(): boolean {
    return this.#plans.every(({ trial }) => isRace(trial));
  }

  async #runTrial(nemesis: Nemesis, { trial, steps }: PlannedTrial, index: number): Promise<void> {
    const { history } = nemesis.lab;
    const unsupportedReason = nemesis.findUnsupportedReason(steps);

    if (unsupportedReason !== null)
      this.#begin(index, { status: 'unsupported', reason: unsupportedReason }, history.now());
    else if (this.#hasMissedPoint(trial)) this.#begin(index, getOutcomeOfMiss(trial), history.now());
    else await runScheduledSteps(nemesis, steps);
  }

  #assignRequests(): void {
    for (const request of this.#unassignedRequests) this.#currentRequests.push(request);
    this.#unassignedRequests = [];
  }

  #begin(index: number, outcome: BegunTrial['outcome'], begunAt: number): void {
    const plan = this.#plans[index];
    if (plan !== undefined && index === this.begunTrials.length)
      this.begunTrials.push({ trial: plan.trial, outcome, begunAt, stepIds: plan.steps.map(({ id }) => id) });
  }

  /** Returns whether this run has waited in vain at the trial's point, and has never reached that point. */
  #hasMissedPoint(trial: Trial): boolean {
    const earlierTrials = this.begunTrials.filter(
      (other, index) =>
        getPoint(other.trial).name === getPoint(trial).name &&
        (other.outcome.status === 'passed' || this.#plans[index]?.mayMissByItself === false),
    );
    return earlierTrials.length > 0 && earlierTrials.every(({ outcome }) => outcome.status !== 'passed');
  }

  /** Further trials would only become suspects of a failure that is certain already. */
  #hasKnownFailure(): boolean {
    return this.#hasFailedAssertion && this.#options.claimNames.includes('assertions');
  }

  #hasEnoughItems(): boolean {
    const submitCalls = this.callLog.calls.filter((call) => call.f.endsWith('.submit'));
    return (
      submitCalls.length === 0 ||
      submitCalls.filter((call) => call.outcome === 'ok').length >= MIN_ACCEPTED_ITEMS
    );
  }
}

/** A point that the recording has only guessed must not keep a sweep from passing. */
function getOutcomeOfMiss(trial: Trial): BegunTrial['outcome'] {
  return getPoint(trial).traits.includes('may-not-recur')
    ? { status: 'inapplicable', reason: 'no new connection sent this message again' }
    : { status: 'not reached', reason: NOT_REACHED_REASON };
}

/** Waits for a condition, and returns whether it became true in time. */
async function waitUntil(isDone: () => boolean, limitMs: number, signal: AbortSignal): Promise<boolean> {
  // `poll` calls the function again for as long as it returns null.
  const result = await poll(async () => (isDone() ? true : null), {
    everyMs: POLL_INTERVAL_MS,
    budgetMs: limitMs,
    signal,
  });
  return result !== null;
}
