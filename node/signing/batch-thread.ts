/**
 * A thread that receives batches and sends them back in order. It starts when it is first needed, and nobody waits for
 * that: until it is up, and after it has died, the caller does the work itself.
 */
import assert from 'node:assert/strict';
import { Worker } from 'node:worker_threads';
import type { Logger } from '../ports.ts';

/** Size of the memory that is reused for later batches. Larger pieces are not reused. */
const KEPT_BYTES = 65_536;
/** Maximum number of buffers kept for reuse: half a MiB. */
const KEPT_MAX = 8;
const DIED = 'a verifier thread died; other threads verify its records';

export interface BatchThreadModules {
  readonly logger: Logger;
  /** the thread's program */
  readonly program: URL;
}

/** One worker thread of the verifier. It never keeps the process alive. */
export class BatchThread {
  readonly #modules: BatchThreadModules;
  #thread: Worker | null = null;
  #state: 'asleep' | 'starting' | 'up' | 'dead' = 'asleep';
  #failure: string | null = null;
  /** callbacks of the batches that the thread has, oldest first */
  #away: ((memory: ArrayBuffer | null) => void)[] = [];
  readonly #memory: ArrayBuffer[] = [];

  constructor(modules: BatchThreadModules) {
    this.#modules = modules;
  }

  get isUp(): boolean {
    return this.#state === 'up';
  }

  /** Why the thread died; null: it did not. */
  get failure(): string | null {
    return this.#failure;
  }

  /** Number of batches that the thread has. */
  get away(): number {
    return this.#away.length;
  }

  /** Starts the thread; later calls do nothing. */
  wake(): void {
    if (this.#state !== 'asleep') return;
    this.#state = 'starting';
    try {
      this.#spawn();
    } catch (error) {
      // The system may allow no more threads.
      this.#died(String(error));
    }
  }

  #spawn(): void {
    const thread = new Worker(this.#modules.program, {
      execArgv: [],
      env: {},
      resourceLimits: { maxYoungGenerationSizeMb: 8, maxOldGenerationSizeMb: 32 },
    });
    this.#thread = thread;
    thread.on('message', (memories: readonly ArrayBuffer[] | null) => {
      if (memories !== null) for (const memory of memories) this.#back(memory);
      else if (this.#state === 'starting') this.#state = 'up';
    });
    thread.once('error', (error) => this.#died(error.message));
    thread.once('exit', (code) => this.#died(`it ended with ${code}`));
    // An idle thread must not keep the process alive.
    thread.unref();
  }

  /** Memory for the next batch. @returns a buffer of at least this size, not cleared */
  memoryOf(bytes: number): ArrayBuffer {
    if (bytes > KEPT_BYTES) return new ArrayBuffer(bytes);
    return this.#memory.pop() ?? new ArrayBuffer(KEPT_BYTES);
  }

  /**
   * Call only while the thread is up.
   *
   * @param memory belongs to the thread from now on
   * @param back gets the memory back and must read it at once; null when the thread died
   */
  send(memory: ArrayBuffer, back: (memory: ArrayBuffer | null) => void): void {
    assert(this.#thread !== null && this.isUp, 'batches are sent to a thread that is up');
    this.#away.push(back);
    this.#thread.postMessage(memory, [memory]);
  }

  #back(memory: ArrayBuffer): void {
    const back = this.#away.shift();
    back?.(memory);
    if (memory.byteLength === KEPT_BYTES && this.#memory.length < KEPT_MAX) this.#memory.push(memory);
  }

  #died(why: string): void {
    if (this.#state === 'dead') return;
    this.#failure = `${DIED} (${why})`;
    this.#modules.logger.warn(DIED, { reason: why });
    this.#state = 'dead';
    this.#thread = null;
    const away = this.#away;
    this.#away = [];
    for (const back of away) back(null);
  }
}
