/**
 * Virtual time for asynchronous code. An event of the simulation resolves each wait, and the simulation advances only
 * when no other code can run. The same seed therefore gives the same run.
 */
import { setImmediate as turn } from 'node:timers/promises';
import type { Time } from 'aethel-chaos/plugin';
import { EPOCH_MS } from '../../../sim/host.ts';
import type { World } from '../../../sim/world.ts';

/** If no wait resolves, the simulation runs this long, in virtual ms, before it yields to other code. */
const STRETCH_MS = 1_000;

export class VirtualTime implements Time {
  readonly #world: World;
  #isEnded = false;
  #isWoken = false;
  #pause: Promise<unknown> | null = null;
  #failure: Error | null = null;
  readonly #waiting = new Set<(reason: Error) => void>();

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
    return this.happening((done) => void this.#world.after(ms, done));
  }

  /** Resolves with the value that a simulated event passes to `done`. Rejects if the simulation has failed. */
  happening<T>(begin: (done: (value: T) => void) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== null) {
        reject(this.#failure);
        return;
      }
      this.#waiting.add(reject);
      begin((value) => {
        this.#isWoken = true;
        this.#waiting.delete(reject);
        resolve(value);
      });
    });
  }

  /** As `happening`; null on a timeout. */
  async within<T>(ms: number, begin: (done: (value: T) => void) => void): Promise<T | null> {
    return this.happening<T | null>((done) => {
      begin(done);
      this.#world.after(ms, () => done(null));
    });
  }

  /** No virtual time passes until this has ended. */
  pausedFor<T>(work: Promise<T>): Promise<T> {
    this.#pause = work.catch(() => undefined);
    return work;
  }

  /**
   * Advances time until `end` is called. If an event throws, all pending waits reject.
   * @returns what was thrown; null: nothing
   */
  async pass(): Promise<Error | null> {
    while (!this.#isEnded) {
      // Run all pending promise callbacks before the next event.
      await turn();
      await this.#pause;
      this.#isWoken = false;
      try {
        this.#world.runUntil(() => this.#isWoken || this.#isEnded, this.#world.now + STRETCH_MS);
      } catch (error) {
        return this.#fail(
          error instanceof Error ? error : new Error('the simulator failed', { cause: error }),
        );
      }
    }
    return null;
  }

  #fail(failure: Error): Error {
    this.#failure = failure;
    for (const reject of this.#waiting) reject(failure);
    return failure;
  }

  end(): void {
    this.#isEnded = true;
  }
}
