/**
 * Plays steps as a caller gives them, and keeps a fault in force until the caller heals it. As in a schedule, a round
 * begins with a calm time, and ends with a recovery when its last fault is lifted.
 *
 * A failure of the system or the lab rejects `ended`; the call that met it never settles.
 */
import type { Evidence } from '../fault.ts';
import { poll } from '../util/poll.ts';
import type { Driver } from '../driver.ts';
import type { Lab } from '../lab.ts';
import { playFault } from './play-fault.ts';
import { playRounds, requireSupport, withRealLeader } from './play.ts';
import type { FaultStep, Step } from './schedule.ts';

interface Held {
  readonly healing: PromiseWithResolvers<void>;
  /** resolves with the checks of its proofs that do not hold */
  readonly gone: Promise<readonly string[]>;
}

/** A caller may heal at once, but some proofs need time: a clock must drift, or enough packets must pass. */
const PROOF = { everyMs: 500, budgetMs: 15_000 };

export class Stepwise {
  readonly #lab: Lab;
  readonly #driver: Driver;
  readonly #record: (steps: readonly Step[]) => void;
  readonly #ending = Promise.withResolvers<void>();
  readonly #held = new Map<number, Held>();
  /** the faults of this round that are not lifted, by id */
  readonly #inForce = new Set<number>();
  readonly #played: Step[] = [];
  #round = { number: 0, startedAt: 0, faults: 0, isCalm: Promise.resolve() as Promise<unknown> };
  /** the last recovery or `play` */
  #busy: Promise<unknown> = Promise.resolve();
  #ids = 0;
  #isEnding = false;

  /** @param record gets all steps so far with their real times, so that the run can be replayed */
  constructor(lab: Lab, driver: Driver, record: (steps: readonly Step[]) => void) {
    [this.#lab, this.#driver, this.#record] = [lab, driver, record];
    record([]);
    lab.signal.addEventListener('abort', () => this.#ending.reject(lab.signal.reason));
    if (lab.signal.aborted) this.#ending.reject(lab.signal.reason);
  }

  /** Resolves after `end`, when all faults are gone. */
  get ended(): Promise<void> {
    return this.#ending.promise;
  }

  /** Resolves when the fault is in force, or has failed; `heal` then tells why. @throws ScenarioUnsupportedError */
  async inject(planned: FaultStep): Promise<FaultStep & { readonly hasFailed?: true }> {
    this.#require([planned]);
    const id = this.#ids++;
    if (this.#inForce.size === 0) this.#beginRound(planned.at);
    this.#inForce.add(id);
    this.#round.faults += 1;
    const [begun, healing] = [Promise.withResolvers<FaultStep>(), Promise.withResolvers<void>()];
    const gone = this.#fatal(this.#hold({ ...planned, id }, begun.resolve, healing.promise));
    this.#held.set(id, { healing, gone });
    return Promise.race([begun.promise, gone.then(() => ({ ...planned, id, hasFailed: true as const }))]);
  }

  /** Idempotent. @returns why the fault is not proven; empty: it is */
  async heal(id: number): Promise<readonly string[]> {
    const held = this.#held.get(id);
    held?.healing.resolve();
    return held?.gone ?? [];
  }

  /** @throws ScenarioUnsupportedError */
  async play(planned: readonly Step[]): Promise<void> {
    this.#require(planned);
    if (this.#inForce.size > 0) throw new TypeError('heal all faults before play');
    const before = this.#round.number;
    const steps = planned.map((step) => ({ ...step, id: this.#ids++, round: before + (step.round ?? 1) }));
    this.#round = { ...this.#round, number: Math.max(before, ...steps.map(({ round }) => round)) };
    this.#add(steps);
    await (this.#busy = this.#fatal(this.#busy.then(() => playRounds(this.#lab, this.#driver, steps))));
  }

  /** Heals all faults. */
  end(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    void Promise.all([...this.#held.keys()].map((id) => this.heal(id)))
      .then(() => this.#busy)
      // A run without faults still needs its recovery, which the checkers expect.
      .then(() => (this.#ids === 0 ? this.#fatal(playRounds(this.#lab, this.#driver, [])) : undefined))
      .then(this.#ending.resolve);
  }

  #require(steps: readonly Step[]): void {
    if (this.#isEnding) throw new TypeError('the lab has finished; inject faults before you check a claim');
    requireSupport(this.#lab, this.#driver, steps);
  }

  #beginRound(calmMs: number): void {
    const { time, signal, history } = this.#lab;
    const round = { number: this.#round.number + 1, startedAt: 0, faults: 0, isCalm: this.#busy };
    round.isCalm = this.#busy.then(async () => {
      round.startedAt = history.now();
      await time.wait(calmMs, signal);
      await this.#driver.beforeRound?.();
    });
    this.#round = round;
  }

  async #hold(planned: FaultStep, begun: (step: FaultStep) => void, healing: Promise<void>) {
    const [lab, driver, round] = [this.#lab, this.#driver, this.#round];
    await round.isCalm;
    const step = (await withRealLeader(driver, planned)) as FaultStep;
    const doubts: string[] = [];
    const proof = (what: string, evidence: Evidence): void => {
      doubts.push(...evidence.checks.flatMap(({ claim, holds }) => (holds ? [] : [claim])));
      lab.proof(what, evidence);
    };
    const [from, isLate] = [lab.history.now(), driver.checksHealLate === true];
    let recovery: Promise<void> = Promise.resolve();
    await playFault({ ...lab, proof }, driver, {
      ...step,
      isAlone: () => round.faults === 1,
      // Probes would disturb the recovery that is being measured.
      probesWhenGone: () => isLate && round.faults === 1 && round === this.#round,
      look: async (collect) => {
        const proven = (): Promise<Evidence | null> => collect().then((found) => (found.ok ? found : null));
        return (await poll(proven, { ...PROOF, signal: lab.signal })) ?? collect();
      },
      holdFrom: () => {
        begun(step);
        return () => healing;
      },
      healed: async (at) => {
        const times = { at: Math.round(from - round.startedAt), holdMs: Math.max(0, Math.round(at - from)) };
        this.#add([{ ...planned, round: round.number, ...times }]);
        if (!this.#inForce.delete(step.id) || this.#inForce.size > 0) return;
        lab.history.add({ type: 'mark', mark: 'healed', node: '' }, at);
        this.#busy = recovery = this.#fatal(driver.recover(at));
        if (isLate) await recovery;
      },
    });
    await recovery;
    return doubts;
  }

  #add(steps: readonly Step[]): void {
    this.#played.push(...steps);
    this.#record(this.#played.toSorted((a, b) => a.id - b.id));
  }

  #fatal<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve) => {
      work.then(resolve, this.#ending.reject);
    });
  }
}
