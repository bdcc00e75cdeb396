/**
 * When the node wakes: heartbeats at a fixed pace, slower while it rests, and ticks that judge health.
 *
 * While nothing happens a tick comes only with each heartbeat, and one more exactly when a member's silence becomes
 * suspicious: every wake-up costs an idle node more than the work done in it.
 */
import type { SyncMode } from '../events.ts';
import type { Step } from '../step.ts';
import type { ContactKnobs } from './knobs.ts';

export interface CadenceModules {
  readonly step: Step;
  readonly mode: () => { readonly mode: SyncMode };
  /** in how many ms the next member would become suspect or dead */
  readonly nextDoubtMs: () => number;
  /** the lattice is large: every event wakes many nodes, so heartbeats always keep the slow pace (ADR 67) */
  readonly isLarge: () => boolean;
}

/** All times are ms, monotonic. */
export class Cadence {
  readonly #modules: CadenceModules;
  readonly #knobs: ContactKnobs;
  /** something happened that a tick must look at soon */
  #isStirred = false;
  #stirredAt = 0;
  /** interval until the next heartbeat */
  #beatMs: number;
  #beatAt = 0;
  /** null: the next tick comes with the next heartbeat */
  #tickAt: number | null = null;
  /** the next tick only looks for members that are silent until then */
  #isTickForDoubt = false;

  constructor(modules: CadenceModules, knobs: ContactKnobs) {
    this.#modules = modules;
    this.#knobs = knobs;
    this.#beatMs = knobs.beatMs;
  }

  start(): void {
    this.#stirredAt = this.#modules.step.now;
    this.#setTick(this.#knobs.tickMs);
    this.#setBeat(this.#knobs.beatMs);
  }

  /** When the next step comes at the latest. */
  get dueAt(): number {
    return Math.min(this.#tickAt ?? Infinity, this.#beatAt);
  }

  get beatMs(): number {
    return this.#beatMs;
  }

  /** Heartbeats are further apart than usual. */
  get isSlow(): boolean {
    return this.#beatMs > this.#knobs.beatMs;
  }

  /** How much further apart than usual they are. */
  get delayMs(): number {
    return this.#beatMs - this.#knobs.beatMs;
  }

  /** Nothing has happened for a while, and gossip carries. */
  get isResting(): boolean {
    return (
      this.#modules.mode().mode === 'P2P' &&
      this.#modules.step.now - this.#stirredAt >= this.#knobs.restAfterMs
    );
  }

  /** A tick shall look at something soon. */
  stir(): void {
    this.#isStirred = true;
  }

  get isStirred(): boolean {
    return this.#isStirred;
  }

  /**
   * Something happened: a tick comes soon, and heartbeats at their usual pace.
   *
   * @returns whether a heartbeat is due now, because members expect the next one at the slow pace
   */
  wake(): boolean {
    const { step } = this.#modules;
    this.#stirredAt = step.now;
    this.lookSoon();
    if (this.#beatMs === this.#knobs.beatMs || this.#staysSlow) return false;
    this.#setBeat(this.#knobs.beatMs);
    return true;
  }

  /** A tick comes soon; heartbeats stay as they are. */
  lookSoon(): void {
    const isSoon = this.#tickAt !== null && this.#tickAt - this.#modules.step.now <= this.#knobs.tickMs;
    if (!isSoon) this.#setTick(this.#knobs.wakeMs);
  }

  /** A heartbeat leaves now. @returns whether a tick comes with it */
  beat(): boolean {
    const isSlow = this.isResting || this.#staysSlow;
    this.#setBeat(isSlow ? this.#knobs.restBeatMs : this.#knobs.beatMs);
    return this.#tickAt === null;
  }

  /**
   * Whether this node sends its heartbeat now, because a member's came. Resting members whose heartbeats are due soon
   * join, so that after a while all come at once and each node wakes once. A distant member is not joined: its answer
   * would come late enough to bring on the next.
   */
  joins(isPeerResting: boolean, rttMs: number | null): boolean {
    if (!isPeerResting || this.#beatMs === this.#knobs.beatMs || !this.isResting) return false;
    const { joinRoundTripMs, joinShare } = this.#knobs;
    const isNear = rttMs !== null && rttMs <= joinRoundTripMs;
    return isNear && this.#beatAt - this.#modules.step.now <= joinShare * this.#beatMs;
  }

  tickCame(): void {
    this.#tickAt = null;
  }

  beginTick(): void {
    this.#isStirred = false;
  }

  /** @param isBusy something is under way that a tick must look after */
  endTick(isBusy: boolean): void {
    if (!isBusy && !this.#isStirred) return this.#setTickForDoubt();
    this.#setTick(Math.min(this.#knobs.tickMs, Math.max(1, Math.ceil(this.#modules.nextDoubtMs()))));
  }

  /** A member was heard: if the next tick only looks for silence, it may come later. */
  postponeDoubt(): void {
    if (this.#isTickForDoubt) this.#setTickForDoubt();
  }

  get #staysSlow(): boolean {
    return this.#modules.step.slownessMs > 0 || this.#modules.isLarge();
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

  /** A tick when silence becomes suspicious, unless one comes with a heartbeat before. */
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
