/**
 * Holds the context of the step that the protocol core is running. A step is the processing of one input. Its context
 * is the current time and the effects (such as messages to send) that the core's modules have produced so far.
 *
 * All modules share one `Step` instance. They therefore need not pass times and effects to each other, and no module
 * can act between two steps.
 */
import type { Effect, StepContext, TimerName } from './inputs-effects.ts';
import type { LatticeEvent } from './events.ts';
import { LocalHealth } from './local-health.ts';

/** The time of the current step, and the effects that the step has produced so far, in order. */
export class Step {
  /** Measures how overloaded this node is. */
  readonly health = new LocalHealth();
  #now: StepContext = { wallMs: 0, monotonicMs: 0 };
  #effects: Effect[] = [];

  begin(now: StepContext): void {
    this.#now = now;
    this.#effects = [];
  }

  /** Ends the step, and returns the effects that were added since `begin`. */
  end(): readonly Effect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /** The time of this step on the monotonic clock, in ms. */
  get now(): number {
    return this.#now.monotonicMs;
  }

  /** The time of this step on the wall clock, in ms since the epoch. */
  get wallMs(): number {
    return this.#now.wallMs;
  }

  /** The number of other nodes that the settings and DNS point to. */
  get seedNodeCount(): number {
    return this.#now.seeds ?? 0;
  }

  /** Whether the store currently refuses writes. */
  get isStoreFailing(): boolean {
    return this.#now.isStoreFailing ?? false;
  }

  /** Lengthens a timeout or a pause while this node is overloaded. The multiplier is 1 on a healthy node. */
  scaleByLoad(durationMs: number): number {
    return durationMs * this.health.multiplier;
  }

  /** Adds an effect to the result of this step. */
  addEffect(effect: Effect): void {
    this.#effects.push(effect);
  }

  emit(event: LatticeEvent): void {
    this.#effects.push({ type: 'emit', event });
  }

  /** Sets the timer with this name, replacing its earlier setting. If `afterMs` is null, the timer is cancelled. */
  setTimer(timer: TimerName, afterMs: number | null): void {
    this.#effects.push({ type: 'timer', timer, afterMs });
  }
}

/**
 * Returns a duration that is uniformly distributed around `durationMs`.
 *
 * @param maxDeviation The largest deviation as a fraction of the duration. For example, 0.1 means ±10 %.
 */
export function addJitter(durationMs: number, maxDeviation: number, rng: () => number): number {
  return durationMs * (1 - maxDeviation + 2 * maxDeviation * rng());
}
