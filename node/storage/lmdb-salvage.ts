/**
 * Checks that a file is whole before LMDB opens it. If it is damaged, everything that can be reached is copied into a
 * new file that replaces it; the damaged file stays as `data.mdb.damaged`.
 *
 * The control total among the copied entries (control-total.ts) still counts the lost records, so every start reports
 * the loss until it is mended. If the control total is lost too, nothing is copied: the store starts empty and reports
 * that it lost everything.
 *
 * The log of commits ends with the damaged file, because its last entries may be among what was lost (ADR 73). If only
 * pages of that log are lost, the file is replaced without permission, and the log goes on if it has its newest page.
 */
import { closeSync, existsSync, fsyncSync, linkSync, openSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import * as lmdb from 'lmdb';
import { StorageCorruptError } from '../errors.ts';
import { LmdbFile, type FileEntry, type PageFault } from './lmdb-file.ts';
import { ACCEPT_LOSS_FILE } from '../ports.ts';
import { JOURNAL_NAME } from './journal.ts';
import { isLogRingKey, LOG_KEY } from './lmdb-environment.ts';

/** In a store's directory; LMDB gives the name. */
export const FILE_NAME = 'data.mdb';
const DRAFT_NAME = 'data.mdb.draft';
const DAMAGED_NAME = 'data.mdb.damaged';

/** Further faults are only counted. */
const FAULTS_NAMED_MAX = 20;
/** Copied in one transaction, which LMDB holds in memory. A guess; lowering it takes more flushes. */
const COPIED_BYTES_MAX = 8_388_608;

/** Exports that are missing in lmdb's types. */
const { bufferToKeyValue, keyValueToBuffer } = lmdb as unknown as {
  readonly bufferToKeyValue: (key: Buffer) => unknown;
  readonly keyValueToBuffer: (key: number) => Buffer;
};

export interface ExamineOptions {
  /** Whether a file that may have lost records may be replaced by what can be saved. */
  readonly maySalvage: boolean;
  /** Whether a store was created here once: then a missing or empty file is damage. */
  readonly isExpected: boolean;
  /** Entries that every store needs, with their values for a store that lost everything. */
  readonly vital: ReadonlyMap<number, Buffer>;
}

export interface Examined {
  /** what was found and done, as sentences; none when the file is whole or does not exist */
  readonly repairs: readonly string[];
  /** whether the log of commits ended with the damaged file */
  readonly hasLogEnded: boolean;
}

/**
 * The caller must hold the directory's lock, unless the directory is missing and may not be salvaged.
 *
 * @throws StorageCorruptError when the file is damaged and may not be replaced
 */
export async function examine(
  dir: string,
  { maySalvage, isExpected, vital }: ExamineOptions,
): Promise<Examined> {
  const { faults, extent, left, close } = look(dir, { isExpected, vital });
  const hasLogEnded = extent !== 'older-log-pages';
  try {
    if (faults.length === 0) return WHOLE;
    if (!maySalvage && extent === 'anything') throw corrupt(dir, faults);
    await replace(dir, hasLogEnded ? withoutLog(left) : left);
  } finally {
    close();
  }
  const done = `the readable records were saved; the damaged file, if any, is ${join(dir, DAMAGED_NAME)}`;
  return { repairs: [...faults, done], hasLogEnded };
}

/** Reads one entry as text, and changes no file. @returns null when it is absent or cannot be reached */
export function peek(dir: string, wanted: number): string | null {
  const file = LmdbFile.open(join(dir, FILE_NAME));
  if (file === null || typeof file === 'string') return null;
  try {
    for (const { key, value } of file.entries(() => undefined, isKey))
      if (bufferToKeyValue(key) === wanted) return value().toString();
    return null;
  } finally {
    file.close();
  }
}

const WHOLE: Examined = { repairs: [], hasLogEnded: false };

/** What a damaged file may have lost. */
type Extent = 'older-log-pages' | 'log-pages' | 'anything';

/** What is wrong with the file, and the first entries of its replacement. */
function look(
  dir: string,
  { isExpected, vital }: Pick<ExamineOptions, 'isExpected' | 'vital'>,
): {
  readonly faults: readonly string[];
  readonly extent: Extent;
  readonly left: Iterable<FileEntry>;
  readonly close: () => void;
} {
  const file = LmdbFile.open(join(dir, FILE_NAME));
  const nothing = { extent: 'anything', left: entriesOf(vital), close: () => undefined } as const;
  if (file === null) return { faults: isExpected || hasTraces(dir) ? absence(dir) : [], ...nothing };
  if (typeof file === 'string') return { faults: [file], ...nothing };
  const close = (): void => file.close();
  const faults = new Faults();
  const missing = new Set(vital.keys());
  for (const { key } of file.entries((fault) => faults.note(fault), isKey)) {
    if (missing.size > 0) missing.delete(Number(bufferToKeyValue(key)));
  }
  if (missing.size === 0 || faults.told().length === 0)
    return {
      faults: faults.told(),
      extent: faults.extent,
      left: file.entries(() => undefined, isKey),
      close,
    };
  return { ...nothing, faults: ['the description of the records is lost', ...faults.told()], close };
}

/** Without its newest page there is no log. The next one overwrites the older pages. */
function* withoutLog(entries: Iterable<FileEntry>): Iterable<FileEntry> {
  const newestPage = Buffer.from(keyValueToBuffer(LOG_KEY));
  for (const entry of entries) if (!entry.key.equals(newestPage)) yield entry;
}

/** Whether there are files which prove that this directory once had a durable store. */
function hasTraces(dir: string): boolean {
  return [JOURNAL_NAME, DAMAGED_NAME].some((name) => existsSync(join(dir, name)));
}

/** What is wrong with a file that should exist. Nothing when it exists and cannot be read: LMDB reports that error. */
function absence(dir: string): readonly string[] {
  const beside = existsSync(join(dir, JOURNAL_NAME)) ? ', though its journal is there' : '';
  try {
    const { size } = statSync(join(dir, FILE_NAME));
    return size === 0
      ? [`the file is empty${beside}: this directory had a store, and all its records are lost`]
      : [];
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') return [];
    return [`the file is missing${beside}: this directory had a store, and all its records are lost`];
  }
}

function* entriesOf(vital: ReadonlyMap<number, Buffer>): Iterable<FileEntry> {
  for (const [key, value] of [...vital].toSorted(([a], [b]) => a - b)) {
    yield { key: Buffer.from(keyValueToBuffer(key)), value: () => value };
  }
}

/** Replaces the damaged file atomically by a new one with these entries. */
async function replace(dir: string, entries: Iterable<FileEntry>): Promise<void> {
  const draft = join(dir, DRAFT_NAME);
  const damaged = join(dir, DAMAGED_NAME);
  for (const path of [draft, `${draft}-lock`]) rmSync(path, { force: true });
  const db = lmdb.open<Buffer, Buffer>({
    path: draft,
    noSubdir: true,
    encoding: 'binary',
    keyEncoding: 'binary',
    overlappingSync: false,
  });
  try {
    const iterator = entries[Symbol.iterator]();
    for (let next = iterator.next(); next.done !== true;) {
      db.transactionSync(() => {
        for (let bytes = 0; bytes < COPIED_BYTES_MAX && next.done !== true;) {
          const value = Buffer.from(next.value.value());
          db.putSync(next.value.key, value);
          bytes += value.length;
          next = iterator.next();
        }
      });
    }
  } finally {
    await db.close();
  }
  flush(draft);
  // A link first: a rename alone would leave an instant without a store, which the next start would take for a new one.
  rmSync(damaged, { force: true });
  if (existsSync(join(dir, FILE_NAME))) linkSync(join(dir, FILE_NAME), damaged);
  renameSync(draft, join(dir, FILE_NAME));
  rmSync(`${draft}-lock`, { force: true });
  if (process.platform !== 'win32') flush(dir);
}

/** Joins neighbouring gaps when nothing sound lies between them. */
class Faults {
  readonly #told: { pages: number[]; detail: string; between: PageFault['between'] }[] = [];
  #untold = 0;
  #extent: Extent = 'older-log-pages';

  get extent(): Extent {
    return this.#extent;
  }

  note({ page, detail, between, overflow }: PageFault): void {
    const key = overflow === undefined || between[0] === null ? null : Number(bufferToKeyValue(between[0]));
    if (key === LOG_KEY && this.#extent !== 'anything') this.#extent = 'log-pages';
    else if (key === null || !isLogRingKey(key)) this.#extent = 'anything';
    const last = this.#told.at(-1);
    if (last !== undefined && last.detail === detail && isSame(last.between[0], between[0])) {
      last.pages.push(page);
      last.between = [between[0], between[1]];
    } else if (this.#told.length < FAULTS_NAMED_MAX) {
      this.#told.push({ pages: [page], detail, between: [copyOf(between[0]), copyOf(between[1])] });
    } else this.#untold += 1;
  }

  told(): readonly string[] {
    const told = this.#told.map(({ pages, detail, between }) => {
      const more = pages.length > 1 ? ` and ${pages.length - 1} more pages` : '';
      return `page ${pages[0]}${more} (${serials(between)}) ${detail}`;
    });
    return [...told, ...(this.#untold === 0 ? [] : [`and ${this.#untold} more`])];
  }
}

function serials([before, after]: PageFault['between']): string {
  const from = before === null ? null : Number(bufferToKeyValue(before));
  const to = after === null || after.length === 0 ? null : Number(bufferToKeyValue(after));
  if (from === null && to === null) return 'unknown serials';
  if (from === to) return from === LOG_KEY || isLogRingKey(from ?? 0) ? 'log of commits' : `serial ${from}`;
  if (from === null) return `serials below ${to}`;
  return to === null ? `serials above ${from}` : `serials above ${from} and below ${to}`;
}

/** Keys are whole numbers as lmdb writes them: serials, and negative ones for the store's header. */
function isKey(key: Buffer): boolean {
  const scratch = key.length === 0 ? undefined : SCRATCH_BUFFERS[key.length];
  if (scratch === undefined) return false;
  for (let i = 0; i < key.length; i += 1) scratch[i] = key[i] ?? 0;
  try {
    return Number.isSafeInteger(bufferToKeyValue(scratch));
  } catch {
    return false;
  }
}

/** A number as lmdb writes it. */
const KEY_BYTES_MAX = 10;
/** One scratch buffer per key length. For a million keys, a new view per key would take longer than all the rest. */
const SCRATCH_BUFFERS = Array.from({ length: KEY_BYTES_MAX + 1 }, (_, length) => Buffer.alloc(length));

function corrupt(dir: string, details: readonly string[]): StorageCorruptError {
  const advice =
    'Restore a backup of the state directory; or configure members, and the node heals from them; ' +
    `or create an empty file ${ACCEPT_LOSS_FILE} in the state directory to continue with the remaining records.`;
  return new StorageCorruptError({
    serial: null,
    detail: `${join(dir, FILE_NAME)}: ${details.join('; ')}. ${advice}`,
  });
}

function isSame(a: Buffer | null, b: Buffer | null): boolean {
  return a === null || b === null ? a === b : a.equals(b);
}

function copyOf(key: Buffer | null): Buffer | null {
  return key === null ? null : Buffer.from(key);
}

function flush(path: string): void {
  const descriptor = openSync(path, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
