/**
 * The script of a worker thread that verifies signatures. batch-thread.ts starts it. The worker sends null once it is
 * ready. It then verifies each batch that it receives (see signature-batch.ts), and sends the batches back in order.
 *
 * The build bundles this script as a separate file, because a worker is started from a path.
 */
import { setPriority } from 'node:os';
import { parentPort } from 'node:worker_threads';
import { verifyBatch } from './signature-batch.ts';

/**
 * On a busy machine, the main thread must go first, because it serves the clients. With this nice value, the worker
 * gets a third of the main thread's scheduling weight.
 */
const NICENESS = 5;
/** On Linux, the process id 0 refers to the calling thread. On other systems, it would refer to the whole process. */
const CURRENT_THREAD = 0;
if (process.platform === 'linux') setPriority(CURRENT_THREAD, NICENESS);

parentPort?.on('message', (batch: ArrayBuffer) => {
  verifyBatch(batch);

  // The main thread expects a list of finished batches. The second argument transfers the buffer instead of copying it.
  parentPort?.postMessage([batch], [batch]);
});

// Report to the main thread that this worker is ready.
parentPort?.postMessage(null);
