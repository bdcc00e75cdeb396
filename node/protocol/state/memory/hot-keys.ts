/**
 * A cache of the live records of keys that were read lately. A hot key's record is not unpacked for every reader.
 *
 * The cache is four-way set-associative; a new entry replaces the oldest of its four places. Of a thousand keys read in
 * turn, 16 in 10,000 never find a place; with half as many places it was 2 in 100, and reads were 6 to 14 % slower
 * (measured). A map whose oldest entry is deleted would do the same, but V8 links the outgrown tables of such a map,
 * and old ones keep thousands of dead records alive.
 */
import type { SignedRecord } from '../record.ts';

/** Takes 9 MiB with small records, and up to 45 (ADR 31). A guess at how many keys are hot at a time. */
export const HOT_KEYS_MAX = 8_192;
const WAYS = 4;

export class HotKeys {
  readonly #keys: (string | undefined)[] = [];
  readonly #live: (readonly SignedRecord[] | null | undefined)[] = [];

  /** @param places a power of two, at least 4 */
  constructor(places: number = HOT_KEYS_MAX) {
    // Full length at once: V8 would turn an array that is filled at random into a map.
    this.#keys.length = places;
    this.#live.length = places;
  }

  get(key: string): readonly SignedRecord[] | null {
    const at = this.#placeOf(key);
    return at < 0 ? null : (this.#live[at] ?? null);
  }

  set(key: string, live: readonly SignedRecord[]): void {
    const at = this.#placeOf(key);
    if (at >= 0) {
      this.#live[at] = live;
      return;
    }
    const first = this.#firstPlaceOf(key);
    for (let place = first + WAYS - 1; place > first; place -= 1) {
      this.#keys[place] = this.#keys[place - 1];
      this.#live[place] = this.#live[place - 1];
    }
    this.#keys[first] = key;
    this.#live[first] = live;
  }

  delete(key: string): void {
    const at = this.#placeOf(key);
    if (at >= 0) this.#live[at] = null;
  }

  /** @returns -1 when the key is not cached */
  #placeOf(key: string): number {
    const first = this.#firstPlaceOf(key);
    for (let place = first; place < first + WAYS; place += 1) if (this.#keys[place] === key) return place;
    return -1;
  }

  /**
   * The first of the key's places, by FNV-1a. An attacker who finds keys with equal places only makes them uncached.
   */
  #firstPlaceOf(key: string): number {
    let sum = 0x811c_9dc5;
    for (let i = 0; i < key.length; i++) sum = Math.imul(sum ^ key.charCodeAt(i), 0x0100_0193);
    return (sum ^ (sum >>> 16)) & (this.#keys.length - WAYS);
  }
}
