/**
 * Provides the bytes of large records, which are kept on disk instead of in memory.
 *
 * For a large record, memory holds only the metadata (packed-record.ts). The complete bytes, called the body here, are
 * read from disk on demand by the record's serial number, which is its position in this node's store. The bodies of the
 * newest records are cached at least until they can be read from disk.
 *
 * A body is lost if the disk no longer returns it, or returns it damaged. The record still takes part in merges,
 * because its metadata states which records it replaces, and its id identifies the correct bytes. A loss is discovered
 * by a read or by the background scrub, which checks all bodies in repeated passes (`upkeep/scrub.ts`). The body is
 * then fetched from another member of the cluster (`upkeep/repair.ts`).
 */
import type { RecordId } from '../../ids.ts';
import { getCanonicalBytes, StoredFormReader } from '../stored-form.ts';
import { computeBodyLength, RECORD_FLAGS_OFFSET, TOMBSTONE_FLAG, type SignedRecord } from '../record.ts';

/** Reads single records from the store on disk. */
export interface BodyReader {
  /**
   * Returns the stored form (stored-form.ts) of the record with this serial number. The result is valid only until the
   * next call. It is null if there is no such record, if the record has not been written yet, or if it is damaged.
   *
   * @throws If the structure of the database itself is damaged.
   */
  read(serial: number): Uint8Array | null;
}

export interface RecordBodiesOptions {
  /**
   * A record with more bytes than this is large, and its body is kept on disk. The record's seal (its signature and
   * proof) does not count, because the author adds it later. With the default of 636 bytes, a small record takes at
   * most 1 KiB including its seal.
   *
   * Reading a record from disk takes a few microseconds longer than reading it from memory. Raising this limit can make
   * an existing store too large for the node's memory.
   */
  readonly largeRecordThresholdBytes: number;
  /**
   * This many bytes of the newest large records stay cached even after they are on disk. The default is 2 MiB. The
   * cache helps because a new record is soon read again, in order to be sent to other members.
   */
  readonly maxCachedBytes: number;
}

const DEFAULT_OPTIONS: RecordBodiesOptions = { largeRecordThresholdBytes: 636, maxCachedBytes: 2_097_152 };

/** One round of eviction gives up after it has met this many cached records that are not on disk yet. */
const MAX_EVICTION_MISSES = 4;
/**
 * The maximum number of lost records that are remembered, which is half of what a `Map` can hold. Further losses are
 * discovered again by a later read.
 */
const MAX_LOST_RECORDS = 2 ** 23;

interface CachedBody {
  readonly id: RecordId;
  readonly bytes: Uint8Array;
  /** The number of the first scrub pass that did not find the record on disk. Undefined if no pass has missed it. */
  firstMissedPass?: number;
}

/** Reads the bodies of large records from disk, caches the newest bodies, and keeps track of lost bodies. */
export class RecordBodies {
  readonly #diskReader: BodyReader | null;
  readonly #options: RecordBodiesOptions;
  /** The map is in the order of eviction, which begins with the oldest record. */
  readonly #cacheBySerial = new Map<number, CachedBody>();
  #cachedBytes = 0;
  readonly #lostIdsBySerial = new Map<number, RecordId>();
  /**
   * The records that cannot be reached because a page of the database is damaged. The database cannot overwrite them,
   * so they are not requested from other members, and do not count as lost.
   */
  readonly #unreachableSerials = new Set<number>();
  /** The number of records that were found to be lost or unreachable since the last call of `drainDamagedCount`. */
  #newlyDamagedCount = 0;

  /** @param diskReader If this is null, no record counts as large, and all records are held in memory. */
  constructor(diskReader: BodyReader | null, options: RecordBodiesOptions = DEFAULT_OPTIONS) {
    this.#diskReader = diskReader;
    this.#options = options;
  }

