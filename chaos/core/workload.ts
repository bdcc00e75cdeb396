/**
 * Defines workloads, and runs their clients. A workload consists of clients that use the system under test, and of
 * checkers that evaluate what those clients saw. The clients record their operations in the history of the run, and the
 * checkers read only that history.
 *
 * A run starts its workloads in their order, and reads their final states in the reverse order. In between, it injects
 * faults in rounds. A round is a group of steps, followed by a wait for the system to recover.
 *
 * @see Maelstrom, src/maelstrom/workload/g_set.clj
 */
import type { z } from 'zod';
import type { Checker } from './checker.ts';
import type { FaultSpec } from './fault-spec.ts';
import type { RunClaims } from './history/properties.ts';
import { LimitExceededError } from './run-context.ts';
import type { TimelineLane, WriteVisibilityChart } from './lane.ts';
import type { RunContext } from './run-context.ts';
import type { ScheduledAction, Chapter, Schedule } from './nemesis/schedule.ts';
import { LAB_EVENTS } from './history/events.ts';
import type { Op } from './history/op.ts';
import type { SummaryPage } from './summary-page.ts';

export interface TargetWorkload {
  readonly name: string;
  /**
   * The schemas of the claims (required properties) that a scenario may list under `claims`, by name. A scenario makes
   * a claim by giving it the value `true`, or a number such as a time limit. The value `false` withdraws the claim.
   */
  readonly claims?: Readonly<Record<string, z.ZodType<boolean | number | undefined>>>;
  /** The claims that apply unless a scenario withdraws them. */
  readonly defaultClaims?: RunClaims;
  /** The kinds of scenario steps that are not faults, such as an operator's command. The clients perform them. */
  readonly actions?: Readonly<Record<string, { readonly fields: z.ZodRawShape }>>;
  /** The coloured strips that the report's timeline shows next to each node. */
  readonly lanes?: readonly TimelineLane[];
  /** Defines the report's chart of how long writes take to become readable on all nodes. */
  readonly visibility?: WriteVisibilityChart;
  /** Defines a printable page that summarises a run in the workload's own terms. */
  readonly summaryPage?: SummaryPage;
  /** Returns a label if the report's timeline should mark the moment of this history entry, and null otherwise. */
  findMark?(op: Op): string | null;
  /**
   * Creates the checkers for a run with these claims. This method needs no cluster, so that a stored history can be
   * checked again later.
   */
  createCheckers(claims: RunClaims): readonly Checker[];
  /** Creates the clients, which send no request yet. Returns null if the workload has nothing to do in this run. */
  open(context: RunContext, schedule: Schedule): WorkloadClients | null;
}

/**
 * The clients of a workload during one run. Any method that waits may throw a LimitExceededError, which ends the run
 * and counts as a failure of the system.
 */
export interface WorkloadClients {
  /**
   * Starts the clients, and resolves once the system serves them. They keep working until `stop` is called.
   *
   * @throws NotSteadyError if the system does not serve the clients even without faults.
   */
  start?(): Promise<void>;
  /** Switches to the claims and settings of a chapter. If several scenarios share a cluster, each is one chapter. */
  beginChapter?(chapter: Chapter): Promise<void> | void;
  /** Called after the chapter's last recovery, in the reverse order of the workloads. */
  endChapter?(): Promise<void>;
  /** Called before each round. The first step of the round waits for this method. */
  prepareRound?(): Promise<void>;
  /** Called just before a fault is injected. Returns the callbacks for the later phases of that fault. */
  watch?(fault: Injection): FaultWatch | Promise<FaultWatch>;
  /**
   * Waits until the system serves the clients as it did before the round.
   *
   * @param healedAt When the last step of the round ended.
   */
  recover?(healedAt: number): Promise<void>;
  /**
   * After a fault is removed, the lab (this test tool) verifies that the fault is gone. If this flag is true, the check
   * for the last fault of a round runs after `recover`. The nodes are up again by then, so the check can also try
   * connections between them.
   */
  readonly verifiesHealAfterRecovery?: boolean;
  /**
   * Called after the last recovery, while all clients are still working. It waits long enough to reveal whether the
   * system fails again.
   */
  coolDown?(): Promise<void>;
  /**
   * Stops the clients, and resolves when all their calls have ended. This method must be idempotent, and is also called
   * after a failure.
   */
  stop?(): Promise<void>;
  /**
   * Reads the final state of the system.
   *
   * @param isRunComplete False if the run ended early because a time limit was exceeded. The clients should then read
   *   only what is still available.
   */
  readFinal?(isRunComplete: boolean): Promise<void>;
  /** Releases the clients' resources. */
  close?(): Promise<void>;
  /** Returns the status that the node currently reports about itself, as JSON, or null if it does not respond. */
  fetchStatus?(node: string): Promise<unknown>;
  /** Returns the action for a step of the scenario, or null if the step is not one of this workload's actions. */
  findAction?(step: ScheduledAction): WorkloadAction | null;
}

