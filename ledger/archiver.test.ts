import { readdirSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../chaos/test/support/directory.ts';
import { readArchivedLines, formatEntryLine, writeArchiveFile, type ArchiveFile } from './archive.ts';
import { Archiver } from './archiver.ts';
import type { RetainedEntry } from './core/book.ts';

const [FIRST, SECOND, THIRD] = [1, 2, 3].map((sequence) => createSegment(sequence, 'a')) as [
  RetainedEntry[],
  RetainedEntry[],
  RetainedEntry[],
];

it('keeps the segments of two branches that begin with the same sequence', async () => {
  const { archiver, readLines } = createArchiver();
  const recovered = createSegment(1, 'b');
  await archiver.store([FIRST], 2);
  await archiver.store([recovered], 2);
  expect(readLines()).toEqual(toLines(FIRST, recovered));
});

it('replaces a torn file before its entries leave the lattice', async () => {
  const { archiver, directory, readLines } = createArchiver();
  await archiver.store([FIRST], 2);
  truncateSync(join(directory, readdirSync(directory)[0] ?? ''), 30);
  await archiver.store([SECOND], 2);
  expect(readLines()).toEqual(toLines(FIRST, SECOND));
});

it.each(['ENOSPC', 'EROFS', 'EIO'])('raises an alarm on %s, and catches up afterwards', async (code) => {
  const { archiver, disk, backlog, errors, readLines } = createArchiver();
  disk.fault = () => Promise.reject(Object.assign(new Error(code), { code }));
  await archiver.store([FIRST, SECOND], 2);
  await archiver.store([THIRD], 2);
  await archiver.catchUp();
  expect([archiver.alarm, backlog.size, errors]).toEqual([
    expect.stringContaining(code),
    3,
    ['the archive cannot be written'],
  ]);

  disk.fault = null;
  await archiver.catchUp();
  expect([archiver.alarm, backlog.size, readLines()]).toEqual([null, 0, toLines(FIRST, SECOND, THIRD)]);
});

it('sends no further writes to a disk that hangs', async () => {
  const { archiver, disk, backlog } = createArchiver(1);
  let writes = 0;
  disk.fault = () =>
    new Promise(() => {
      writes += 1;
    });
  await archiver.store([FIRST, SECOND], 2);
  expect([archiver.alarm, backlog.size, writes]).toEqual([expect.stringContaining('ETIMEDOUT'), 2, 1]);
});

it('does not count a segment as stored while both the disk and the lattice fail', async () => {
  const { archiver, disk, backlog, directory } = createArchiver();
  disk.fault = () => writeArchiveFile(join(directory, 'file'), { name: 'a', content: Buffer.alloc(0) });
  writeFileSync(join(directory, 'file'), '');
  disk.isLatticeDown = true;
  await expect(archiver.store([FIRST], 2)).rejects.toThrow('no node');

  disk.isLatticeDown = false;
  await archiver.store([FIRST], 2);
  expect(backlog.size).toBe(1);
});

function createArchiver(writeTimeoutMs = 20_000) {
  const directory = newDirectory();
  const disk = { fault: null as (() => Promise<void>) | null, isLatticeDown: false };
  const backlog = new Map<string, ArchiveFile>();
  const errors: unknown[] = [];
  const modules = {
    writeFile: (file: ArchiveFile) => disk.fault?.() ?? writeArchiveFile(directory, file),
    backlog: {
      add: async (file: ArchiveFile) => {
        if (disk.isLatticeDown) throw new Error('no node responds');
        backlog.set(file.name, file);
      },
      readFiles: async function* () {
        yield* backlog.values();
      },
      remove: async (file: ArchiveFile) => {
        backlog.delete(file.name);
      },
    },
    logger: {
      error: (message: string) => {
        errors.push(message);
      },
      info: () => undefined,
    },
  };
  const archiver = new Archiver(modules, { site: 'north', writeTimeoutMs });
  const readLines = () => [...readArchivedLines([directory], 'north')].filter((line) => line !== '');
  return { archiver, directory, disk, backlog, errors, readLines };
}

function createSegment(sequence: number, branch: string): RetainedEntry[] {
  const sealed = { header: `entry ${sequence} of branch ${branch}`, signature: '', operations: [] };
  return [{ sequence, hash: branch.repeat(64), time: 1, sealed }];
}

function toLines(...segments: readonly RetainedEntry[][]): readonly string[] {
  return segments.flat().map((entry) => formatEntryLine(entry).trim());
}
