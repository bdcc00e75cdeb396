/**
 * The workload that prepares a compose project and measures its outages and recoveries. It is the first workload of
 * every run, and has no clients of its own. It waits until the project is ready and set up, and then observes the calls
 * of all other workloads.
 *
 * The project has recovered from a fault when all nodes are ready, and have served as well as before the first fault
 * for a period called the *stable time* (see ./serving-tracker.ts). The checkers in ./timing-checkers.ts evaluate the
 * measured times.
 */
import { CallTracker } from '../core/history/call.ts';
import type { Call } from '../core/history/call.ts';
import { LAB_EVENTS } from '../core/history/events.ts';
import { LONGEST_GAP_MEASUREMENT, formatRecoveryMeasurementName } from '../core/history/measurement-names.ts';
import { findBudgetMs } from '../core/history/properties.ts';
import type { RunClaims } from '../core/history/properties.ts';
import { LimitExceededError, NotSteadyError } from '../core/run-context.ts';
import type { RunContext } from '../core/run-context.ts';
import { getErrorMessage } from '../core/util/error-message.ts';
import { poll } from '../core/util/poll.ts';
import { announceWait } from '../core/util/waits.ts';
import type { WorkloadClients, FaultWatch, Injection, TargetWorkload } from '../core/workload.ts';
import { isSuccessfulWriteOrProbe, toAdapterOperation } from '../workloads/adapter/operations.ts';
import { COMMAND_CALL_NAME, isCustomCall } from '../workloads/custom/history.ts';
import { RECOVERY_CHECKS } from './claims.ts';
import type { TargetCluster } from './cluster.ts';
import { ServingTracker } from './serving-tracker.ts';
import { setUpProject } from './setup.ts';

/**
 * How long a recovery may take if no claim sets a limit. This is a generous estimate, because a timeout should indicate
 * a broken target and not a slow machine.
 */
export const DEFAULT_RECOVERY_LIMIT_MS = 60_000;
/** A recovery shows only in calls that begin after it, so the default limit grows by this many of the slowest calls. */
const CALLS_PER_RECOVERY = 3;
/** The default stable time. This is also a generous estimate. */
const DEFAULT_STABLE_MS = 5_000;
/** How long the clients continue after the last recovery, as a fraction of the stable time. */
const COOL_DOWN_FRACTION = 0.4;
/**
 * The readiness checks take half a second, which would dominate a very short stable time. With a stable time below this
 * limit, the lab skips them after a `link` fault, which only disturbs the traffic between nodes.
 */
const MIN_STABLE_MS_FOR_READINESS_CHECKS = 1_000;
/** If requests fail before the first fault, the lab observes them for up to this long to learn how often they do. */
const BASELINE_POLLING = { everyMs: 200, budgetMs: 10_000 };
const MAX_POLL_INTERVAL_MS = 200;
const COMMAND_POLL_INTERVAL_MS = 20;
const MIN_POLLS_PER_STABLE_TIME = 4;
const MAX_PROBLEM_CHARS = 500;

/** Tracks the longest time without a successful write, probe or user-defined call. */
interface OutageState {
  /** When the latest such call ended. */
  lastSuccessAt: number;
  longestStartedAt: number;
  longestMs: number;
}

/** How long the nodes must keep serving after a fault to count as recovered. */
export interface StableTimes {
  /** The time after each round of faults. Default: 5 s. */
  readonly roundMs?: number;
  /** The time after the last round, which reveals damage that a short `roundMs` has let pass. Default: `roundMs`. */
  readonly finalMs?: number;
}

export function createRecoveryWorkload(stableTimes: StableTimes = {}): TargetWorkload {
  const { roundMs = DEFAULT_STABLE_MS, finalMs = roundMs } = stableTimes;
  return {
    ...RECOVERY_CHECKS,
    open: (context, { claims }) => new RecoveryMonitor(context, claims, { roundMs, finalMs }),
  };
}

/** The running part of the workload. All times are on the clock of the run's history. */
class RecoveryMonitor implements WorkloadClients {
  /**
   * Makes the lab wait for the recovery before it verifies that a fault is gone. That verification probes the nodes'
   * ports, and a crashed node's ports stay closed until Docker has restarted it.
   */
  readonly verifiesHealAfterRecovery = true;
  readonly #context: RunContext;
  readonly #cluster: TargetCluster;
  readonly #claims: RunClaims;
  readonly #stableMs: number;
  readonly #finalStableMs: number;
  readonly #servingTracker: ServingTracker;
  #hasBaseline = false;
  /** The duration of the slowest successful call before the first fault. */
  #slowestCallMs = 0;
  /** Null until the project has reached its steady state. */
  #outage: OutageState | null = null;
  /** The fault that was healed last. The initial values stand for "no fault yet". */
  #lastFault = { id: 0, healedAt: -Infinity, isReal: false };
  /** When the project last recovered, or null before the first recovery. */
  #recoveredAt: number | null = null;
  /** Whether no call has begun since the latest fault, because the run of the command that it hit has succeeded. */
  #isRecoveryUnproven = false;
  #lastCommandCall: Call | null = null;
  #isStopped = false;
  /** Whether a node may have stopped being ready since all nodes last passed their readiness checks. */
  #needsReadinessCheck = true;

