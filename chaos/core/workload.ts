/**
 * A workload is what clients do to a system, together with the checkers that judge it. Its clients act and record in
 * the history; its checkers read only the history. A run starts its workloads in their order, and reads their final
 * states in the reverse order.
 *
 * @see Maelstrom, src/maelstrom/workload/g_set.clj
 */
import type { z } from 'zod';
import type { Checker } from './checker.ts';
import type { FaultSpec } from './fault-spec.ts';
import type { RunClaims } from './history/properties.ts';
import { LimitExceededError } from './lab.ts';
import type { Lane, Visibility } from './lane.ts';
import type { RunContext } from './lab.ts';
import type { ScheduledAction, Chapter, Schedule } from './nemesis/schedule.ts';
import { LAB_EVENTS } from './history/events.ts';
import type { Op } from './history/op.ts';

export interface TargetWorkload {
  readonly name: string;
  /** what a scenario may state under `claims`: `true` or a budget makes a claim, and `false` withdraws it */
  readonly claims?: Readonly<Record<string, z.ZodType<boolean | number | undefined>>>;
  /** the claims that it makes unless a scenario withdraws them */
  readonly defaultClaims?: RunClaims;
  /** verbs of a scenario that are no faults, such as a command of an operator; its clients perform them */
  readonly actions?: Readonly<Record<string, { readonly fields: z.ZodRawShape }>>;
  /** strips beside each node in the report's timeline */
  readonly lanes?: readonly Lane[];
  readonly visibility?: Visibility;
  /** @returns a label, if the timeline should mark the moment of this operation */
  findMark?(op: Op): string | null;
  /** The checkers of a run with these claims. It needs no cluster, so that a history can be judged again offline. */
  createCheckers(claims: RunClaims): readonly Checker[];
  /** Sends no request yet. @returns null if it has nothing to do in this run */
  open(lab: RunContext, schedule: Schedule): WorkloadClients | null;
}

/** A running workload. Any wait may throw LimitExceededError, which ends the run and counts against the system. */
export interface WorkloadClients {
  /** Resolves when the system serves them. They work until `stop`. @throws NotSteadyError */
  start?(): Promise<void>;
  /** From now on the chapter's claims and settings apply. */
  beginChapter?(chapter: Chapter): Promise<void> | void;
  /** After the chapter's last recovery. Called in the reverse order of the workloads. */
  endChapter?(): Promise<void>;
  /** The first step of each round waits for this. */
  beforeRound?(): Promise<void>;
  /** Called just before a fault is injected. */
  watch?(fault: Injection): FaultWatch | Promise<FaultWatch>;
  /** Waits until the system serves as before. @param healedAt when the last step of the round ended */
  recover?(healedAt: number): Promise<void>;
  /** true: the check that a round's last fault is gone waits for the recovery, and then probes the network */
  readonly checksHealLate?: boolean;
  /** After the last recovery, while all clients still work: waits long enough for a relapse to show. */
  coolDown?(): Promise<void>;
  /** Resolves when no call is open. Idempotent, and also called after a failure. */
  stop?(): Promise<void>;
  /** Reads the final state. @param isWhole false: a limit was exceeded, so read only what can still be read */
  readFinal?(isWhole: boolean): Promise<void>;
  /** Releases what it holds. */
  close?(): Promise<void>;
  /** What the node says about itself now, as JSON; null: it does not answer. */
  status?(node: string): Promise<unknown>;
  /** @returns null if this step is none of its actions */
  findAction?(step: ScheduledAction): Action | null;
}

export interface Action {
  /** Why this cluster cannot perform the action, or null if it can. */
  readonly unsupportedReason: string | null;
  /** Resolves when the action is over. */
  perform(hold: FaultHold): Promise<void>;
}

export interface Injection {
  readonly id: number;
  readonly spec: FaultSpec;
  /** the nodes whose process, disk or clock it affects; empty for a partition */
  readonly nodes: readonly string[];
  /** how long it is planned to last */
  readonly holdMs: number;
  /** no other fault is near in time, so what is measured belongs to this one; a test may add one later */
  readonly isAlone: () => boolean;
}

/** Times are on the history's clock. */
export interface FaultWatch {
  /** The fault is neither proven nor lifted before this resolves. */
  onActive?(fault: FaultTimes): Promise<void>;
  onHealed?(at: number): Promise<void> | void;
}

interface FaultTimes {
  /** in force somewhere */
  readonly begunAt: number;
  /** in force everywhere */
  readonly completeAt: number;
  readonly hold: FaultHold;
}

/** Resolves when this share of a step's time has passed (default 1), and the steps within it have ended. */
export type FaultHold = (share?: number) => Promise<void>;

/** Runs the workloads around `act`, which injects the faults. Stops them in any case. */
export async function runClients(
  lab: RunContext,
  all: readonly WorkloadClients[],
  act: () => Promise<void>,
): Promise<void> {
  const stop = async (): Promise<void> => void (await Promise.all(all.map(async (one) => one.stop?.())));
  const read = async (isWhole: boolean): Promise<void> => {
    await stop();
    for (const clients of all.toReversed()) await clients.readFinal?.(isWhole);
  };
  try {
    for (const clients of all) await clients.start?.();
    lab.history.add(LAB_EVENTS.mark.op('steady'));
    await act();
    for (const clients of all) await clients.coolDown?.();
    await read(true);
  } catch (error) {
    if (error instanceof LimitExceededError) await read(false);
    throw error;
  } finally {
    await stop();
  }
}
