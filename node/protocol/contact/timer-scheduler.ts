/**
 * Schedules the two periodic timers of the protocol core (core.ts). The heartbeat timer fires at a fixed interval,
 * which is longer while the node is idle. The tick timer triggers the checks of peer health and other background work.
 *
 * Waking up costs an idle node more than the work that it then does. An idle node therefore has no separate periodic
 * tick. It runs a tick together with each heartbeat, and an additional tick at the exact moment when a silent peer
 * would become suspect.
 */
import type { SyncMode } from '../events.ts';
import { OVERLOADED_MULTIPLIER } from '../local-health.ts';
import type { Step } from '../step.ts';
import type { ContactOptions } from './options.ts';

interface ModeState {
  /** The transport (P2P or HTTP) that currently carries data. */
  readonly mode: SyncMode;
}

export interface TimerSchedulerDependencies {
  readonly step: Step;
  readonly getModeState: () => ModeState;
  /** Returns the time until the next peer becomes suspect or dead if no more messages arrive. */
  readonly getTimeUntilNextTimeoutMs: () => number;
  /**
   * Returns whether the cluster is large. Heartbeats then always use the longer interval, because every event in a
   * large cluster wakes many nodes.
   */
  readonly isLargeCluster: () => boolean;
}

/** Sets the heartbeat timer and the tick timer. All points in time are in ms on the monotonic clock. */
export class TimerScheduler {
  readonly #dependencies: TimerSchedulerDependencies;
  readonly #options: ContactOptions;
  /** Whether something has happened that a tick must handle soon. */
  #isTickRequested = false;
  #lastActivityAt = 0;
  /** The interval between the latest heartbeat and the next. */
  #heartbeatIntervalMs: number;
  #nextHeartbeatAt = Infinity;
  /** When the tick timer fires. It is null if the timer is not set, and the next tick runs with the next heartbeat. */
  #nextTickAt: number | null = null;
  /** Whether the only purpose of the next tick is to detect peers that are still silent by then. */
  #isNextTickOnlyTimeoutCheck = false;

  constructor(dependencies: TimerSchedulerDependencies, options: ContactOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    // `beatMs` is the normal interval between two heartbeats.
    this.#heartbeatIntervalMs = options.beatMs;
  }

  start(): void {
    this.#lastActivityAt = this.#dependencies.step.now;
    this.#setTickTimer(this.#options.tickMs);
    this.#setHeartbeatTimer(this.#options.beatMs);
  }

