/**
 * Checks a store before the node opens it. LMDB trusts its file and may crash on a damaged one, so a child process
 * reads it first. A damaged file is set aside under a new name, and never deleted. The node then starts with an empty
 * store that reports its loss, and fetches the records from the members.
 */
import { execFile, type ExecFileException } from 'node:child_process';
import { closeSync, existsSync, openSync, readdirSync, readSync, renameSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { StorageCorruptError, StorageFailedError } from '../errors.ts';
import { flushDirectory } from '../system/files.ts';
import { FILE_NAME, META_KEY } from './lmdb-environment.ts';

const DAMAGED_PREFIX = `${FILE_NAME}.damaged-`;

/** The child's exit code when LMDB reports damage. */
const EXIT_DAMAGED = 65;
/** How LMDB ends on a damaged page. Any other end, such as a kill for lack of memory, says nothing about the file. */
const CRASH_SIGNALS = new Set(['SIGSEGV', 'SIGBUS', 'SIGABRT', 'SIGFPE']);
/** Windows has no signals, and reports the same crashes as exit codes. */
const WINDOWS_CRASH_CODES = new Map<unknown, string>([
  [0xc000_0005, 'access violation'],
  [0xc000_0006, 'in-page error'],
  [0xc000_0094, 'division by zero'],
  [0xc000_00fd, 'stack overflow'],
  [0xc000_0374, 'heap corruption'],
  // The C runtime aborts with either of the first two codes, and Node with the third.
  [0xc000_0409, 'abort'],
  [3, 'abort'],
  [134, 'abort'],
]);
const OUT_OF_MEMORY = /out of memory|bad_alloc|allocation failed/i;
/** The child prints `opened` first, because LMDB can also crash when it lacks a permission or disk space. */
const READ_ALL = `
  const [, lmdb, path] = process.argv;
  const db = require(lmdb).open({ path, noSubdir: false, readOnly: true, encoding: 'binary' });
  require('node:fs').writeSync(1, 'opened');
  try {
    let entries = 0;
    for (const key of db.getKeys()) if (Number.isSafeInteger(key) && db.getBinary(key) !== undefined) entries += 1;
    if (entries !== db.getStats().entryCount) process.exit(${EXIT_DAMAGED});
    // Without the header, nobody can tell which records are missing. See checksum.ts.
    const { crc32 } = require('node:zlib');
    const [header, key] = [db.getBinary(${META_KEY}), Buffer.alloc(8)];
    key.writeDoubleBE(${META_KEY});
    if (header && header.readUInt32BE(0) !== crc32(header.subarray(4), crc32(key))) throw new Error('bad header');
    require('node:fs').writeSync(1, ' whole');
    process.exit(0);
  } catch (error) {
    console.error(error.message);
    process.exit(error.code > 0 ? 1 : ${EXIT_DAMAGED});
  }`;

/** Where the fields of a meta page are, little-endian. @see mdb.c, MDB_meta */
export const META = {
  magicAt: 24,
  pageBytesAt: 48,
  entriesAt: 128,
  rootAt: 136,
  transactionAt: 152,
  bytes: 160,
  magic: 0xbeef_c0de,
} as const;

/** What may be done about a store. */
export interface CheckOptions {
  /** Whether a damaged file may be set aside. */
  readonly maySetAside: boolean;
  /** Whether a store was created here once: then a missing or empty file is damage. */
  readonly isExpected: boolean;
}

/**
 * The caller must hold the directory's lock, unless the directory is missing and nothing may be set aside.
 *
 * @returns what was wrong and what was done, as sentences; none when the store is whole or new
 * @throws StorageCorruptError when it is damaged and may not be set aside; StorageFailedError when the check fails
 */
export async function checkStore(dir: string, options: CheckOptions): Promise<readonly string[]> {
  const file = join(dir, FILE_NAME);
  const hasContent = existsSync(file) && statSync(file).size > 0;
  const absence = `the file is ${existsSync(file) ? 'empty' : 'missing'}: this directory had a store`;
  const isLost = options.isExpected || setAsideIn(dir).length > 0;
  const fault = hasContent ? (faultOfMetaPages(file) ?? (await faultOfPages(dir))) : isLost ? absence : null;
  if (fault === null) return [];
  if (!options.maySetAside) throw new StorageCorruptError({ serial: null, detail: `${file}: ${fault}` });
  if (!hasContent) return [fault];
  const aside = join(dir, DAMAGED_PREFIX + new Date().toISOString().replaceAll(':', '-'));
  renameSync(file, aside);
  flushDirectory(dir);
  return [fault, `the damaged file is now ${aside}`];
}

/** The paths of the files that were set aside here. With one, a new store is a loss, also after a crash in between. */
export function setAsideIn(dir: string): readonly string[] {
  const names = existsSync(dir) ? readdirSync(dir) : [];
  return names.filter((name) => name.startsWith(DAMAGED_PREFIX)).map((name) => join(dir, name));
}

/**
 * LMDB uses the meta page with the greater transaction number. After a flipped bit in that number, it would silently go
 * back by one acknowledged write. Even transactions write the first page, and odd ones the second. Only a flip that
 * lowers the newer number by exactly two goes unnoticed.
 */
function faultOfMetaPages(file: string): string | null {
  const first = readMetaPage(file, 0);
  const second = first === null ? null : readMetaPage(file, first.pageBytes);
  if (first === null || second?.pageBytes !== first.pageBytes) return 'it does not begin with two meta pages';
  const [even, odd] = [first.transaction, second.transaction];
  const isConsecutive = even % 2 === 0 && (Math.abs(even - odd) === 1 || even + odd === 0);
  return isConsecutive ? null : `its two meta pages (transactions ${even} and ${odd}) are not consecutive`;
}

function readMetaPage(file: string, at: number): { pageBytes: number; transaction: number } | null {
  const page = Buffer.alloc(META.bytes);
  const descriptor = openSync(file, 'r');
  try {
    if (readSync(descriptor, page, 0, META.bytes, at) < META.bytes) return null;
  } finally {
    closeSync(descriptor);
  }
  const pageBytes = page.readUInt32LE(META.pageBytesAt);
  if (page.readUInt32LE(META.magicAt) !== META.magic || pageBytes === 0) return null;
  return { pageBytes, transaction: Number(page.readBigUInt64LE(META.transactionAt)) };
}

/** @returns null if the child has read every entry */
function faultOfPages(dir: string): Promise<string | null> {
  const lmdb = createRequire(import.meta.url).resolve('lmdb');
  const options = { env: {}, windowsHide: true };
  return new Promise((resolve, reject) => {
    execFile(process.execPath, ['-e', READ_ALL, lmdb, dir], options, (error, stdout, stderr) => {
      if (error === null || stdout === 'opened whole') return resolve(null);
      const crash = findCrashName(error);
      const ending = crash ?? error.signal ?? 'entries are missing';
      const said = /^\w*Error.*/m.exec(stderr)?.[0] ?? (stderr.trim() || ending);
      const isDamage = error.code === EXIT_DAMAGED || crash !== undefined;
      if (stdout === 'opened' && isDamage && !OUT_OF_MEMORY.test(stderr))
        return resolve(`LMDB cannot read it (${said.slice(0, 200)})`);
      const detail = `${join(dir, FILE_NAME)} cannot be checked: ${said.slice(0, 200)}`;
      reject(new StorageFailedError({ code: 'UNKNOWN', detail }));
    });
  });
}

/** Returns how the child crashed, or undefined if it ended in another way. */
function findCrashName({ code, signal }: ExecFileException): string | undefined {
  if (process.platform === 'win32') return WINDOWS_CRASH_CODES.get(code);
  return CRASH_SIGNALS.has(signal ?? '') ? signal : undefined;
}