/** A step of a scenario that is not a fault, and that the clients of a workload perform. */
export interface WorkloadAction {
  /** Why this cluster cannot perform the action, or null if it can. */
  readonly unsupportedReason: string | null;
  /** Performs the action, and resolves when it is over. The function `hold` waits for the step's planned duration. */
  perform(hold: FaultHold): Promise<void>;
}

/** Describes a fault that is about to be injected. */
export interface Injection {
  readonly id: number;
  readonly spec: FaultSpec;
  /** The nodes whose process, disk or clock the fault affects. The list is empty for a partition. */
  readonly nodes: readonly string[];
  /** How long the fault is planned to last. */
  readonly holdMs: number;
  /**
   * Returns true if no other fault is close in time, so that measurements can be attributed to this fault. The result
   * can change, because a test may add another fault later.
   */
  readonly isAlone: () => boolean;
}

/** The callbacks with which clients follow one fault. All times are on the history's clock. */
export interface FaultWatch {
  /** Called once the fault is in effect. The lab neither verifies nor removes the fault until this resolves. */
  onActive?(fault: ActiveFaultTiming): Promise<void>;
  onHealed?(healedAt: number): Promise<void> | void;
}

interface ActiveFaultTiming {
  /** When the fault took effect on the first node. */
  readonly begunAt: number;
  /** When the fault was in effect on all affected nodes. */
  readonly completeAt: number;
  /** Waits for the fault's planned duration. */
  readonly hold: FaultHold;
}

/**
 * Waits for a step's planned duration, or for a fraction of it. If the scenario plans other steps during that time, the
 * function also waits for those steps to end.
 *
 * @param fraction For example, 0.5 waits for half of the duration. Default: 1.
 */
export type FaultHold = (fraction?: number) => Promise<void>;

/**
 * Starts the clients of all workloads, calls `injectFaults`, and then reads the final state. The clients are stopped
 * even if a step fails.
 */
export async function runClients(
  context: RunContext,
  workloads: readonly WorkloadClients[],
  injectFaults: () => Promise<void>,
): Promise<void> {
  const stopAll = async (): Promise<void> => {
    await Promise.all(workloads.map(async (clients) => clients.stop?.()));
  };

  const readFinalStates = async ({ isRunComplete }: { readonly isRunComplete: boolean }): Promise<void> => {
    await stopAll();
    for (const clients of workloads.toReversed()) await clients.readFinal?.(isRunComplete);
  };

  try {
    for (const clients of workloads) await clients.start?.();
    // This mark tells the checkers that the system has served its clients before the first fault.
    context.history.add(LAB_EVENTS.mark.createOp('steady'));

    await injectFaults();

    for (const clients of workloads) await clients.coolDown?.();
    await readFinalStates({ isRunComplete: true });
  } catch (error) {
    if (error instanceof LimitExceededError) await readFinalStates({ isRunComplete: false });
    throw error;
  } finally {
    await stopAll();
  }
}
