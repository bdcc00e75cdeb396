/** A fault with one step to inject it and one to lift it, each with its own proof. */
import { poll } from '../../core/util/poll.ts';
import { createEvidence } from '../../core/fault.ts';
import type { EvidenceCheck, Evidence, Fault, InjectionTimes } from '../../core/fault.ts';
import { MACHINE_TIME } from '../../core/util/time.ts';
import type { Time } from '../../core/util/time.ts';

export interface FaultSteps {
  readonly name: string;
  readonly means: string;
  inject(): Promise<void>;
  /** checks that the fault is in effect now */
  checkActive(): Promise<readonly EvidenceCheck[]>;
  lift(): Promise<void>;
  /** checks that the fault is gone */
  checkHealed(): Promise<readonly EvidenceCheck[]>;
}

const HEAL_BUDGET_MS = 10_000;
const NOTHING_COUNTED = { count: 0, bytes: 0 };

export class StepFault implements Fault {
  readonly name: string;
  readonly means: string;
  readonly #steps: FaultSteps;
  readonly #time: Time;
  #liftedAt: number | null = null;

  constructor(steps: FaultSteps, time: Time = MACHINE_TIME) {
    this.#time = time;
    this.name = steps.name;
    this.means = steps.means;
    this.#steps = steps;
  }

  async inject(): Promise<InjectionTimes> {
    this.#liftedAt = null;
    const beganAt = this.#time.epochMs();
    await this.#steps.inject();
    return { beganAt, completeAt: this.#time.epochMs() };
  }

  async evidence(): Promise<Evidence> {
    return createEvidence(await this.#steps.checkActive(), NOTHING_COUNTED);
  }

  async lift(): Promise<number> {
    if (this.#liftedAt === null) {
      await this.#steps.lift();
      this.#liftedAt = this.#time.epochMs();
    }
    return this.#liftedAt;
  }

  async heal(): Promise<Evidence> {
    await this.lift();
    let checks: readonly EvidenceCheck[] = [];
    // libfaketime reads its file once a second, and a store retries when there is room again.
    await poll(
      async () => {
        checks = await this.#steps.checkHealed();
        return checks.every(({ holds }) => holds) ? true : null;
      },
      { everyMs: 250, budgetMs: HEAL_BUDGET_MS },
    );
    return createEvidence(checks, NOTHING_COUNTED);
  }
}
