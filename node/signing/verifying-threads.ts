/**
 * Verifies the signatures on the records that other cluster members send, and uses worker threads when there are many.
 * Verifying one signature takes 60 µs, but sending it to a worker takes only 2 µs. This matters when a node is catching
 * up, and receives thousands of signatures in one response.
 *
 * The workers start only under high load. The main thread verifies small batches itself, and all batches while no
 * worker is ready. All threads call the same function, so they give the same results.
 *
 * This is the main file of node/signing, and runtime/message-verifier.ts is its user. Read these files next:
 *
 * - signatures.ts removes duplicate signatures.
 * - batch-thread.ts manages one worker, which runs verifying-worker.ts.
 * - signature-batch.ts defines the messages between the threads.
 */
import type { Logger, Verifier } from '../ports.ts';
import { getCommitRecordCount } from '../protocol/state/log/commit.ts';
import {
  verifySignedStatement,
  type SignedStatement,
  type SignedRecord,
  type VerifiedRecord,
} from '../protocol/state/record.ts';
import { BatchThread } from './batch-thread.ts';
import { computeBatchBytes, readBatchResults, writeBatch } from './signature-batch.ts';
import { VerifiedCommitCache, findDistinctSignatures } from './signatures.ts';

/** The number of worker threads, and when they are used. */
export interface VerifyingThreadsOptions {
  /** The number of workers, at least 1. More workers help only if processors are idle. */
  readonly threadCount: number;
  /**
   * A batch with fewer signatures is verified in the main thread. The default is 16. Verifying that many takes one
   * millisecond, which is as long as a round trip to a worker on a busy machine.
   */
  readonly minSignaturesForWorker: number;
  /**
   * The workers start when this many signatures arrive within one second. Batches below `minSignaturesForWorker` do not
   * count. The default is 1024, which is 60 ms of work. Starting a worker would not pay off for less, such as the few
   * hundred signatures that follow a short network partition.
   */
  readonly signaturesPerSecondToStart: number;
}

export const VERIFYING_THREADS_DEFAULTS: Omit<VerifyingThreadsOptions, 'threadCount'> = {
  minSignaturesForWorker: 16,
  signaturesPerSecondToStart: 1_024,
};

const LOAD_WINDOW_MS = 1_000;

/** The worker's script is a `.ts` file when the node runs from the sources, and a `.mjs` file in the bundle. */
const WORKER_SCRIPT_URL = new URL(
  import.meta.url.endsWith('.ts') ? './verifying-worker.ts' : './verifying-worker.mjs',
  import.meta.url,
);

export interface VerifyingThreadsDependencies {
  readonly logger: Logger;
  /** The script that the workers run. The default is verifying-worker.ts. */
  readonly program?: URL;
}

/** The verified record, or null if the record's signature is invalid. */
type VerificationResult = VerifiedRecord | null;

/** The `Verifier` of a node. A call may block for 60 µs per signature, so callers must keep their batches small. */
export class VerifyingThreads implements Verifier {
  readonly #options: VerifyingThreadsOptions;
  readonly #threads: readonly BatchThread[];
  readonly #verifiedCommits = new VerifiedCommitCache();
  /** The monotonic start time of the current one-second window, and the signatures in large batches since then. */
  #loadWindow = { startMs: -Infinity, signatureCount: 0 };
  #hasStartedThreads = false;

  constructor(dependencies: VerifyingThreadsDependencies, options: VerifyingThreadsOptions) {
    const { logger, program = WORKER_SCRIPT_URL } = dependencies;
    this.#options = options;
    this.#threads = Array.from({ length: options.threadCount }, () => new BatchThread({ logger, program }));
  }

  /** The reason why a worker died, or null if no worker has died. */
  get failure(): string | null {
    const deadThread = this.#threads.find(({ failure }) => failure !== null);
    return deadThread?.failure ?? null;
  }

  /** Whether the start of the workers has been triggered. They may not be ready yet. */
  get hasStartedThreads(): boolean {
    return this.#hasStartedThreads;
  }

