/**
 * Listings of a range of keys. A page shows one moment; when that moment cannot become durable, it shows what the disk
 * has.
 */
import { NodeHealingError } from '../errors.ts';
import type { KeyPage, Listed } from '../ports.ts';
import type { ReadView } from '../protocol/read-view.ts';
import { isWithin } from '../protocol/state/key-range.ts';
import { isReserved } from '../protocol/state/reserved.ts';
import type { Driver } from './driver.ts';
import { seenOf } from './durable-view.ts';
import { entryOf } from './entry.ts';
import { compareBytes, keyPageOf, mergedKeys, pageOf, type Page, type PageLimits } from './page.ts';

/** The state, and the driver that knows what is durable. */
export interface ListingModules {
  readonly core: Pick<ReadView, 'state'>;
  readonly driver: Pick<Driver, 'durable' | 'flushed' | 'unflushedKeys'>;
}

/** Lists keys and entries, and shows only what is durable. */
export class Listing {
  readonly #modules: ListingModules;

  constructor(modules: ListingModules) {
    this.#modules = modules;
  }

  async entries(listed: Listed, limits: PageLimits): Promise<Page> {
    const { driver, core } = this.#modules;
    const { state } = core;
    const page = pageOf(this.#keys(listed), limits, (key) => entryOf(seenOf(key, state.live(key))));
    return (await driver.flushed()) ? page : this.durableEntries(listed, limits);
  }

  /** Keys that have a value. No value is read. */
  async keys(listed: Listed, limit: number): Promise<KeyPage> {
    const { driver, core } = this.#modules;
    const { state } = core;
    const page = keyPageOf(this.#keys(listed), limit, (key) => state.hasValue(key));
    if (await driver.flushed()) return page;
    return keyPageOf(this.#durableKeys(listed), limit, (key) => driver.durable(key).version !== null);
  }

  /** What the disk has now. */
  durableEntries(listed: Listed, limits: PageLimits): Page {
    return pageOf(this.#durableKeys(listed), limits, (key) => entryOf(this.#modules.driver.durable(key)));
  }

  /**
   * Like `durableEntries`, for callers that ask during a flush. The store drops a replaced large value a moment
   * before it reports the flush, and meanwhile neither the old value nor the new one can be shown.
   *
   * @returns null: ask again when `retry` is called
   */
  durableEntriesOrLater(listed: Listed, limits: PageLimits, retry: () => void): Page | null {
    try {
      return this.durableEntries(listed, { ...limits, isLenient: false });
    } catch (error) {
      if (!(error instanceof NodeHealingError)) throw error;
      const flushed = this.#modules.driver.flushed();
      if (typeof flushed === 'boolean') return this.durableEntries(listed, limits);
      void flushed.then(retry);
      return null;
    }
  }

  /** A queue or a mass delete leaves long runs of tombstones, and one page may have to pass them all. */
  #keys(listed: Listed): Iterable<string> {
    return this.#modules.core.state.keysIn(listed, { ...listed, skipsDeleted: true });
  }

  /** Some keys of the state are not on disk yet, and some exist only on disk. */
  #durableKeys(listed: Listed): Iterable<string> {
    const { driver } = this.#modules;
    const { isReverse = false, areReserved = false } = listed;
    const order = isReverse ? (a: string, b: string): number => compareBytes(b, a) : compareBytes;
    const unflushed = driver
      .unflushedKeys()
      .filter((key) => isReserved(key) === areReserved && isWithin(key, listed));
    return mergedKeys(this.#keys(listed), unflushed.toSorted(order), order);
  }
}
