/**
 * Lets asynchronous code, such as the chaos lab's clients, wait in the virtual time of a simulation. Each wait is
 * resolved by an event of the simulation, and the simulation advances only when no other code can run. The same seed
 * therefore always gives the same run.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import type { Time } from 'aethel-chaos/plugin';
import { EPOCH_MS } from '../../../sim/host.ts';
import type { World } from '../../../sim/world.ts';

/** The simulation yields to other code at least once in this much virtual time, even if no wait has resolved. */
const MAX_TIME_SLICE_MS = 1_000;

export class VirtualTime implements Time {
  readonly #world: World;
  #isStopped = false;
  /** Whether a wait has resolved since the simulation last yielded, so that the waiting code must run next. */
  #hasResolvedWait = false;
  /** Resolves when the latest pause (see `pauseDuring`) has ended. It is null if time has never been paused. */
  #pauseEnded: Promise<unknown> | null = null;
  /** The error that an event of the simulation has thrown, or null if there was none. */
  #failure: Error | null = null;
  /** The `reject` function of every pending wait. */
  readonly #pendingRejecters = new Set<(reason: Error) => void>();

  constructor(world: World) {
    this.#world = world;
  }

  now(): number {
    return this.#world.now;
  }

  getEpochMs(): number {
    return EPOCH_MS + Math.floor(this.#world.now);
  }

  wait(ms: number): Promise<void> {
    return this.waitForEvent((resolve) => {
      this.#world.scheduleAfter(ms, resolve);
    });
  }

  /**
   * Waits for an event of the simulation. The promise rejects if the simulation fails or has already failed.
   *
   * @param scheduleEvent Is called immediately. It must arrange for the event to call `resolve` with the result.
   */
  waitForEvent<T>(scheduleEvent: (resolve: (value: T) => void) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== null) {
        reject(this.#failure);
        return;
      }

      this.#pendingRejecters.add(reject);
      scheduleEvent((value) => {
        this.#hasResolvedWait = true;
        this.#pendingRejecters.delete(reject);
        resolve(value);
      });
    });
  }

  /** Works like `waitForEvent`, but resolves with null if the event does not happen in time. */
  async waitForEventWithTimeout<T>(
    timeoutMs: number,
    scheduleEvent: (resolve: (value: T) => void) => void,
  ): Promise<T | null> {
    return this.waitForEvent<T | null>((resolve) => {
      scheduleEvent(resolve);
      this.#world.scheduleAfter(timeoutMs, () => resolve(null));
    });
  }

  /** Pauses virtual time until the given promise has settled, and returns that promise. */
  pauseDuring<T>(work: Promise<T>): Promise<T> {
    this.#pauseEnded = work.catch(() => undefined);
    return work;
  }

  /**
   * Advances time until `stop` is called. If an event of the simulation throws, all pending waits reject.
   *
   * @returns The error that an event has thrown, or null after a normal end.
   */
  async advanceUntilStopped(): Promise<Error | null> {
    const shouldYield = (): boolean => this.#hasResolvedWait || this.#isStopped;

    while (!this.#isStopped) {
      // All pending promise callbacks must run before the next event of the simulation.
      await yieldToEventLoop();
      await this.#pauseEnded;

      this.#hasResolvedWait = false;
      try {
        this.#world.runUntil(shouldYield, this.#world.now + MAX_TIME_SLICE_MS);
      } catch (error) {
        const failure = error instanceof Error ? error : new Error('the simulator failed', { cause: error });
        this.#rejectAllWaits(failure);
        return failure;
      }
    }
    return null;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Makes all pending and future waits reject with this error. */
  #rejectAllWaits(failure: Error): void {
    this.#failure = failure;
    for (const reject of this.#pendingRejecters) reject(failure);
  }
}