  verify(
    records: readonly SignedRecord[],
    onResults: (results: readonly VerificationResult[]) => void,
  ): void {
    // A commit is a group of records that share one signature. Each signature is verified only once.
    const { signedMessages, signatureIndexByRecord } = findDistinctSignatures(records);
    // The cache holds only valid signatures. For now, false means "not cached". The callback below corrects that.
    const isSignatureValid = signedMessages.map((signedMessage) => this.#verifiedCommits.has(signedMessage));
    const uncachedMessages = signedMessages.filter(
      (_signedMessage, index) => isSignatureValid[index] === false,
    );

    this.#verifySignatures(uncachedMessages, (uncachedResults) => {
      // `uncachedResults` has one element for each signature that was not cached, in the same order.
      const resultIterator = uncachedResults.values();
      for (const [index, signedMessage] of signedMessages.entries()) {
        const wasCached = isSignatureValid[index] === true;
        if (wasCached) continue;

        const isValid = resultIterator.next().value === true;
        isSignatureValid[index] = isValid;
        // A valid signature is cached only if its commit has several records, because only then can the signature
        // arrive again with another record.
        if (isValid && getCommitRecordCount(signedMessage) > 1) this.#verifiedCommits.add(signedMessage);
      }

      const results = records.map((record, recordIndex) => {
        const signatureIndex = signatureIndexByRecord[recordIndex];
        const isValid = signatureIndex !== undefined && isSignatureValid[signatureIndex] === true;
        return isValid ? markAsVerified(record) : null;
      });
      onResults(results);
    });
  }

  /** Verifies the signatures in a worker or in the main thread. `onResults` receives whether each one is valid. */
  #verifySignatures(
    signedMessages: readonly SignedStatement[],
    onResults: (results: readonly boolean[]) => void,
  ): void {
    if (signedMessages.length < this.#options.minSignaturesForWorker) {
      onResults(verifyInMainThread(signedMessages));
      return;
    }

    this.#startThreadsIfLoadIsHigh(signedMessages.length);
    const thread = this.#findLeastBusyThread();
    if (thread === null) {
      onResults(verifyInMainThread(signedMessages));
      return;
    }

    const buffer = thread.acquireBuffer(computeBatchBytes(signedMessages));
    writeBatch(buffer, signedMessages);
    thread.send(buffer, (returnedBuffer) => {
      const hasWorkerDied = returnedBuffer === null;
      if (hasWorkerDied) onResults(verifyInMainThread(signedMessages));
      else onResults(readBatchResults(returnedBuffer, signedMessages));
    });
  }

  /** Counts the signatures of a large batch, and starts the workers once the load justifies them. */
  #startThreadsIfLoadIsHigh(signatureCount: number): void {
    if (this.#hasStartedThreads) return;

    const nowMs = performance.now();
    if (nowMs - this.#loadWindow.startMs > LOAD_WINDOW_MS)
      this.#loadWindow = { startMs: nowMs, signatureCount: 0 };
    this.#loadWindow.signatureCount += signatureCount;
    if (this.#loadWindow.signatureCount < this.#options.signaturesPerSecondToStart) return;

    this.#hasStartedThreads = true;
    for (const thread of this.#threads) thread.start();
  }

  /** Returns the ready worker with the fewest pending batches, or null if no worker is ready. */
  #findLeastBusyThread(): BatchThread | null {
    let leastBusyThread: BatchThread | null = null;
    for (const thread of this.#threads) {
      const fewestBatches: number = leastBusyThread?.pendingBatchCount ?? Infinity;
      if (thread.isReady && thread.pendingBatchCount < fewestBatches) leastBusyThread = thread;
    }
    return leastBusyThread;
  }
}

function verifyInMainThread(signedMessages: readonly SignedStatement[]): readonly boolean[] {
  return signedMessages.map(verifySignedStatement);
}

/** Gives a record the type `VerifiedRecord`. Call this function only after the record's signature was found valid. */
function markAsVerified(record: SignedRecord): VerifiedRecord {
  return record as VerifiedRecord;
}
