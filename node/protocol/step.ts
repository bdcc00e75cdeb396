/**
 * The current step: its time, and the effects that the modules produce in it, in order. All modules share one instance,
 * so they need not pass times and effects around, and none can act between two steps.
 */
import type { Effect, Now, TimerName } from './inputs-effects.ts';
import type { LatticeEvent } from './events.ts';

/** A guess: gossip crosses about ten members in a large lattice, and each may be as slow as this one. */
const DOUBLING_SLOWNESS_MS = 40;
const PATIENCE_TIMES_MAX = 16;
/** On a saturated machine the lag of one process falls to nothing for a moment. A guess. */
const HALF_LIFE_MS = 5_000;

/** The time of the current step, and its effects so far. */
export class Step {
  readonly #usualLagMs: number;
  #now: Now = { wallMs: 0, monotonicMs: 0 };
  #effects: Effect[] = [];
  #recentSlownessMs = 0;

  /** @param usualLagMs timer lag above this means that the process is slow */
  constructor(usualLagMs: number) {
    this.#usualLagMs = usualLagMs;
  }

  begin(now: Now): void {
    const fading = this.#recentSlownessMs > 1 ? 2 ** ((this.now - now.monotonicMs) / HALF_LIFE_MS) : 0;
    this.#now = now;
    this.#recentSlownessMs = Math.max(this.slownessMs, fading * this.#recentSlownessMs);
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

  /** How late this process's timers have fired lately, ms. */
  get lagMs(): number {
    return this.#now.lagMs ?? 0;
  }

  get seeds(): number {
    return this.#now.seeds ?? 0;
  }

  get isStoreFailing(): boolean {
    return this.#now.isStoreFailing ?? false;
  }

  /** How much slower this process is than one on a machine that is merely in full use, ms. */
  get slownessMs(): number {
    return Math.max(0, this.lagMs - this.#usualLagMs);
  }

  /** The same, but a peak fades slowly. */
  get recentSlownessMs(): number {
    return this.#recentSlownessMs;
  }

  /** A wait for other members, in ms, lengthened if this process was slow lately: they may share its machine. */
  patienceMs(ms: number): number {
    return ms * Math.min(PATIENCE_TIMES_MAX, 1 + this.#recentSlownessMs / DOUBLING_SLOWNESS_MS);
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
