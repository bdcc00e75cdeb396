/**
 * Indexes the replica's tombstones (the records of deletes), and searches for those that may be garbage-collected.
 * live-records.ts maintains the index and does the collecting. Tombstones are identified by their serial number, which
 * is their position in the store, so the index lists them oldest first.
 */
import type { RecordId } from '../ids.ts';
import { TombstoneList } from './memory/tombstone-list.ts';
import type { SignedRecord } from './record.ts';

/** Restricts which tombstones one call may collect. */
export interface CollectionLimits {
  /** Every member has received the records up to this serial number. Only those may be collected. */
  readonly stableSerial: number;
  /**
   * Only tombstones with an earlier timestamp may be collected, so that all members collect a tombstone at about the
   * same time. The value is in ms since the epoch.
   */
  readonly beforeMs: number;
  /** The search stops once it has collected at least this many tombstones. */
  readonly maxCount: number;
}

/** Describes a search that collected nothing. The index remembers it to avoid repeating the search in vain. */
interface EmptySearch {
  /** The serial number of the newest record at the time of the search. */
  readonly lastSerial: number;
  readonly stableSerial: number;
  /** The earliest timestamp among the tombstones that were skipped as too recent, or Infinity if there were none. */
  readonly earliestSkippedMs: number;
}

export class TombstoneIndex {
  readonly #list = new TombstoneList();
  /**
   * The serial numbers of the tombstones that cannot be collected, because their key also has a value from a concurrent
   * write. The search skips them, because examining thousands of them each time would stall the node.
   */
  readonly #heldSerials = new Set<number>();
  /** The last search if it collected nothing, and no record has been removed since. Otherwise null. */
  #lastEmptySearch: EmptySearch | null = null;

  get count(): number {
    return this.#list.count;
  }

  add(serial: number, tombstone: Pick<SignedRecord, 'id' | 'stamp'>): void {
    this.#list.add(serial, tombstone.stamp.wallMs, tombstone.id);
  }

  /** Must be called for every removed record. Even the removal of a value can make a tombstone collectable. */
  onRecordRemoved(serial: number): void {
    this.#lastEmptySearch = null;
    this.#list.remove(serial);
    this.#heldSerials.delete(serial);
  }

  /** Makes `collect` skip this tombstone until `release` is called for it. See `#heldSerials`. */
  hold(serial: number): void {
    this.#heldSerials.add(serial);
  }

  release(serial: number): void {
    this.#heldSerials.delete(serial);
  }

  /**
   * Offers each tombstone within the limits to `tryCollect`, oldest first.
   *
   * @param lastSerial The serial number of the newest record, which shows whether records have been added.
   * @param tryCollect Receives the id of a tombstone. It tries to collect all tombstones that have the same key, and
   *   returns how many it has collected.
   * @returns The total number of tombstones that were collected.
   */
  collect(limits: CollectionLimits, lastSerial: number, tryCollect: (id: RecordId) => number): number {
    if (this.#wouldRepeatEmptySearch(limits, lastSerial)) return 0;

    const { stableSerial, beforeMs, maxCount } = limits;
    let collectedCount = 0;
    let earliestSkippedMs = Infinity;
    for (const offset of this.#list.iterateOffsets()) {
      const serial = this.#list.getSerial(offset);
      if (serial > stableSerial || collectedCount >= maxCount) break;
      if (this.#heldSerials.has(serial)) continue;

      const timestampMs = this.#list.getWallMs(offset);
      if (timestampMs >= beforeMs) earliestSkippedMs = Math.min(earliestSkippedMs, timestampMs);
      else collectedCount += tryCollect(this.#list.getId(offset));
    }

    // This frees the memory of the collected tombstones if the list has become mostly empty.
    this.#list.trim();
    this.#lastEmptySearch = collectedCount > 0 ? null : { lastSerial, stableSerial, earliestSkippedMs };
    return collectedCount;
  }

  /** Returns whether the last search collected nothing, and nothing has changed that could give another result. */
  #wouldRepeatEmptySearch(limits: CollectionLimits, lastSerial: number): boolean {
    const lastSearch = this.#lastEmptySearch;
    if (lastSearch === null) return false;

    const hasSameRecords =
      lastSearch.lastSerial === lastSerial && lastSearch.stableSerial === limits.stableSerial;
    // The result can also change if a tombstone that was too recent has become old enough.
    return hasSameRecords && limits.beforeMs <= lastSearch.earliestSkippedMs;
  }
}
