/**
 * Plays a schedule on any target: waits for the steady state, performs every step at its time, and waits for the
 * recovery after each round. Clients work all the while.
 */
import { playFault } from './play-fault.ts';
import type { Driver, Hold } from '../driver.ts';
import { endOf, roundsOf, withLeader } from './schedule.ts';
import type { Schedule, Step } from './schedule.ts';
import { LimitExceededError, ScenarioUnsupportedError } from '../lab.ts';
import type { Lab } from '../lab.ts';

const LOOK_MS = 250;
/** The effects of a fault last this much longer. Within this time of another fault, nothing is probed or measured. */
const AFTERMATH_MS = 3_000;

/**
 * Closes the driver. Throws ScenarioUnsupportedError before anything happens.
 * @param act what happens between the steady state and the final reads; default: the schedule's steps
 */
export async function playSchedule(
  lab: Lab,
  driver: Driver,
  { steps }: Schedule,
  act = (): Promise<void> => playRounds(lab, driver, steps),
): Promise<void> {
  try {
    requireSupport(lab, driver, steps);
    await driver.start();
    lab.history.add({ type: 'mark', mark: 'steady', node: '' });
    await act();
    await driver.finish();
  } catch (error) {
    if (error instanceof LimitExceededError) await driver.salvage();
    throw error;
  } finally {
    await driver.close();
  }
}

/** @throws ScenarioUnsupportedError */
export function requireSupport(lab: Lab, driver: Driver, steps: readonly Step[]): void {
  for (const step of steps) {
    const reason = step.do === 'fault' ? lab.cluster.supports(step.spec) : actionsOf(driver).supports(step);
    if (reason !== null) throw new ScenarioUnsupportedError(reason);
  }
}

export async function playRounds(lab: Lab, driver: Driver, steps: readonly Step[]): Promise<void> {
  for (const round of roundsOf({ steps })) await new Round(lab, driver, round).play();
}

/** Asks the driver who leads now, if the step depends on that. */
export async function withRealLeader(driver: Driver, planned: Step): Promise<Step> {
  const leader = planned.leader === undefined ? null : ((await driver.leader?.()) ?? null);
  return leader === null ? planned : withLeader(planned, leader);
}

class Round {
  readonly #lab: Lab;
  readonly #driver: Driver;
  readonly #steps: readonly Step[];
  /** Once a step has failed, no other begins. Steps in progress heal their own faults. */
  readonly #failing = new AbortController();
  readonly #signal: AbortSignal;
  readonly #performed = new Map<Step, Promise<void>>();
  /** by step: when it ended, although the check that its fault is gone may still be under way */
  readonly #healed: ReadonlyMap<Step, PromiseWithResolvers<number>>;
  readonly #recovery: Promise<void>;
  readonly #startedAt: number;
  #isCalm: Promise<void> | undefined;

  constructor(lab: Lab, driver: Driver, steps: readonly Step[]) {
    this.#lab = lab;
    this.#driver = driver;
    this.#steps = steps;
    this.#signal = AbortSignal.any([lab.signal, this.#failing.signal]);
    this.#startedAt = lab.history.now();
    this.#healed = new Map(steps.map((step) => [step, Promise.withResolvers<number>()]));
    this.#recovery = this.#recover();
  }

  /** Resolves when every fault is gone and the system has recovered. */
  async play(): Promise<void> {
    for (const step of this.#steps) this.#performed.set(step, this.#perform(step));
    await Promise.allSettled([...this.#performed.values(), this.#recovery]);
    this.#signal.throwIfAborted();
    await this.#recovery;
  }

  async #recover(): Promise<void> {
    const times = await Promise.all(Array.from(this.#healed.values(), ({ promise }) => promise));
    const healedAt = Math.max(this.#startedAt, ...times);
    this.#lab.history.add({ type: 'mark', mark: 'healed', node: '' }, healedAt);
    await this.#driver.recover(healedAt);
  }

  async #perform(planned: Step): Promise<void> {
    const { history } = this.#lab;
    const driver = this.#driver;
    const healed = this.#healed.get(planned);
    try {
      await this.#until(this.#startedAt + planned.at);
      await (this.#isCalm ??= driver.beforeRound?.());
      // On a slow machine a fault takes longer than planned. Steps that come after it in the schedule wait for it.
      await this.#ended((other) => other.at < planned.at && endOf(other) <= planned.at);
      const step = await withRealLeader(driver, planned);
      if (step.do === 'action') {
        await actionsOf(driver).perform(step, this.#holdOf(planned, history.now()));
        healed?.resolve(history.now());
        return;
      }
      const isLast = this.#steps.every(
        (other) => endOf(other) <= endOf(planned) && (other.at <= planned.at || other.at < endOf(planned)),
      );
      const isAlone = !this.#steps.some((other) => other !== planned && isNear(other, planned));
      const isLate = isLast && driver.checksHealLate === true;
      await playFault(this.#lab, driver, {
        ...step,
        isAlone: () => isAlone,
        // Probes would disturb the recovery that is being measured.
        probesWhenGone: () => isAlone && (isLate || !isLast),
        holdFrom: (begunAt) => this.#holdOf(planned, begunAt),
        healed: async (at) => {
          healed?.resolve(at);
          if (isLate) await this.#recovery.catch(() => undefined);
        },
      });
    } catch (error) {
      this.#failing.abort(error);
      healed?.reject(error);
      throw error;
    }
  }

  #holdOf(step: Step, begunAt: number): Hold {
    return async (share = 1) => {
      await this.#until(begunAt + share * step.holdMs);
      await this.#ended((other) => other.at >= step.at && endOf(other) < endOf(step));
    };
  }

  async #ended(isMeant: (step: Step) => boolean): Promise<void> {
    await Promise.all(this.#steps.filter(isMeant).map(async (step) => this.#performed.get(step)));
  }

  /** @param at on the history's clock */
  async #until(at: number): Promise<void> {
    const { time, history } = this.#lab;
    for (;;) {
      this.#signal.throwIfAborted();
      const leftMs = at - history.now();
      if (leftMs <= 0) return;
      await time.wait(Math.min(leftMs, LOOK_MS));
    }
  }
}

function isNear(other: Step, step: Step): boolean {
  return (
    other.do === 'fault' && other.at <= endOf(step) + AFTERMATH_MS && endOf(other) + AFTERMATH_MS >= step.at
  );
}

function actionsOf({ actions }: Driver): NonNullable<Driver['actions']> {
  if (actions === undefined) throw new ScenarioUnsupportedError('this target has no steps of its own');
  return actions;
}
