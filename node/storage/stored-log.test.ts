import { join } from 'node:path';
import { logOf, testEntries } from '../../test/support/commit-log.ts';
import { damageLogPage } from '../test/support/damage-log.ts';
import { damageValue } from '../test/support/damage-value.ts';
import { useDirectory } from '../../chaos/test/support/directory.ts';
import { itInFull } from '../../chaos/test/support/volume.ts';
import type { LogFields, StoreBatch } from '../ports.ts';
import type { CommitLog } from '../protocol/state/log/commit-log.ts';
import type { LogEntry } from '../protocol/state/log/log-page.ts';
import { toBase64 } from '../protocol/state/proof/strict-json.ts';
import { NEWEST_LOG_PAGE_KEY, openDatabase } from './lmdb-environment.ts';
import { LmdbStorage } from './lmdb-storage.ts';

const PAGE = 4_096;
const DAMAGED = 'a page of the log of commits is damaged';
const ENDED = 'the log of commits ends here; the next commit begins one with a new name';
const meta = { sequence: 1, wallMs: 1, counter: 0, metadata: null };
const batch = (commits: readonly LogEntry[]): StoreBatch => ({ put: [], remove: [], meta, commits });
const proofIn = (log: CommitLog | null, from: number) => [
  log?.size,
  log?.createConsistencyProof(from, log.size)?.map(toBase64),
];

describe('the stored log of commits', () => {
  let dir: string;
  useDirectory((directory) => {
    dir = join(directory, 'state');
  });

  it('has each durable commit once', async () => {
    const storage = await LmdbStorage.open(dir);
    expect(storage.readCommitLog()).toBeNull();
    for (let size = 50; size <= 600; size += 50) {
      await storage.write(batch(testEntries(50, size - 50)));
      if (size === 200) await storage.write(batch(testEntries(50, size - 50)));
      expect(proofIn(storage.readCommitLog(), 3)).toEqual(proofIn(logOf(testEntries(size)), 3));
    }
    await storage.close();
    const again = await LmdbStorage.open(dir);
    expect(proofIn(again.readCommitLog(), 3)).toEqual(proofIn(logOf(testEntries(600)), 3));
    await again.close();
  });

  itInFull(
    'stays below 18 MiB, and proves the newest 262,144 commits',
    async () => {
      const storage = await LmdbStorage.open(dir);
      const entries = testEntries(300_000);
      for (let from = 0; from < entries.length; from += 20_000)
        await storage.write(batch(entries.slice(from, from + 20_000)));
      const from = entries.length - 262_144;
      expect(proofIn(storage.readCommitLog(), from)).toEqual(proofIn(logOf(entries), from));
      expect(storage.readCommitLog()?.createConsistencyProof(from - 64, entries.length)).toBeNull();
      expect(storage.measureSpace()?.liveBytes).toBeLessThan(18 * 2 ** 20);
      await storage.close();
    },
    120_000,
  );

  it('begins a log with another name when its newest page is damaged', async () => {
    const storage = await LmdbStorage.open(dir);
    await storage.write(batch(testEntries(200)));
    await storage.close();
    const db = openDatabase(dir);
    await db.put(NEWEST_LOG_PAGE_KEY, Buffer.alloc(100, 1));
    await db.close();
    const again = await LmdbStorage.open(dir);
    const later = testEntries(100, 200);
    await again.write(batch(later));
    expect(again.readCommitLog()?.name).toBe(later[0]?.firstSequence);
    expect(proofIn(again.readCommitLog(), 3)).toEqual(proofIn(logOf(later), 3));
    await again.close();
  });

  it('ends with a file that is set aside, so that a crash during the start cannot keep its name', async () => {
    const storage = await withRecords();
    damageValue(storage.file, 'record 50 ', (bytes, at) => {
      bytes.fill(0, at - (at % PAGE), at);
    });
    await (await LmdbStorage.open(dir, { maySetAside: true })).close();
    const again = await LmdbStorage.open(dir);
    expect(again.readCommitLog()).toBeNull();
    await again.close();
  });

  it('ends when records are missing from a file whose pages are whole', async () => {
    await withRecords();
    const db = openDatabase(dir);
    await db.remove(50);
    await db.close();
    const again = await LmdbStorage.open(dir);
    expect([...again.load(() => undefined).records]).toHaveLength(99);
    await again.dropDamaged(batch([]).meta);
    expect(again.readCommitLog()).toBeNull();
    const later = testEntries(100, 250);
    await again.write(batch(later));
    expect(proofIn(again.readCommitLog(), 3)).toEqual(proofIn(logOf(later), 3));
    await again.close();
  });

  it('reports an older page with a wrong checksum once', async () => {
    damageLogPage((await withRecords()).file, { name: 10, number: 1 });
    const { storage, lines } = await watched();
    for (const size of [70, 71, 3]) storage.readCommitLog()?.computeRoot(size);
    expect(lines).toEqual([{ message: DAMAGED, log: 10, page: 1 }]);
    await storage.close();
  });

  it('reports a newest page with a wrong checksum at the start, before a commit replaces it', async () => {
    damageLogPage((await withRecords()).file, { name: 10, number: 3 });
    const { storage, lines } = await watched();
    expect(lines).toMatchObject([{ message: ENDED }]);
    expect(storage.readCommitLog()).toBeNull();
    await storage.write(batch(testEntries(300, 250)));
    expect([storage.readCommitLog()?.size, lines.length]).toEqual([300, 1]);
    await storage.close();
  });

  it('reports a newest page that was damaged and replaced while the store was open', async () => {
    await withRecords();
    const { storage, lines } = await watched();
    const db = openDatabase(dir);
    await db.put(NEWEST_LOG_PAGE_KEY, Buffer.alloc(100, 1));
    await db.close();
    await storage.write(batch(testEntries(1, 250)));
    expect([storage.readCommitLog()?.size, storage.readCommitLog()?.size]).toEqual([1, 1]);
    expect(lines).toMatchObject([{ message: ENDED }]);
    await storage.close();
  });

  /** A closed store with 100 records, and a log named 10 whose page 3 is nearly full. */
  async function withRecords(): Promise<LmdbStorage> {
    const storage = await LmdbStorage.open(dir);
    const put = Array.from({ length: 100 }, (_, serial) => ({
      serial,
      bytes: Buffer.from(`record ${serial} `.padEnd(400)),
    }));
    await storage.write({ ...batch(testEntries(250)), put });
    await storage.close();
    return storage;
  }

  /** Opens the store as a lone node does, and collects its warnings and errors. */
  async function watched() {
    const lines: LogFields[] = [];
    const note = (message: string, fields?: LogFields): void => {
      lines.push({ message, ...fields });
    };
    const logger = { error: note, warn: note, info() {}, debug() {} };
    const storage = await LmdbStorage.open(dir, { logger });
    return { storage, lines };
  }
});
