import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { logOf, testEntries } from '../../test/support/commit-log.ts';
import { damageLogPage } from '../../test/support/damage-log.ts';
import { damageValue } from '../../test/support/damage-value.ts';
import { useDirectory } from '../../test/support/directory.ts';
import { openStore, WRITERS } from '../../test/support/open-store.ts';
import { poll } from '../../chaos/kernel/poll.ts';
import { itInFull } from '../../test/support/volume.ts';
import type { LogFields, StoreBatch } from '../ports.ts';
import type { CommitLog } from '../protocol/state/log/commit-log.ts';
import type { LogEntry } from '../protocol/state/log/log-page.ts';
import { base64 } from '../protocol/state/proof/strict-json.ts';
import { encodeMark, Journal } from './journal.ts';
import { JOURNAL_KEY, LOG_KEY, openDatabase } from './lmdb-environment.ts';
import { LmdbStorage } from './lmdb-storage.ts';
import { encodeBatch } from './batch-codec.ts';

const PAGE = 4_096;
const DAMAGED = 'a page of the log of commits is damaged';
const ENDED = 'the log of commits ends here; the next commit begins one with a new name';
const DROPPED = 'the last frame of the journal is torn or damaged, and is dropped';
const meta = { sequence: 1, wallMs: 1, counter: 0, metadata: null };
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

  it.each(WRITERS)('has each commit once that %s has made durable', async (writer) => {
    const storage = await openStore(dir, writer);
    expect(storage.commitLog()).toBeNull();
    for (let size = 50; size <= 600; size += 50) {
      await storage.write(batch(testEntries(50, size - 50)));
      if (size === 200) await storage.write(batch(testEntries(50, size - 50)));
      await storage.awaitLog();
      expect(proofIn(storage.commitLog(), 3)).toEqual(proofIn(logOf(testEntries(size)), 3));
    }
    await storage.close();
    const again = await LmdbStorage.open(dir);
    expect(proofIn(again.commitLog(), 3)).toEqual(proofIn(logOf(testEntries(600)), 3));
    await again.close();
  });

  it.each(WRITERS)('shows only what survives a lost journal, while %s goes on writing', async (writer) => {
    const storage = await openStore(dir, writer);
    let size = 0;
    const write = async (): Promise<void> => {
      await storage.write(batch(testEntries(1, size)));
      size += 1;
    };
    for (let n = 0; n < 3; n += 1) await write();
    let isSettled: true | null = null;
    void storage.awaitLog().then(() => (isSettled = true));
    // At this pace the journal is neither quiet nor due before the wait ends.
    await poll(() => write().then(() => isSettled), { everyMs: 10, budgetMs: 10_000 });
    const shown = storage.commitLog()?.size ?? 0;
    const copy = `${dir}-copy`;
    mkdirSync(copy);
    copyFileSync(storage.file, join(copy, 'data.mdb'));
    await storage.close();
    const survivor = await LmdbStorage.open(copy, { salvage: true });
    expect(shown).toBeGreaterThanOrEqual(3);
    expect(survivor.commitLog()?.size).toBeGreaterThanOrEqual(shown);
    await survivor.close();
  });

  itInFull(
    'stays below 18 MiB, and proves the newest 262,144 commits',
    async () => {
      const storage = await LmdbStorage.open(dir);
      const entries = testEntries(300_000);
      for (let from = 0; from < entries.length; from += 20_000)
        await storage.write(batch(entries.slice(from, from + 20_000)));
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
    await storage.write(batch(testEntries(200)));
    await storage.close();
    const db = openDatabase(dir);
    await db.put(LOG_KEY, Buffer.alloc(100, 1));
    await db.close();
    const again = await LmdbStorage.open(dir);
    const later = testEntries(100, 200);
    await again.write(batch(later));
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
    const later = testEntries(100, 250);
    await again.write(batch(later));
    expect(proofIn(again.commitLog(), 3)).toEqual(proofIn(logOf(later), 3));
    await again.close();
  });

  it('reports an older page with a wrong checksum once', async () => {
    damageLogPage((await withRecords()).file, { name: 10, number: 1 }, 'content');
    const { storage, lines } = await watched();
    for (const size of [70, 71, 3]) storage.commitLog()?.root(size);
    expect(lines).toEqual([{ message: DAMAGED, log: 10, page: 1 }]);
    await storage.close();
  });

  it('reports a newest page with a wrong checksum at the start, before a commit replaces it', async () => {
    damageLogPage((await withRecords()).file, { name: 10, number: 3 }, 'content');
    const { storage, lines } = await watched();
    expect(lines).toMatchObject([{ message: ENDED }]);
    expect(storage.commitLog()).toBeNull();
    await storage.write(batch(testEntries(300, 250)));
    await storage.awaitLog();
    expect([storage.commitLog()?.size, lines.length]).toEqual([300, 1]);
    await storage.close();
  });

  it('reports a newest page that was damaged and replaced while the store was open', async () => {
    await withRecords();
    const { storage, lines } = await watched();
    const db = openDatabase(dir);
    await db.put(LOG_KEY, Buffer.alloc(100, 1));
    await db.close();
    await storage.write(batch(testEntries(1, 250)));
    expect([storage.commitLog()?.size, storage.commitLog()?.size]).toEqual([1, 1]);
    expect(lines).toMatchObject([{ message: ENDED }]);
    await storage.close();
  });

  it.each([
    ['an older page', 1, 250, []],
    ['the newest page', 3, undefined, [{ message: ENDED }]],
  ])('opens with all records when LMDB’s header of %s is damaged', async (_page, number, size, said) => {
    damageLogPage((await withRecords()).file, { name: 10, number }, 'header');
    const { storage, lines } = await watched();
    expect([...storage.load().records]).toHaveLength(100);
    storage.endLogAfterLoss();
    expect([storage.commitLog()?.size, lines]).toMatchObject([size, said]);
    await storage.close();
    const again = await LmdbStorage.open(dir);
    expect(again.repairs).toEqual([]);
    await again.close();
  });

  it('does not excuse other damage beside a damaged header', async () => {
    const { file } = await withRecords();
    damageLogPage(file, { name: 10, number: 1 }, 'header');
    damageValue(file, 'record 50 ', (bytes, at) => void bytes.fill(0, at - (at % PAGE), at));
    await expect(LmdbStorage.open(dir)).rejects.toMatchObject({ code: 'CORRUPT' });
  });

  it('does not excuse a key that refers to a page of something else, as a stale leaf does', async () => {
    const { file } = await withRecords();
    const bytes = readFileSync(file);
    const leaf = Math.floor(bytes.indexOf('record 50 ') / PAGE);
    const [reference = -1] = referencesToLogPages(bytes);
    bytes.writeBigUInt64LE(BigInt(leaf), reference);
    writeFileSync(file, bytes);
    await expect(LmdbStorage.open(dir)).rejects.toThrow('is in use twice');
  });

  it.each([
    ['without a warning when the last frame of the journal is intact', 0, []],
    ['with a warning when it is broken', 1, [{ message: DROPPED, frames_kept: 0 }]],
  ])('goes on %s', async (_how, zeroed, said) => {
    await withRecords();
    const journal = new Journal(dir);
    await journal.append(
      encodeBatch({ ...batch([]), put: [{ serial: 100, bytes: Buffer.from('the last') }] }),
    );
    journal.close();
    const db = openDatabase(dir);
    await db.put(JOURNAL_KEY, encodeMark(journal.mark));
    await db.close();
    damageValue(join(dir, 'journal'), 'the last', (bytes, at) => void bytes.fill(0, at, at + zeroed));
    const { storage, lines } = await watched();
    storage.endLogAfterLoss();
    expect([storage.commitLog()?.size, lines]).toMatchObject([250, said]);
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
    const note = (message: string, fields?: LogFields): void => void lines.push({ message, ...fields });
    const logger = { error: note, warn: note, info() {}, debug() {} };
    const storage = await LmdbStorage.open(dir, { salvage: false, hasJournal: true, logger });
    return { storage, lines };
  }
});

/** Where leaves hold the numbers of overflow pages, which only the log has here. See lmdb-file.ts for the layout. */
function referencesToLogPages(bytes: Buffer): readonly number[] {
  const references: number[] = [];
  for (let page = 0; page < bytes.length; page += PAGE) {
    if (bytes.readUInt16LE(page + 18) !== 2) continue;
    for (let i = 0; i < bytes.readUInt16LE(page + 20); i += 2) {
      const node = page + 24 + bytes.readUInt16LE(page + 24 + i);
      if (bytes.readUInt16LE(node + 4) === 1) references.push(node + 8 + bytes.readUInt16LE(node + 6));
    }
  }
  return references;
}
