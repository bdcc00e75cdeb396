/**
 * Checks the store's database file before lmdb-storage.ts opens it. LMDB trusts its file and may crash the whole
 * process on a damaged one, so a child process reads the file first.
 *
 * A damaged file is set aside under a new name, and is never deleted. The node then starts with an empty store that
 * reports the loss, and fetches the records from the other cluster members.
 */
import { execFile, type ExecFileException } from 'node:child_process';
import { closeSync, existsSync, openSync, readdirSync, readSync, renameSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { StorageCorruptError, StorageFailedError } from '../errors.ts';
import { flushDirectory } from '../system/files.ts';
import { DATA_FILE_NAME, HEADER_KEY } from './lmdb-environment.ts';

const DAMAGED_FILE_PREFIX = `${DATA_FILE_NAME}.damaged-`;

/** The exit code with which the child process reports damage. */
const DAMAGE_EXIT_CODE = 65;
/**
 * The signals with which LMDB crashes on a damaged page. Any other signal, such as a kill for lack of memory, is no
 * evidence of damage.
 */
const CRASH_SIGNALS = new Set(['SIGSEGV', 'SIGBUS', 'SIGABRT', 'SIGFPE']);
/** Windows has no signals, and reports the same crashes as exit codes. */
const WINDOWS_CRASH_CODES = new Map<unknown, string>([
  [0xc000_0005, 'access violation'],
  [0xc000_0006, 'in-page error'],
  [0xc000_0094, 'division by zero'],
  [0xc000_00fd, 'stack overflow'],
  [0xc000_0374, 'heap corruption'],
  // The C runtime aborts with 0xc000_0409 or 3, and Node.js aborts with 134.
  [0xc000_0409, 'abort'],
  [3, 'abort'],
  [134, 'abort'],
]);
const OUT_OF_MEMORY_PATTERN = /out of memory|bad_alloc|allocation failed/i;
/** Matches the line of the child's stderr that names an uncaught error. */
const ERROR_LINE_PATTERN = /^\w*Error.*/m;
const MAX_CHILD_MESSAGE_CHARS = 200;

/**
 * The script of the child process. It takes these steps:
 *
 * 1. It opens the database, and prints `opened`. A crash before that is no evidence of damage, because LMDB can also
 *    crash when it lacks a permission or disk space.
 *
 * 2. It reads every entry, and compares the number of entries with LMDB's own count. All valid keys are integers.
 *
 * 3. It verifies the store's header, which is the entry at `HEADER_KEY`. The first four bytes of that entry are a
 *    CRC-32 of its key and its remaining bytes.
 *
 * 4. It prints ` whole`, which means that all checks have passed.
 *
 * An error with a positive code comes from the operating system, and makes the script exit with 1. Any other error
 * counts as damage.
 */
const CHECK_SCRIPT = `
  const [, lmdb, path] = process.argv;
  const db = require(lmdb).open({ path, noSubdir: false, readOnly: true, encoding: 'binary' });
  require('node:fs').writeSync(1, 'opened');
  try {
    let entries = 0;
    for (const key of db.getKeys()) if (Number.isSafeInteger(key) && db.getBinary(key) !== undefined) entries += 1;
    if (entries !== db.getStats().entryCount) process.exit(${DAMAGE_EXIT_CODE});
    // Without the header, nobody can tell which records are missing. See checksum.ts.
    const { crc32 } = require('node:zlib');
    const header = db.getBinary(${HEADER_KEY});
    const key = Buffer.alloc(8);
    key.writeDoubleBE(${HEADER_KEY});
    if (header && header.readUInt32BE(0) !== crc32(header.subarray(4), crc32(key))) throw new Error('bad header');
    require('node:fs').writeSync(1, ' whole');
    process.exit(0);
  } catch (error) {
    console.error(error.message);
    process.exit(error.code > 0 ? 1 : ${DAMAGE_EXIT_CODE});
  }`;

/**
 * The layout of a meta page. An LMDB file begins with two meta pages, each of which points to a version of the tree.
 * All fields are little-endian.
 *
 * @see the struct `MDB_meta` in LMDB's mdb.c
 */
export const META_PAGE_LAYOUT = {
  magicOffset: 24,
  pageSizeOffset: 48,
  entryCountOffset: 128,
  rootPageOffset: 136,
  transactionIdOffset: 152,
  /** The number of bytes at the start of the page that contain all of these fields. */
  bytes: 160,
  /** The value that a valid meta page has at `magicOffset`. */
  magic: 0xbeef_c0de,
} as const;

/** The fields of a meta page that the check needs. */
interface MetaPage {
  readonly pageBytes: number;
  readonly transactionId: number;
}

export interface StoreCheckOptions {
  /** Whether a damaged file may be set aside, so that the node can start with an empty store. */
  readonly maySetAside: boolean;
  /** Whether the directory is known to have had a store, so that a missing or empty file counts as damage. */
  readonly isStoreExpected: boolean;
}

/**
 * Checks the database file in `dir`, and sets it aside if it is damaged. The caller must hold the directory's lock. No
 * lock is needed if the directory does not exist and `maySetAside` is false.
 *
 * @returns messages that describe the damage and what was done about it. The list is empty if the store is intact or
 *   new.
 * @throws StorageCorruptError if the store is damaged and may not be set aside
 * @throws StorageFailedError if the check itself fails
 */
export async function checkStore(dir: string, options: StoreCheckOptions): Promise<readonly string[]> {
  const file = join(dir, DATA_FILE_NAME);
  const hasContent = existsSync(file) && statSync(file).size > 0;
  const hadStoreBefore = options.isStoreExpected || listSetAsideFiles(dir).length > 0;

  let damage: string | null = null;
  if (hasContent) {
    damage = checkMetaPages(file) ?? (await checkEntriesInChildProcess(dir));
  } else if (hadStoreBefore) {
    damage = `the file is ${existsSync(file) ? 'empty' : 'missing'}, although this directory had a store`;
  }

  if (damage === null) return [];
  // `serial` would identify one damaged record. It is null because the damage concerns the whole file.
  if (!options.maySetAside) throw new StorageCorruptError({ serial: null, detail: `${file}: ${damage}` });
  if (!hasContent) return [damage];

  const timestamp = new Date().toISOString().replaceAll(':', '-');
  const setAsideFile = join(dir, DAMAGED_FILE_PREFIX + timestamp);
  renameSync(file, setAsideFile);
  flushDirectory(dir);
  return [damage, `the damaged file is now ${setAsideFile}`];
}

/**
 * Lists the paths of the damaged files that were set aside in `dir`. Such a file proves that the directory had a store,
 * even if the node crashed after setting the file aside and before recording the loss.
 */
export function listSetAsideFiles(dir: string): readonly string[] {
  const fileNames = existsSync(dir) ? readdirSync(dir) : [];
  return fileNames.filter((name) => name.startsWith(DAMAGED_FILE_PREFIX)).map((name) => join(dir, name));
}

/**
 * Returns a description of any damage to the two meta pages, or null if they are consistent.
 *
 * LMDB uses the meta page with the greater transaction id. After a flipped bit in that id, LMDB could silently use the
 * older page, and lose an acknowledged write.
 *
 * Transactions write the two pages in turn: even ids go to the first page, and odd ids to the second. So the first id
 * must be even, and the two ids must be consecutive. This check misses only a flip that leaves them consecutive, such
 * as from (10, 11) to (10, 9).
 */
function checkMetaPages(file: string): string | null {
  const firstPage = readMetaPage(file, 0);
  const secondPage = firstPage === null ? null : readMetaPage(file, firstPage.pageBytes);
  if (firstPage === null || secondPage === null || secondPage.pageBytes !== firstPage.pageBytes) {
    return 'the file does not begin with two meta pages (the LMDB header)';
  }

  const firstId = firstPage.transactionId;
  const secondId = secondPage.transactionId;
  const isNewDatabase = firstId === 0 && secondId === 0;
  const areIdsConsecutive = firstId % 2 === 0 && Math.abs(firstId - secondId) === 1;
  if (isNewDatabase || areIdsConsecutive) return null;
  return `its two meta pages (transactions ${firstId} and ${secondId}) are not consecutive`;
}

/** Reads the meta page at the offset, or returns null if the file has no valid meta page there. */
function readMetaPage(file: string, offset: number): MetaPage | null {
  const page = Buffer.alloc(META_PAGE_LAYOUT.bytes);
  const descriptor = openSync(file, 'r');
  try {
    const bytesRead = readSync(descriptor, page, 0, META_PAGE_LAYOUT.bytes, offset);
    if (bytesRead < META_PAGE_LAYOUT.bytes) return null;
  } finally {
    closeSync(descriptor);
  }

  const pageBytes = page.readUInt32LE(META_PAGE_LAYOUT.pageSizeOffset);
  const hasMagicNumber = page.readUInt32LE(META_PAGE_LAYOUT.magicOffset) === META_PAGE_LAYOUT.magic;
  if (!hasMagicNumber || pageBytes === 0) return null;
  return { pageBytes, transactionId: Number(page.readBigUInt64LE(META_PAGE_LAYOUT.transactionIdOffset)) };
}

/**
 * Runs `CHECK_SCRIPT` in a child process. Resolves with a description of the damage, or with null if the child has read
 * every entry. Rejects if the child failed for a reason other than damage.
 */
function checkEntriesInChildProcess(dir: string): Promise<string | null> {
  const lmdbModulePath = createRequire(import.meta.url).resolve('lmdb');
  const args = ['-e', CHECK_SCRIPT, lmdbModulePath, dir];

  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { env: {}, windowsHide: true }, (error, stdout, stderr) => {
      // Once the script has reported success, a crash while it exits does not matter.
      const hasPassed = error === null || stdout === 'opened whole';
      if (hasPassed) {
        resolve(null);
        return;
      }

      const reason = describeChildFailure(error, stderr).slice(0, MAX_CHILD_MESSAGE_CHARS);
      if (isEvidenceOfDamage(error, stdout, stderr)) {
        resolve(`LMDB cannot read the file (${reason})`);
        return;
      }

      const detail = `${join(dir, DATA_FILE_NAME)} cannot be checked: ${reason}`;
      reject(new StorageFailedError({ code: 'UNKNOWN', detail }));
    });
  });
}