  /**
   * Returns whether the record's body is kept on disk, so that memory holds only its metadata.
   *
   * @param bytes Contains the record's canonical encoding (record.ts), from `offset` to the end.
   */
  isBodyKeptOnDisk(bytes: Uint8Array, offset: number): boolean {
    // `computeBodyLength` returns the size of the record without its seal.
    const isLarge =
      isBodyAvailable({ bytes }) &&
      computeBodyLength(bytes, offset) > this.#options.largeRecordThresholdBytes;
    if (!isLarge || this.#diskReader === null) return false;

    // A tombstone is the record of a delete. It stays in memory even if it is large.
    const isTombstone = bytes[offset + RECORD_FLAGS_OFFSET] === TOMBSTONE_FLAG;
    return !isTombstone;
  }

  /** The total size of the cached bodies. */
  get heldBytes(): number {
    return this.#cachedBytes;
  }

  /** Caches the body of a record that is not on disk yet. */
  add(serial: number, { id, bytes }: Pick<SignedRecord, 'id' | 'bytes'>): void {
    this.#cacheBySerial.set(serial, { id, bytes });
    this.#cachedBytes += bytes.length;
    this.#evictOldBodies();
  }

  /** Evicts the oldest bodies until the cache is within its limit. A body is evicted only if it is intact on disk. */
  #evictOldBodies(): void {
    let missCount = 0;
    for (const [serial, cachedBody] of this.#cacheBySerial) {
      const isWithinLimit = this.#cachedBytes <= this.#options.maxCachedBytes;
      if (isWithinLimit || missCount === MAX_EVICTION_MISSES) return;

      const isOnDisk = this.#readStoredForm(serial, cachedBody.id) !== null;
      if (isOnDisk) {
        this.remove(serial);
      } else {
        missCount += 1;
        // Inserting the entry again moves it to the end of the map, so that it is tried again later.
        this.#cacheBySerial.delete(serial);
        this.#cacheBySerial.set(serial, cachedBody);
      }
    }
  }

  /**
   * Replaces the cached body of a record that this node wrote, after the record has been signed.
   *
   * @param sealedBytes The record's bytes, which now end with its seal.
   */
  updateAfterSealing(serial: number, sealedBytes: Uint8Array): void {
    const cachedBody = this.#cacheBySerial.get(serial);
    if (cachedBody === undefined) return;

    this.#cacheBySerial.set(serial, { id: cachedBody.id, bytes: sealedBytes });
    this.#cachedBytes += sealedBytes.length - cachedBody.bytes.length;
  }

  /** Removes a record from the cache and from the list of lost records. The disk is not changed. */
  remove(serial: number): void {
    this.#lostIdsBySerial.delete(serial);

    const cachedBody = this.#cacheBySerial.get(serial);
    if (cachedBody === undefined) return;
    this.#cacheBySerial.delete(serial);
    this.#cachedBytes -= cachedBody.bytes.length;
  }

  /** Returns the canonical bytes of a record. If they cannot be read, marks the record as lost and returns null. */
  read(serial: number, id: RecordId): Uint8Array | null {
    const cachedBody = this.#cacheBySerial.get(serial);
    if (cachedBody !== undefined) return cachedBody.bytes;

    const bytes = this.#copyFromDisk(serial, id);
    if (bytes === null) this.#markLost(serial, id);
    return bytes;
  }

  /**
   * Checks for the scrub that the record is intact on disk, and marks the record as lost if it is not. A cached record
   * may simply not have been written yet, so it counts as lost only if a later pass misses it too.
   *
   * @param passNumber Identifies the current pass of the scrub.
   */
  checkCopyOnDisk(serial: number, id: RecordId, passNumber: number): void {
    const isOnDisk = this.#readStoredForm(serial, id) !== null;
    if (isOnDisk) {
      this.#lostIdsBySerial.delete(serial);
      return;
    }

    const cachedBody = this.#cacheBySerial.get(serial);
    if (cachedBody !== undefined) {
      cachedBody.firstMissedPass ??= passNumber;
      if (cachedBody.firstMissedPass === passNumber) return;
    }
    this.#markLost(serial, id);
  }

