/**
 * The keys in the order of their UTF-8 bytes, for listings, in 4 bytes per key: the keys' cells, sorted by the keys.
 *
 * Nothing is sorted before the first listing. From then on, new and removed keys are noted, and the next listing merges
 * them in one pass. When more than a quarter has changed without a listing, the order is dropped. So neither a write
 * nor a page of a listing pays for sorting everything; only the first page does.
 */
import { firstIndex } from '../binary-search.ts';
import type { KeyRange } from '../key-range.ts';
import type { KeyBytes } from './packed-records.ts';

/** Where the keys are. */
export interface OrderedKeys {
  /** all cells that have a key, in any order */
  cells(): Uint32Array;
  keyOf(cell: number): KeyBytes;
  /** Called once the order has dropped a removed cell, whose number may then be reused. */
  released(cell: number): void;
}

/** Up to this many changes never drop the order. */
const CHANGES_MIN = 1_024;
/** Shorter runs are sorted by whole keys. */
const RUN_MIN = 16;

/** A lazily sorted index of the keys. */
export class KeyOrder {
  readonly #keys: OrderedKeys;
  #sorted: Uint32Array | null = null;
  #added: number[] = [];
  readonly #gone = new Set<number>();

  constructor(keys: OrderedKeys) {
    this.#keys = keys;
  }

