/**
 * Reads a range of keys one page at a time, for the listings of the HTTP API (api.ts) and for the initial snapshot of a
 * watch (watcher.ts).
 *
 * A page shows the state of one moment. It is read from memory, and returned when that state is on disk. If the store
 * refuses writes, the page shows the state on disk instead.
 */
import { NodeHealingError } from '../errors.ts';
import type { KeyPage, ListingRange } from '../ports.ts';
import type { ReadView } from '../protocol/read-view.ts';
import { isKeyInRange } from '../protocol/state/key-range.ts';
import { isReserved } from '../protocol/state/reserved.ts';
import type { Driver } from './driver.ts';
import { createKeySnapshot } from './durable-view.ts';
import { toReadEntry } from './entry.ts';
import {
  compareUtf8Bytes,
  collectKeyPage,
  mergeSortedKeys,
  collectEntryPage,
  type EntryPage,
  type PageLimits,
} from './page.ts';

/** The protocol core, which has the state in memory, and the driver, which knows what is on disk. */
export interface RangeReaderDependencies {
  readonly core: Pick<ReadView, 'state'>;
  readonly driver: Pick<Driver, 'readDurableKey' | 'waitForFlush' | 'listUnflushedKeys'>;
}

/** Lists keys and entries, and shows only what is on disk. */
export class RangeReader {
  readonly #dependencies: RangeReaderDependencies;

  constructor(dependencies: RangeReaderDependencies) {
    this.#dependencies = dependencies;
  }

  /** Returns the first page of the entries in the range. */
  async listEntries(range: ListingRange, limits: PageLimits): Promise<EntryPage> {
    const { driver, core } = this.#dependencies;
    const { state } = core;
    const readEntry = (key: string) => toReadEntry(createKeySnapshot(key, state.getLiveRecords(key)));
    const page = collectEntryPage(this.#iterateKeysInMemory(range), limits, readEntry);

    // `waitForFlush` returns false if the store refuses writes. The page from memory may then not be on disk.
    const isDurable = await driver.waitForFlush();
    return isDurable ? page : this.listDurableEntries(range, limits);
  }

  /** Returns the first page of the keys in the range that have a value, without reading the values. */
  async listKeys(range: ListingRange, limit: number): Promise<KeyPage> {
    const { driver, core } = this.#dependencies;
    const { state } = core;
    const page = collectKeyPage(this.#iterateKeysInMemory(range), limit, (key) => state.hasValue(key));

    const isDurable = await driver.waitForFlush();
    if (isDurable) return page;

    const hasValueOnDisk = (key: string): boolean => driver.readDurableKey(key).version !== null;
    return collectKeyPage(this.#iterateKeysPossiblyOnDisk(range), limit, hasValueOnDisk);
  }

  /** Returns the first page of the entries in the range as they are on disk now, without waiting for a flush. */
  listDurableEntries(range: ListingRange, limits: PageLimits): EntryPage {
    const readEntryOnDisk = (key: string) => toReadEntry(this.#dependencies.driver.readDurableKey(key));
    return collectEntryPage(this.#iterateKeysPossiblyOnDisk(range), limits, readEntryOnDisk);
  }

  /**
   * Works like `listDurableEntries`, but may be called during a flush. Just before a flush ends, the store drops the
   * large values that were replaced. For a moment, such a value looks damaged.
   *
   * @returns null if the page cannot be read now. The caller should try again when `onRetry` is called.
   */
  tryListDurableEntries(range: ListingRange, limits: PageLimits, onRetry: () => void): EntryPage | null {
    try {
      // This first attempt is strict: a damaged value throws a `NodeHealingError`. A lenient attempt would list the key
      // as unreadable, even if its value only looks damaged.
      return this.listDurableEntries(range, { ...limits, isLenient: false });
    } catch (error) {
      if (!(error instanceof NodeHealingError)) throw error;

      // `waitForFlush` returns a promise only if there is a flush to wait for. If there is none, the damage is real,
      // and the caller's own `limits` decide what happens.
      const flushResult = this.#dependencies.driver.waitForFlush();
      const isFlushPending = typeof flushResult !== 'boolean';
      if (!isFlushPending) return this.listDurableEntries(range, limits);

      void flushResult.then(onRetry);
      return null;
    }
  }

  #iterateKeysInMemory(range: ListingRange): Iterable<string> {
    // The core skips deleted keys, because it can do so cheaply. After a mass delete, one page may have to skip very
    // many of them.
    const scanOptions = { ...range, skipsDeleted: true };
    return this.#dependencies.core.state.iterateKeys(range, scanOptions);
  }

  /**
   * Yields the keys in memory together with the keys that have unflushed changes. A key that was deleted in memory may
   * still have a value on disk. The caller must check which keys have a value there.
   */
  #iterateKeysPossiblyOnDisk(range: ListingRange): Iterable<string> {
    const { driver } = this.#dependencies;
    const { isReverse = false, selectsReservedKeys = false } = range;
    const compareKeys = isReverse ? compareKeysDescending : compareUtf8Bytes;

    // A listing shows either the clients' keys or the reserved keys, which hold the cluster's own data.
    const belongsToListing = (key: string): boolean =>
      isReserved(key) === selectsReservedKeys && isKeyInRange(key, range);
    const unflushedKeys = driver.listUnflushedKeys().filter(belongsToListing);
    return mergeSortedKeys(
      this.#iterateKeysInMemory(range),
      unflushedKeys.toSorted(compareKeys),
      compareKeys,
    );
  }
}

function compareKeysDescending(a: string, b: string): number {
  return compareUtf8Bytes(b, a);
}
