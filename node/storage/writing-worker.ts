/**
 * The program of the writing thread. It sends null when it is up, then takes messages in order and sends each one back:
 * a batch once it is durable or has failed. An empty message asks it to write the journal to LMDB. A null ends it. The
 * bundle keeps it as a file of its own.
 */
import { parentPort, workerData } from 'node:worker_threads';
import type { StorageFailedError } from '../errors.ts';
import { openDatabase } from './lmdb-environment.ts';
import { failureOf } from './lmdb-failure.ts';
import { JournaledWriter } from './journaled-writer.ts';
import { LmdbWriter } from './lmdb-writer.ts';
import { readBatch, writeAnswer } from './writing-message.ts';
import { STORAGE_KNOBS } from './knobs.ts';

/** Passed to the thread at its start. */
export interface WritingWorkerData {
  readonly dir: string;
}

const { dir } = workerData as WritingWorkerData;
const db = openDatabase(dir);
const lmdb = new LmdbWriter(db, dir);
const writer = new JournaledWriter(lmdb, dir, { waits: true });
/** The last failure. Batches that were sent before it was known build on what was lost, and fail too. */
let failed: { readonly epoch: number; readonly failure: StorageFailedError } | null = null;
let last = Promise.resolve();
const quiet = setTimeout(() => {
  last = last.then(settle);
}, STORAGE_KNOBS.journalQuietMs).unref();

async function take(memory: ArrayBuffer): Promise<void> {
  const isHurried = memory.byteLength === 0;
  if (!isHurried) writeAnswer(memory, await write(readBatch(memory)));
  parentPort?.postMessage([memory], [memory]);
  if (writer.isDue || isHurried) void settle();
  quiet.refresh();
}

/** Writes the journal to LMDB. If that fails, the next write that needs it reports the error. */
function settle(): Promise<void> {
  return writer.settle().catch(() => undefined);
}

async function write({ epoch, batch }: ReturnType<typeof readBatch>): Promise<StorageFailedError | null> {
  if (failed !== null && failed.epoch >= epoch) return failed.failure;
  try {
    await writer.write(batch);
    return null;
  } catch (error) {
    // Readers of LMDB must find everything that was acknowledged.
    await settle();
    failed = { epoch, failure: await failureOf(error, dir) };
    return failed.failure;
  }
}

async function close(): Promise<void> {
  clearTimeout(quiet);
  await writer.close().catch(() => undefined);
  await lmdb.close();
  await db.close();
  process.exit(0);
}

parentPort?.on('message', (memory: ArrayBuffer | null) => {
  last = last.then(() => (memory === null ? close() : take(memory)));
});
parentPort?.postMessage(null);
