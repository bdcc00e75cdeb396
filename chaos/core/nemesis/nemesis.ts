/**
 * The nemesis (Jepsen's term) injects faults into a cluster, heals them, and waits until the system has recovered. It
 * records each phase of a fault in the history of the run. It also records two proofs: that the fault took effect, and
 * that it is gone afterwards. After the first failure, no further step begins, and the active faults are removed.
 *
 * This file uses these terms:
 * - The *lab* is this chaos-testing tool, and the *system* is the software under test.
 * - A *workload* is a group of test clients that use the system.
 * - A *step* is a fault or an action, such as an operator's command.
 * - A *round* is a group of overlapping steps. The system must recover after each round.
 * - To *lift* a fault is to remove it. To *heal* a fault is to lift it and to prove that it is gone.
 * - A *timing plan* fixes a step's start and duration in advance. A fault without a plan lasts until it is healed.
 *
 * In this folder, ./schedule.ts defines the steps as data, and ./schedule-runner.ts runs each step at its time.
 *
 * @see Jepsen, src/jepsen/nemesis.clj
 */
import { NodeStartError } from '../cluster.ts';
import type { FaultFacts } from '../fault-kind.ts';
import { createEvidence, FaultError } from '../fault.ts';
import type { Evidence, Fault } from '../fault.ts';
import { LimitExceededError, ScenarioUnsupportedError } from '../run-context.ts';
import type { RunContext } from '../run-context.ts';
import { getErrorMessage } from '../util/error-message.ts';
import { poll } from '../util/poll.ts';
import type { WorkloadAction, WorkloadClients, FaultHold, FaultWatch } from '../workload.ts';
import { swapInActualLeader } from './schedule.ts';
import type { ScheduledAction, ScheduledFault, ScheduledStep } from './schedule.ts';
import type { InferOp } from '../history/op.ts';
import { LAB_EVENTS, FAULT_EVENT } from '../history/events.ts';

export interface NemesisOptions {
  /**
   * Whether a proof may probe the network between all pairs of nodes, which takes a second of processor time.
   * Default: true.
   */
  readonly allowsProbes?: boolean;
  /**
   * How long the nemesis retries a failed proof, in ms. Retries help because some evidence takes time to appear, such
   * as the drift of a clock. Faults with a timing plan are never retried. Default: 15,000, which is a guess.
   */
  readonly proofLimitMs?: number;
  /**
   * Whether the nemesis continues after a failure. If so, a failure does not abort `signal`, the other faults stay
   * active, new faults may begin, and a `heal` that has thrown may be called again. This is meant for interactive use,
   * where no verdict is computed. Default: false.
   */
  readonly survivesFailures?: boolean;
  /** Receives all steps so far, with their actual times, whenever that list changes. The list allows a replay. */
  readonly onStepsRun?: (steps: readonly ScheduledStep[]) => void;
}

/** Controls when a step begins and ends. Only a caller that knows all steps of a round in advance supplies a plan. */
export interface StepTimingPlan {
  /** Resolves when the step may begin. */
  waitForStart(): Promise<void>;
  /**
   * Is called when the step has begun. Returns a function `hold`, which waits until the step's planned duration has
   * passed. `hold(0.5)` waits for half of it.
   */
  startHold(begunAt: number): FaultHold;
  /** Whether no other fault is close in time, so that any measured effect can be attributed to this step. */
  readonly isAlone: boolean;
}

export interface InjectedFault {
  /** The step as it was run. If it was aimed at the cluster's leader, it names the node that was the leader then. */
  readonly step: ScheduledFault;
  /** Describes how the backend implements the fault. */
  readonly mechanism: string;
  /** When the fault began, in ms since the start of the run. Null if the injection failed. `heal` then reports why. */
  readonly begunAt: number | null;
  /** Collects evidence that the fault is active now, without recording the evidence. */
  collectEvidence(): Promise<Evidence>;
  /**
   * Proves that the fault is active, lifts it, and checks that it is gone. A fault with a timing plan first lasts for
   * its planned duration. This method is idempotent.
   */
  heal(): Promise<HealResult>;
}

