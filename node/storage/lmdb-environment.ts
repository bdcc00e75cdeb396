/**
 * Opens the LMDB database (an "environment" in LMDB's terms) that holds a node's store, and defines the layout of its
 * keys. The other files of this folder use it to access the database.
 *
 * Each record is stored under its serial number, which is 0 or greater. The entries that describe the store itself have
 * negative keys. They sort before all records, so a new record is always appended at the end of the B-tree.
 */
import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { open, type RootDatabase } from 'lmdb';
import { StorageCorruptError } from '../errors.ts';
import { flushDirectory } from '../system/files.ts';
import { toStorageFailure } from './lmdb-failure.ts';
import { prependChecksum, getVerifiedContent } from './checksum.ts';
import { decodeHeader, encodeHeader, type StoreHeader } from './store-meta.ts';

/** The name that LMDB gives to the data file in a store's directory. */
export const DATA_FILE_NAME = 'data.mdb';

/** An open LMDB database, which maps numbers to values that begin with a checksum. */
export type Database = RootDatabase<Buffer, number>;

/** The key of the store's header (see store-meta.ts). */
export const HEADER_KEY = -1;
/** The key of the text that identifies the version of the store's format. */
export const FORMAT_KEY = -2;
/**
 * The node keeps a log of its commits, which are the groups of records that it has signed (see stored-log.ts). This is
 * the key of the newest page of that log.
 */
export const NEWEST_LOG_PAGE_KEY = -5;
/** The first key of the ring buffer that holds the older pages of that log. */
export const LOG_RING_START_KEY = -(2 ** 30);

/**
 * Makes the lmdb package return values without copying them. A value is then valid only until the next read. By
 * default, the package copies every value, so loading a million records would create a million short-lived copies.
 */
const ZERO_COPY_ENCODER = {
  encode: (value: Buffer): Buffer => value,
  // The package passes a larger, shared buffer, and overrides its `length` with the length of the value. `subarray`
  // turns that buffer into an ordinary view of just the value.
  decode: (sharedBuffer: Buffer): Buffer => sharedBuffer.subarray(0, sharedBuffer.length),
};

/**
 * Opens the database in `dir`, and creates it if necessary.
 *
 * With `overlappingSync: false`, a transaction resolves only when it is on disk. Without `eventTurnBatching: false`, a
 * failed transaction would crash the process. lmdb-storage.ts has the details.
 *
 * @throws StorageFailedError if the database cannot be opened
 */
export function openDatabase(dir: string): Database {
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    const db = open<Buffer, number>({
      path: dir,
      noSubdir: false,
      encoding: 'binary',
      encoder: ZERO_COPY_ENCODER,
      cache: false,
      // mutation point: flush-store
      overlappingSync: false,
      eventTurnBatching: false,
    });

    // A new file survives a power loss only if the directory entries that lead to it are durable too.
    flushDirectory(dir);
    flushDirectory(dirname(dir));
    return db;
  } catch (error) {
    throw toStorageFailure(error);
  }
}

/**
 * Reads the store's header, or returns null if the store is new.
 *
 * @throws StorageCorruptError if the header's checksum is wrong
 */
export function readHeader(db: Database): StoreHeader | null {
  const storedValue = db.get(HEADER_KEY);
  if (storedValue === undefined) return null;

  const content = getVerifiedContent(HEADER_KEY, storedValue);
  if (content === null) throw new StorageCorruptError({ serial: null, detail: 'checksum mismatch' });
  return decodeHeader(content);
}

/** Encodes the header with its checksum, ready to be stored under `HEADER_KEY`. */
export function encodeStoredHeader(header: StoreHeader): Buffer {
  return prependChecksum(HEADER_KEY, encodeHeader(header));
}

/** Returns the greatest serial number in use, or a negative number if the store has no records. */
export function readMaxSerial(db: Database): number {
  const keysFromEnd = [...db.getKeys({ reverse: true, limit: 1 })];
  return keysFromEnd[0] ?? -1;
}

/** The fields of LMDB's statistics that the store uses. The lmdb package declares no type for them. */
interface DatabaseStats {
  readonly pageSize: number;
  readonly lastPageNumber: number;
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  /** The number of pages that hold values which are too large for a leaf page. */
  readonly overflowPages: number;
}

export function readDatabaseStats(db: Database): DatabaseStats {
  return db.getStats() as DatabaseStats;
}
