/**
 * Sorts the entries of a trie by path without moving them: a radix sort over the first 32 bits of the paths, then an
 * insertion sort of the few entries that are equal there.
 */
import type { CooperativeTask } from '../../cooperative-task.ts';
import { bigEndian, comparePaths, PAIR_BYTES } from './hash-words.ts';
import type { SortedEntries } from './trie-bulk-build.ts';

/** A chunk takes 32 MiB. */
const CHUNK_SHIFT = 19;
export const CHUNK_ENTRIES = 1 << CHUNK_SHIFT;

/** This many entries take a millisecond. */
const PIECE_ENTRIES = 65_536;

/** The first 32 bits are sorted by eleven at a time, the lowest first. */
const DIGIT_BITS = 11;
const DIGITS = 1 << DIGIT_BITS;
const PASSES = [0, DIGIT_BITS, 2 * DIGIT_BITS] as const;

/** Entries side by side, path and id each, as two views of the same memory. */
export interface EntryChunk {
  readonly bytes: Buffer<ArrayBuffer>;
  readonly words: Uint32Array<ArrayBuffer>;
}

/** Sorts entries by path. Of several entries with the same path, only the last is kept. */
export function* sorting(chunks: readonly EntryChunk[], count: number): CooperativeTask<EntryOrder> {
  const scratch = scratchBehind(chunks, count);
  let order = scratch.subarray(0, 2 * count);
  let spare = scratch.subarray(2 * count, 4 * count);
  for (let n = 0; n < count; n++) {
    order[2 * n] = n;
    order[2 * n + 1] = bigEndian(entryIn(chunks, n).words[startOf(n) / 4] ?? 0);
    if (n % PIECE_ENTRIES === 0) yield;
  }
  for (const shift of PASSES) {
    yield* scattering(order, spare, count, shift);
    [order, spare] = [spare, order];
  }
  return new EntryOrder(chunks, order, yield* untying(chunks, order, count));
}

/** The unmoved entries and their order: for each rank, the entry's number and the first word of its path. */
class EntryOrder implements SortedEntries {
  readonly #chunks: readonly EntryChunk[];
  readonly order: Uint32Array<ArrayBuffer>;
  readonly count: number;

  constructor(chunks: readonly EntryChunk[], order: Uint32Array<ArrayBuffer>, count: number) {
    this.#chunks = chunks;
    this.order = order;
    this.count = count;
  }

  words(rank: number): Uint32Array {
    return entryIn(this.#chunks, this.order[2 * rank] ?? 0).words;
  }

  word(rank: number): number {
    return startOf(this.order[2 * rank] ?? 0) / 4;
  }

  head(rank: number): number {
    return this.order[2 * rank + 1] ?? 0;
  }
}

/** One pass of the radix sort, from `from` to `to`; stable. */
function* scattering(
  from: Uint32Array,
  to: Uint32Array,
  count: number,
  shift: number,
): CooperativeTask<void> {
  const starts = new Uint32Array(DIGITS + 1);
  for (let n = 0; n < count; n++) {
    const digit = ((from[2 * n + 1] ?? 0) >>> shift) & (DIGITS - 1);
    starts[digit + 1] = (starts[digit + 1] ?? 0) + 1;
  }
  for (let digit = 0; digit < DIGITS; digit++)
    starts[digit + 1] = (starts[digit + 1] ?? 0) + (starts[digit] ?? 0);
  for (let n = 0; n < count; n++) {
    const head = from[2 * n + 1] ?? 0;
    const digit = (head >>> shift) & (DIGITS - 1);
    const at = starts[digit] ?? 0;
    starts[digit] = at + 1;
    to[2 * at] = from[2 * n] ?? 0;
    to[2 * at + 1] = head;
    if (n % PIECE_ENTRIES === 0) yield;
  }
}

/**
 * Sorts entries with equal first 32 bits by the whole path, and drops all but the last of one path. @returns how many
 * are left
 */
function* untying(chunks: readonly EntryChunk[], order: Uint32Array, count: number): CooperativeTask<number> {
  let kept = 0;
  let from = 0;
  while (from < count) {
    const end = Math.min(from + PIECE_ENTRIES, count);
    const tie = firstTie(order, from, end);
    if (kept < from) order.copyWithin(2 * kept, 2 * from, 2 * tie);
    kept += tie - from;
    from = tie;
    if (tie === end) yield;
    else {
      kept = insert(chunks, order, kept, tie);
      from += 1;
    }
  }
  return kept;
}

/** The first rank whose 32 bits equal those of the rank before. */
function firstTie(order: Uint32Array, from: number, end: number): number {
  for (let rank = Math.max(1, from); rank < end; rank++) {
    if (order[2 * rank + 1] === order[2 * rank - 1]) return rank;
  }
  return end;
}

/** Inserts one entry into the `kept` sorted ones, or replaces the one with its path. @returns the new count */
function insert(chunks: readonly EntryChunk[], order: Uint32Array, kept: number, rank: number): number {
  const n = order[2 * rank] ?? 0;
  const head = order[2 * rank + 1] ?? 0;
  let to = kept;
  for (; to > 0 && order[2 * to - 1] === head; to--) {
    const difference = compare(chunks, n, order[2 * to - 2] ?? 0);
    if (difference > 0) break;
    if (difference < 0) continue;
    order[2 * to - 2] = n;
    return kept;
  }
  order.copyWithin(2 * to + 2, 2 * to, 2 * kept);
  order[2 * to] = n;
  order[2 * to + 1] = head;
  return kept + 1;
}

function compare(chunks: readonly EntryChunk[], one: number, other: number): number {
  return comparePaths(
    entryIn(chunks, one).words,
    startOf(one) / 4,
    entryIn(chunks, other).words,
    startOf(other) / 4,
  );
}

export function newEntries(count: number): EntryChunk {
  const { buffer } = Buffer.allocUnsafeSlow(count * PAIR_BYTES);
  return { bytes: Buffer.from(buffer), words: new Uint32Array(buffer) };
}

/**
 * Memory for four words per entry, after the entries if it fits there. V8 runs a full garbage collection for every 64
 * MiB that are allocated.
 */
function scratchBehind(chunks: readonly EntryChunk[], count: number): Uint32Array<ArrayBuffer> {
  const [{ words } = newEntries(0)] = chunks;
  const behind = words.subarray((count * PAIR_BYTES) / 4);
  return behind.length >= 4 * count ? behind : new Uint32Array(4 * count);
}

/** The chunk that holds an entry. @param n its number */
export function entryIn(chunks: readonly EntryChunk[], n: number): EntryChunk {
  const chunk = chunks[n >>> CHUNK_SHIFT];
  if (chunk === undefined) throw new RangeError(`no entry ${n}`);
  return chunk;
}

/** Where in its chunk an entry begins, in bytes. */
export function startOf(n: number): number {
  return (n % CHUNK_ENTRIES) * PAIR_BYTES;
}
