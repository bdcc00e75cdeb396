/**
 * When the node wakes: heartbeats at a fixed pace, slower while it rests, and ticks that judge health.
 *
 * An idle node ticks only with each heartbeat, and once more exactly when a silent member becomes suspect. The reason:
 * a wake-up costs an idle node more than the work done in it.
 */
import type { SyncMode } from '../events.ts';
import { OVERLOADED } from '../local-health.ts';
import type { Step } from '../step.ts';
import type { ContactOptions } from './options.ts';

export interface CadenceModules {
  readonly step: Step;
  readonly mode: () => { readonly mode: SyncMode };
  /** in how many ms the next member would become suspect or dead */
  readonly nextDoubtMs: () => number;
  /** the cluster is large: every event wakes many nodes, so heartbeats always keep the slow pace */
  readonly isLarge: () => boolean;
}

/** All times are ms, monotonic. */
export class Cadence {
  readonly #modules: CadenceModules;
  readonly #options: ContactOptions;
  /** something happened that a tick must look at soon */
  #isTickRequested = false;
  #activeAt = 0;
  /** interval until the next heartbeat */
  #beatMs: number;
  #beatAt = Infinity;
  /** null: the next tick comes with the next heartbeat */
  #tickAt: number | null = null;
  /** the next tick only looks for members that are still silent by then */
  #isTickForDoubt = false;

  constructor(modules: CadenceModules, options: ContactOptions) {
    this.#modules = modules;
    this.#options = options;
    this.#beatMs = options.beatMs;
  }

  start(): void {
    this.#activeAt = this.#modules.step.now;
    this.#setTick(this.#options.tickMs);
    this.#setBeat(this.#options.beatMs);
  }

  /** The latest time at which the next step is due. */
  get dueAt(): number {
    return Math.min(this.#tickAt ?? Infinity, this.#beatAt);
  }

  get beatMs(): number {
    return this.#beatMs;
  }

  /** Heartbeats are further apart than usual. */
  get isSlow(): boolean {
    return this.#beatMs > this.#options.beatMs;
  }

  /** Nothing has happened for a while, and the mode is P2P. */
  get isResting(): boolean {
    return (
      this.#modules.mode().mode === 'P2P' &&
      this.#modules.step.now - this.#activeAt >= this.#options.restAfterMs
    );
  }

  /** Requests a tick soon. */
  requestTick(): void {
    this.#isTickRequested = true;
  }

  get isTickRequested(): boolean {
    return this.#isTickRequested;
  }

  /**
   * Something happened: schedules a tick soon, and returns heartbeats to their usual pace.
   *
   * @returns whether a heartbeat is due now, because members expect the next one at the slow pace
   */
  wake(): boolean {
    const { step } = this.#modules;
    this.#activeAt = step.now;
    this.lookSoon();
    if (this.#beatMs === this.#options.beatMs || this.#staysSlow) return false;
    this.#setBeat(this.#options.beatMs);
    return true;
  }

  /** A tick comes soon; heartbeats stay as they are. */
  lookSoon(): void {
    const isSoon = this.#tickAt !== null && this.#tickAt - this.#modules.step.now <= this.#options.tickMs;
    if (!isSoon) this.#setTick(this.#options.wakeMs);
  }

  /** Call when a heartbeat is sent. @returns whether a tick comes with it */
  beat(): boolean {
    const isSlow = this.isResting || this.#staysSlow;
    this.#setBeat(isSlow ? this.#options.restBeatMs : this.#options.beatMs);
    return this.#tickAt === null;
  }

  /**
   * Whether this node sends its heartbeat early because a member's heartbeat has just arrived. A resting node does so
   * if its own is due soon. After a while all heartbeats coincide, and each node wakes only once. Distant members are
   * excluded: their answer would arrive late enough to trigger the next heartbeat.
   */
  joins(isPeerResting: boolean, rttMs: number | null): boolean {
    if (!isPeerResting || this.#beatMs === this.#options.beatMs || !this.isResting) return false;
    const { joinRoundTripMs, joinShare } = this.#options;
    const isNear = rttMs !== null && rttMs <= joinRoundTripMs;
    return isNear && this.#beatAt - this.#modules.step.now <= joinShare * this.#beatMs;
  }

  tickCame(): void {
    this.#tickAt = null;
  }

  beginTick(): void {
    this.#isTickRequested = false;
  }

  /** @param isBusy something is under way that a tick must look after */
  endTick(isBusy: boolean): void {
    if (!isBusy && !this.#isTickRequested) return this.#setTickForDoubt();
    this.#setTick(Math.min(this.#options.tickMs, Math.max(1, Math.ceil(this.#modules.nextDoubtMs()))));
  }

  /** A member was heard: if the next tick only looks for silence, it may come later. */
  postponeDoubt(): void {
    if (this.#isTickForDoubt) this.#setTickForDoubt();
  }

  get #staysSlow(): boolean {
    return this.#modules.step.health.multiplier >= OVERLOADED || this.#modules.isLarge();
  }

  #setBeat(afterMs: number): void {
    this.#beatMs = afterMs;
    this.#beatAt = this.#modules.step.now + afterMs;
    this.#modules.step.setTimer('beat', afterMs);
  }

  #setTick(afterMs: number): void {
    this.#isTickForDoubt = false;
    this.#tickAt = this.#modules.step.now + afterMs;
    this.#modules.step.setTimer('tick', afterMs);
  }

  /** Schedules a tick for when a silent member becomes suspect, unless a heartbeat brings one earlier. */
  #setTickForDoubt(): void {
    const { step, nextDoubtMs } = this.#modules;
    const doubtMs = Math.max(1, Math.ceil(nextDoubtMs()));
    if (step.now + doubtMs < this.#beatAt) this.#setTick(doubtMs);
    else if (this.#tickAt !== null) {
      this.#tickAt = null;
      step.setTimer('tick', null);
    }
    this.#isTickForDoubt = true;
  }
}
