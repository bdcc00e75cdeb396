/**
 * A `RecordStore` keeps its records in a compact form, and unpacking them into objects is slow. This cache holds the
 * unpacked live (current) records of two kinds of keys:
 *
 * - The last key that was used, because one write looks up its key several times.
 * - Keys with a conflict, which means several live records. Every write to such a key examines all of them.
 *
 * Every list of records is sorted by precedence, with the winning record first.
 */
import { mayUsePooledMemory, detachFromPool } from '../received-record.ts';
import type { SignedRecord } from '../record.ts';

/** This limit keeps the cache within 20 MB, even if a malicious member creates the largest possible conflicts. */
const MAX_CACHED_CONFLICTS = 512;
/** A conflict is not cached if one of its records is larger than this. The limit does not apply to the last key. */
const MAX_CONFLICT_RECORD_BYTES = 2_048;

export class LiveRecordCache {
  /** The map is ordered by insertion, and its oldest key is evicted first. */
  readonly #conflictsByKey = new Map<string, readonly SignedRecord[]>();
  #lastEntry: { readonly key: string; readonly records: readonly SignedRecord[] } | null = null;

  /** The records of the last key that was used, or an empty list if there is no such key. */
  get lastKeyRecords(): readonly SignedRecord[] {
    return this.#lastEntry?.records ?? [];
  }

  /** Returns the key's records if it is the last key that was used, and otherwise null. */
  findIfLastKey(key: string): readonly SignedRecord[] | null {
    return this.#lastEntry?.key === key ? this.#lastEntry.records : null;
  }

  /** Returns the key's records if they are cached as a conflict, and otherwise null. */
  findConflict(key: string): readonly SignedRecord[] | null {
    return this.#conflictsByKey.get(key) ?? null;
  }

  /**
   * Makes this key the last key. If its records are a conflict that is worth caching, also caches them as a conflict.
   *
   * @returns The list that was cached, which may contain copies of the given records.
   */
  remember(key: string, records: readonly SignedRecord[]): readonly SignedRecord[] {
    const shouldCacheConflict = isLastingConflict(records) && records.every(isSmallEnough);

    // A record that arrived in a message shares a large buffer with other records. A cached conflict may stay for a
    // long time, so it gets copies that do not keep this buffer alive.
    const needsCopies = shouldCacheConflict && records.some(mayUsePooledMemory);
    const cachedRecords = needsCopies ? records.map(detachFromPool) : records;

    this.#lastEntry = { key, records: cachedRecords };
    if (shouldCacheConflict) this.#cacheConflict(key, cachedRecords);
    return cachedRecords;
  }

  /**
   * Updates the cache after the records of a key have changed.
   *
   * @param newRecords The key's records after the change, or null if the caller does not have them as objects.
   */
  onKeyChanged(key: string, newRecords: readonly SignedRecord[] | null): void {
    this.#lastEntry = null;
    this.#conflictsByKey.delete(key);
    if (newRecords !== null) this.remember(key, newRecords);
  }

  #cacheConflict(key: string, records: readonly SignedRecord[]): void {
    this.#conflictsByKey.set(key, records);
    if (this.#conflictsByKey.size <= MAX_CACHED_CONFLICTS) return;

    const [oldestKey] = this.#conflictsByKey.keys();
    if (oldestKey !== undefined) this.#conflictsByKey.delete(oldestKey);
  }
}

/**
 * Returns whether the records are a conflict that is likely to last.
 *
 * A key briefly has two records while a received record replaces an older one. A pair therefore does not count if one
 * of its records came from a message, which `mayUsePooledMemory` detects.
 */
function isLastingConflict(records: readonly SignedRecord[]): boolean {
  if (records.length === 2) return !records.some(mayUsePooledMemory);
  return records.length > 2;
}

function isSmallEnough(record: SignedRecord): boolean {
  return record.bytes.length <= MAX_CONFLICT_RECORD_BYTES;
}