  constructor(context: RunContext, claims: RunClaims, stableTimes: Required<StableTimes>) {
    this.#context = context;
    this.#cluster = context.cluster as TargetCluster;
    this.#claims = claims;
    this.#stableMs = stableTimes.roundMs;
    this.#finalStableMs = stableTimes.finalMs;
    // Despite its name, `findBudgetMs` also returns a share.
    this.#servingTracker = new ServingTracker(findBudgetMs(claims, 'background-errors'));

    const callTracker = new CallTracker();
    context.history.addListener((op) => {
      const completedCall = callTracker.add(op);
      this.#recordCall(completedCall);

      // The lab records the mark `steady` when all workloads have started, before the first fault.
      if (LAB_EVENTS.mark.is(op) && op.value === 'steady') {
        this.#outage = { lastSuccessAt: op.time, longestStartedAt: op.time, longestMs: 0 };
        this.#cluster.markStarted();
      }
    });
  }

  /** Waits until all nodes are ready, sets up the project, and flushes the nodes' disks. */
  async start(): Promise<void> {
    const cluster = this.#cluster;
    this.#context.reportProgress('waiting for all nodes to be ready');
    await this.#waitUntilReady();
    await cluster.publishedPorts.beginTurn();

    using _wait = announceWait(() => 'the set-up of the project');
    await setUpProject(cluster, this.#context);
    await cluster.flushDisks();
  }

  /** Makes sure that the project is healthy before a round, which is a group of faults followed by a recovery. */
  async prepareRound(): Promise<void> {
    // Until `hasFaults` is set, a node that exits with code 0 counts as a finished job and not as a crash.
    if (!this.#cluster.hasFaults) await this.#cluster.requireNodesRunning();
    this.#cluster.hasFaults = true;
    if (!this.#hasBaseline) await this.#recordBaseline();

    // A project that has recovered may break again without a new fault.
    if (this.#recoveredAt !== null && !this.#isRecoveryUnproven)
      await this.#waitForRecovery(this.#recoveredAt);
  }

  watch({ id, spec }: Injection): FaultWatch {
    // A `link` fault only disturbs the traffic between nodes, so the nodes are assumed to stay ready.
    if (spec.kind !== 'link') this.#needsReadinessCheck = true;
    return {
      onHealed: (healedAt) => {
        this.#lastFault = { id, healedAt, isReal: true };
      },
    };
  }

  async recover(healedAt: number): Promise<void> {
    this.#lastFault = { ...this.#lastFault, healedAt };
    const readyAt = this.#canSkipReadinessCheck() ? this.#context.history.now() : null;
    this.#isRecoveryUnproven = readyAt !== null && (await this.#hasCommandSurvived(healedAt));
    const recoveredAt = this.#isRecoveryUnproven ? healedAt : await this.#waitForRecovery(readyAt);
    this.#context.history.add(LAB_EVENTS.mark.createOp('recovered'), recoveredAt);
    this.#recordRecoveryTime(recoveredAt);
  }

  /** Lets the clients run a little longer, and then checks once more that the project is still healthy. */
  async coolDown(): Promise<void> {
    await this.#context.time.wait(COOL_DOWN_FRACTION * this.#stableMs, this.#context.signal);
    const hasHadFault = this.#lastFault.isReal;
    const knownReadyAt = this.#isRecoveryUnproven ? this.#lastFault.healedAt : this.#recoveredAt;
    this.#isRecoveryUnproven = false;
    if (hasHadFault) await this.#waitForRecovery(knownReadyAt, this.#finalStableMs);

    // No round follows. `prepareRound` is called only for its check of the project's health.
    this.#needsReadinessCheck = true;
    await this.prepareRound();
  }

  async stop(): Promise<void> {
    // An outage that lasts until the end of the run counts too.
    this.#endOutage(this.#context.history.now());
    this.#isStopped = true;
  }

  /** Records the longest outage of the run. It is infinite if the project never reached its steady state. */
  async readFinal(): Promise<void> {
    this.#context.recordMeasurement({
      what: LONGEST_GAP_MEASUREMENT,
      from: this.#outage?.longestStartedAt ?? 0,
      ms: this.#outage?.longestMs ?? Infinity,
      budgetMs: findBudgetMs(this.#claims, 'availability'),
      round: 0,
    });
  }

  async #waitUntilReady(): Promise<void> {
    let reason: string | null = null;
    using _wait = announceWait(() => this.#describeWait('all nodes to be ready', reason));
    await this.#cluster.waitForPrecondition('the project was not ready', async () => {
      reason = await this.#findNotReadyReason();
      return reason;
    });
  }

  #describeWait(awaitedEvent: string, problem: string | null): string {
    return problem === null ? awaitedEvent : `${awaitedEvent}: ${this.#context.secrets.redact(problem)}`;
  }

