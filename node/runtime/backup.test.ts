/** Backups of a real core and driver, with limits so small that a few hundred keys reach them. */
import { readBackup } from '../test/support/backup.ts';
import { testIdentity } from '../../test/support/records.ts';
import type { Clock } from '../ports.ts';
import { Core } from '../protocol/core.ts';
import { CORE_DEFAULTS } from '../protocol/defaults.ts';
import type { Replica } from '../protocol/state/replica.ts';
import { BACKUP_OPTIONS, writeBackup } from './backup.ts';
import { Driver, DRIVER_DEFAULTS } from './driver.ts';

const OPTIONS = {
  ...BACKUP_OPTIONS,
  pageBytes: 2_000,
  maxKeysInFinalStep: 10,
  maxDeferredKeys: 20,
  maxChangedKeys: 40,
  maxPagesWithoutProgress: 20,
};

it('ends whole although far more keys change during the walk than may wait', async () => {
  const { core, backup, write } = await nodeWith(600);
  const pieces: Uint8Array[] = [];
  let rootAtEnd = '';
  for await (const piece of backup) {
    pieces.push(piece);
    rootAtEnd = core.state.getRoot();
    await write([`new/${pieces.length}`, `new/${pieces.length}b`, `old/${(pieces.length * 37) % 600}`]);
  }
  expect(2 * pieces.length).toBeGreaterThan(OPTIONS.maxChangedKeys);
  expect(readBackup(Buffer.concat(pieces)).note.root).toBe(rootAtEnd);
});

it('holds the collected tombstones of its last moment, although they change during the walk', async () => {
  const { core, backup, write } = await nodeWith(700);
  const replica = core.state as Replica;
  const collect = async (keys: readonly string[]): Promise<void> => {
    await write(keys, null);
    replica.collectTombstones(Infinity, Infinity, Infinity);
  };
  await collect(Array.from({ length: 600 }, (_, n) => `old/${n}`));
  // The driver notices the collection in its next step, which must come before the backup.
  await write(['other']);
  const listCollected = () => replica.collectedTombstones.listAfter(0, Infinity).map(({ record }) => record);
  const allTombstones = new Map(listCollected().map((record) => [record.id, record]));

  const pieces: Uint8Array[] = [];
  let idsAtEnd: readonly string[] = [];
  for await (const piece of backup) {
    pieces.push(piece);
    idsAtEnd = listCollected().map(({ id }) => id);
    // A write replaces the collected tombstone of its key.
    await write([`old/${pieces.length}`]);
    await collect([`old/${600 + pieces.length}`]);
    for (const record of listCollected()) allTombstones.set(record.id, record);
  }

  const content = readBackup(Buffer.concat(pieces));
  const backedUp = [...allTombstones.values()].filter((record) => content.remove(record, 'collected'));
  expect(allTombstones.size).toBeGreaterThan(idsAtEnd.length);
  expect(backedUp.map(({ id }) => id).toSorted()).toEqual(idsAtEnd.toSorted());
  expect(backedUp.every(({ dot }) => content.history?.vector.has(dot))).toBe(true);
});

it.each([
  ['add keys', (round: number) => `new/${round}`],
  ['overwrite the same keys', () => 'old'],
])('gives up on a reader that is slower than writers who %s', async (_what, prefixOf) => {
  const { backup, write } = await nodeWith(100);
  const read = async (): Promise<void> => {
    for (let round = 0; round < 100 && (await backup.next()).done !== true; round += 1)
      await write(Array.from({ length: 30 }, (_, i) => `${prefixOf(round)}/${i}`));
  };
  await expect(read()).rejects.toThrow('slower than the writers');
});

it.each(['succeeds', 'fails'])('holds a record back during its flush, which %s', async (outcome) => {
  const { batchWriter, backup, write } = await nodeWith(100);
  const flush = Promise.withResolvers<void>();
  await backup.next();
  batchWriter.writeRecords = () => flush.promise;
  const writing = write(['unsafe']);
  await new Promise(setImmediate);
  let text = '';
  const reading = (async () => {
    for await (const piece of backup) text += Buffer.from(piece).toString('latin1');
  })();
  for (let turns = 0; turns < 100; turns += 1) await new Promise(setImmediate);
  expect(text).not.toContain('unsafe');

  if (outcome === 'succeeds') flush.resolve();
  else flush.reject(new Error('disk full'));

  const [{ status }] = await Promise.allSettled([reading, writing]);
  expect([status, text.includes('unsafe')]).toEqual(
    outcome === 'succeeds' ? ['fulfilled', true] : ['rejected', false],
  );
});

async function nodeWith(keys: number) {
  const identity = testIdentity(1);
  const core = new Core(
    { self: identity.id, sign: (bytes) => identity.sign(bytes), rng: () => 0.5 },
    CORE_DEFAULTS,
  );
  core.load(null, [], 0);
  const soon = (_ms: number, run: () => void): (() => void) => {
    const immediate = setImmediate(run);
    return () => clearImmediate(immediate);
  };
  const clock: Clock = {
    getWallMs: () => 1_767_225_600_000,
    getMonotonicMs: () => 0,
    // Only the short waits of the group commit end.
    setTimer: (ms, run) => (ms < 10 ? soon(ms, run) : () => undefined),
  };
  const logger = { error() {}, warn() {}, info() {}, debug() {} };
  const batchWriter = { writeRecords: async (): Promise<void> => undefined };
  const driver = new Driver({ core, batchWriter, clock, logger, emit() {}, lungs: {} }, DRIVER_DEFAULTS);
  const write = (names: readonly string[], value: string | null = '"a value"'): Promise<unknown> =>
    driver.write(
      names.map((key) => ({ key, value })),
      null,
    );
  for (let i = 0; i < keys; i += 100) await write(Array.from({ length: 100 }, (_, n) => `old/${i + n}`));
  const modules = { driver, state: core.state, identity, clock: { setTimer: soon } };
  return { core, batchWriter, write, backup: writeBackup(modules, new Map(), OPTIONS) };
}
