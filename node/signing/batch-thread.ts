/**
 * Manages one worker thread that verifies batches of signatures for verifying-threads.ts. Each batch is a buffer that
 * is transferred to the worker, and the worker returns the buffers in the same order, with the results written into
 * them.
 *
 * The worker is started only when it is first needed, and nobody waits for its start. Until the worker is ready, and
 * after it has died, the caller verifies the signatures itself.
 */
import assert from 'node:assert/strict';
import { Worker } from 'node:worker_threads';
import type { Logger } from '../ports.ts';

/** The size of the buffers that are reused for later batches. A larger batch gets a buffer that is not reused. */
const POOLED_BUFFER_BYTES = 65_536;
/** The maximum number of buffers that are kept for reuse, which together take half a MiB. */
const MAX_POOLED_BUFFERS = 8;
const THREAD_DIED_MESSAGE = 'a verifier thread died; other threads verify its records';

export interface BatchThreadDependencies {
  readonly logger: Logger;
  /** The script that the worker runs. */
  readonly program: URL;
}

/** Receives a batch's buffer back from the worker, or null if the worker has died. */
type BatchCallback = (buffer: ArrayBuffer | null) => void;

/** One worker thread of the verifier. The thread never keeps the process alive. */
export class BatchThread {
  readonly #dependencies: BatchThreadDependencies;
  #worker: Worker | null = null;
  /** The state is `asleep` until `start` is called, and `up` once the worker can take batches. */
  #state: 'asleep' | 'starting' | 'up' | 'dead' = 'asleep';
  #failure: string | null = null;
  /** The callbacks of the batches that the worker has not returned yet, oldest first. */
  #pendingCallbacks: BatchCallback[] = [];
  readonly #bufferPool: ArrayBuffer[] = [];

  constructor(dependencies: BatchThreadDependencies) {
    this.#dependencies = dependencies;
  }

  /** Whether the worker can take batches. */
  get isReady(): boolean {
    return this.#state === 'up';
  }

  /** The reason why the worker died, or null if it has not died. */
  get failure(): string | null {
    return this.#failure;
  }

  /** The number of batches that the worker has not returned yet. */
  get pendingBatchCount(): number {
    return this.#pendingCallbacks.length;
  }

  /** Starts the worker. Later calls do nothing. */
  start(): void {
    if (this.#state !== 'asleep') return;

    this.#state = 'starting';
    try {
      this.#spawnWorker();
    } catch (error) {
      // The operating system may refuse to create more threads.
      this.#handleWorkerDeath(String(error));
    }
  }

  #spawnWorker(): void {
    const worker = new Worker(this.#dependencies.program, {
      // The worker inherits neither the options of Node.js nor the environment variables of this process.
      execArgv: [],
      env: {},
      resourceLimits: { maxYoungGenerationSizeMb: 8, maxOldGenerationSizeMb: 32 },
    });
    this.#worker = worker;

    worker.on('message', (buffers: readonly ArrayBuffer[] | null) => this.#handleWorkerMessage(buffers));
    worker.once('error', (error: Error) => this.#handleWorkerDeath(error.message));
    worker.once('exit', (code) => this.#handleWorkerDeath(`the thread exited with code ${code}`));
    // An idle worker must not keep the process alive.
    worker.unref();
  }

  /** Returns a buffer of at least `minBytes` for the next batch. The buffer may contain data from an earlier batch. */
  acquireBuffer(minBytes: number): ArrayBuffer {
    if (minBytes > POOLED_BUFFER_BYTES) return new ArrayBuffer(minBytes);
    return this.#bufferPool.pop() ?? new ArrayBuffer(POOLED_BUFFER_BYTES);
  }

  /**
   * Sends a batch to the worker. Call this method only while `isReady` is true.
   *
   * @param buffer is transferred to the worker, so the caller can no longer use it
   * @param onReturned receives the buffer with the results, or null if the worker has died. The callback must read the
   *   buffer at once, because the buffer is reused afterwards.
   */
  send(buffer: ArrayBuffer, onReturned: BatchCallback): void {
    assert(this.#worker !== null && this.isReady, 'batches are sent to a thread that is up');
    this.#pendingCallbacks.push(onReturned);
    this.#worker.postMessage(buffer, [buffer]);
  }

  /** Handles a message from the worker, which sends null once when it is ready, and then the finished batches. */
  #handleWorkerMessage(buffers: readonly ArrayBuffer[] | null): void {
    if (buffers === null) {
      if (this.#state === 'starting') this.#state = 'up';
      return;
    }
    for (const buffer of buffers) this.#handleReturnedBatch(buffer);
  }

  #handleReturnedBatch(buffer: ArrayBuffer): void {
    const onReturned = this.#pendingCallbacks.shift();
    onReturned?.(buffer);

    const canReuse =
      buffer.byteLength === POOLED_BUFFER_BYTES && this.#bufferPool.length < MAX_POOLED_BUFFERS;
    if (canReuse) this.#bufferPool.push(buffer);
  }

  #handleWorkerDeath(reason: string): void {
    if (this.#state === 'dead') return;

    this.#failure = `${THREAD_DIED_MESSAGE} (${reason})`;
    this.#dependencies.logger.warn(THREAD_DIED_MESSAGE, { reason });
    this.#state = 'dead';
    this.#worker = null;

    const callbacks = this.#pendingCallbacks;
    this.#pendingCallbacks = [];
    for (const onReturned of callbacks) onReturned(null);
  }
}