  /**
   * Records how the nodes serve before the first fault, which is the standard for all recoveries.
   *
   * @throws NotSteadyError if most requests fail. Any state would then count as a recovery.
   */
  async #recordBaseline(): Promise<void> {
    const tracker = this.#servingTracker;
    const checkCertainty = async (): Promise<true | null> => (tracker.isBaselineUncertain ? null : true);
    await poll(checkCertainty, { ...BASELINE_POLLING, signal: this.#context.signal });

    const problem = tracker.findBaselineProblem();
    if (problem !== null) {
      throw new NotSteadyError(
        `the project does not serve its clients even without a fault: ${problem.slice(0, MAX_PROBLEM_CHARS)}. ` +
          'Check that the project is set up, and that this machine is not overloaded',
        problem,
      );
    }
    tracker.recordBaseline();
    this.#hasBaseline = true;
  }

  /**
   * Waits until all nodes are ready and have been serving as before for the stable time.
   *
   * @param knownReadyAt The time since which all nodes are known to be ready, or null if that is not known.
   * @returns The time since which the nodes have been serving as before.
   * @throws LimitExceededError if the project does not recover in time.
   */
  async #waitForRecovery(knownReadyAt: number | null, stableMs = this.#stableMs): Promise<number> {
    const limitMs = await this.#readRecoveryLimitMs();
    let readyAt = knownReadyAt;
    let recoveredAt = 0;

    /** Returns why the project has not recovered yet, or null if it has. Updates the two times above. */
    const findRecoveryProblem = async (): Promise<string | null> => {
      const notReadyReason = this.#canSkipReadinessCheck() ? null : await this.#findNotReadyReason();
      this.#needsReadinessCheck = notReadyReason !== null;
      if (notReadyReason !== null) {
        readyAt = null;
        return notReadyReason;
      }

      readyAt ??= this.#context.history.now();
      const status = this.#servingTracker.computeStatus(readyAt, stableMs);
      if ('problem' in status) return status.problem;
      recoveredAt = status.restoredAt;
      return null;
    };

    // The cast keeps TypeScript from narrowing the type to null, since it does not see the assignment in the callback.
    let lastProblem = null as string | null;

    /** Returns true to stop polling, and null to continue. */
    const checkRecovery = async (): Promise<true | null> => {
      lastProblem = await findRecoveryProblem();
      if (lastProblem === null) return true;

      const isWaitingPointless = await this.#hasExitedNode();
      return isWaitingPointless ? true : null;
    };

    const limitText = `at most ${Math.round(limitMs / 1_000)} s`;
    using _wait = announceWait(() => this.#describeWait(`the project to recover, ${limitText}`, lastProblem));
    await poll(checkRecovery, {
      everyMs: Math.min(MAX_POLL_INTERVAL_MS, stableMs / MIN_POLLS_PER_STABLE_TIME),
      budgetMs: limitMs + stableMs,
      signal: this.#context.signal,
      time: this.#context.time,
    });

    if (lastProblem !== null) {
      this.#recordRecoveryTime(Infinity);
      const awaitedEvent = `the system to recover from fault ${this.#lastFault.id}`;
      throw new LimitExceededError(awaitedEvent, limitMs, lastProblem.slice(0, MAX_PROBLEM_CHARS));
    }

    this.#recoveredAt = recoveredAt;
    return recoveredAt;
  }

  /**
   * Waits for the end of the command's run that a link fault has hit, and returns whether that run has succeeded.
   * Between two rounds of a sweep, that is enough to go on, and saves a whole run of the command.
   */
  async #hasCommandSurvived(healedAt: number): Promise<boolean> {
    if (this.#lastCommandCall === null) return false;

    const findEndedCall = async (): Promise<Call | null> =>
      (this.#lastCommandCall?.endedAt ?? 0) >= healedAt ? this.#lastCommandCall : null;
    const call = await poll(findEndedCall, {
      everyMs: COMMAND_POLL_INTERVAL_MS,
      budgetMs: CALLS_PER_RECOVERY * this.#slowestCallMs,
      signal: this.#context.signal,
      time: this.#context.time,
    });
    return call?.outcome === 'ok';
  }

  async #readRecoveryLimitMs(): Promise<number> {
    // A node's health check may declare a start period, which is the time that the node needs to get ready.
    const startPeriodMs = await this.#cluster.readStartPeriodMs();
    const callsMs = Math.round(CALLS_PER_RECOVERY * this.#slowestCallMs);
    const defaultLimitMs = DEFAULT_RECOVERY_LIMIT_MS + startPeriodMs + callsMs;
    const startLimitMs = this.#cluster.target['start-limit'] ?? 0;

    // There is no point in waiting longer than the claim `recovery` allows, because the claim has failed by then.
    return findBudgetMs(this.#claims, 'recovery') ?? Math.max(defaultLimitMs, startLimitMs);
  }

  #canSkipReadinessCheck(): boolean {
    return (
      !this.#needsReadinessCheck &&
      this.#stableMs < MIN_STABLE_MS_FOR_READINESS_CHECKS &&
      this.#cluster.nodes.every(({ isUp }) => isUp)
    );
  }

  /**
   * Checks whether a node has exited and is not being restarted. No fault is active during a recovery, so nothing would
   * start that node again.
   */
  async #hasExitedNode(): Promise<boolean> {
    for (const node of this.#cluster.nodes) {
      if (node.isUp) continue;

      const inspection = await node.inspect();
      if (inspection.State.Status === 'exited') return true;
    }
    return false;
  }

  #recordRecoveryTime(recoveredAt: number): void {
    const { id, healedAt } = this.#lastFault;
    this.#context.recordMeasurement({
      what: formatRecoveryMeasurementName(id),
      from: healedAt,
      ms: Math.max(0, recoveredAt - healedAt),
      budgetMs: findBudgetMs(this.#claims, 'recovery'),
      round: id,
    });
  }

  /** Takes note of a completed call. The call is null for a history entry that completes no call. */
  #recordCall(call: Call | null): void {
    if (call?.f === COMMAND_CALL_NAME) this.#lastCommandCall = call;

    // This is null unless the call comes from the lab's built-in clients. The field `f` names the operation.
    const operation = toAdapterOperation(call);

    // The serving tracker gets only calls that always succeed on a healthy system. A compare-and-swap (`cas`) may fail
    // there, and so may an `update`, which can be implemented as one.
    if (operation !== null && operation.f !== 'cas' && operation.f !== 'update') {
      this.#servingTracker.add(operation);
    }

    // A healthy system may also refuse a user-defined call, such as an order for a product that is sold out. Refused
    // calls have the outcome `fail`, and are ignored too.
    if (isCustomCall(call) && this.#cluster.hasServedSince?.(call.invokedAt) === true)
      this.#servingTracker.add({ ...call, outcome: 'ok' });
    else if (isCustomCall(call) && call.outcome !== 'fail')
      this.#servingTracker.add({ ...call, reason: call.error });

    // Any successful call ends an outage, except that the built-in clients' calls must be writes or probes.
    if (call?.outcome !== 'ok') return;
    if (!this.#hasBaseline)
      this.#slowestCallMs = Math.max(this.#slowestCallMs, call.endedAt - call.invokedAt);
    if (operation === null || isSuccessfulWriteOrProbe(operation)) this.#endOutage(call.endedAt);
  }

  /** Ends the period without a success that began at the previous success, and keeps it if it is the longest. */
  #endOutage(endedAt: number): void {
    const outage = this.#outage;
    if (outage === null || this.#isStopped) return;

    const durationMs = endedAt - outage.lastSuccessAt;
    if (durationMs > outage.longestMs) {
      outage.longestStartedAt = outage.lastSuccessAt;
      outage.longestMs = durationMs;
    }
    outage.lastSuccessAt = endedAt;
  }

  /** Returns the reasons of all nodes that are not ready, or null if all nodes are ready. */
  async #findNotReadyReason(): Promise<string | null> {
    const reasonPerNode = await Promise.all(
      this.#cluster.nodes.map(async (node) => {
        // The check throws if the node exits meanwhile. The error's message then serves as the reason.
        const reason = await this.#cluster.findNotReadyReason(node).catch(getErrorMessage);
        return reason === null ? null : `${node.name}: ${reason}`;
      }),
    );

    const reasons = reasonPerNode.filter((reason) => reason !== null);
    return reasons.length === 0 ? null : reasons.join('; ');
  }
}
