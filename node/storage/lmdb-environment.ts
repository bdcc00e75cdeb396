/**
 * The LMDB environment of a store: the keys of its entries beside the records, and how it is opened.
 */
import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { open, type RootDatabase } from 'lmdb';
import { StorageCorruptError } from '../errors.ts';
import { flushDirectory } from '../system/files.ts';
import { failureOfSync } from './lmdb-failure.ts';
import { STORAGE_KNOBS } from './knobs.ts';
import { seal, unseal } from './seal.ts';
import { decodeDescribed, encodeDescribed, type Described } from './store-meta.ts';

export type Database = RootDatabase<Buffer, number>;

/** Slots are ≥ 0. Entries that describe the store have negative keys, so that the rightmost page stays append-only. */
export const META_KEY = -1;
export const FORMAT_KEY = -2;
/** the mark of the journal's frames that LMDB lacks; absent when it lacks none */
export const JOURNAL_KEY = -4;
/** the newest page of the log of own commits, and the first key of the ring of older ones (stored-log.ts) */
export const LOG_KEY = -5;
export const LOG_RING_KEY = -(2 ** 30);

export function isLogRingKey(key: number): boolean {
  return key >= LOG_RING_KEY && key < LOG_RING_KEY + STORAGE_KNOBS.logPages;
}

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

export function readDescribed(db: Database): Described | null {
  const sealed = db.get(META_KEY);
  if (sealed === undefined) return null;
  const bytes = unseal(META_KEY, sealed);
  if (bytes === null) throw new StorageCorruptError({ slot: null, detail: 'checksum mismatch' });
  return decodeDescribed(bytes);
}

export function sealedMeta(described: Described): Buffer {
  return seal(META_KEY, encodeDescribed(described));
}

/** The greatest slot in use; -1 when there is none. */
export function slotMaxOf(db: Database): number {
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
