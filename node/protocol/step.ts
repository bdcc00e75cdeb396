/**
 * The current step: its time, and the effects that the modules produce in it, in order. All modules share one instance,
 * so they need not pass times and effects around, and none can act between two steps.
 */
import type { Effect, Now, TimerName } from './inputs-effects.ts';
import type { LatticeEvent } from './events.ts';
import { LocalHealth } from './local-health.ts';

/** The time of the current step, and its effects so far. */
export class Step {
  readonly health = new LocalHealth();
  #now: Now = { wallMs: 0, monotonicMs: 0 };
  #effects: Effect[] = [];

  begin(now: Now): void {
    this.#now = now;
    this.#effects = [];
  }

  /** @returns the effects since `begin` */
  end(): readonly Effect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /** ms, monotonic */
  get now(): number {
    return this.#now.monotonicMs;
  }

  /** ms since the epoch */
  get wallMs(): number {
    return this.#now.wallMs;
  }

  get seeds(): number {
    return this.#now.seeds ?? 0;
  }

  get isStoreFailing(): boolean {
    return this.#now.isStoreFailing ?? false;
  }

  /** A timeout or a pause, multiplied by the local health multiplier. */
  scaledMs(ms: number): number {
    return ms * this.health.multiplier;
  }

  /** Adds an effect to the result of this step. */
  output(effect: Effect): void {
    this.#effects.push(effect);
  }

  emit(event: LatticeEvent): void {
    this.#effects.push({ type: 'emit', event });
  }

  /** @param afterMs null cancels it */
  setTimer(timer: TimerName, afterMs: number | null): void {
    this.#effects.push({ type: 'timer', timer, afterMs });
  }
}

/** @returns ms, spread evenly by ±`share` */
export function jitter(ms: number, share: number, rng: () => number): number {
  return ms * (1 - share + 2 * share * rng());
}
