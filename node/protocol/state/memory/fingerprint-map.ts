/**
 * A multimap from 32-bit fingerprints to small numbers. It grows to 9 to 10 bytes per entry, plus 32 KiB at most. It
 * is an open-addressed table whose entries are sorted by fingerprint. Each entry is as near as possible to where it
 * would be if all were spread evenly. So growing is one pass, and a search ends at the first greater fingerprint.
 *
 * Fingerprints must be spread evenly, even when an attacker chooses what is fingerprinted: see `Fingerprinter`. If they
 * are not, the table is slow but correct.
 */
import { freeNow } from './slab.ts';

/**
 * A fuller table makes searches long: at 0.9 about 5 steps for an entry that is there, and 50 entries moved for a new
 * one.
 */
const LOAD_MAX = 0.9;
const GROWTH = 1.125;
/** A small table doubles, but by at most this many places: 32 KiB. Growth by an eighth moves each entry nine times. */
const DOUBLING_HOMES_MAX = 4_096;
/** A table shrinks when it is this many times as large as one that has just grown to hold its entries. */
const SHRINK_AT = 1.75;
const HOMES_MIN = 16;
const TAIL_MIN = 16;
const SPAN = 2 ** 32;
const NONE = -1;

/** A hash table from 32-bit fingerprints to numbers; one fingerprint may have several. */
export class FingerprintMap {
  /** pairs of number + 1, which is 0 where the place is empty, and fingerprint */
  #table = new Uint32Array(2 * (HOMES_MIN + TAIL_MIN));
  /** places that fingerprints are spread over; the tail after them takes the overflow */
  #homes = HOMES_MIN;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get bytes(): number {
    return this.#table.byteLength;
  }

  /** @param number 0 to 2^32-2 */
  add(fingerprint: number, number: number): void {
    if (this.#size + 1 > this.#homes * LOAD_MAX) this.#rebuild(grown(this.#homes), TAIL_MIN);
    let table = this.#table;
    if (table[table.length - 2] !== 0) {
      this.#rebuild(this.#homes, 2 * (table.length / 2 - this.#homes));
      table = this.#table;
    }
    const at = this.#lowerBound(fingerprint);
    let end = at;
    while (table[end] !== 0) end += 2;
    if (end > at) table.copyWithin(at + 2, at, end);
    table[at] = number + 1;
    table[at + 1] = fingerprint;
    this.#size += 1;
  }

  /** Moves a list into this empty map. */
  fill(list: FingerprintList): void {
    this.#size = list.size;
    this.#table = list.drainSorted();
    this.#rebuild(homesFor(this.#size), TAIL_MIN);
  }

  /** @returns whether the pair was there */
  remove(fingerprint: number, number: number): boolean {
    const table = this.#table;
    let at = this.#lowerBound(fingerprint);
    while (table[at] !== number + 1 || table[at + 1] !== fingerprint) {
      if (!isAt(table, at, fingerprint)) return false;
      at += 2;
    }
    let end = at + 2;
    while (end < table.length && table[end] !== 0 && this.#homeOf(table[end + 1] ?? 0) < end) end += 2;
    if (end > at + 2) table.copyWithin(at, at + 2, end);
    table[end - 2] = 0;
    table[end - 1] = 0;
    this.#size -= 1;
    // A table that has just grown is far from shrinking, and the other way round.
    const needed = grown(homesFor(this.#size));
    if (this.#homes > needed * SHRINK_AT) this.#rebuild(needed, TAIL_MIN);
    return true;
  }

  /** A cursor to the first entry of a fingerprint, valid until the next change; negative when there is none. */
  first(fingerprint: number): number {
    const at = this.#lowerBound(fingerprint);
    return isAt(this.#table, at, fingerprint) ? at : NONE;
  }

  /** The next cursor; negative after the last entry of the fingerprint. */
  next(cursor: number): number {
    return isAt(this.#table, cursor + 2, this.#table[cursor + 1] ?? 0) ? cursor + 2 : NONE;
  }

  /** The number at a cursor. */
  at(cursor: number): number {
    return (this.#table[cursor] ?? 0) - 1;
  }

  /** The least fingerprint in the map that is not below this one; null when there is none. */
  ceiling(fingerprint: number): number | null {
    if (fingerprint >= SPAN) return null;
    const table = this.#table;
    let at = this.#lowerBound(fingerprint);
    while (table[at] === 0) at += 2;
    return table[at + 1] ?? null;
  }

  /** All numbers, in no particular order. */
  numbers(): Uint32Array {
    const numbers = new Uint32Array(this.#size);
    let count = 0;
    for (let at = 0; at < this.#table.length; at += 2) {
      const entry = this.#table[at] ?? 0;
      if (entry !== 0) numbers[count++] = entry - 1;
    }
    return numbers;
  }

  /** Where the first entry with this fingerprint is, or would be inserted. */
  #lowerBound(fingerprint: number): number {
    const table = this.#table;
    let at = this.#homeOf(fingerprint);
    while (table[at] !== 0 && (table[at + 1] ?? SPAN) < fingerprint) at += 2;
    return at;
  }

  #homeOf(fingerprint: number): number {
    return homeOf(fingerprint, this.#homes);
  }

  #rebuild(homes: number, tail: number): void {
    const old = this.#table;
    this.#homes = homes;
    let table = new Uint32Array(2 * (homes + tail));
    const end = spread(old, table, homes);
    // `add` needs the last place to be empty.
    if (end >= table.length) {
      table = new Uint32Array(end + 2 * tail);
      spread(old, table, homes);
    }
    this.#table = table;
    freeNow(old);
  }
}

function homeOf(fingerprint: number, homes: number): number {
  return 2 * Math.floor((fingerprint / SPAN) * homes);
}

/**
 * Copies sorted entries into an empty table. Each goes right after the previous one, or to its home if that is later.
 *
 * @returns where the last entry ends; entries beyond the table are left out
 */
function spread(entries: Uint32Array, table: Uint32Array, homes: number): number {
  let to = 0;
  for (let from = 0; from < entries.length; from += 2) {
    const entry = entries[from] ?? 0;
    if (entry === 0) continue;
    const fingerprint = entries[from + 1] ?? 0;
    to = Math.max(to, homeOf(fingerprint, homes));
    if (to < table.length) {
      table[to] = entry;
      table[to + 1] = fingerprint;
    }
    to += 2;
  }
  return to;
}

/** The fewest places that hold so many entries. */
function homesFor(size: number): number {
  return Math.max(HOMES_MIN, Math.ceil(size / LOAD_MAX));
}

function grown(homes: number): number {
  return Math.max(Math.ceil(homes * GROWTH), homes + Math.min(homes, DOUBLING_HOMES_MAX));
}

function isAt(table: Uint32Array, at: number, fingerprint: number): boolean {
  return at < table.length && table[at] !== 0 && table[at + 1] === fingerprint;
}

/**
 * Entries for a new map. Adding them to the map one by one would touch memory at random; a list is sorted once, at the
 * end.
 */
export class FingerprintList {
  /** pairs of number + 1 and fingerprint, and room for more */
  #pairs = new Uint32Array(2 * HOMES_MIN);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(fingerprint: number, number: number): void {
    if (2 * this.#size === this.#pairs.length) this.#grow();
    this.#pairs[2 * this.#size] = number + 1;
    this.#pairs[2 * this.#size + 1] = fingerprint;
    this.#size += 1;
  }

  /** Sorts the list, and yields every number but the lowest of each repeated fingerprint. */
  *repeated(): Generator<number, void, undefined> {
    this.#sort();
    for (let at = 2; at < 2 * this.#size; at += 2) {
      if (this.#pairs[at + 1] === this.#pairs[at - 1]) yield (this.#pairs[at] ?? 0) - 1;
    }
  }

  /** Pairs of number + 1 and fingerprint, by fingerprint, then number. */
  drainSorted(): Uint32Array<ArrayBuffer> {
    this.#sort();
    const pairs = this.#pairs.subarray(0, 2 * this.#size);
    this.#pairs = new Uint32Array(0);
    this.#size = 0;
    return pairs;
  }

  #sort(): void {
    // The second word is the higher one on every processor that Node runs on but s390x.
    new BigUint64Array(this.#pairs.buffer, 0, this.#size).sort();
  }

  #grow(): void {
    const larger = new Uint32Array(2 * this.#pairs.length);
    larger.set(this.#pairs);
    freeNow(this.#pairs);
    this.#pairs = larger;
  }
}
