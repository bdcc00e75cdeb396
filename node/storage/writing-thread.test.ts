import type { KeptBatch, StoreMeta } from '../ports.ts';
import { canonicalOf } from '../protocol/state/kept-record.ts';
import { decodeRecord, type SignedRecord } from '../protocol/state/record.ts';
import { testIdentity, testRecord } from '../../test/support/records.ts';
import type { StoredRecord } from '../protocol/state/write.ts';
import { useDirectory } from '../../test/support/directory.ts';
import { STORAGE_KNOBS } from './knobs.ts';
import { LmdbStorage } from './lmdb-storage.ts';

const self = testIdentity(1);
const DIES_WITH_THE_FIRST = new URL(
  'data:text/javascript,import{parentPort}from"node:worker_threads";' +
    'parentPort.on("message",()=>process.exit(3));parentPort.postMessage(null)',
);
const CANNOT_START = new URL('data:text/javascript,throw new Error("no")');

let dir: string;
let slots = 0;
useDirectory((directory) => {
  dir = directory;
});

function recordsOf(count: number, author = self): readonly StoredRecord[] {
  return Array.from({ length: count }, (_, i) => {
    slots += 1;
    const value = `"${'x'.repeat((i % 256) * 40)}"`;
    return { slot: slots, record: testRecord({ author, key: `k${slots}`, value, sequence: slots }) };
  });
}

function batchOf(list: readonly StoredRecord[]): KeptBatch {
  const put = new Map(list.map(({ slot, record }) => [slot, record]));
  return {
    put,
    remove: [],
    meta: { sequence: slots, wallMs: 1, counter: 2, metadata: Uint8Array.of(1, 2, 3) },
  };
}

async function open(program?: URL) {
  const warnings: string[] = [];
  const logger = { error() {}, warn: (text: string) => warnings.push(text), info() {}, debug() {} };
  const modules = { self: self.id, logger };
  const storage = await LmdbStorage.open(
    dir,
    { salvage: false },
    program === undefined ? modules : { ...modules, program },
  );
  return { storage, warnings };
}

