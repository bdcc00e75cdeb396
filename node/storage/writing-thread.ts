/**
 * The thread that writes. It receives whole batches and answers when they are durable. So a write costs the main thread
 * a copy of its record, but no B-tree and no flush.
 */
import { BatchThread } from '../batch-thread.ts';
import type { KeptBatch, Logger, StoreBatch } from '../ports.ts';
import type { StorageFailedError } from '../errors.ts';
import { readAnswer, writeBatch } from './writing-message.ts';
import type { WritingWorkerData } from './writing-worker.ts';

/** The worker's path, whether it runs from the sources or from the bundle. */
const PROGRAM = new URL(
  import.meta.url.endsWith('.ts') ? './writing-worker.ts' : './writing-worker.mjs',
  import.meta.url,
);

export interface WritingThreadModules {
  readonly logger: Logger;
  /** the thread's program; default writing-worker */
  readonly program?: URL;
}

/** null: the batch is durable; `died`: nobody knows whether it is. */
export type Outcome = StorageFailedError | 'died' | null;

export class WritingThread {
  readonly #thread: BatchThread;
  /** the number of known failures; the thread refuses batches that were sent before the last one */
  #epoch = 0;

  constructor({ logger, program = PROGRAM }: WritingThreadModules, workerData: WritingWorkerData) {
    const lament = 'the writer thread died; the main thread writes from now on';
    this.#thread = new BatchThread(
      { logger, program },
      { workerData, lament, mustFinish: true, heapMb: null },
    );
  }

  get isUp(): boolean {
    return this.#thread.isUp;
  }

  /** See `BatchThread.failure`. */
  get failure(): string | null {
    return this.#thread.failure;
  }

  /** Starts the thread; later calls do nothing. */
  wake(): void {
    this.#thread.wake();
  }

  /** Call only while the thread is up. Outcomes come in the order of the calls. */
  write(batch: KeptBatch | StoreBatch, told: (outcome: Outcome) => void): void {
    const epoch = this.#epoch;
    const memory = writeBatch(batch, epoch, (bytes) => this.#thread.memoryOf(bytes));
    this.#thread.send(memory, (answer) => {
      if (answer === null) return told('died');
      const failure = readAnswer(answer);
      // Batches that were sent in one epoch fail together.
      if (failure !== null) this.#epoch = Math.max(this.#epoch, epoch + 1);
      told(failure);
    });
  }

  /** Asks the thread, if it is up, to begin writing the journal to LMDB. */
  hurry(): void {
    if (this.isUp) this.#thread.send(new ArrayBuffer(0), () => undefined);
  }

  /** Resolves when it has finished its work and closed the store. */
  end(): Promise<void> {
    return this.#thread.end();
  }
}
