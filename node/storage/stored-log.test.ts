import { join } from 'node:path';
import { logOf, testEntries } from '../../test/support/commit-log.ts';
import { damageValue } from '../../test/support/damage-value.ts';
import { useDirectory } from '../../test/support/directory.ts';
import { openStore, WRITERS } from '../../test/support/open-store.ts';
import { itInFull } from '../../test/support/volume.ts';
import type { StoreBatch } from '../ports.ts';
import type { CommitLog } from '../protocol/state/commit-log.ts';
import type { LogEntry } from '../protocol/state/log-page.ts';
import { base64 } from '../protocol/state/strict-json.ts';
import { LOG_KEY, openDatabase } from './lmdb-environment.ts';
import { LmdbStorage } from './lmdb-storage.ts';
import { decodeBatch, encodeBatch } from './writing-message.ts';

const PAGE = 4_096;
const meta = { sequence: 1, wallMs: 1, counter: 0, knowledge: null };
const batch = (commits: readonly LogEntry[]): StoreBatch => ({ put: [], remove: [], meta, commits });
const proofIn = (log: CommitLog | null, from: number) => [
  log?.size,
  log?.consistency(from, log.size)?.map(base64),
];

describe('the stored log of commits', () => {
  let dir: string;
  useDirectory((directory) => {
    dir = join(directory, 'state');
  });

  it.each(WRITERS)('has each commit once, as soon as the %s has made it durable', async (writer) => {
    const storage = await openStore(dir, writer);
    expect(storage.commitLog()).toBeNull();
    for (let size = 50; size <= 600; size += 50) {
      await storage.commit(batch(testEntries(50, size - 50)));
      if (size === 200) await storage.commit(batch(testEntries(50, size - 50)));
      expect(proofIn(storage.commitLog(), 3)).toEqual(proofIn(logOf(testEntries(size)), 3));
    }
    await storage.close();
    const again = await LmdbStorage.open(dir);
    expect(proofIn(again.commitLog(), 3)).toEqual(proofIn(logOf(testEntries(600)), 3));
    await again.close();
  });

  itInFull(
    'stays below 18 MiB, and proves the newest 262,144 commits',
    async () => {
      const storage = await LmdbStorage.open(dir);
      const entries = testEntries(300_000);
      for (let from = 0; from < entries.length; from += 20_000)
        await storage.commit(batch(entries.slice(from, from + 20_000)));
      const from = entries.length - 262_144;
      expect(proofIn(storage.commitLog(), from)).toEqual(proofIn(logOf(entries), from));
      expect(storage.commitLog()?.consistency(from - 64, entries.length)).toBeNull();
      expect(storage.space()?.liveBytes).toBeLessThan(18 * 2 ** 20);
      await storage.close();
    },
    120_000,
  );

  it('begins a log with another name when its newest page is damaged', async () => {
    const storage = await LmdbStorage.open(dir);
    await storage.commit(batch(testEntries(200)));
    await storage.close();
    const db = openDatabase(dir);
    await db.put(LOG_KEY, Buffer.alloc(100, 1));
    await db.close();
    const again = await LmdbStorage.open(dir);
    const later = testEntries(100, 200);
    await again.commit(batch(later));
    expect(again.commitLog()?.name).toBe(later[0]?.first);
    expect(proofIn(again.commitLog(), 3)).toEqual(proofIn(logOf(later), 3));
    await again.close();
  });

  it('is left out of a salvaged file, so that a crash during the start cannot keep its name', async () => {
    const storage = await withRecords();
    damageValue(storage.file, 'record 50 ', (bytes, at) => void bytes.fill(0, at - (at % PAGE), at));
    await (await LmdbStorage.open(dir, { salvage: true })).close();
    const again = await LmdbStorage.open(dir);
    expect(again.commitLog()).toBeNull();
    await again.close();
  });

  it('ends when records are missing from a file whose pages are whole', async () => {
    await withRecords();
    const db = openDatabase(dir);
    await db.remove(50);
    await db.close();
    const again = await LmdbStorage.open(dir);
    expect([...again.load(() => undefined).records]).toHaveLength(99);
    again.endLogAfterLoss();
    expect(again.commitLog()).toBeNull();
    const later = testEntries(100, 200);
    await again.commit(batch(later));
    expect(proofIn(again.commitLog(), 3)).toEqual(proofIn(logOf(later), 3));
    await again.close();
  });

  it('reads a frame of the version before, which ends with the knowledge', () => {
    expect(decodeBatch(encodeBatch(batch([])).subarray(0, -4))).toEqual(batch([]));
  });

  /** A closed store with 100 records and 200 commits. */
  async function withRecords(): Promise<LmdbStorage> {
    const storage = await LmdbStorage.open(dir);
    const put = Array.from({ length: 100 }, (_, slot) => ({
      slot,
      bytes: Buffer.from(`record ${slot} `.padEnd(400)),
    }));
    await storage.commit({ ...batch(testEntries(200)), put });
    await storage.close();
    return storage;
  }
});
