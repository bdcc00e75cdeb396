/**
 * The nemesis injects faults, heals them, and awaits the recovery. It records each phase in the history, with the
 * proofs that a fault was in force and that it is gone. A scenario (./play.ts), a test, `explore` and the control room
 * differ only in when they call it.
 *
 * A round begins with a step while none is open, and ends with a recovery when the last open step has ended. After the
 * first failure of the system or the lab, no step begins, and the faults in force are lifted.
 *
 * @see Jepsen, src/jepsen/nemesis.clj
 */
import { NodeStartError } from '../cluster.ts';
import { createEvidence, FaultError } from '../fault.ts';
import type { Evidence } from '../fault.ts';
import { LimitExceededError, ScenarioUnsupportedError } from '../lab.ts';
import type { RunContext } from '../lab.ts';
import { errorMessage } from '../util/error-message.ts';
import { poll } from '../util/poll.ts';
import type { Action, WorkloadClients, FaultHold } from '../workload.ts';
import { withLeader } from './schedule.ts';
import type { ScheduledAction, ScheduledFault, ScheduledStep } from './schedule.ts';
import type { InferOp } from '../history/op.ts';
import { LAB_EVENTS, FAULT_EVENT } from '../history/events.ts';

export interface NemesisOptions {
  /** false: no proof probes the network between all nodes, which takes a second of processor time. Default true */
  readonly probes?: boolean;
  /**
   * How long a proof of a fault without a plan is repeated until it holds, in ms. A caller may heal at once, but a
   * clock must drift, or enough packets must pass. 0: one try. Default 15,000, a guess
   */
  readonly proofLimitMs?: number;
  /**
   * true: a failure does not abort `signal`, so the other faults stay in force and new ones may begin. A `heal` that
   * threw may be called again. For a person at the controls, who gets no verdict. Default false
   */
  readonly survivesFailures?: boolean;
  /** gets all steps so far with their real times, so that the run can be replayed */
  readonly onStepsRun?: (steps: readonly ScheduledStep[]) => void;
}

/** The times of a step, from a caller that knows its whole round. */
export interface StepTimingPlan {
  /** Resolves when the step may begin. */
  waitForStart(): Promise<void>;
  hold(begunAt: number): FaultHold;
  /** see `Injection` */
  readonly isAlone: boolean;
}

export interface InjectedFault {
  /** with the real leader in place of the planned one */
  readonly step: ScheduledFault;
  /** how the backend does it */
  readonly means: string;
  /** on the history's clock; null: the injection failed, and `heal` says why */
  readonly begunAt: number | null;
  /** What shows that it is in force now. Records nothing. */
  evidence(): Promise<Evidence>;
  /** Proves the fault, lifts it, and checks that it is gone. A planned fault lasts for its time first. Idempotent. */
  heal(): Promise<HealResult>;
}

export interface HealResult {
  /** on the history's clock */
  readonly liftedAt: number;
  /** the checks of its proofs that do not hold; empty: it is proven */
  readonly doubts: readonly string[];
  /** that it was in force; null: the step failed before the proof */
  readonly inForce: Evidence | null;
  readonly gone: Evidence;
}

/** `healAgain` lifts the fault and checks that it is gone, after the step has failed. */
type Begun = Omit<InjectedFault, 'heal'> & { readonly healAgain: () => Promise<HealResult> };

interface Round {
  readonly number: number;
  /** resolves after the last recovery, with that time */
  readonly started: Promise<number>;
  readonly recovered: PromiseWithResolvers<void>;
  /** resolves when the first step may begin */
  steady?: Promise<void>;
  steps: number;
  open: number;
  healedAt: number;
}

const PROOF_EVERY_MS = 500;
/** Every backend waits at most this long for a start. */
const START_LIMIT_MS = 60_000;

export class Nemesis {
  /** aborted at the first failure, or when the run is interrupted */
  readonly signal: AbortSignal;
  readonly lab: RunContext;
  readonly #clients: readonly WorkloadClients[];
  readonly #options: NemesisOptions;
  readonly #failing = new AbortController();
  /** the steps that have not ended, each with what ends it */
  readonly #running = new Map<Promise<unknown>, () => void>();
  readonly #played = new Map<number, ScheduledStep>();
  #round: Round | null = null;

