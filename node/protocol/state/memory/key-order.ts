/**
 * Keeps the keys of a `RecordStore` sorted by their UTF-8 bytes, so that clients can list them page by page. The store
 * keeps each key in a numbered place, called a cell (key-cells.ts). The sorted array holds only these numbers, so it
 * takes 4 bytes for each key.
 *
 * The keys are not sorted until they are first listed. After that, added and removed keys are only noted, and the next
 * listing merges these changes into the sorted array in one pass. If more than a quarter of the keys change without a
 * listing, the sorted array is discarded. As a result, only the first page of a listing pays for sorting all keys.
 * Writes and later pages never do.
 */
import { findFirstIndex } from '../binary-search.ts';
import type { KeyRange } from '../key-range.ts';
import { WORD_BYTES } from './digest-buffers.ts';
import type { KeyBytes } from './packed-records.ts';

/** Gives `KeyOrder` access to the keys that it sorts. */
export interface KeySource {
  /** Returns a new array with the cells of all keys, in any order. */
  listCells(): Uint32Array;
  getKeyBytes(cell: number): KeyBytes;
  /** Is called when `KeyOrder` no longer refers to the cell of a removed key. The cell's number may then be reused. */
  onCellReleased(cell: number): void;
}

/** The sorted array is discarded when the pending changes exceed this fraction of its length. */
const MAX_CHANGED_FRACTION = 1 / 4;
/** This many pending changes are always allowed, even if the sorted array is short. */
const ALWAYS_ALLOWED_CHANGES = 1_024;
/**
 * `sortCellsByKey` sorts a large group of keys four bytes at a time. Below this size, it compares whole keys instead.
 */
const MIN_GROUP_SIZE_FOR_WORD_SORT = 16;

export class KeyOrder {
  readonly #keySource: KeySource;
  /** The cells in the order of their keys, without the pending changes. Null if the keys are not currently sorted. */
  #sortedCells: Uint32Array | null = null;
  #pendingAdditions: number[] = [];
  readonly #pendingRemovals = new Set<number>();

  constructor(keySource: KeySource) {
    this.#keySource = keySource;
  }

  /** Notes a new key. The cell must not be known already. */
  add(cell: number): void {
    if (this.#sortedCells === null) return;

    this.#pendingAdditions.push(cell);
    this.#discardOrderIfTooStale(this.#sortedCells.length);
  }

  /** Notes a removed key. The cell must not be reused until `onCellReleased` is called, which happens now or later. */
  remove(cell: number): void {
    if (this.#sortedCells === null) {
      this.#keySource.onCellReleased(cell);
      return;
    }

    this.#pendingRemovals.add(cell);
    this.#discardOrderIfTooStale(this.#sortedCells.length);
  }

  /**
   * Yields the cells of the keys in the range, in ascending order, or in descending order if `isReverse` is true. The
   * iteration must not be continued after a key has been added or removed.
   */
  *iterateRange(range: KeyRange, isReverse: boolean): Generator<number, void, undefined> {
    const cells = this.#updateSortedCells();
    const startIndex = range.from === null ? 0 : this.#findLowerBound(cells, 0, range.from);
    const endIndex = range.to === null ? cells.length : this.#findLowerBound(cells, startIndex, range.to);

    if (isReverse) {
      for (let i = endIndex - 1; i >= startIndex; i--) yield cells[i] ?? 0;
    } else {
      for (let i = startIndex; i < endIndex; i++) yield cells[i] ?? 0;
    }
  }

  /** Returns the first index, from `startIndex` on, whose key is not less than `bound`. */
  #findLowerBound(sortedCells: Uint32Array, startIndex: number, bound: Uint8Array): number {
    const isAtOrAboveBound = (index: number): boolean => {
      const key = this.#keySource.getKeyBytes(sortedCells[index] ?? 0);
      return compareKeyWithBound(key, bound) >= 0;
    };
    return findFirstIndex(startIndex, sortedCells.length, isAtOrAboveBound);
  }

  #discardOrderIfTooStale(sortedCount: number): void {
    const changeCount = this.#pendingAdditions.length + this.#pendingRemovals.size;
    const maxChangeCount = Math.max(ALWAYS_ALLOWED_CHANGES, sortedCount * MAX_CHANGED_FRACTION);
    if (changeCount <= maxChangeCount) return;