async function until(isSo: () => boolean): Promise<void> {
  for (const end = performance.now() + 20_000; !isSo();) {
    if (performance.now() > end) throw new Error('it never was so');
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}

async function up(made: Awaited<ReturnType<typeof open>>): Promise<void> {
  made.storage.wake();
  await until(() => made.storage.hasThread);
}

/** What a new process finds, by slot. */
async function found(): Promise<{
  readonly meta: StoreMeta | null;
  readonly records: ReadonlyMap<number, SignedRecord>;
}> {
  const storage = await LmdbStorage.open(dir);
  const { meta, records } = storage.load();
  const bySlot = new Map(Array.from(records, ({ slot, bytes }) => [slot, decodeRecord(canonicalOf(bytes))]));
  await storage.close();
  return { meta, records: bySlot };
}

it('writes in place until many own records come within a second, then in its thread', async () => {
  const made = await open();
  const few = [...recordsOf(4), ...recordsOf(40, testIdentity(2))];
  await made.storage.keep(batchOf(few));
  for (let turns = 0; turns < 20; turns += 1) await new Promise(setImmediate);
  expect(made.storage.hasThread).toBe(false);
  const more = recordsOf(STORAGE_KNOBS.threadRecordsPerSecond);
  await made.storage.keep(batchOf(more));
  await until(() => made.storage.hasThread);
  const away = recordsOf(40);
  await made.storage.keep(batchOf(away));
  await made.storage.close();
  expect([...(await found()).records.keys()]).toEqual([...few, ...more, ...away].map(({ slot }) => slot));
});

it('stores the same bytes as in place: own records, members’ records and meta', async () => {
  const batch = batchOf([...recordsOf(4), ...recordsOf(1, testIdentity(2))]);
  const made = await open();
  await up(made);
  await made.storage.keep(batch);
  await made.storage.close();
  const { meta, records } = await found();
  expect(meta).toEqual(batch.meta);
  expect([...records.keys()].toSorted()).toEqual([...batch.put.keys()].toSorted());
  for (const [slot, { id, bytes }] of records) {
    expect(id).toBe(batch.put.get(slot)?.id);
    expect(Buffer.from(bytes).equals(batch.put.get(slot)?.bytes ?? Buffer.of())).toBe(true);
  }
});

it('accepts a batch larger than its reused memory, and several at once', async () => {
  const made = await open();
  await up(made);
  const batches = [recordsOf(200), recordsOf(1), recordsOf(60)];
  const told: number[] = [];
  await Promise.all(batches.map((list, i) => made.storage.keep(batchOf(list)).then(() => told.push(i))));
  expect(told).toEqual([0, 1, 2]);
  await made.storage.close();
  expect((await found()).records.size).toBe(261);
});

it('writes in place what a dying thread had, warns once, and continues', async () => {
  const made = await open(DIES_WITH_THE_FIRST);
  await up(made);
  const batches = [recordsOf(5), recordsOf(5)];
  await Promise.all(batches.map((list) => made.storage.keep(batchOf(list))));
  const later = recordsOf(5);
  await made.storage.keep(batchOf(later));
  expect(made.warnings).toEqual(['the writer thread died; the main thread writes from now on']);
  await made.storage.close();
  expect((await found()).records.size).toBe(15);
});

it('writes in place when the thread cannot start', async () => {
  const made = await open(CANNOT_START);
  made.storage.wake();
  await until(() => made.warnings.length > 0);
  const list = recordsOf(5);
  await made.storage.keep(batchOf(list));
  await made.storage.close();
  expect((await found()).records.size).toBe(5);
});

it('ends its thread when it is closed, even one that is still starting', async () => {
  const made = await open();
  await up(made);
  await made.storage.keep(batchOf(recordsOf(3)));
  await made.storage.close();
  const starting = await open();
  starting.storage.wake();
  await starting.storage.close();
  expect([...made.warnings, ...starting.warnings]).toEqual([]);
  expect((await found()).records.size).toBe(3);
});

const META = (sequence: number) => ({ sequence, wallMs: 1, counter: 0, metadata: null });
const value = (sequence: number, text: string) => ({
  put: [{ slot: 1, bytes: Buffer.from(text) }],
  remove: [],
  meta: META(sequence),
});
/** Takes everything and does nothing; told to end, it dies. */
const DIES_AT_THE_END = new URL(
  'data:text/javascript,import{parentPort}from"node:worker_threads";' +
    'parentPort.on("message",(m)=>m===null&&process.exit(3));parentPort.postMessage(null)',
);
/** Refuses every batch, and tells with which epoch it came. */
const REFUSES = new URL(
  `data:text/javascript,${encodeURIComponent(`
    import { parentPort } from 'node:worker_threads';
    parentPort.on('message', (memory) => {
      const message = Buffer.from(memory);
      const text = JSON.stringify({ code: 'ENOSPC', detail: 'epoch ' + message.readUInt32LE(4) });
      message.writeUInt32LE(1, 0);
      message.writeUInt32LE(message.write(text, 8), 4);
      parentPort.postMessage([memory], [memory]);
    });
    parentPort.postMessage(null);`)}`,
);

it('writes the batches of a dying thread before later ones, even during a close', async () => {
  const made = await open(DIES_AT_THE_END);
  await up(made);
  const told = [made.storage.commit(value(1, 'a')), made.storage.mend(), made.storage.commit(value(2, 'b'))];
  await made.storage.close();
  await Promise.all(told);
  const storage = await LmdbStorage.open(dir);
  const { meta, records } = storage.load();
  expect(Array.from(records, ({ bytes }) => Buffer.from(bytes).toString())).toEqual(['b']);
  expect(meta?.sequence).toBe(2);
  await storage.close();
});

it('counts batches that fail together as one failure', async () => {
  const made = await open(REFUSES);
  await up(made);
  const commit = (sequence: number): Promise<string> =>
    made.storage.commit(value(sequence, 'x')).then(
      () => 'kept',
      (error: Error) => error.message,
    );
  const [one, two] = [commit(1), commit(2)];
  const [three, four] = [one.then(() => commit(3)), two.then(() => commit(4))];
  const epochs = await Promise.all([one, two, three, four]);
  expect(epochs.map((text) => /epoch \d/.exec(text)?.[0])).toEqual([
    'epoch 0',
    'epoch 0',
    'epoch 1',
    'epoch 1',
  ]);
  await made.storage.close().catch(() => undefined);
});