export interface HealResult {
  /** When the fault was lifted, in ms since the start of the run. */
  readonly liftedAt: number;
  /** Describes each check that failed in the two proofs. The list is empty if the fault is proven. */
  readonly failedChecks: readonly string[];
  /** The evidence that the fault was active, or null if the step failed before that evidence was collected. */
  readonly activeEvidence: Evidence | null;
  /** The evidence that the fault is gone. */
  readonly goneEvidence: Evidence;
}

type FaultPhase = InferOp<typeof FAULT_EVENT>['value']['phase'];

/** Overlapping steps, and the recovery that follows them. */
interface Round {
  readonly number: number;
  /** Resolves with the current time once the system has recovered from the previous round. */
  readonly startTime: Promise<number>;
  /** Resolves once the system has recovered from this round. */
  readonly recovery: PromiseWithResolvers<void>;
  /** Resolves when the first step may begin. The first step creates this promise, and all steps wait for it. */
  preparation?: Promise<void>;
  stepCount: number;
  unfinishedStepCount: number;
  /** The latest time at which a step of this round has ended. */
  healedAt: number;
}

/** Connects a fault step, which runs in the background, with the caller of `inject`. */
interface FaultControl {
  readonly plan: StepTimingPlan | undefined;
  /** Resolves when the caller wants the fault to be healed. A fault with a timing plan ignores this. */
  readonly healRequest: Promise<void>;
  /** Is called when the fault is active, or when its injection has failed. */
  readonly onInjectionEnded: (execution: FaultExecution) => void;
}

/** The state of one fault step, from just before the injection until the fault is gone. */
interface FaultExecution {
  readonly round: Round;
  readonly step: ScheduledFault;
  readonly control: FaultControl;
  readonly fault: Fault;
  /** The description of the fault that each of its events repeats. */
  readonly facts: FaultFacts;
  readonly failedChecks: string[];
  /** When the fault began, or null if it has not been injected. */
  begunAt: number | null;
  /** When the lab began to lift the fault. The field is undefined until then. */
  liftingAt?: number;
  activeEvidence: Evidence | null;
  /** Whether this step was the last of its round to end. The field is undefined until the step has ended. */
  isLastInRound?: boolean;
}

interface FaultEndTimes {
  /** When the fault stopped having an effect. */
  readonly liftedAt: number;
  /** When the step ended. */
  readonly endedAt: number;
}

const PROOF_RETRY_INTERVAL_MS = 500;
const DEFAULT_PROOF_LIMIT_MS = 15_000;
/** Every backend waits at most this long for a node to start. */
const NODE_START_LIMIT_MS = 60_000;

export class Nemesis {
  /** This signal is aborted at the first failure, or when the run is interrupted. */
  readonly signal: AbortSignal;
  /** The context of the run, with its cluster, its history and its clock. */
  readonly lab: RunContext;
  readonly #workloads: readonly WorkloadClients[];
  readonly #options: NemesisOptions;
  readonly #failureController = new AbortController();
  /** Maps each unfinished step or recovery to a function that requests its end. */
  readonly #runningTasks = new Map<Promise<unknown>, () => void>();
  /** The steps that `onStepsRun` receives, by their ids. */
  readonly #reportedSteps = new Map<number, ScheduledStep>();
  #currentRound: Round | null = null;

