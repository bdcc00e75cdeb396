import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, open as openFile, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { open } from 'lmdb';
import { LmdbStorage } from './lmdb-storage.ts';
import { FULL_VOLUME, volume } from '../../chaos/test/support/volume.ts';
import { useDirectory } from '../../chaos/test/support/directory.ts';
import {
  StorageCorruptError,
  StorageFailedError,
  StorageFormatError,
  StorageLockedError,
} from '../errors.ts';
import { needs, POSIX_SHELL } from '../../chaos/test/support/requirements.ts';
import { expectFileMode } from '../../chaos/test/support/file-mode.ts';

const WITHOUT_ROOM = fileURLToPath(new URL('../test/support/storage-full.ts', import.meta.url));
const WRITER = fileURLToPath(new URL('../test/support/storage-writer.ts', import.meta.url));
const KILLS = volume(2, 20);
/** Flipped bits, each in a file of its own. */
const FLIPS = volume(10, 120);
/** Below some 1,500 writes the file never reaches its limit, so there is no quick version. */
const COMMITS_WITHOUT_ROOM = 3_500;
const META = { sequence: 1, wallMs: 1, counter: 0, metadata: null };

describe('LmdbStorage', () => {
  let parent: string;
  let dir: string;
  useDirectory((directory) => {
    parent = directory;
    dir = join(parent, 'state');
  });

  it('loses no promised batch and keeps no half of one when it is killed in the middle of writes', async () => {
    let promised = 0;
    for (let round = 0; round < KILLS; round += 1) {
      const child = spawn(process.execPath, ['--no-warnings', WRITER, dir], {
        stdio: ['ignore', 'pipe', 'inherit'],
      });
      // another instant of the write cycle each round
      promised = Math.max(promised, await killAfterLines(child, 1 + round * 7));
      const storage = await LmdbStorage.open(dir);
      const { meta, records } = storage.load();
      const texts = new Map(
        Array.from(records, ({ serial, bytes }) => [serial, Buffer.from(bytes).toString('utf8').trim()]),
      );
      const last = meta?.sequence ?? 0;
      expect(last).toBeGreaterThanOrEqual(promised);
      expect([0, 1, 2].map((serial) => texts.get(serial))).toEqual([last, last, last].map(String));
      expect(texts.size).toBe(last + 3);
      for (let n = 1; n <= last; n += 1) expect(texts.get(n + 10)).toBe(String(n));
      promised = last;
      await storage.close();
    }
  }, 120_000);

  it('refuses a directory that a living process uses, and opens it when that process was killed', async () => {
    const child = spawn(process.execPath, ['--no-warnings', WRITER, dir], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const lines = createInterface({ input: child.stdout });
    await once(lines, 'line');
    const refused = LmdbStorage.open(dir);
    await expect(refused).rejects.toMatchObject({ constructor: StorageLockedError, code: 'LOCKED' });
    child.kill('SIGKILL');
    await once(child, 'exit');
    const storage = await LmdbStorage.open(dir);
    await storage.close();
  });

  it('gives the directory to exactly one of several starters', async () => {
    const opened = await Promise.allSettled([1, 2, 3, 4, 5].map(() => LmdbStorage.open(dir)));
    const winners = opened.filter((result) => result.status === 'fulfilled');
    expect(winners).toHaveLength(1);
    await Promise.all(winners.map(({ value }) => value.close()));
    const again = await LmdbStorage.open(dir);
    await again.close();
  });

  it('leaves no lock of its own behind, and works in a directory with a long path', async () => {
    const deep = join(dir, 'd'.repeat(100), 'e'.repeat(100));
    const storage = await LmdbStorage.open(deep);
    await expect(LmdbStorage.open(deep)).rejects.toMatchObject({ code: 'LOCKED' });
    await storage.close();
    expect((await readdir(deep)).toSorted()).toEqual(['data.mdb', 'lock.mdb']);
  });

  it('creates its directory for the owner alone', async () => {
    const storage = await LmdbStorage.open(dir);
    expectFileMode(dir, 0o700);
    await storage.close();
  });

  it('says which format it found when it is not its own', async () => {
    const db = open<Buffer, number>({ path: dir, noSubdir: false, encoding: 'binary' });
    await db.put(-2, Buffer.from('aethel-store/99'));
    await db.close();
    const opened = LmdbStorage.open(dir);
    await expect(opened).rejects.toMatchObject({
      constructor: StorageFormatError,
      message: expect.stringMatching(/aethel-store\/99.*aethel-store\/10/),
    });
  });

  it('reports a loss if it crashed while it created the replacement of a lost file', async () => {
    await open({ path: dir, noSubdir: false }).close();
    const storage = await LmdbStorage.open(dir, { isStoreExpected: true });
    expect(() => [...storage.load().records]).toThrow('the expected number of records is lost');
    await storage.close();
  });

  it('sets nothing aside when LMDB fails for another reason than damage', async () => {
    await (await LmdbStorage.open(dir)).close();
    await rm(join(dir, 'lock.mdb'));
    await mkdir(join(dir, 'lock.mdb'));
    await expect(LmdbStorage.open(dir, { maySetAside: true })).rejects.toThrow('cannot be checked');
    expect((await readdir(dir)).toSorted()).toEqual(['data.mdb', 'lock.mdb']);
  });

  it.each([
    ['other bytes', (): Buffer => Buffer.alloc(100_000, 'x')],
    ['a few bytes', (): Buffer => Buffer.from('abc')],
    ['its first page only', (whole: Buffer): Buffer => whole.subarray(0, 4096)],
    ['a broken second page', (whole: Buffer): Buffer => Buffer.from(whole).fill(0, 4096, 8192)],
  ])('says so when the file holds %s', async (_what, change) => {
    const storage = await LmdbStorage.open(dir);
    await storage.close();
    const file = join(dir, 'data.mdb');
    await writeFile(file, change(await readFile(file)));
    await expect(LmdbStorage.open(dir)).rejects.toMatchObject({
      constructor: StorageCorruptError,
      serial: null,
    });
  });

  it.each([
    ['checksum', -1],
    ['content', 1],
  ])('reports no loss after it removed a value whose %s was damaged while it ran', async (_, offset) => {
    const bytes = Buffer.from(valueOf(1));
    const storage = await LmdbStorage.open(dir);
    await storage.write({ put: [{ serial: 1, bytes }], remove: [], meta: META });
    const content = await readFile(storage.file);
    const at = content.indexOf(bytes) + offset;
    const file = await openFile(storage.file, 'r+');
    await file.write(Buffer.of(content.readUInt8(at) ^ 1), 0, 1, at);
    await file.close();
    expect(storage.read(1)).toBeNull();
    await storage.write({ put: [{ serial: 2, bytes }], remove: [1], meta: META });
    await storage.close();

    const again = await LmdbStorage.open(dir);
    try {
      expect(copied(again.load().records)).toEqual([{ serial: 2, bytes }]);
    } finally {
      await again.close();
    }
  });

  describe('whose file is damaged', () => {
    const SERIALS = 2_000;
    let file: string;
    let whole: Buffer;
    beforeEach(async () => {
      const storage = await LmdbStorage.open(dir);
      for (let from = 1; from <= SERIALS; from += 100) {
        const serials = Array.from({ length: 100 }, (_, i) => from + i);
        await storage.write({
          put: serials.map((serial) => ({ serial, bytes: Buffer.from(valueOf(serial)) })),
          remove: [],
          meta: META,
        });
      }
      await storage.close();
      file = join(dir, 'data.mdb');
      whole = withoutPreallocation(await readFile(file));
    });

    it('loses nothing when only the reserved space at the end is cut off', async () => {
      expect((await readFile(file)).length - whole.length).toBeGreaterThan(0);
      await writeFile(file, whole);
      const storage = await LmdbStorage.open(dir);
      expect(storage.repairs).toEqual([]);
      expect([...storage.load().records]).toHaveLength(SERIALS);
      await storage.write({
        put: [{ serial: SERIALS + 1, bytes: Buffer.from('new') }],
        remove: [],
        meta: META,
      });
      expect([...storage.load().records]).toHaveLength(SERIALS + 1);
      await storage.close();
    });

    /** The page that the newest copy of a value stands on, filled with a byte from an offset on. */
    const spoil = (serial: number, from: number, byte: number): Buffer => {
      const spoiled = Buffer.from(whole);
      const at = spoiled.lastIndexOf(valueOf(serial));
      const page = at - (at % 4096);
      return spoiled.fill(byte, page + from, page + 4096);
    };

    it.each([
      ['a page of zeros', () => spoil(1000, 0, 0)],
      [
        'a header with a wrong checksum',
        () => Buffer.from(whole.toString('latin1').replaceAll('"wallMs":1', '"wallMs":3'), 'latin1'),
      ],
      ['a page of ones behind its head', () => spoil(1000, 24, 0xff)],
    ])('stays closed, or is set aside whole when it may: %s', async (_what, change) => {
      const damaged = change();
      await writeFile(file, damaged);
      await expect(LmdbStorage.open(dir)).rejects.toMatchObject({ constructor: StorageCorruptError });
      expect((await readFile(file)).equals(damaged)).toBe(true);

      const storage = await LmdbStorage.open(dir, { maySetAside: true });
      const details: string[] = [];
      expect([...storage.load(({ detail }) => details.push(detail)).records]).toEqual([]);
      expect(details.join()).toMatch(/the expected number of records is lost/);
      await storage.close();
      const [aside = ''] = (await readdir(dir)).filter((name) => name.startsWith('data.mdb.damaged-'));
      expect((await readFile(join(dir, aside))).equals(damaged)).toBe(true);
    });

    it.each([0.002, 0.3, 0.5, 0.99])(
      'never opens one that is cut short to %f of its length',
      async (share) => {
        const short = whole.subarray(0, Math.floor(whole.length * share));
        await writeFile(file, short);
        await expect(LmdbStorage.open(dir)).rejects.toMatchObject({
          constructor: StorageCorruptError,
          serial: null,
        });

        // where it may, it begins anew, knowing that it lost everything
        const storage = await LmdbStorage.open(dir, { maySetAside: true });
        const faults: number[] = [];
        const records = (): number =>
          [...storage.load(({ serial }) => faults.push(serial ?? -1)).records].length;
        expect(records()).toBeLessThan(SERIALS);
        expect(faults).toEqual([-1]);
        await storage.write({ put: [{ serial: 9_999, bytes: Buffer.from('new') }], remove: [], meta: META });
        records();
        expect(faults).toEqual([-1, -1]);
        await storage.dropDamaged(META);
        expect(records()).toBeGreaterThan(0);
        expect(faults).toHaveLength(2);
        await storage.close();
      },
    );

    it('notices a meta page that is older than the rest', async () => {
      // the transaction number of one of the two heads
      const at = 4096 + 24 + 24 + 96 + 8;
      const spoiled = Buffer.from(whole);
      spoiled[at] = (spoiled[at] ?? 0) ^ 4;
      await writeFile(file, spoiled);
      const opened = LmdbStorage.open(dir);
      await expect(opened).rejects.toMatchObject({
        constructor: StorageCorruptError,
        message: expect.stringContaining('are not consecutive'),
      });
    });

    it('survives any one flipped bit: it is refused, reported, or changes nothing', async () => {
      let harmless = 0;
      for (let round = 0; round < FLIPS; round += 1) {
        const spoiled = Buffer.from(whole);
        // spread over the file by a step that shares no factor with its length
        const bit = (round * 1_000_003) % (spoiled.length * 8);
        spoiled[bit >> 3] = (spoiled[bit >> 3] ?? 0) ^ (1 << (bit & 7));
        await rm(dir, { recursive: true });
        await mkdir(dir);
        await writeFile(file, spoiled);
        try {
          const storage = await LmdbStorage.open(dir);
          try {
            const kept = copied(storage.load().records);
            expect(kept).toHaveLength(SERIALS);
            for (const { serial, bytes } of kept) expect(Buffer.from(bytes).toString()).toBe(valueOf(serial));
            harmless += 1;
          } finally {
            await storage.close();
          }
        } catch (error) {
          expect(error).toMatchObject({ constructor: StorageCorruptError });
        }
      }
      // old copies of pages and free space
      expect(harmless).toBeGreaterThan(0);
      expect(harmless).toBeLessThan(FLIPS);
    }, 180_000);

    it('is not set aside while a living process uses it', async () => {
      const storage = await LmdbStorage.open(dir);
      await writeFile(join(parent, 'spoiled'), spoil(1000, 0, 0));
      // the owner keeps its file, under the same directory another one is put in place
      await rename(join(parent, 'spoiled'), file);
      await expect(LmdbStorage.open(dir, { maySetAside: true })).rejects.toMatchObject({
        constructor: StorageLockedError,
      });
      await storage.close();
    });
  });

  it('names the error when the directory cannot be created', async () => {
    await writeFile(join(parent, 'file'), '');
    await expect(LmdbStorage.open(join(parent, 'file', 'state'))).rejects.toMatchObject({
      constructor: StorageFailedError,
      code: 'ENOTDIR',
    });
  });

  needs(POSIX_SHELL).it('fails the batches that found no room, and stays readable', async () => {
    // A limit on the size of files stands in for a full disk.
    const blocks = 1_000;
    const child = spawn(
      'sh',
      ['-c', `ulimit -f ${blocks}; exec "$0" "$@"`, process.execPath, WRITER, dir, '3000'],
      {
        stdio: ['ignore', 'pipe', 'ignore'],
      },
    );
    const lines: string[] = [];
    for await (const line of createInterface({ input: child.stdout })) lines.push(line);
    const promised = lines.filter((line) => !line.startsWith('failed')).length;
    expect(promised).toBeGreaterThan(0);
    const failed = lines.slice(promised);
    expect(failed).toHaveLength(4);
    for (const line of failed) expect(line).toBe(`failed EFBIG ${promised + 3}`);
    const storage = await LmdbStorage.open(dir);
    expect([...storage.load().records]).toHaveLength(promised + 3);
    await storage.write({ put: [{ serial: 5, bytes: Buffer.from('room again') }], remove: [], meta: META });
    await storage.close();
  });

  needs(FULL_VOLUME, POSIX_SHELL).it(
    'lives through thousands of writes that find no room, of which LMDB would die',
    async () => {
      const args = [
        '-c',
        'ulimit -f 16000; exec "$0" "$@"',
        process.execPath,
        WITHOUT_ROOM,
        dir,
        String(COMMITS_WITHOUT_ROOM),
      ];
      const child = spawn('sh', args, { stdio: ['ignore', 'pipe', 'inherit'] });
      const ended = once(child, 'exit');
      const lines: string[] = [];
      for await (const line of createInterface({ input: child.stdout })) lines.push(line);
      expect(await ended).toEqual([0, null]);
      expect(lines).toEqual([expect.stringMatching(/^some refused, (\d+) of \1 records$/)]);
    },
    300_000,
  );
});

/** @returns the greatest number that the child printed */
async function killAfterLines(child: ChildProcess, count: number): Promise<number> {
  if (child.stdout === null) throw new Error('the child has no stdout');
  let lines = 0;
  let greatest = 0;
  for await (const line of createInterface({ input: child.stdout })) {
    lines += 1;
    greatest = Math.max(greatest, Number(line));
    if (lines === count) child.kill('SIGKILL');
  }
  expect(lines).toBeGreaterThanOrEqual(count);
  return greatest;
}

/** A record's bytes are good until the next one is asked for. */
function copied(
  records: ReturnType<LmdbStorage['load']>['records'],
): { serial: number; bytes: Uint8Array }[] {
  return Array.from(records, ({ serial, bytes }) => ({ serial, bytes: Buffer.from(bytes) }));
}

function valueOf(serial: number): string {
  return `value-${serial}-`.padEnd(300, 'x');
}

/** The pages up to the last that LMDB has written. */
function withoutPreallocation(file: Buffer): Buffer {
  let end = file.length;
  while (end > 0 && file[end - 1] === 0) end -= 1;
  return file.subarray(0, Math.ceil(end / 4096) * 4096);
}
