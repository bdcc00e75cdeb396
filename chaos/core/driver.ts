/**
 * A driver knows one kind of system: when it is steady, how its clients work, and when it has recovered. The nemesis
 * calls it between the steps of a schedule. It acts and measures; checkers judge the history afterwards.
 *
 * Any wait of a driver may throw LimitExceededError, which ends the run and counts against the system.
 */
import type { FaultSpec } from '../faults/registry.ts';
import type { ActionStep } from './nemesis/schedule.ts';

export interface Driver {
  /** Waits for the steady state, and starts the clients. They work until `finish`. */
  start(): Promise<void>;
  /** The first step of each round waits for this, when its time has come. */
  beforeRound?(): Promise<void>;
  /** @returns null if the system has no leaders; then the seed chooses. @throws FaultError without a single one */
  leader?(): Promise<string | null>;
  /** The node's `sync_mode` now; null: it does not answer. Absent: the system has no modes. */
  modeOf?(node: string): Promise<'P2P' | 'HTTP' | 'NONE' | null>;
  /** Called just before a fault is injected. */
  watch(fault: Injection): FaultWatch | Promise<FaultWatch>;
  readonly actions?: Actions;
  /** Waits until the system serves as before. @param healedAt when the last step of the round ended */
  recover(healedAt: number): Promise<void>;
  /** true: the check that a round's last faults are gone waits for the recovery, and then probes the network */
  readonly checksHealLate?: boolean;
  /** Stops the clients, and reads the final state. */
  finish(): Promise<void>;
  /** Replaces `finish` after a timeout: stops the clients, and reads what can still be read. */
  salvage(): Promise<void>;
  /** Ends everything that still runs. Idempotent. */
  close(): Promise<void>;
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
  /** When this resolves, the evidence is gathered. The fault is healed after that, and never before its time. */
  inForce(fault: InForce): Promise<void>;
  healed?(at: number): Promise<void> | void;
}

interface InForce {
  /** in force somewhere */
  readonly begunAt: number;
  /** in force everywhere */
  readonly completeAt: number;
  readonly hold: Hold;
}

/** Resolves when this share of a step's time has passed (default 1), and the steps within it have ended. */
export type Hold = (share?: number) => Promise<void>;

interface Actions {
  /** @returns null if this cluster supports the step, else why not */
  supports(step: ActionStep): string | null;
  /** Resolves when the action is over. */
  perform(step: ActionStep, hold: Hold): Promise<void>;
}