  /** @param workloads the running workloads, which observe each fault and detect when the system has recovered */
  constructor(lab: RunContext, workloads: readonly WorkloadClients[], options: NemesisOptions = {}) {
    this.lab = lab;
    this.#workloads = workloads;
    this.#options = options;
    this.signal = AbortSignal.any([lab.signal, this.#failureController.signal]);
  }

  /** Whether no step is in progress. The system may still be recovering. */
  get isIdle(): boolean {
    return this.#currentRound === null || this.#currentRound.unfinishedStepCount === 0;
  }

  /** @throws ScenarioUnsupportedError if this cluster cannot run one of the steps */
  assertSupported(steps: readonly ScheduledStep[]): void {
    const reason = this.findUnsupportedReason(steps);
    if (reason !== null) throw new ScenarioUnsupportedError(reason);
  }

  /** Returns why this cluster cannot run the steps, or null if it can run them all. */
  findUnsupportedReason(steps: readonly ScheduledStep[]): string | null {
    const reasons = steps.map((step) =>
      step.do === 'fault'
        ? this.lab.faults.findUnsupportedReason(step.spec)
        : this.#getAction(step).unsupportedReason,
    );
    return reasons.find((reason) => reason !== null) ?? null;
  }

  /**
   * Injects a fault, and resolves when the fault is active. If the injection fails, the fault is recorded as unproven,
   * and the run continues.
   *
   * @param step the fault, with an id that no earlier step has used. `at` is its start, and `holdMs` its duration.
   * @param plan the timing of the step. Without a plan, the first step of a round begins `step.at` ms after the
   *   previous recovery, and the fault lasts until it is healed.
   * @throws ScenarioUnsupportedError if this cluster does not support the fault
   * @throws the reason of `signal`, if that signal is aborted
   */
  async inject(step: ScheduledFault, plan?: StepTimingPlan): Promise<InjectedFault> {
    this.assertSupported([step]);

    // The whole step runs in the background. This method waits only until the injection has ended.
    const healRequest = Promise.withResolvers<void>();
    const injection = Promise.withResolvers<FaultExecution>();
    const control = { plan, healRequest: healRequest.promise, onInjectionEnded: injection.resolve };
    const round = this.#joinRound();
    let healResult = this.#trackTask(this.#runFaultStep(round, step, control), healRequest.resolve);
    healResult.catch(injection.reject);
    const execution = await injection.promise;

    // The first call of `heal` returns the result of the background step. With `survivesFailures`, a later call tries
    // again if that result was a failure.
    let mayRetry = false;
    const heal = (): Promise<HealResult> => {
      healRequest.resolve();
      if (mayRetry) healResult = healResult.catch(() => this.#trackTask(this.#healAfterFailure(execution)));
      mayRetry = this.#options.survivesFailures === true;
      return healResult;
    };

    const { fault, begunAt } = execution;
    return {
      step: execution.step,
      mechanism: fault.mechanism,
      collectEvidence: () => fault.collectEvidence({ shouldProbe: false }),
      begunAt,
      heal,
    };
  }

  /** Performs an action of a workload, and resolves when the action is over. It throws the same errors as `inject`. */
  perform(plannedStep: ScheduledAction, plan: StepTimingPlan): Promise<void> {
    const round = this.#joinRound();
    return this.#trackTask(this.#runActionStep(round, plannedStep, plan));
  }

  /** Waits until the system has recovered from the latest round. Returns at once if a step is still in progress. */
  async waitForRecovery(): Promise<void> {
    if (this.isIdle) await this.#currentRound?.recovery.promise;
  }

  /**
   * Heals all faults, and waits for the recovery.
   *
   * @throws the reason of `signal` if that signal is aborted, but only after all faults have been lifted
   */
  async end(): Promise<void> {
    // The checkers expect a recovery in every run, so a run without faults gets an empty round.
    if (this.#currentRound === null && !this.signal.aborted) {
      const emptyRound = this.#joinRound();
      this.#endStep(emptyRound, this.lab.history.now());
    }

    while (this.#runningTasks.size > 0) {
      for (const requestEnd of this.#runningTasks.values()) requestEnd();
      await Promise.allSettled(this.#runningTasks.keys());
    }
    this.signal.throwIfAborted();
  }

  async #runActionStep(round: Round, plannedStep: ScheduledAction, plan: StepTimingPlan): Promise<void> {
    const { history } = this.lab;
    const step = await this.#beginStep(round, plannedStep, plan);
    await this.#getAction(step).perform(plan.startHold(history.now()));
    this.#endStep(round, history.now());
  }

  /** Runs a fault step from its beginning until the fault is gone, and handles the failures on the way. */
  async #runFaultStep(round: Round, plannedStep: ScheduledFault, control: FaultControl): Promise<HealResult> {
    const step = await this.#beginStep(round, plannedStep, control.plan);
    const execution = this.#createExecution(round, step, control);
    const { fault } = execution;

    this.lab.reportProgress(`#${step.id} ${fault.name}: ${fault.mechanism}`);
    const watchers = await this.#startWatchers(execution);
    this.signal.throwIfAborted();

    const injectionStartedAt = this.lab.history.now();
    let endTimes: FaultEndTimes;
    try {
      endTimes = await this.#injectProveAndLift(execution, watchers);
    } catch (error) {
      const wasInjected = execution.begunAt !== null;
      if (error instanceof FaultError) this.#recordUnproven(execution, error, injectionStartedAt);
      // An injection that restarts a node has had its effect if that node does not start again.
      else if (!wasInjected) this.#recordPhase(execution, 'begun', injectionStartedAt);
      // The clients are still running, so the checkers must learn that the fault is ending, for example after Ctrl-C.
      else execution.liftingAt ??= this.#recordPhase(execution, 'lifting');

      // With `survivesFailures`, an error of `lift` must reach the caller, who can then retry `heal`. So this case
      // avoids the code below, which swallows that error.
      if (this.#options.survivesFailures === true && wasInjected) return this.#healAfterFailure(execution);

      const isLifted = await fault.lift().then(
        () => true,
        () => false,
      );
      // A FaultError means only that the fault is unproven, so the run may continue. The fault must be gone, however,
      // because the system cannot be expected to recover while the fault is active.
      const isStillActive = wasInjected && !isLifted;
      if (!(error instanceof FaultError) || isStillActive) throw error;

      // With an unproven fault, the run can no longer pass. It continues because later steps may still find a bug.
      const liftedAt = this.#recordPhase(execution, 'lifted');
      endTimes = { liftedAt, endedAt: liftedAt };
      control.onInjectionEnded(execution);
    }

    // The times of a step without a plan are known only now.
    if (control.plan === undefined) {
      const roundStartedAt = await round.startTime;
      const durationMs = endTimes.endedAt - injectionStartedAt;
      this.#reportStep(plannedStep, round, injectionStartedAt - roundStartedAt, durationMs);
    }
    return this.#finishFaultStep(execution, endTimes);
  }

  #createExecution(round: Round, step: ScheduledFault, control: FaultControl): FaultExecution {
    const { faults } = this.lab;
    return {
      round,
      step,
      control,
      fault: faults.createFault(step.spec),
      facts: faults.describe(step.spec),
      failedChecks: [],
      begunAt: null,
      activeEvidence: null,
    };
  }

  /** Notifies each workload that the fault is about to begin. A workload may return callbacks for the later phases. */
  #startWatchers(execution: FaultExecution): Promise<readonly (FaultWatch | undefined)[]> {
    const { id, spec, holdMs } = execution.step;
    const { nodes } = execution.facts;
    const isAlone = (): boolean => isOnlyFault(execution);
    return Promise.all(
      this.#workloads.map(async (workload) => workload.watch?.({ id, spec, nodes, holdMs, isAlone })),
    );
  }

  /** Injects the fault, proves that it is active, keeps it active for its duration, and lifts it. */
  async #injectProveAndLift(
    execution: FaultExecution,
    watchers: readonly (FaultWatch | undefined)[],
  ): Promise<FaultEndTimes> {
    const { history, reportProgress } = this.lab;
    const { step, fault, control } = execution;

    // The phase `begun` marks the start of the injection, and `complete` the moment when the whole fault is in effect.
    const injectionTimes = await classifyErrors(fault.inject({ shouldProbe: this.#mayProbe(execution) }));
    const begunAt = this.#recordPhase(execution, 'begun', history.fromEpochMs(injectionTimes.beganAt));
    execution.begunAt = begunAt;
    const completeAt = this.#recordPhase(
      execution,
      'complete',
      history.fromEpochMs(injectionTimes.completeAt),
    );

    // A fault with a plan lasts for its planned duration. Any other fault lasts until the caller heals it.
    const waitForHealRequest = (): Promise<void> =>
      control.healRequest.then(() => this.signal.throwIfAborted());
    const hold: FaultHold = control.plan?.startHold(begunAt) ?? waitForHealRequest;
    control.onInjectionEnded(execution);
    await Promise.all(watchers.map(async (watcher) => watcher?.onActive?.({ begunAt, completeAt, hold })));

    // The evidence is collected halfway through a planned fault, so that collecting it does not lengthen the outage.
    // Without a plan, `hold` ignores the fraction, and the evidence is collected when the caller asks for healing.
    await hold(0.5);
    const collectEvidence = (): Promise<Evidence> =>
      classifyErrors(fault.collectEvidence({ shouldProbe: this.#mayProbe(execution) }));
    const activeEvidence = await this.#prove(control.plan, collectEvidence);
    execution.activeEvidence = activeEvidence;
    if (!activeEvidence.ok) this.#recordPhase(execution, 'unproven');
    this.#recordProof(execution, 'in effect', activeEvidence);
    await hold();

    const liftingStartedAt = this.#recordPhase(execution, 'lifting');
    execution.liftingAt = liftingStartedAt;
    const liftedEpochMs = await classifyErrors(fault.lift());
    const liftedAt = this.#recordPhase(execution, 'lifted', history.fromEpochMs(liftedEpochMs));
    reportProgress(`#${step.id} ${fault.name} healed`);
    await Promise.all(watchers.map(async (watcher) => watcher?.onHealed?.(liftedAt)));

    // A fault can stop having an effect before it is lifted. For example, a restarted node may be running again long
    // before the step ends. `liftedAt` is then that earlier time.
    return { liftedAt, endedAt: Math.max(liftedAt, liftingStartedAt) };
  }

  /** Lifts the fault of a step that has failed, and checks that the fault is gone. */
  async #healAfterFailure(execution: FaultExecution): Promise<HealResult> {
    const liftedEpochMs = await execution.fault.lift();
    const liftedAt = this.#recordPhase(execution, 'lifted', this.lab.history.fromEpochMs(liftedEpochMs));
    return this.#finishFaultStep(execution, { liftedAt, endedAt: liftedAt });
  }

  /** Ends the step of a lifted fault, and proves that the fault is gone. */
  async #finishFaultStep(
    execution: FaultExecution,
    { liftedAt, endedAt }: FaultEndTimes,
  ): Promise<HealResult> {
    const { round, fault, control } = execution;
    // A retried healing calls this method again, but the step must end only once.
    execution.isLastInRound ??= this.#endStep(round, endedAt);
    const { isLastInRound } = execution;

    // A workload may require that the last proof of a round waits for the recovery.
    const provesAfterRecovery =
      isLastInRound && this.#workloads.some((workload) => workload.verifiesHealAfterRecovery);
    if (provesAfterRecovery) await round.recovery.promise.catch(() => undefined);

    const collectEvidence = (): Promise<Evidence> => {
      // Network probes would disturb the measurement of a recovery, or a later round. They are harmless while this
      // round is still in progress, and in the gap between its recovery and the next round.
      const isBetweenRounds = provesAfterRecovery && round === this.#currentRound;
      const areProbesHarmless = !isLastInRound || isBetweenRounds;
      return fault.heal({ shouldProbe: this.#mayProbe(execution) && areProbesHarmless });
    };
    const goneEvidence = await this.#prove(control.plan, collectEvidence);
    this.#recordPhase(execution, 'gone');
    this.#recordProof(execution, 'gone', goneEvidence);

    return {
      liftedAt,
      failedChecks: execution.failedChecks,
      activeEvidence: execution.activeEvidence,
      goneEvidence,
    };
  }

  /** Returns whether a proof of this fault may probe the network. */
  #mayProbe(execution: FaultExecution): boolean {
    return isOnlyFault(execution) && this.#options.allowsProbes !== false;
  }

  /** Adds a phase of the fault to the history, and returns the recorded time. */
  #recordPhase({ step, facts }: FaultExecution, phase: FaultPhase, time = this.lab.history.now()): number {
    return this.lab.history.add(FAULT_EVENT.createOp({ id: step.id, phase, ...facts }), time);
  }

  #recordProof(execution: FaultExecution, provenState: string, evidence: Evidence): void {
    const { step, fault, failedChecks } = execution;
    for (const check of evidence.checks) {
      if (!check.holds) failedChecks.push(check.claim);
    }
    this.lab.recordProof(`fault ${step.id}, ${fault.name}: ${provenState}`, evidence);
  }

  /** Records that an error prevented the lab from showing that the fault took effect. */
  #recordUnproven(execution: FaultExecution, error: FaultError, injectionStartedAt: number): void {
    // Even a failed injection may have affected some nodes from the moment it started.
    if (execution.begunAt === null) this.#recordPhase(execution, 'begun', injectionStartedAt);
    this.#recordPhase(execution, 'unproven');

    const failedCheck = { claim: error.message, holds: false };
    const droppedTraffic = { count: 0, bytes: 0 };
    this.#recordProof(execution, 'in effect', createEvidence([failedCheck], droppedTraffic));
  }

  /** Adds a step to the current round. If all steps of that round have ended, the step begins a new round. */
  #joinRound(): Round {
    const latestRound = this.#currentRound;
    if (latestRound !== null && latestRound.unfinishedStepCount > 0) {
      latestRound.unfinishedStepCount += 1;
      latestRound.stepCount += 1;
      return latestRound;
    }

    const previousRecovery = Promise.resolve(latestRound?.recovery.promise);
    const startTime = previousRecovery.then(() => this.lab.history.now());
    const recovery = Promise.withResolvers<void>();
    // Callers learn of a failure through their steps, so these promises must not cause unhandled rejections.
    startTime.catch(() => undefined);
    recovery.promise.catch(() => undefined);

    this.#currentRound = {
      number: (latestRound?.number ?? 0) + 1,
      startTime,
      recovery,
      stepCount: 1,
      unfinishedStepCount: 1,
      healedAt: 0,
    };
    return this.#currentRound;
  }

