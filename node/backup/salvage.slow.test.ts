import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { extractSync } from 'tar';
import { fixture, frozen } from '../../test/formats/fixtures.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { readBackup } from '../test/support/backup.ts';
import { testIdentity } from '../../test/support/records.ts';
import { toStoredForm } from '../protocol/state/stored-form.ts';
import { Replica, REPLICA_DEFAULTS } from '../protocol/state/replica.ts';
import type { WriteEntry } from '../protocol/state/write.ts';
import { LmdbStorage } from '../storage/lmdb-storage.ts';
import { Salvage } from './salvage.ts';
import { StoreFile } from './store-file.ts';

const PAGE = 4_096;
const KEYS = 300;
const NOISE = createHash('shake256', { outputLength: PAGE }).update('noise').digest();
/** Every third value lies on overflow pages. */
const valueOf = (n: number, age = 'new'): string =>
  JSON.stringify(`${age} ${n} `.padEnd(n % 3 === 0 ? 9_000 : 200));
const pageOf = (file: Buffer, text: string): number => file.indexOf(text) - (file.indexOf(text) % PAGE);

let whole: Buffer;

/** Each key is written twice, and further ones are deleted, so that free pages hold stale records. */
beforeAll(async () => {
  const ada = testIdentity(1);
  const replica = new Replica({ self: ada.id, sign: (bytes) => ada.sign(bytes) }, REPLICA_DEFAULTS);
  const storage = await LmdbStorage.open(newDirectory());
  const commit = async (count: number, entryOf: (n: number) => WriteEntry): Promise<void> => {
    replica.write(
      Array.from({ length: count }, (_, n) => entryOf(n)),
      null,
      1_000,
    );
    const { put = [], remove = [] } = replica.drainChanges() ?? {};
    const kept = put.map(({ serial, record }) => ({ serial, bytes: toStoredForm(record) }));
    await storage.write({ put: kept, remove, meta: { sequence: 1, wallMs: 1, counter: 0, metadata: null } });
  };
  await commit(KEYS, (n) => ({ key: `k${n}`, value: valueOf(n, 'old') }));
  await commit(50, (n) => ({ key: `gone${n}`, value: valueOf(n, 'gone') }));
  await commit(KEYS, (n) => ({ key: `k${n}`, value: valueOf(n) }));
  await commit(50, (n) => ({ key: `gone${n}`, value: null }));
  await storage.close();
  whole = readFileSync(storage.file);
  expect(['old 7 ', 'gone 7 '].map((text) => whole.includes(text))).toEqual([true, true]);
});

it.each<[string, (file: Buffer) => Buffer, number]>([
  ['no damage', (file) => file, 0],
  ['a zeroed first meta page', (file) => file.fill(0, 0, PAGE), 0],
  ['a garbled second meta page', (file) => file.fill(NOISE, PAGE, 2 * PAGE), 0],
  ['no meta page', (file) => file.fill(0, 0, 2 * PAGE), 0],
  [
    'a garbled head of a leaf',
    (file) => file.fill(NOISE, pageOf(file, 'new 151 '), pageOf(file, 'new 151 ') + 64),
    0,
  ],
  ['a zeroed leaf', (file) => file.fill(0, pageOf(file, 'new 151 '), pageOf(file, 'new 151 ') + PAGE), 8],
  [
    'a garbled overflow page',
    (file) => file.fill(NOISE, pageOf(file, 'new 150 ') + PAGE, pageOf(file, 'new 150 ') + 2 * PAGE),
    1,
  ],
])(
  'of a store with %s, has all else, and names each value that may be stale',
  async (_what, damage, lostMax) => {
    const { salvage, wrong } = await salvaged(damage(Buffer.from(whole)));
    expect(wrong.length).toBeLessThanOrEqual(lostMax);
    expect(salvage.state.countKeys()).toBeLessThanOrEqual(KEYS);
    expect(salvage.findUncertainValues().doubtful).toEqual(
      expect.arrayContaining(wrong.filter((key) => salvage.state.hasValue(key))),
    );
  },
);

it('names the key of a damaged record', async () => {
  const { stores } = await salvaged(
    Buffer.from(whole).fill(0, whole.indexOf('new 150 '), whole.indexOf('new 150 ') + 1),
  );
  expect(stores[0]?.damage).toEqual({ pages: [], keys: ['k150'], entries: 1 });
});

it('has every value that lies before the place where a file is cut off', async () => {
  const end = pageOf(whole, 'new 151 ');
  const before = Array.from({ length: KEYS }, (_, n) => n).filter(
    (n) => whole.indexOf(valueOf(n)) + 3 * PAGE < end,
  );
  const { wrong } = await salvaged(whole.subarray(0, end + 100));
  expect([before.length > 100, wrong.length > 100]).toEqual([true, true]);
  expect(before.filter((n) => wrong.includes(`k${n}`))).toEqual([]);
});

it('keeps a value deleted whose tombstone is lost, or else names it', async () => {
  const damaged = Buffer.from(whole);
  // Only the tombstone has a context after its key.
  const tombstone = 'gone7\0\u0001';
  while (damaged.includes(tombstone))
    damaged.fill(0, pageOf(damaged, tombstone), pageOf(damaged, tombstone) + PAGE);
  expect(damaged.includes('gone 7 ')).toBe(true);
  // The intact part of the tree shows that the value was removed.
  expect((await salvaged(damaged)).salvage.state.hasValue('gone7')).toBe(false);
  const { salvage } = await salvaged(damaged.fill(0, 0, 2 * PAGE));
  expect([salvage.state.hasValue('gone7'), salvage.findUncertainValues().doubtful.includes('gone7')]).toEqual(
    [true, true],
  );
  const both = await salvaged(damaged, whole);
  expect([both.wrong, both.salvage.findUncertainValues().doubtful, both.salvage.state.countKeys()]).toEqual([
    [],
    [],
    KEYS,
  ]);
});

it('reads the store of 1.0, and keeps its collected tombstone', async () => {
  const cwd = newDirectory();
  extractSync({ file: fixture('state.tar.gz'), cwd });
  const { state } = (await salvaged(readFileSync(join(cwd, 'store', 'data.mdb')).fill(0, 0, 2 * PAGE)))
    .salvage;
  const tombstones = state.getLiveRecords('collected');
  expect(tombstones).toMatchObject([{ value: null }]);
  expect(state.computeRootWithout(tombstones)).toBe(frozen<{ root: string }>('state.json').root);
});

/** Also checks the backup. `wrong`: the keys that lack their last value */
async function salvaged(...files: readonly Buffer[]) {
  const salvage = new Salvage();
  const stores = files.map((bytes) => {
    const path = join(newDirectory(), 'data.mdb');
    writeFileSync(path, bytes);
    return new StoreFile(path);
  });
  for (const store of stores) await salvage.addStore(store);
  await salvage.addStrayRecords();
  const { note, omittedKeys } = readBackup(await buffer(salvage.createBackup()));
  expect([note.root, omittedKeys]).toEqual([salvage.state.getRoot(), []]);
  const wrong = Array.from({ length: KEYS }, (_, n) => n).flatMap((n) =>
    salvage.state.get(`k${n}`)?.winner.value === valueOf(n) ? [] : `k${n}`,
  );
  return { salvage, stores, wrong };
}