  /** @param cell not in the order */
  add(cell: number): void {
    if (this.#sorted === null) return;
    this.#added.push(cell);
    this.#bound(this.#sorted.length);
  }

  /** The cell's number may be used again after `released`, which comes now or later. */
  remove(cell: number): void {
    if (this.#sorted === null) {
      this.#keys.released(cell);
      return;
    }
    this.#gone.add(cell);
    this.#bound(this.#sorted.length);
  }

  /** Cells of the keys in this range, the last one first if `isReverse`. A change ends a walk under way. */
  *within({ from, to }: KeyRange, isReverse: boolean): Generator<number, void, undefined> {
    const sorted = this.#refresh();
    const first = from === null ? 0 : this.#firstFrom(sorted, 0, from);
    const end = to === null ? sorted.length : this.#firstFrom(sorted, first, to);
    if (isReverse) for (let i = end - 1; i >= first; i--) yield sorted[i] ?? 0;
    else for (let i = first; i < end; i++) yield sorted[i] ?? 0;
  }

  #firstFrom(sorted: Uint32Array, low: number, key: Uint8Array): number {
    return firstIndex(low, sorted.length, (i) => compareWith(this.#keys.keyOf(sorted[i] ?? 0), key) >= 0);
  }

  #bound(size: number): void {
    if (this.#added.length + this.#gone.size <= Math.max(CHANGES_MIN, size / 4)) return;
    this.#sorted = null;
    this.#added = [];
    this.#release();
  }

  #refresh(): Uint32Array {
    if (this.#sorted === null) {
      this.#sorted = this.#keys.cells();
      sortByKey(this.#sorted, this.#keys);
      return this.#sorted;
    }
    const gone = this.#gone;
    const kept = gone.size === 0 ? this.#sorted : without(this.#sorted, gone);
    const added = Uint32Array.from(this.#added.filter((cell) => !gone.has(cell)));
    sortByKey(added, this.#keys);
    this.#sorted = added.length === 0 ? kept : this.#merged(kept, added);
    this.#added = [];
    this.#release();
    return this.#sorted;
  }

  #merged(kept: Uint32Array, added: Uint32Array): Uint32Array {
    const merged = new Uint32Array(kept.length + added.length);
    const stride = Math.ceil(kept.length / added.length);
    let from = 0;
    for (const [before, cell] of added.entries()) {
      const isAbove = (i: number): boolean => compare(this.#keys, kept[i] ?? 0, cell) > 0;
      // Hwang and Lin, 1972: the next place is about one stride away.
      let low = from;
      while (low + stride < kept.length && !isAbove(low + stride - 1)) low += stride;
      const to = firstIndex(low, Math.min(low + stride, kept.length), isAbove);
      merged.set(kept.subarray(from, to), from + before);
      merged[to + before] = cell;
      from = to;
    }
    merged.set(kept.subarray(from), from + added.length);
    return merged;
  }

  #release(): void {
    for (const cell of this.#gone) this.#keys.released(cell);
    this.#gone.clear();
  }
}

/** Overwrites `cells`. Uses a table, because `Set.has` for every cell is slow, and a queue lists after each removal. */
function without(cells: Uint32Array, gone: ReadonlySet<number>): Uint32Array {
  const isGone = new Uint8Array(1 + [...gone].reduce((a, b) => Math.max(a, b)));
  for (const cell of gone) isGone[cell] = 1;
  let end = 0;
  for (let i = 0; i < cells.length; i++) {
    const cell = cells[i] ?? 0;
    if (cell >= isGone.length || isGone[cell] === 0) cells[end++] = cell;
  }
  return cells.slice(0, end);
}

/**
 * Sorts by four bytes at a time: key bytes and cell make one 64-bit number, which the engine sorts natively, and runs
 * of equal bytes go on with the next four. Comparing whole keys takes four times as long.
 */
function sortByKey(cells: Uint32Array, keys: OrderedKeys): void {
  // The second word is the higher one on every processor that Node runs on but s390x.
  const words = new Uint32Array(2 * cells.length);
  const numbers = new BigUint64Array(words.buffer);
  const sortRun = (from: number, to: number, known: number): void => {
    const depth = sharedBytes(cells.subarray(from, to), keys, known);
    for (let i = from; i < to; i++) {
      const cell = cells[i] ?? 0;
      words[2 * i] = cell;
      words[2 * i + 1] = wordAt(keys.keyOf(cell), depth);
    }
    numbers.subarray(from, to).sort();
    for (let i = from; i < to; i++) cells[i] = words[2 * i] ?? 0;
    for (let start = from; start < to;) {
      const word = words[2 * start + 1] ?? 0;
      let end = start + 1;
      while (end < to && words[2 * end + 1] === word) end += 1;
      // Zeros may be bytes of the key or padding after its end.
      if (word === 0 || end - start < RUN_MIN) cells.subarray(start, end).sort((a, b) => compare(keys, a, b));
      else sortRun(start, end, depth + 4);
      start = end;
    }
  };
  if (cells.length > 1) sortRun(0, cells.length, 0);
}

/** The length of the prefix that these keys share, but at least `known`. */
function sharedBytes(cells: Uint32Array, keys: OrderedKeys, known: number): number {
  const first = keys.keyOf(cells[0] ?? 0);
  let shared = first.end - first.start;
  for (let i = 1; i < cells.length && shared > known; i++) {
    const { memory, start, end } = keys.keyOf(cells[i] ?? 0);
    const limit = Math.min(shared, end - start);
    shared = known;
    while (shared < limit && memory[start + shared] === first.memory[first.start + shared]) shared += 1;
  }
  return Math.max(known, shared);
}

function compare(keys: OrderedKeys, a: number, b: number): number {
  const [x, y] = [keys.keyOf(a), keys.keyOf(b)];
  return x.memory.compare(y.memory, y.start, y.end, x.start, x.end);
}

function compareWith({ memory, start, end }: KeyBytes, key: Uint8Array): number {
  return memory.compare(key, 0, key.length, start, end);
}

/** Four bytes of a key from `depth` on, as a big-endian number, with zeros behind the key's end. */
function wordAt({ memory, start, end }: KeyBytes, depth: number): number {
  const at = start + depth;
  if (at + 4 <= end) return memory.readUInt32BE(at);
  let word = 0;
  for (let i = at; i < at + 4; i++) word = word * 256 + (i < end ? (memory[i] ?? 0) : 0);
  return word;
}