  /**
   * Waits until the step may begin, and returns the step to run. A step that is aimed at the leader is redirected to
   * the node that is the leader now.
   */
  async #beginStep<Step extends ScheduledStep>(
    round: Round,
    plannedStep: Step,
    plan: StepTimingPlan | undefined,
  ): Promise<Step> {
    this.#reportStep(plannedStep, round, plannedStep.at, plannedStep.holdMs);

    await round.startTime;
    await plan?.waitForStart();
    round.preparation ??= this.#prepareRound(plannedStep, plan);
    await round.preparation;
    this.signal.throwIfAborted();

    if (plannedStep.leader === undefined) return plannedStep;
    const actualLeader = (await this.lab.cluster.findLeader?.()) ?? null;
    return actualLeader === null ? plannedStep : (swapInActualLeader(plannedStep, actualLeader) as Step);
  }

  /** Waits until every workload is ready for a round. If the first step has no plan, its delay `at` passes first. */
  async #prepareRound(firstStep: ScheduledStep, plan: StepTimingPlan | undefined): Promise<void> {
    if (plan === undefined) await this.lab.time.wait(firstStep.at, this.signal);
    for (const workload of this.#workloads) await workload.prepareRound?.();
  }

  /**
   * Ends a step. If no other step of the round is in progress, the recovery begins.
   *
   * @returns whether the step was the last of its round
   */
  #endStep(round: Round, endedAt: number): boolean {
    round.healedAt = Math.max(round.healedAt, endedAt);
    round.unfinishedStepCount -= 1;
    if (round.unfinishedStepCount > 0) return false;

    const recoveryTask = this.#trackTask(this.#runRecovery(round));
    // `round.recovery.promise` now settles when the recovery task does.
    round.recovery.resolve(recoveryTask);
    return true;
  }

  /** Records that all faults of the round are healed, and waits until the system serves every workload as before. */
  async #runRecovery(round: Round): Promise<void> {
    const healedAt = Math.max(round.healedAt, await round.startTime);
    this.lab.history.add(LAB_EVENTS.mark.createOp('healed'), healedAt);
    for (const workload of this.#workloads) await workload.recover?.(healedAt);
  }

  /**
   * Collects evidence until all its checks pass or the time is up, and returns the latest evidence. A fault with a
   * timing plan gets only one try, because a longer outage would count against the system.
   */
  async #prove(
    plan: StepTimingPlan | undefined,
    collectEvidence: () => Promise<Evidence>,
  ): Promise<Evidence> {
    const { proofLimitMs = DEFAULT_PROOF_LIMIT_MS } = this.#options;
    const mayRetry = plan === undefined && proofLimitMs !== 0;
    let evidence = await collectEvidence();
    if (evidence.ok || !mayRetry) return evidence;

    const retryProof = async (): Promise<Evidence | null> => {
      evidence = await collectEvidence();
      return evidence.ok ? evidence : null;
    };
    await poll(retryProof, {
      everyMs: PROOF_RETRY_INTERVAL_MS,
      budgetMs: proofLimitMs,
      signal: this.signal,
      time: this.lab.time,
    });
    return evidence;
  }

  /**
   * Registers a step or a recovery until it settles, so that `end` can wait for it. Returns the same promise.
   *
   * @param requestEnd makes the task end early, if it can
   */
  #trackTask<T>(task: Promise<T>, requestEnd = (): void => undefined): Promise<T> {
    this.#runningTasks.set(task, requestEnd);
    task
      .catch((error: unknown) => this.#handleTaskFailure(error))
      .finally(() => this.#runningTasks.delete(task));
    return task;
  }

  #handleTaskFailure(error: unknown): void {
    if (this.#options.survivesFailures === true) return;
    this.#failureController.abort(error);
    for (const requestEnd of this.#runningTasks.values()) requestEnd();
  }

  /**
   * Stores the times of a step, and passes all steps so far to `onStepsRun`.
   *
   * @param startOffsetMs the time from the start of the round to the start of the step
   */
  #reportStep(step: ScheduledStep, round: Round, startOffsetMs: number, durationMs: number): void {
    if (this.#options.onStepsRun === undefined) return;
    this.#reportedSteps.set(step.id, {
      ...step,
      round: round.number,
      at: Math.round(startOffsetMs),
      holdMs: Math.max(0, Math.round(durationMs)),
    });
    this.#options.onStepsRun([...this.#reportedSteps.values()]);
  }

  /** @throws ScenarioUnsupportedError if no workload implements the step's action */
  #getAction(step: ScheduledAction): WorkloadAction {
    const [action] = this.#workloads.flatMap((workload) => workload.findAction?.(step) ?? []);
    if (action === undefined)
      throw new ScenarioUnsupportedError(
        `no workload of this run implements the step ${step.action}. Remove ` +
          'the step, or use a target that supports it',
      );
    return action;
  }
}

/** Returns whether no other fault is close in time. Without a plan, that means that the round has only this step. */
function isOnlyFault({ control, round }: FaultExecution): boolean {
  return control.plan?.isAlone ?? round.stepCount === 1;
}

/**
 * Waits for an operation on a fault, and converts its error according to the cause. A node that does not restart is a
 * failure of the system, and becomes a LimitExceededError. Any other error becomes a FaultError, which only leaves the
 * fault unproven.
 */
async function classifyErrors<T>(faultOperation: Promise<T>): Promise<T> {
  try {
    return await faultOperation;
  } catch (error) {
    if (error instanceof NodeStartError)
      throw new LimitExceededError(`${error.node} to restart`, NODE_START_LIMIT_MS, error.message);
    if (error instanceof FaultError) throw error;
    throw new FaultError(getErrorMessage(error), { cause: error });
  }
}