  /** @param clients they watch each fault, and say when the system has recovered */
  constructor(lab: RunContext, clients: readonly WorkloadClients[], options: NemesisOptions = {}) {
    this.lab = lab;
    this.#clients = clients;
    this.#options = options;
    this.signal = AbortSignal.any([lab.signal, this.#failing.signal]);
  }

  /** Whether no step is open. The recovery may still be under way. */
  get isIdle(): boolean {
    return (this.#round?.open ?? 0) === 0;
  }

  /** @throws ScenarioUnsupportedError */
  require(steps: readonly ScheduledStep[]): void {
    const reason = this.findUnsupportedReason(steps);
    if (reason !== null) throw new ScenarioUnsupportedError(reason);
  }

  /** Why this cluster cannot play the steps; null: it can. */
  findUnsupportedReason(steps: readonly ScheduledStep[]): string | null {
    const reasons = steps.map((step) =>
      step.do === 'fault'
        ? this.lab.faults.findUnsupportedReason(step.spec)
        : this.#actionOf(step).unsupportedReason,
    );
    return reasons.find((reason) => reason !== null) ?? null;
  }

  /**
   * Resolves when the fault is in force. A fault that fails is recorded as unproven, and the run goes on.
   * @param step its id must be new. Without a plan, the first step of a round begins `at` ms after the last recovery
   * @throws ScenarioUnsupportedError, or the reason of `signal`
   */
  async inject(step: ScheduledFault, plan?: StepTimingPlan): Promise<InjectedFault> {
    this.require([step]);
    const healing = Promise.withResolvers<void>();
    const begun = Promise.withResolvers<Begun>();
    let healed = this.#track(
      this.#play(this.#open(), step, plan, healing.promise, begun.resolve),
      healing.resolve,
    );
    healed.catch(begun.reject);
    const { healAgain, ...active } = await begun.promise;
    let mayRetry = false;
    const heal = (): Promise<HealResult> => {
      healing.resolve();
      if (mayRetry) healed = healed.catch(() => this.#track(healAgain()));
      mayRetry = this.#options.survivesFailures === true;
      return healed;
    };
    return { ...active, heal };
  }

  /** Resolves when the action is over. @throws as `inject` */
  perform(planned: ScheduledAction, plan: StepTimingPlan): Promise<void> {
    const round = this.#open();
    const performing = async (): Promise<void> => {
      const step = await this.#begin(round, planned, plan);
      await this.#actionOf(step).perform(plan.hold(this.lab.history.now()));
      this.#close(round, this.lab.history.now());
    };
    return this.#track(performing());
  }

  /** Waits until the system has recovered from the last round. Returns at once while a step is open. */
  async recover(): Promise<void> {
    if (this.isIdle) await this.#round?.recovered.promise;
  }

  /** Heals all faults, and waits for the recovery. @throws the reason of `signal`, once all faults are lifted */
  async end(): Promise<void> {
    // A run without faults still needs its recovery, which the checkers expect.
    if (this.#round === null && !this.signal.aborted) this.#close(this.#open(), this.lab.history.now());
    while (this.#running.size > 0) {
      for (const end of this.#running.values()) end();
      await Promise.allSettled(this.#running.keys());
    }
    this.signal.throwIfAborted();
  }

  async #play(
    round: Round,
    planned: ScheduledFault,
    plan: StepTimingPlan | undefined,
    healing: Promise<void>,
    begun: (fault: Begun) => void,
  ): Promise<HealResult> {
    const { faults, history, progress } = this.lab;
    const step = await this.#begin(round, planned, plan);
    const { id, spec, holdMs } = step;
    const fault = faults.createFault(spec);
    const facts = faults.describe(spec);
    const { nodes } = facts;
    const mark = (phase: InferOp<typeof FAULT_EVENT>['value']['phase'], at = history.now()): number =>
      history.add(FAULT_EVENT.op({ id, phase, ...facts }), at);
    const doubts: string[] = [];
    const record = (state: string, evidence: Evidence): void => {
      doubts.push(...evidence.checks.flatMap(({ claim, holds }) => (holds ? [] : claim)));
      this.lab.recordProof(`fault ${id}, ${fault.name}: ${state}`, evidence);
    };
    const isAlone = (): boolean => plan?.isAlone ?? round.steps === 1;
    const mayProbe = (): boolean => isAlone() && this.#options.probes !== false;
    let inForce: Evidence | null = null;
    let isLast: boolean | undefined;
    const finish = async (liftedAt: number, endedAt: number): Promise<HealResult> => {
      isLast ??= this.#close(round, endedAt);
      const isLate = isLast && this.#clients.some(({ checksHealLate }) => checksHealLate);
      if (isLate) await round.recovered.promise.catch(() => undefined);
      // Probes would disturb a recovery that is being measured.
      const probes = (): boolean => mayProbe() && (!isLast || (isLate && round === this.#round));
      const gone = await this.#prove(plan, () => fault.heal({ probes: probes() }));
      mark('gone');
      record('gone', gone);
      return { liftedAt, doubts, inForce, gone };
    };
    const healAgain = async (): Promise<HealResult> => {
      const at = mark('lifted', history.fromEpochMs(await fault.lift()));
      return finish(at, at);
    };
    const active = { step, means: fault.means, evidence: () => fault.evidence({ probes: false }), healAgain };
    progress(`#${id} ${fault.name}: ${fault.means}`);
    const watches = await Promise.all(
      this.#clients.map(async (one) => one.watch?.({ id, spec, nodes, holdMs, isAlone })),
    );
    this.signal.throwIfAborted();
    // An injection that fails may have affected nodes from its start.
    const injectingAt = history.now();
    let begunAt: number | null = null;
    let liftedAt: number;
    let endedAt: number;
    try {
      const injected = await blamed(fault.inject({ probes: mayProbe() }));
      const since = (begunAt = mark('begun', history.fromEpochMs(injected.beganAt)));
      const completeAt = mark('complete', history.fromEpochMs(injected.completeAt));
      const hold = plan?.hold(since) ?? (() => healing.then(() => this.signal.throwIfAborted()));
      begun({ ...active, begunAt });
      await Promise.all(
        watches.map(async (watch) => watch?.onActive?.({ begunAt: since, completeAt, hold })),
      );
      // The evidence is gathered while the fault lasts anyway, so that it does not lengthen an outage.
      await hold(0.5);
      inForce = await this.#prove(plan, () => blamed(fault.evidence({ probes: mayProbe() })));
      if (!inForce.ok) mark('unproven');
      record('in effect', inForce);
      await hold();
      const liftingAt = mark('lifting');
      liftedAt = mark('lifted', history.fromEpochMs(await blamed(fault.lift())));
      // A restarted node runs again long before its step ends.
      endedAt = Math.max(liftedAt, liftingAt);
      progress(`#${id} ${fault.name} healed`);
      await Promise.all(watches.map(async (watch) => watch?.onHealed?.(liftedAt)));
    } catch (error) {
      if (error instanceof FaultError) {
        // Play on: a violation that the other steps find still counts, though this run cannot pass any more.
        if (begunAt === null) mark('begun', injectingAt);
        mark('unproven');
        record('in effect', createEvidence([{ claim: error.message, holds: false }], { count: 0, bytes: 0 }));
      }
      // The history then says `lifted` only if it is true.
      if (this.#options.survivesFailures === true && begunAt !== null) return healAgain();
      const isLifted = await fault.lift().then(
        () => true,
        () => false,
      );
      // While a fault stays in force, the system cannot be blamed for not recovering.
      if (!(error instanceof FaultError) || (!isLifted && begunAt !== null)) throw error;
      endedAt = liftedAt = mark('lifted');
      begun({ ...active, begunAt });
    }
    if (plan === undefined)
      this.#record(planned, round, injectingAt - (await round.started), endedAt - injectingAt);
    return finish(liftedAt, endedAt);
  }

  /** Joins the current round, or begins the next. */
  #open(): Round {
    const last = this.#round;
    if (last !== null && last.open > 0)
      return Object.assign(last, { open: last.open + 1, steps: last.steps + 1 });
    const started = Promise.resolve(last?.recovered.promise).then(() => this.lab.history.now());
    const recovered = Promise.withResolvers<void>();
    // Failures reach the callers through their steps.
    for (const promise of [started, recovered.promise]) promise.catch(() => undefined);
    this.#round = { number: (last?.number ?? 0) + 1, started, recovered, steps: 1, open: 1, healedAt: 0 };
    return this.#round;
  }

  /** Waits for the step's time. @returns the step with the real leader */
  async #begin<S extends ScheduledStep>(
    round: Round,
    planned: S,
    plan: StepTimingPlan | undefined,
  ): Promise<S> {
    const { cluster, time } = this.lab;
    this.#record(planned, round, planned.at, planned.holdMs);
    await round.started;
    await plan?.waitForStart();
    await (round.steady ??= (async () => {
      if (plan === undefined) await time.wait(planned.at, this.signal);
      for (const clients of this.#clients) await clients.beforeRound?.();
    })());
    this.signal.throwIfAborted();
    const leader = planned.leader === undefined ? null : ((await cluster.findLeader?.()) ?? null);
    return leader === null ? planned : (withLeader(planned, leader) as S);
  }

  /** Ends a step. After the last one of its round, the recovery begins. @returns whether it was the last */
  #close(round: Round, at: number): boolean {
    round.healedAt = Math.max(round.healedAt, at);
    if ((round.open -= 1) > 0) return false;
    const recover = async (): Promise<void> => {
      const healedAt = Math.max(round.healedAt, await round.started);
      this.lab.history.add(LAB_EVENTS.mark.op('healed'), healedAt);
      for (const clients of this.#clients) await clients.recover?.(healedAt);
    };
    round.recovered.resolve(this.#track(recover()));
    return true;
  }

  /** A planned fault gets one try, because a longer outage would count against the system. */
  async #prove(plan: StepTimingPlan | undefined, collect: () => Promise<Evidence>): Promise<Evidence> {
    const { proofLimitMs = 15_000 } = this.#options;
    let last = await collect();
    if (last.ok || plan !== undefined || proofLimitMs === 0) return last;
    const patience = { everyMs: PROOF_EVERY_MS, budgetMs: proofLimitMs, signal: this.signal };
    await poll(async () => (last = await collect()).ok || null, { ...patience, time: this.lab.time });
    return last;
  }

  #track<T>(work: Promise<T>, end = (): void => undefined): Promise<T> {
    this.#running.set(work, end);
    work
      .catch((error: unknown) => {
        if (this.#options.survivesFailures === true) return;
        this.#failing.abort(error);
        for (const endOther of this.#running.values()) endOther();
      })
      .finally(() => this.#running.delete(work));
    return work;
  }

  #record(step: ScheduledStep, { number: round }: Round, at: number, holdMs: number): void {
    if (this.#options.onStepsRun === undefined) return;
    this.#played.set(step.id, {
      ...step,
      round,
      at: Math.round(at),
      holdMs: Math.max(0, Math.round(holdMs)),
    });
    this.#options.onStepsRun([...this.#played.values()]);
  }

  #actionOf(step: ScheduledAction): Action {
    const [action] = this.#clients.flatMap((clients) => clients.findAction?.(step) ?? []);
    if (action === undefined) throw new ScenarioUnsupportedError(`this run has no step ${step.action}`);
    return action;
  }
}

/** A node that does not restart has failed. Any other error is the fault's own, and leaves the fault unproven. */
async function blamed<T>(happening: Promise<T>): Promise<T> {
  try {
    return await happening;
  } catch (error) {
    if (error instanceof NodeStartError)
      throw new LimitExceededError(`${error.node} to restart`, START_LIMIT_MS, error.message);
    if (error instanceof FaultError) throw error;
    throw new FaultError(errorMessage(error), { cause: error });
  }
}
