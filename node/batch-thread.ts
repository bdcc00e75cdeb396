/**
 * A thread that receives batches and sends them back in order. It starts when it is first needed, and nobody waits for
 * that: until it is up, and after it has died, the caller does the work itself.
 */
import assert from 'node:assert/strict';
import { Worker } from 'node:worker_threads';
import type { Logger } from './ports.ts';

/** Size of the memory that is reused for later batches. Larger pieces are not reused. */
const KEPT_BYTES = 65_536;
/** Maximum number of buffers kept for reuse: half a MiB. */
const KEPT_MAX = 8;

export interface BatchThreadModules {
  readonly logger: Logger;
  /** the thread's program */
  readonly program: URL;
}

export interface BatchThreadOptions {
  /** passed to the program at its start */
  readonly workerData: unknown;
  /** the warning that is logged when the thread dies */
  readonly lament: string;
  /** whether the process waits for the thread's work before it ends */
  readonly mustFinish: boolean;
  /** limit of the thread's old generation; null: V8's default */
  readonly heapMb: number | null;
}

export class BatchThread {
  readonly #modules: BatchThreadModules;
  readonly #options: BatchThreadOptions;
  #thread: Worker | null = null;
  #state: 'asleep' | 'starting' | 'up' | 'ending' | 'dead' = 'asleep';
  #failure: string | null = null;
  /** callbacks of the batches that the thread has, oldest first */
  #away: ((memory: ArrayBuffer | null) => void)[] = [];
  readonly #memory: ArrayBuffer[] = [];

  constructor(modules: BatchThreadModules, options: BatchThreadOptions) {
    this.#modules = modules;
    this.#options = options;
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
    const { workerData, heapMb } = this.#options;
    const thread = new Worker(this.#modules.program, {
      workerData,
      execArgv: [],
      env: {},
      resourceLimits: {
        maxYoungGenerationSizeMb: 8,
        ...(heapMb === null ? {} : { maxOldGenerationSizeMb: heapMb }),
      },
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
    if (this.#away.push(back) === 1 && this.#options.mustFinish) this.#thread.ref();
    this.#thread.postMessage(memory, [memory]);
  }

  /** Sends null, after which the program must finish its work and end. Resolves when the thread is gone. */
  async end(): Promise<void> {
    const thread = this.#thread;
    if (thread === null || this.#state === 'dead') return;
    const gone = new Promise<void>((resolve) => thread.once('exit', () => resolve()));
    this.#state = 'ending';
    thread.ref();
    thread.postMessage(null);
    await gone;
  }

  #back(memory: ArrayBuffer): void {
    const back = this.#away.shift();
    if (this.#away.length === 0 && this.#state !== 'ending') this.#thread?.unref();
    back?.(memory);
    if (memory.byteLength === KEPT_BYTES && this.#memory.length < KEPT_MAX) this.#memory.push(memory);
  }

  #died(why: string): void {
    if (this.#state === 'dead') return;
    if (this.#state !== 'ending') {
      this.#failure = `${this.#options.lament} (${why})`;
      this.#modules.logger.warn(this.#options.lament, { reason: why });
    }
    this.#state = 'dead';
    this.#thread = null;
    const away = this.#away;
    this.#away = [];
    for (const back of away) back(null);
  }
}