/** Returns whether the child process failed because the file is damaged, and not because of its environment. */
function isEvidenceOfDamage(error: ExecFileException, stdout: string, stderr: string): boolean {
  const hasOpenedDatabase = stdout === 'opened';
  const hasReportedDamage = error.code === DAMAGE_EXIT_CODE;
  const hasCrashed = findCrashName(error) !== undefined;
  const isOutOfMemory = OUT_OF_MEMORY_PATTERN.test(stderr);
  return hasOpenedDatabase && (hasReportedDamage || hasCrashed) && !isOutOfMemory;
}

/** Returns the most specific description that is available for the failure of the child process. */
function describeChildFailure(error: ExecFileException, stderr: string): string {
  const errorLine = ERROR_LINE_PATTERN.exec(stderr)?.[0];
  if (errorLine !== undefined) return errorLine;

  const errorOutput = stderr.trim();
  if (errorOutput.length > 0) return errorOutput;

  // The script exits without a message only if the number of entries is wrong.
  return findCrashName(error) ?? error.signal ?? 'entries are missing';
}

/** Returns the kind of crash that ended the child process, or undefined if the process did not crash. */
function findCrashName({ code, signal }: ExecFileException): string | undefined {
  if (process.platform === 'win32') return WINDOWS_CRASH_CODES.get(code);
  return CRASH_SIGNALS.has(signal ?? '') ? signal : undefined;
}
