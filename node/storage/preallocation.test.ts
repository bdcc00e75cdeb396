import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { open, type RootDatabase } from 'lmdb';
import { FilePreallocator, estimateMaxTransactionBytes } from './preallocation.ts';
import { computeLogUpdates } from './stored-log.ts';
import { testEntries } from '../../test/support/commit-log.ts';
import { useDirectory } from '../../chaos/test/support/directory.ts';
import { volume } from '../../chaos/test/support/volume.ts';

describe('preallocated space', () => {
  let dir: string;
  let file: string;
  useDirectory((directory) => {
    dir = directory;
    file = join(dir, 'data.mdb');
  });

  it('never changes existing bytes, whatever the caller says is in use', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.nat(3_000_000), { minLength: 1, maxLength: 5 }),
        fc.integer({ min: 1, max: 9_000 }),
        async (uses, length) => {
          const content = Buffer.alloc(length, 7);
          await writeFile(file, content);
          const space = new FilePreallocator(file);
          for (const used of uses) await space.extendIfNeeded({ usedBytes: used, needBytes: 0 });
          await space.close();
          const after = await readFile(file);
          expect(after.subarray(0, length).equals(content)).toBe(true);
          expect(after.subarray(length).every((byte) => byte === 0)).toBe(true);
        },
      ),
      { numRuns: volume(5, 20) },
    );
  });

  it('extends the file only when too little is left', async () => {
    await writeFile(file, Buffer.alloc(8_192, 7));
    const space = new FilePreallocator(file);
    await space.extendIfNeeded({ usedBytes: 8_192, needBytes: 0 });
    const { length } = await readFile(file);
    expect(length).toBeGreaterThan(8_192);
    await space.extendIfNeeded({ usedBytes: 100_000, needBytes: 0 });
    expect((await readFile(file)).length).toBe(length);
    await space.extendIfNeeded({ usedBytes: length, needBytes: 0 });
    expect((await readFile(file)).length).toBeGreaterThan(length);
    await space.close();
  });

  it('extends the file for a transaction larger than the usual reserve', async () => {
    await writeFile(file, Buffer.alloc(8_192, 7));
    const space = new FilePreallocator(file);
    await space.extendIfNeeded({ usedBytes: 8_192, needBytes: 5_000_000 });
    expect((await readFile(file)).length).toBeGreaterThanOrEqual(5_008_192);
    await space.close();
  });

  it('fails when the file does not exist', async () => {
    const space = new FilePreallocator(join(dir, 'missing', 'data.mdb'));
    await expect(space.extendIfNeeded({ usedBytes: 0, needBytes: 4_096 })).rejects.toMatchObject({
      code: 'ENOENT',
    });
    await space.close();
  });

  it('never reserves less than LMDB needs', async () => {
    const size = fc.oneof(
      fc.nat(400),
      fc.nat(400),
      fc.nat(9_000),
      fc.constantFrom(0, 2_000, 2_030, 4_060, 65_000),
    );
    const step = fc.record({
      appended: fc.array(size, { maxLength: 300 }),
      replaced: fc.array(fc.tuple(fc.nat(), size), { maxLength: 60 }),
      removed: fc.array(fc.nat(), { maxLength: 400 }),
      metaBytes: fc.oneof(fc.nat(300), fc.nat(20_000)),
      logEntries: fc.oneof(fc.nat(3), fc.nat(4_000)),
    });
    let taken = 0;
    await fc.assert(
      fc.property(fc.array(step, { minLength: 1, maxLength: 12 }), async (steps) => {
        const store = open<Buffer, number>({
          path: join(dir, `${(taken += 1)}`),
          encoding: 'binary',
          overlappingSync: false,
          eventTurnBatching: false,
        });
        let serials = 0;
        let logged = 0;
        for (const {
          appended: appendedValueSizes,
          replaced,
          removed,
          metaBytes: headerBytes,
          logEntries: logEntryCount,
        } of steps) {
          const puts = new Map<number, number>();
          const gone = new Set<number>();
          if (serials > 0) {
            for (const [at, bytes] of replaced) puts.set(at % serials, bytes);
            for (const at of removed) if (!puts.has(at % serials)) gone.add(at % serials);
          }
          const before = statsOf(store);
          const room = estimateMaxTransactionBytes(
            {
              appendedValueSizes,
              updatedValueSizes: [...puts.values(), ...[...gone].map(() => 0)],
              headerBytes,
              logEntryCount,
            },
            { usedBytes: (before.lastPageNumber + 1) * before.pageSize, pageBytes: before.pageSize },
          );
          const first = serials;
          serials += appendedValueSizes.length;
          const log = computeLogUpdates(store, testEntries(logEntryCount, logged));
          logged += logEntryCount;
          await store.batch(() => {
            for (const [key, page] of log) void store.put(key, page);
            for (const [i, bytes] of appendedValueSizes.entries())
              void store.put(first + i, Buffer.alloc(bytes, i));
            for (const [serial, bytes] of puts) void store.put(serial, Buffer.alloc(bytes, serial));
            for (const serial of gone) void store.remove(serial);
            void store.put(-1, Buffer.alloc(headerBytes));
          });
          const grown = (statsOf(store).lastPageNumber - before.lastPageNumber) * before.pageSize;
          expect(grown).toBeLessThanOrEqual(room);
        }
        await store.close();
      }),
      { numRuns: 40 },
    );
  }, 60_000);
});

function statsOf(store: RootDatabase<Buffer, number>) {
  return store.getStats() as { readonly lastPageNumber: number; readonly pageSize: number };
}
