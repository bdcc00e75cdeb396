/**
 * Provides `StepFault`, which builds a complete fault from four simple steps: inject the fault, check that it is in
 * effect, lift (undo) it, and check that it is gone. Built-in faults and plug-ins both use it.
 *
 * This folder holds the parts from which the kinds of fault are built. Read this file first, then ./process-fault.ts
 * for faults on a whole process, and ./composite-fault.ts for faults on several nodes.
 */
import { poll } from '../../core/util/poll.ts';
import { createEvidence } from '../../core/fault.ts';
import type { EvidenceCheck, Evidence, Fault, InjectionTimes } from '../../core/fault.ts';
import { MACHINE_TIME } from '../../core/util/time.ts';
import type { Time } from '../../core/util/time.ts';

export interface FaultSteps {
  /** The name of the fault's kind, such as `clock`. */
  readonly name: string;
  /** Describes for reports how the fault is produced, such as "a file fills the disk of node-1". */
  readonly means: string;
  inject(): Promise<void>;
  /** Checks that the fault is in effect now. */
  checkActive(): Promise<readonly EvidenceCheck[]>;
  /** Undoes the fault. */
  lift(): Promise<void>;
  /** Checks that the fault is gone. It is called repeatedly until all its checks pass or a timeout expires. */
  checkHealed(): Promise<readonly EvidenceCheck[]>;
}

const HEAL_POLL_INTERVAL_MS = 250;
const HEAL_TIMEOUT_MS = 10_000;

/** Evidence includes the number of dropped packets, but these faults drop none. */
const NO_DROPPED_PACKETS = { count: 0, bytes: 0 };

/** A fault that runs the given steps, and records when it was injected and lifted. */
export class StepFault implements Fault {
  readonly name: string;
  readonly mechanism: string;
  readonly #steps: FaultSteps;
  readonly #time: Time;
  /** When the fault was lifted, in ms since the epoch, or null if it has not been lifted since the last injection. */
  #liftedAt: number | null = null;

  constructor(steps: FaultSteps, time: Time = MACHINE_TIME) {
    this.#time = time;
    this.name = steps.name;
    this.mechanism = steps.means;
    this.#steps = steps;
  }

  async inject(): Promise<InjectionTimes> {
    this.#liftedAt = null;
    const beganAt = this.#time.getEpochMs();
    await this.#steps.inject();
    return { beganAt, completeAt: this.#time.getEpochMs() };
  }

  async collectEvidence(): Promise<Evidence> {
    const checks = await this.#steps.checkActive();
    return createEvidence(checks, NO_DROPPED_PACKETS);
  }

  /**
   * Undoes the fault without checking the result, unless it has been undone already. Returns the time at which it was
   * undone, in ms since the epoch.
   */
  async lift(): Promise<number> {
    if (this.#liftedAt === null) {
      await this.#steps.lift();
      this.#liftedAt = this.#time.getEpochMs();
    }
    return this.#liftedAt;
  }

  /** Lifts the fault, and then waits until the checks confirm that it is gone. Returns the results of those checks. */
  async heal(): Promise<Evidence> {
    await this.lift();

    // A node needs some time to notice that a fault is gone. For example, it must retry a write to find that its disk
    // has room again.
    let latestChecks: readonly EvidenceCheck[] = [];
    await poll(
      async () => {
        latestChecks = await this.#steps.checkHealed();
        const isHealed = latestChecks.every((check) => check.holds);
        // Returning null makes `poll` try again.
        return isHealed ? true : null;
      },
      { everyMs: HEAL_POLL_INTERVAL_MS, budgetMs: HEAL_TIMEOUT_MS },
    );
    return createEvidence(latestChecks, NO_DROPPED_PACKETS);
  }
}
