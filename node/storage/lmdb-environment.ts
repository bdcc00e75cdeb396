/**
 * The LMDB environment of a store: the keys of its entries beside the records, and how it is opened.
 */
import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { open, type RootDatabase } from 'lmdb';
import { StorageCorruptError } from '../errors.ts';
import { flushDirectory } from '../system/files.ts';
import { failureOfSync } from './lmdb-failure.ts';
import { withChecksum, checkedContent } from './checksum.ts';
import { decodeHeader, encodeHeader, type StoreHeader } from './store-meta.ts';

/** In a store's directory; LMDB gives the name. */
export const FILE_NAME = 'data.mdb';

/** An open LMDB environment: checksummed values under numbers. */
export type Database = RootDatabase<Buffer, number>;

/**
 * Serials are ≥ 0. Entries that describe the store have negative keys, so that the rightmost page stays append-only.
 */
export const META_KEY = -1;
export const FORMAT_KEY = -2;
/** present if an older version, which had a journal beside LMDB, ended with writes in that journal */
export const JOURNAL_KEY = -4;
/** the newest page of the log of own commits, and the first key of the ring of older ones (stored-log.ts) */
export const LOG_KEY = -5;
export const LOG_RING_KEY = -(2 ** 30);

/**
 * Returns each value without copying it, valid until the next one is read. By default lmdb copies every value: a
 * million copies at a start, all of them garbage at once.
 */
const IN_PLACE = {
  encode: (value: Buffer): Buffer => value,
  /** @param bytes the value's memory; lmdb has set `length` to the length of the value */
  decode: (bytes: Buffer): Buffer => bytes.subarray(0, bytes.length),
};

/** @throws StorageFailedError */
export function openDatabase(dir: string): Database {
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    const db = open<Buffer, number>({
      path: dir,
      noSubdir: false,
      encoding: 'binary',
      encoder: IN_PLACE,
      cache: false,
      // mutation point: flush-store
      overlappingSync: false,
      eventTurnBatching: false,
    });
    // the directory entries have to be durable too
    for (const path of [dir, dirname(dir)]) flushDirectory(path);
    return db;
  } catch (error) {
    throw failureOfSync(error);
  }
}

/** @returns null in a new store. @throws StorageCorruptError when its checksum is wrong */
export function readHeader(db: Database): StoreHeader | null {
  const stored = db.get(META_KEY);
  if (stored === undefined) return null;
  const bytes = checkedContent(META_KEY, stored);
  if (bytes === null) throw new StorageCorruptError({ serial: null, detail: 'checksum mismatch' });
  return decodeHeader(bytes);
}

/** The header as the value under `META_KEY`. */
export function storedHeader(header: StoreHeader): Buffer {
  return withChecksum(META_KEY, encodeHeader(header));
}

/** The greatest serial in use; -1 when there is none. */
export function serialMaxOf(db: Database): number {
  return [...db.getKeys({ reverse: true, limit: 1 })][0] ?? -1;
}

interface Stats {
  readonly pageSize: number;
  readonly lastPageNumber: number;
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}

export function statsOf(db: Database): Stats {
  return db.getStats() as Stats;
}
