/**
 * The program of a verifying thread. It sends null when it is up, then verifies batches in order and sends each one
 * back. The bundle keeps it as a file of its own.
 */
import { setPriority } from 'node:os';
import { parentPort } from 'node:worker_threads';
import { verifyBatch } from './signature-batch.ts';

/** On a busy machine the thread that answers clients goes first: this one gets a third of its scheduling weight. */
const NICENESS = 5;
// On other systems this would lower the priority of the whole process.
if (process.platform === 'linux') setPriority(0, NICENESS);

parentPort?.on('message', (batch: ArrayBuffer) => {
  verifyBatch(batch);
  parentPort?.postMessage([batch], [batch]);
});
parentPort?.postMessage(null);
