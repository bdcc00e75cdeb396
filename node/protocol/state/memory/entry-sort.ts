/**
 * Stores and sorts the entries that trie-loader.ts collects for the Merkle trie. An entry takes 64 bytes, and consists
 * of a path (the hash of a key) followed by a record id. The entries lie in large chunks of memory, and are numbered in
 * the order in which they were added.
 *
 * The entries themselves are never moved. Instead, this file sorts an array with one small item for each entry. An item
 * consists of two 32-bit words, which are the entry's number and its prefix (the first 32 bits of its path). The
 * position of an item in that array is called its rank.
 *
 * A radix sort first orders the items by prefix. An insertion sort then orders the few items with equal prefixes by
 * their whole paths.
 */
import type { CooperativeTask } from '../../cooperative-task.ts';
import {
  toBigEndian,
  comparePaths,
  PATH_AND_ID_BYTES,
  PATH_AND_ID_WORDS,
  WORD_BYTES,
} from './digest-buffers.ts';
import type { SortedEntries } from './trie-bulk-build.ts';

/** A full chunk holds 2^19 entries, which take 32 MiB. */
const CHUNK_ENTRIES_LOG2 = 19;
export const ENTRIES_PER_CHUNK = 1 << CHUNK_ENTRIES_LOG2;

/** The sort lets other work run after this many entries, which take about a millisecond. */
const ENTRIES_PER_YIELD = 65_536;

/** The radix sort splits a prefix into three digits of up to eleven bits, and begins with the lowest digit. */
const DIGIT_BITS = 11;
const RADIX = 1 << DIGIT_BITS;
const DIGIT_SHIFTS = [0, DIGIT_BITS, 2 * DIGIT_BITS] as const;

const WORDS_PER_ITEM = 2;

/** Holds consecutive entries. The two fields are views of the same memory. */
export interface EntryChunk {
  readonly bytes: Buffer<ArrayBuffer>;
  readonly words: Uint32Array<ArrayBuffer>;
}

/** Creates a chunk with room for this many entries. Its memory is not initialised. */
export function createEntryChunk(capacity: number): EntryChunk {
  const { buffer } = Buffer.allocUnsafeSlow(capacity * PATH_AND_ID_BYTES);
  return { bytes: Buffer.from(buffer), words: new Uint32Array(buffer) };
}

/** Returns the chunk that holds the entry with this number. */
export function getEntryChunk(chunks: readonly EntryChunk[], entryNumber: number): EntryChunk {
  const chunk = chunks[entryNumber >>> CHUNK_ENTRIES_LOG2];
  if (chunk === undefined) throw new RangeError(`no entry ${entryNumber}`);
  return chunk;
}

/** Returns the offset in bytes at which an entry begins in its chunk. */
export function getEntryByteOffset(entryNumber: number): number {
  return (entryNumber % ENTRIES_PER_CHUNK) * PATH_AND_ID_BYTES;
}

function getEntryWordOffset(entryNumber: number): number {
  return getEntryByteOffset(entryNumber) / WORD_BYTES;
}

/** Sorts the entries by path. If several entries have the same path, the result includes only the last of them. */
export function* sortEntries(
  chunks: readonly EntryChunk[],
  entryCount: number,
): CooperativeTask<SortedEntryView> {
  // Each pass of the radix sort copies the items from one array to another, so two arrays are needed.
  const wordsPerArray = WORDS_PER_ITEM * entryCount;
  const scratch = reserveScratchWords(chunks, entryCount, 2 * wordsPerArray);
  let items = scratch.subarray(0, wordsPerArray);
  let spareItems = scratch.subarray(wordsPerArray, 2 * wordsPerArray);

  for (let entryNumber = 0; entryNumber < entryCount; entryNumber++) {
    const { words } = getEntryChunk(chunks, entryNumber);
    // The prefix is converted so that prefixes compare as numbers in the same order as their bytes.
    const prefix = toBigEndian(words[getEntryWordOffset(entryNumber)] ?? 0);
    // An item's initial rank is the number of its entry.
    setItem(items, entryNumber, entryNumber, prefix);
    if (entryNumber % ENTRIES_PER_YIELD === 0) yield;
  }

  for (const digitShift of DIGIT_SHIFTS) {
    yield* sortByDigit(items, spareItems, entryCount, digitShift);
    const sortedItems = spareItems;
    spareItems = items;
    items = sortedItems;
  }

  const uniqueCount = yield* sortEqualPrefixes(chunks, items, entryCount);
  return new SortedEntryView(chunks, items, uniqueCount);
}

