import { spawnSync } from 'node:child_process';
import { mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { itInFull, volume } from '../../test/support/volume.ts';
import { poll } from '../../chaos/kernel/poll.ts';
import { openStore } from '../../test/support/open-store.ts';
import type { StoreBatch } from '../ports.ts';
import { useDirectory } from '../../test/support/directory.ts';
import { encodeMark, Journal } from './journal.ts';
import { JournaledWriter } from './journaled-writer.ts';
import { JOURNAL_KEY, openDatabase, statsOf } from './lmdb-environment.ts';
import { LmdbStorage } from './lmdb-storage.ts';
import { LmdbWriter } from './lmdb-writer.ts';
import { encodeBatch } from './batch-codec.ts';

const WRITER = fileURLToPath(new URL('../../test/support/storage-writer.ts', import.meta.url));

describe('a store with a journal', () => {
  let parent: string;
  let dir: string;
  useDirectory((directory) => {
    parent = directory;
    dir = join(parent, 'state');
  });

  const batch = (n: number, bytes = 200): StoreBatch => ({
    put: [{ serial: n, bytes: Buffer.alloc(bytes, n) }],
    remove: n > 100 ? [n - 100] : [],
    meta: { sequence: n, wallMs: n, counter: 0, metadata: null },
  });
  const found = async (salvage = false) => {
    const storage = await LmdbStorage.open(dir, { salvage });
    const faults: string[] = [];
    const { meta, records } = storage.load(({ detail }) => faults.push(detail));
    const serials = Array.from(records, ({ serial }) => serial);
    await storage.close();
    return { serials, sequence: meta?.sequence ?? 0, faults };
  };
  /** As a process leaves a store that is killed before LMDB has these. */
  const left = async (...batches: readonly StoreBatch[]): Promise<void> => {
    await (await LmdbStorage.open(dir)).close();
    const journal = new Journal(dir);
    const db = openDatabase(dir);
    await db.put(JOURNAL_KEY, encodeMark(journal.mark));
    await db.close();
    for (const one of batches) await journal.append(encodeBatch(one));
    journal.close();
  };
  /** A process that dies right after its first promises. */
  const killed = (): number => {
    const args = ['-c', `"$0" --no-warnings "$@" | head -4`, process.execPath, WRITER, dir, 'the journal'];
    const { stdout } = spawnSync('sh', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
    return Math.max(...stdout.trim().split('\n').map(Number));
  };

  it('has everything in LMDB once it is closed, and nothing in the journal', async () => {
    const storage = await openStore(dir, 'the journal');
    for (let n = 1; n <= 300; n += 1) await storage.write(batch(n));
    await storage.close();
    await rm(join(dir, 'journal'));
    expect(await found()).toEqual({
      serials: Array.from({ length: 100 }, (_, i) => 201 + i),
      sequence: 300,
      faults: [],
    });
  });

  it('writes to LMDB what is left in the journal, once', async () => {
    await left(batch(1), batch(2), batch(103));
    expect(await found()).toEqual({ serials: [1, 2, 103], sequence: 103, faults: [] });
    await rm(join(dir, 'journal'));
    expect((await found()).serials).toEqual([1, 2, 103]);
  });

  it('has everything that a killed process was promised, however often that happens', async () => {
    let promised = 0;
    for (let round = 0; round < 3; round += 1) {
      promised = Math.max(promised, killed());
      const { sequence, faults } = await found();
      expect(sequence).toBeGreaterThanOrEqual(promised);
      expect(faults).toEqual([]);
    }
    expect(promised).toBeGreaterThan(3);
  });

  it('refuses to open a damaged journal, or reports the loss when it may be salvaged', async () => {
    await left(batch(1), batch(2), batch(3));
    const file = await readFile(join(dir, 'journal'));
    const magic = Buffer.from([0x41, 0x45, 0x4a, 0x31]);
    const at = [0, 1_048_576].find((start) => file.subarray(start, start + 4).equals(magic)) ?? -1;
    file[at + 100] = (file[at + 100] ?? 0) ^ 1;
    await writeFile(join(dir, 'journal'), file);
    await expect(LmdbStorage.open(dir)).rejects.toMatchObject({ code: 'CORRUPT' });
    const { faults } = await found(true);
    expect(faults).toEqual([expect.stringMatching(/expected.*the journal is not whole/)]);
    // The loss is known until it is mended.
    expect((await found(true)).faults).toHaveLength(1);
  });

  it('reports damage when the journal is missing or truncated although LMDB expects one', async () => {
    await left(batch(1));
    await writeFile(join(dir, 'journal'), (await readFile(join(dir, 'journal'))).subarray(0, 1_000_000));
    await expect(LmdbStorage.open(dir)).rejects.toMatchObject({ code: 'CORRUPT' });
    await rm(join(dir, 'journal'));
    await expect(LmdbStorage.open(dir)).rejects.toMatchObject({ code: 'CORRUPT' });
    expect((await found(true)).faults).toHaveLength(1);
  });

  it('writes batches that are too large for the journal directly, in order', async () => {
    const storage = await openStore(dir, 'the journal');
    await Promise.all([1, 2, 3].map((n) => storage.write(batch(n, n === 2 ? 900_000 : 200))));
    await storage.close();
    expect(await found()).toEqual({ serials: [1, 2, 3], sequence: 3, faults: [] });
  });

  itInFull(
    'brings a batch to LMDB within seconds, while it gets a trickle of small ones',
    async () => {
      const storage = await openStore(dir, 'the journal');
      for (const n of [1, 2]) await storage.write(batch(n));
      // At this pace the journal is neither quiet nor full before the wait ends.
      const isStored = () => storage.write(batch(3)).then(() => storage.read(2) !== null || null);
      await poll(isStored, { everyMs: 50, budgetMs: 15_000 }).catch(() => undefined);
      const stored = storage.read(2)?.length;
      await storage.close();
      expect(stored).toBe(200);
    },
    40_000,
  );

  it.each([
    ['new keys', false],
    ['overwrites', true],
  ])('takes %s while a transaction of LMDB hangs, and has reserved room for them', async (_, isOverwrite) => {
    const db = openDatabase(dir);
    const lmdb = new LmdbWriter(db, dir);
    const writer = new JournaledWriter(lmdb, dir, (error) => {
      throw error;
    });
    const transact = db.batch.bind(db);
    let serial = 0;
    const write = (): Promise<void> => {
      const put = Array.from({ length: 50 }, () => ({ serial: ++serial, bytes: Buffer.alloc(400) }));
      const remove = isOverwrite && serial > 1_000 ? put.map((one) => one.serial - 1_000) : [];
      return writer.write({ ...batch(serial), put, remove });
    };
    for (let round = 0; round < 12; round += 1) {
      while (!writer.isDue) await write();
      const [reached, freed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      db.batch = async (action) => {
        reached.resolve();
        await freed.promise;
        return transact(action);
      };
      const drained = writer.drain();
      await reached.promise;
      const { size } = await stat(join(dir, 'data.mdb'));
      // A write that waits for the transaction never ends.
      await write();
      freed.resolve();
      await drained;
      await writer.drain();
      expect((statsOf(db).lastPageNumber + 1) * statsOf(db).pageSize).toBeLessThanOrEqual(size);
    }
    await writer.close();
    await lmdb.close();
    await db.close();
  });

  it('works without a journal where there can be none, and says why', async () => {
    await (await LmdbStorage.open(dir)).close();
    await mkdir(join(dir, 'journal'));
    const storage = await openStore(dir, 'the journal');
    for (let n = 1; n <= 5; n += 1) await storage.write(batch(n));
    await storage.close();
    expect(storage.journalFailure).toContain('EISDIR');
    await rm(join(dir, 'journal'), { recursive: true });
    expect((await found()).serials).toEqual([1, 2, 3, 4, 5]);
  }, 60_000);

  it('creates the journal for the owner alone, at its full size', async () => {
    const storage = await openStore(dir, 'the journal');
    // In full, they are more than the journal holds.
    const writes = volume(300, 2_000);
    for (let n = 1; n <= writes; n += 1) await storage.write(batch(n, 1_500));
    await storage.close();
    const { size, mode } = await stat(join(dir, 'journal'));
    expect(size).toBe(2 * 1_048_576);
    expect(mode & 0o777).toBe(0o600);
    expect((await found()).sequence).toBe(writes);
  }, 60_000);
});