    this.#sortedCells = null;
    this.#clearPendingChanges();
  }

  /** Brings the sorted array up to date, and returns it. */
  #updateSortedCells(): Uint32Array {
    if (this.#sortedCells === null) {
      this.#sortedCells = this.#keySource.listCells();
      sortCellsByKey(this.#sortedCells, this.#keySource);
      return this.#sortedCells;
    }

    const removedCells = this.#pendingRemovals;
    const remainingCells =
      removedCells.size === 0 ? this.#sortedCells : removeCells(this.#sortedCells, removedCells);

    const addedCells = Uint32Array.from(this.#pendingAdditions.filter((cell) => !removedCells.has(cell)));
    sortCellsByKey(addedCells, this.#keySource);

    this.#sortedCells =
      addedCells.length === 0 ? remainingCells : this.#mergeSorted(remainingCells, addedCells);
    this.#clearPendingChanges();
    return this.#sortedCells;
  }

  /**
   * Merges two sorted arrays, of which `addedCells` is usually much shorter.
   *
   * This is the binary merge of Hwang and Lin (1972). A stride is the average distance between the insertion points of
   * two added cells. The search for each insertion point advances in whole strides, and then uses a binary search
   * within one stride.
   */
  #mergeSorted(oldCells: Uint32Array, addedCells: Uint32Array): Uint32Array {
    const mergedCells = new Uint32Array(oldCells.length + addedCells.length);
    const stride = Math.ceil(oldCells.length / addedCells.length);
    let copiedOldCount = 0;

    for (const [addedIndex, addedCell] of addedCells.entries()) {
      const isAfterAddedCell = (oldIndex: number): boolean =>
        compareCells(this.#keySource, oldCells[oldIndex] ?? 0, addedCell) > 0;

      let strideStart = copiedOldCount;
      while (strideStart + stride < oldCells.length && !isAfterAddedCell(strideStart + stride - 1)) {
        strideStart += stride;
      }
      const strideEnd = Math.min(strideStart + stride, oldCells.length);
      const insertionIndex = findFirstIndex(strideStart, strideEnd, isAfterAddedCell);

      // In the result, everything is shifted by the number of cells that have already been added.
      mergedCells.set(oldCells.subarray(copiedOldCount, insertionIndex), copiedOldCount + addedIndex);
      mergedCells[insertionIndex + addedIndex] = addedCell;
      copiedOldCount = insertionIndex;
    }

    mergedCells.set(oldCells.subarray(copiedOldCount), copiedOldCount + addedCells.length);
    return mergedCells;
  }

  #clearPendingChanges(): void {
    this.#pendingAdditions = [];
    for (const cell of this.#pendingRemovals) this.#keySource.onCellReleased(cell);
    this.#pendingRemovals.clear();
  }
}

/** Returns the cells that are not in `removedCells`, which must not be empty. The input array is overwritten. */
function removeCells(cells: Uint32Array, removedCells: ReadonlySet<number>): Uint32Array {
  // An array of flags is faster than calling `Set.has` for every cell. The speed matters if a client lists the keys
  // after every removal, for example because it uses the keys as a queue.
  const highestRemovedCell = [...removedCells].reduce((a, b) => Math.max(a, b));
  const removedFlags = new Uint8Array(highestRemovedCell + 1);
  for (const cell of removedCells) removedFlags[cell] = 1;

  let remainingCount = 0;
  for (let i = 0; i < cells.length; i++) {
    const cell = cells[i] ?? 0;
    const isRemoved = cell < removedFlags.length && removedFlags[cell] !== 0;
    if (isRemoved) continue;

    cells[remainingCount] = cell;
    remainingCount += 1;
  }
  return cells.slice(0, remainingCount);
}

/**
 * Sorts the cells in place by their keys.
 *
 * The keys are sorted by one word (four bytes) at a time. That word and the cell's number are combined into one 64-bit
 * number, which the JavaScript engine sorts natively. Each group of keys with the same word is then sorted by the next
 * word. This is four times as fast as comparing whole keys.
 */
function sortCellsByKey(cells: Uint32Array, keySource: KeySource): void {
  // Each 64-bit number occupies two elements of `halves`: first a cell, and then a word of the cell's key. On a
  // little-endian processor, the second half is the more significant one, so the numbers are sorted by the key's word.
  // All processors that Node.js supports are little-endian, except for s390x.
  const halves = new Uint32Array(2 * cells.length);
  const combinedNumbers = new BigUint64Array(halves.buffer);
  const getKeyWord = (index: number): number => halves[2 * index + 1] ?? 0;

  /** Sorts a range of the cells by the word that begins at byte `keyOffset` of their keys. */
  const sortByWord = (start: number, end: number, keyOffset: number): void => {
    for (let i = start; i < end; i++) {
      const cell = cells[i] ?? 0;
      halves[2 * i] = cell;
      halves[2 * i + 1] = readKeyWord(keySource.getKeyBytes(cell), keyOffset);
    }
    combinedNumbers.subarray(start, end).sort();
    for (let i = start; i < end; i++) cells[i] = halves[2 * i] ?? 0;
  };

  /** Completely sorts a range of the cells, whose keys are known to agree in their first `knownPrefixBytes` bytes. */
  const sortRange = (start: number, end: number, knownPrefixBytes: number): void => {
    const commonPrefixBytes = measureCommonPrefix(cells.subarray(start, end), keySource, knownPrefixBytes);
    sortByWord(start, end, commonPrefixBytes);

    let groupStart = start;
    while (groupStart < end) {
      const groupWord = getKeyWord(groupStart);
      let groupEnd = groupStart + 1;
      while (groupEnd < end && getKeyWord(groupEnd) === groupWord) groupEnd += 1;

      // A word of zeros may mean that the keys have ended, because keys are padded with zeros. Sorting such a group by
      // further words might never finish, so its whole keys are compared.
      const mayHaveEnded = groupWord === 0;
      const isSmallGroup = groupEnd - groupStart < MIN_GROUP_SIZE_FOR_WORD_SORT;
      if (mayHaveEnded || isSmallGroup) {
        cells.subarray(groupStart, groupEnd).sort((cellA, cellB) => compareCells(keySource, cellA, cellB));
      } else {
        sortRange(groupStart, groupEnd, commonPrefixBytes + WORD_BYTES);
      }
      groupStart = groupEnd;
    }
  };

  if (cells.length > 1) sortRange(0, cells.length, 0);
}

/**
 * Returns the length in bytes of the prefix that the keys of all these cells have in common. The first
 * `knownPrefixBytes` bytes are not compared, and the result is never less than that.
 */
function measureCommonPrefix(cells: Uint32Array, keySource: KeySource, knownPrefixBytes: number): number {
  const firstKey = keySource.getKeyBytes(cells[0] ?? 0);
  let commonBytes = firstKey.end - firstKey.start;

  for (let i = 1; i < cells.length && commonBytes > knownPrefixBytes; i++) {
    const key = keySource.getKeyBytes(cells[i] ?? 0);
    const maxMatchingBytes = Math.min(commonBytes, key.end - key.start);

    let matchingBytes = knownPrefixBytes;
    while (matchingBytes < maxMatchingBytes) {
      if (key.buffer[key.start + matchingBytes] !== firstKey.buffer[firstKey.start + matchingBytes]) break;
      matchingBytes += 1;
    }
    commonBytes = matchingBytes;
  }
  return Math.max(knownPrefixBytes, commonBytes);
}

/** Compares the keys of two cells. The result is negative if the key of `cellA` comes first. */
function compareCells(keySource: KeySource, cellA: number, cellB: number): number {
  const keyA = keySource.getKeyBytes(cellA);
  const keyB = keySource.getKeyBytes(cellB);
  // `Buffer.compare` takes the range of the other buffer first, and then its own range.
  return keyA.buffer.compare(keyB.buffer, keyB.start, keyB.end, keyA.start, keyA.end);
}

function compareKeyWithBound(key: KeyBytes, bound: Uint8Array): number {
  return key.buffer.compare(bound, 0, bound.length, key.start, key.end);
}

/** Reads four bytes of a key as a big-endian number. Bytes after the end of the key count as zeros. */
function readKeyWord(key: KeyBytes, keyOffset: number): number {
  const wordStart = key.start + keyOffset;
  const wordEnd = wordStart + WORD_BYTES;
  if (wordEnd <= key.end) return key.buffer.readUInt32BE(wordStart);

  let word = 0;
  for (let offset = wordStart; offset < wordEnd; offset++) {
    const byte = offset < key.end ? (key.buffer[offset] ?? 0) : 0;
    word = word * 256 + byte;
  }
  return word;
}