/** Presents the entries in sorted order, by looking up each rank in the sorted items. */
class SortedEntryView implements SortedEntries {
  readonly #chunks: readonly EntryChunk[];
  /** The sorted items. The field is public so that the caller can free their memory after use. */
  readonly items: Uint32Array<ArrayBuffer>;
  readonly count: number;

  constructor(chunks: readonly EntryChunk[], items: Uint32Array<ArrayBuffer>, count: number) {
    this.#chunks = chunks;
    this.items = items;
    this.count = count;
  }

  getWords(rank: number): Uint32Array {
    return getEntryChunk(this.#chunks, getItemEntryNumber(this.items, rank)).words;
  }

  getWordOffset(rank: number): number {
    return getEntryWordOffset(getItemEntryNumber(this.items, rank));
  }

  getPathPrefix(rank: number): number {
    return getItemPrefix(this.items, rank);
  }
}

function getItemEntryNumber(items: Uint32Array, rank: number): number {
  return items[WORDS_PER_ITEM * rank] ?? 0;
}

function getItemPrefix(items: Uint32Array, rank: number): number {
  return items[WORDS_PER_ITEM * rank + 1] ?? 0;
}

function setItem(items: Uint32Array, rank: number, entryNumber: number, prefix: number): void {
  items[WORDS_PER_ITEM * rank] = entryNumber;
  items[WORDS_PER_ITEM * rank + 1] = prefix;
}

/** Copies the items from `startRank` up to but excluding `endRank`, so that they begin at `targetRank`. */
function moveItems(items: Uint32Array, targetRank: number, startRank: number, endRank: number): void {
  items.copyWithin(WORDS_PER_ITEM * targetRank, WORDS_PER_ITEM * startRank, WORDS_PER_ITEM * endRank);
}

function getDigit(prefix: number, digitShift: number): number {
  return (prefix >>> digitShift) & (RADIX - 1);
}

/** Performs one pass of the radix sort, which is a stable counting sort from `source` into `target`. */
function* sortByDigit(
  source: Uint32Array,
  target: Uint32Array,
  itemCount: number,
  digitShift: number,
): CooperativeTask<void> {
  // First, the number of items with digit d is counted at index d + 1. A running sum then turns index d into the rank
  // of the first item with digit d.
  const nextRankByDigit = new Uint32Array(RADIX + 1);
  for (let rank = 0; rank < itemCount; rank++) {
    const digit = getDigit(getItemPrefix(source, rank), digitShift);
    nextRankByDigit[digit + 1] = (nextRankByDigit[digit + 1] ?? 0) + 1;
  }
  for (let digit = 0; digit < RADIX; digit++) {
    const startRank = nextRankByDigit[digit] ?? 0;
    const digitCount = nextRankByDigit[digit + 1] ?? 0;
    nextRankByDigit[digit + 1] = startRank + digitCount;
  }

  for (let rank = 0; rank < itemCount; rank++) {
    const prefix = getItemPrefix(source, rank);
    const digit = getDigit(prefix, digitShift);
    const targetRank = nextRankByDigit[digit] ?? 0;
    nextRankByDigit[digit] = targetRank + 1;
    setItem(target, targetRank, getItemEntryNumber(source, rank), prefix);
    if (rank % ENTRIES_PER_YIELD === 0) yield;
  }
}

/**
 * Finishes the sort of items that are already ordered by prefix. Orders the items with equal prefixes by their whole
 * paths, and keeps only the last item for each path. The result is built in place, at the start of the array.
 *
 * @returns The number of items that remain.
 */
function* sortEqualPrefixes(
  chunks: readonly EntryChunk[],
  items: Uint32Array,
  itemCount: number,
): CooperativeTask<number> {
  // The items before `sortedCount` are finished, and those from `nextRank` on have not been examined yet. A tie is an
  // item with the same prefix as the item before it.
  let sortedCount = 0;
  let nextRank = 0;

  while (nextRank < itemCount) {
    const batchEnd = Math.min(nextRank + ENTRIES_PER_YIELD, itemCount);
    const tieRank = findFirstTie(items, nextRank, batchEnd);

    // The items before the tie are already in order. They only have to close the gap that dropped duplicates have left.
    if (sortedCount < nextRank) moveItems(items, sortedCount, nextRank, tieRank);
    sortedCount += tieRank - nextRank;
    nextRank = tieRank;

    const hasTie = tieRank !== batchEnd;
    if (hasTie) {
      sortedCount = insertByPath(chunks, items, sortedCount, tieRank);
      nextRank += 1;
    } else {
      // A whole batch had no tie, so other work may run now.
      yield;
    }
  }
  return sortedCount;
}

/**
 * Returns the first rank in the range whose item has the same prefix as the item before it, or `endRank` if none has.
 */
function findFirstTie(items: Uint32Array, startRank: number, endRank: number): number {
  for (let rank = Math.max(1, startRank); rank < endRank; rank++) {
    if (getItemPrefix(items, rank) === getItemPrefix(items, rank - 1)) return rank;
  }
  return endRank;
}

/**
 * Inserts the item at `rank` among the first `sortedCount` items, which are sorted. If one of those has the same path,
 * the new item replaces it.
 *
 * @returns The new number of sorted items.
 */
function insertByPath(
  chunks: readonly EntryChunk[],
  items: Uint32Array,
  sortedCount: number,
  rank: number,
): number {
  const entryNumber = getItemEntryNumber(items, rank);
  const prefix = getItemPrefix(items, rank);

  let targetRank = sortedCount;
  while (targetRank > 0 && getItemPrefix(items, targetRank - 1) === prefix) {
    const previousRank = targetRank - 1;
    const comparison = compareEntryPaths(chunks, entryNumber, getItemEntryNumber(items, previousRank));
    if (comparison > 0) break;
    if (comparison === 0) {
      setItem(items, previousRank, entryNumber, prefix);
      return sortedCount;
    }
    targetRank = previousRank;
  }

  moveItems(items, targetRank + 1, targetRank, sortedCount);
  setItem(items, targetRank, entryNumber, prefix);
  return sortedCount + 1;
}

function compareEntryPaths(
  chunks: readonly EntryChunk[],
  entryNumberA: number,
  entryNumberB: number,
): number {
  const wordsA = getEntryChunk(chunks, entryNumberA).words;
  const wordsB = getEntryChunk(chunks, entryNumberB).words;
  return comparePaths(wordsA, getEntryWordOffset(entryNumberA), wordsB, getEntryWordOffset(entryNumberB));
}

/**
 * Returns temporary memory of at least `wordCount` words. If the unused end of the first chunk is large enough, that is
 * used. Avoiding an allocation matters, because V8 runs a full garbage collection for every 64 MiB that are allocated.
 */
function reserveScratchWords(
  chunks: readonly EntryChunk[],
  entryCount: number,
  wordCount: number,
): Uint32Array<ArrayBuffer> {
  const firstChunk = chunks[0] ?? createEntryChunk(0);
  const freeWords = firstChunk.words.subarray(entryCount * PATH_AND_ID_WORDS);
  return freeWords.length >= wordCount ? freeWords : new Uint32Array(wordCount);
}