  /** Returns the number of records that were found to be lost or unreachable since the last call. */
  drainDamagedCount(): number {
    const damagedCount = this.#newlyDamagedCount;
    this.#newlyDamagedCount = 0;
    return damagedCount;
  }

  /**
   * Creates a function that reads the record's body later, even if the record has been removed from memory by then. The
   * function works until the record is also removed from disk. It then returns null, without marking the record as
   * lost.
   */
  createDeferredReader(serial: number, id: RecordId): () => Uint8Array | null {
    // A cached body is captured now, because it may not be on disk yet.
    const cachedBytes = this.#cacheBySerial.get(serial)?.bytes;
    return () => cachedBytes ?? this.#copyFromDisk(serial, id);
  }

  /** The number of records that cannot be read because a page of the database is damaged. */
  get unreachableCount(): number {
    return this.#unreachableSerials.size;
  }

  get lostCount(): number {
    return this.#lostIdsBySerial.size;
  }

  /** Lists the ids of the records whose bodies are lost, in the order in which the losses were discovered. */
  listLostIds(skipCount = 0, maxCount = Infinity): readonly RecordId[] {
    const ids: RecordId[] = [];
    let index = 0;
    for (const id of this.#lostIdsBySerial.values()) {
      if (ids.length >= maxCount) break;
      if (index >= skipCount) ids.push(id);
      index += 1;
    }
    return ids;
  }

  /**
   * Restores a lost body from an intact copy of the record.
   *
   * @returns Whether the body was lost. If so, the caller must write the record to disk again.
   */
  restoreIfLost(serial: number, record: Pick<SignedRecord, 'id' | 'bytes'>): boolean {
    const isLost = this.#lostIdsBySerial.get(serial) === record.id;
    if (!isLost) return false;

    this.remove(serial);
    this.add(serial, record);
    return true;
  }

  #markLost(serial: number, id: RecordId): void {
    const isAlreadyKnown = this.#lostIdsBySerial.has(serial) || this.#unreachableSerials.has(serial);
    if (isAlreadyKnown || this.#lostIdsBySerial.size >= MAX_LOST_RECORDS) return;

    this.#lostIdsBySerial.set(serial, id);
    this.#newlyDamagedCount += 1;
  }

  #markUnreachable(serial: number): void {
    const isAlreadyKnown = this.#unreachableSerials.has(serial);
    if (isAlreadyKnown || this.#unreachableSerials.size >= MAX_LOST_RECORDS) return;

    this.#unreachableSerials.add(serial);
    this.#newlyDamagedCount += 1;
  }

  /**
   * Returns a copy of the record's canonical bytes, which stays valid after further reads, or null if there are none.
   */
  #copyFromDisk(serial: number, id: RecordId): Uint8Array | null {
    const storedForm = this.#readStoredForm(serial, id);
    return storedForm === null ? null : new Uint8Array(getCanonicalBytes(storedForm));
  }

  /** Reads a record from disk. Returns null unless the disk has a record with this id under this serial number. */
  #readStoredForm(serial: number, id: RecordId): Uint8Array | null {
    try {
      const storedForm = this.#diskReader?.read(serial) ?? null;
      this.#unreachableSerials.delete(serial);
      if (storedForm === null) return null;

      const storedId = new StoredFormReader(storedForm).id;
      return storedId === id ? storedForm : null;
    } catch {
      this.#markUnreachable(serial);
      return null;
    }
  }
}

/**
 * Returns whether a record object contains its bytes. They are missing if the body is lost or was not read from disk.
 * The value of such a record is the empty string, which is not valid JSON. All other fields are still correct, so the
 * record can be compared and replaced, but it must not be returned to a client or sent to another node.
 */
export function isBodyAvailable({ bytes }: Pick<SignedRecord, 'bytes'>): boolean {
  return bytes.length > 0;
}