  /** The time at which the earlier of the two timers is due. */
  get nextTimerDueAt(): number {
    return Math.min(this.#nextTickAt ?? Infinity, this.#nextHeartbeatAt);
  }

  get heartbeatIntervalMs(): number {
    return this.#heartbeatIntervalMs;
  }

  /** Whether heartbeats currently use a longer interval than normal. */
  get hasLongHeartbeatInterval(): boolean {
    return this.#heartbeatIntervalMs > this.#options.beatMs;
  }

  /** Whether the mode is P2P, and nothing has happened for `idleAfterMs`. */
  get isIdle(): boolean {
    const { step, getModeState } = this.#dependencies;
    const inactiveMs = step.now - this.#lastActivityAt;
    return getModeState().mode === 'P2P' && inactiveMs >= this.#options.idleAfterMs;
  }

  /** Notes that a tick is needed soon. The contact module schedules that tick at the end of the current step. */
  requestTick(): void {
    this.#isTickRequested = true;
  }

  get isTickRequested(): boolean {
    return this.#isTickRequested;
  }

  /**
   * Records activity, schedules a tick soon, and returns the heartbeats to their normal interval.
   *
   * @returns Whether the interval has changed. The caller must then send a heartbeat now, because the peers still
   *   expect the longer interval.
   */
  wakeUp(): boolean {
    this.#lastActivityAt = this.#dependencies.step.now;
    this.scheduleTickSoon();

    if (this.#hasNormalInterval || this.#mustUseLongInterval) return false;
    this.#setHeartbeatTimer(this.#options.beatMs);
    return true;
  }

  /** Ensures that a tick runs soon, without changing the heartbeat interval. */
  scheduleTickSoon(): void {
    const { now } = this.#dependencies.step;
    const isTickDueSoon = this.#nextTickAt !== null && this.#nextTickAt - now <= this.#options.tickMs;
    if (!isTickDueSoon) this.#setTickTimer(this.#options.wakeUpTickDelayMs);
  }

  /**
   * Sets the timer for the next heartbeat. This must be called when the periodic heartbeat is sent.
   *
   * @returns Whether the caller must also run a tick now, because no separate tick is scheduled.
   */
  scheduleNextHeartbeat(): boolean {
    const usesLongInterval = this.isIdle || this.#mustUseLongInterval;
    this.#setHeartbeatTimer(usesLongInterval ? this.#options.idleHeartbeatMs : this.#options.beatMs);
    return this.#nextTickAt === null;
  }

  /**
   * Returns whether this node should send its heartbeat early, because a peer's heartbeat has just arrived.
   *
   * An idle node sends early if its own heartbeat is due soon anyway. After a while, the heartbeats of all nodes
   * coincide, and each node wakes up only once per interval.
   *
   * A node does not align with a distant peer. Their heartbeats would take so long to arrive that the two nodes would
   * keep triggering each other.
   *
   * @param rttMs The round-trip time to the peer, or null if none was measured.
   */
  shouldAlignHeartbeat(isPeerIdle: boolean, rttMs: number | null): boolean {
    if (!isPeerIdle || this.#hasNormalInterval || !this.isIdle) return false;

    const { maxAlignmentRttMs, maxAlignmentFraction } = this.#options;
    const isPeerNearby = rttMs !== null && rttMs <= maxAlignmentRttMs;
    const remainingMs = this.#nextHeartbeatAt - this.#dependencies.step.now;
    const isHeartbeatDueSoon = remainingMs <= maxAlignmentFraction * this.#heartbeatIntervalMs;
    return isPeerNearby && isHeartbeatDueSoon;
  }

  /** Records that the tick timer has fired, and is therefore no longer set. */
  handleTickTimer(): void {
    this.#nextTickAt = null;
  }

  beginTick(): void {
    this.#isTickRequested = false;
  }

  /**
   * Schedules the next tick.
   *
   * @param isBusy Whether some work is in progress that needs regular ticks.
   */
  endTick(isBusy: boolean): void {
    if (isBusy || this.#isTickRequested) {
      this.#setTickTimer(Math.min(this.#options.tickMs, this.#getTimeoutCheckDelayMs()));
    } else {
      this.#scheduleTimeoutCheck();
    }
  }

  /** Postpones the next tick if it only checks for silent peers. This is called when a peer's heartbeat arrives. */
  postponeTimeoutCheck(): void {
    if (this.#isNextTickOnlyTimeoutCheck) this.#scheduleTimeoutCheck();
  }

  get #hasNormalInterval(): boolean {
    return this.#heartbeatIntervalMs === this.#options.beatMs;
  }

  get #mustUseLongInterval(): boolean {
    // The health multiplier is the factor by which a node lengthens its timeouts. It grows with the node's overload.
    const isOverloaded = this.#dependencies.step.health.multiplier >= OVERLOADED_MULTIPLIER;
    return isOverloaded || this.#dependencies.isLargeCluster();
  }

  /** Returns the time until a silent peer would become suspect or dead, as a whole number of at least 1 ms. */
  #getTimeoutCheckDelayMs(): number {
    return Math.max(1, Math.ceil(this.#dependencies.getTimeUntilNextTimeoutMs()));
  }

  #setHeartbeatTimer(afterMs: number): void {
    const { step } = this.#dependencies;
    this.#heartbeatIntervalMs = afterMs;
    this.#nextHeartbeatAt = step.now + afterMs;
    step.setTimer('beat', afterMs);
  }

  #setTickTimer(afterMs: number): void {
    const { step } = this.#dependencies;
    this.#isNextTickOnlyTimeoutCheck = false;
    this.#nextTickAt = step.now + afterMs;
    step.setTimer('tick', afterMs);
  }

  /** Schedules a tick for the moment when a silent peer would time out, unless the next heartbeat runs a tick first. */
  #scheduleTimeoutCheck(): void {
    const { step } = this.#dependencies;
    const delayMs = this.#getTimeoutCheckDelayMs();

    if (step.now + delayMs < this.#nextHeartbeatAt) {
      this.#setTickTimer(delayMs);
    } else if (this.#nextTickAt !== null) {
      // The next heartbeat comes first, so the tick timer is cancelled.
      this.#nextTickAt = null;
      step.setTimer('tick', null);
    }
    this.#isNextTickOnlyTimeoutCheck = true;
  }
}
