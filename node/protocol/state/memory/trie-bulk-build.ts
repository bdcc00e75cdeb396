/**
 * Builds a trie from the bottom up. No place is searched, no bucket is split, the entries of a bucket are contiguous,
 * and every digest is computed once.
 */
import type { CooperativeTask } from '../../cooperative-task.ts';
import { BUCKET_MAX, WIDTH } from '../merkle.ts';
import { putInBucket } from './bucket-hash.ts';
import { bigEndian, PAIR_WORDS } from './hash-words.ts';
import type { TrieDigests } from './trie-digests.ts';
import { PATH_WORD, type Subtree, type TrieNodes } from './trie-nodes.ts';

/** digits in a word */
const WORD_DIGITS = 8;
/** A subtree of this many entries takes a millisecond or a few: the caller may do something else after it. */
const PIECE_ENTRIES = 256;

/** Entries of one id each, in path order, every path once. A rank is a number below `count`. */
export interface SortedEntries {
  readonly count: number;
  /** The entry is in `words(rank)`, from `word(rank)` on: path and id, in the processor's byte order. */
  words(rank: number): Uint32Array;
  word(rank: number): number;
  /** the first eight digits of the path, as a number */
  head(rank: number): number;
}

/** Builds the nodes for all entries. @returns the top of the new tree */
export function* bulkBuilding(
  nodes: TrieNodes,
  digests: TrieDigests,
  entries: SortedEntries,
): CooperativeTask<Subtree> {
  const { count } = entries;
  return count > BUCKET_MAX
    ? yield* plantInner(nodes, digests, entries, 0, count, 0)
    : plantBucket(nodes, entries, 0, count);
}

/** An inner node over the entries from rank `from` up to `to`, which share the first `depth` digits. */
function* plantInner(
  nodes: TrieNodes,
  digests: TrieDigests,
  entries: SortedEntries,
  from: number,
  to: number,
  depth: number,
): CooperativeTask<Subtree> {
  const tree = nodes.newInner(false);
  nodes.setCount(tree, to - from);
  let end = from;
  for (let digit = 0; digit < WIDTH; digit++) {
    const start = end;
    while (end < to && digitOf(entries, end, depth) === digit) end += 1;
    if (to - from > PIECE_ENTRIES && end - start <= PIECE_ENTRIES) prefetch(entries, start, end);
    const child =
      end - start > BUCKET_MAX
        ? yield* plantInner(nodes, digests, entries, start, end, depth + 1)
        : plantBucket(nodes, entries, start, end);
    nodes.setChild(tree, digit, child);
    digests.install(tree, digit, child, end - start);
  }
  if (to - from > PIECE_ENTRIES) yield;
  return tree;
}

/** The entries lie all over the memory. In a loop that does nothing else, the processor waits for many at once. */
function prefetch(entries: SortedEntries, from: number, to: number): void {
  let read = 0;
  for (let rank = from; rank < to; rank++) {
    const words = entries.words(rank);
    const start = entries.word(rank);
    read ^= (words[start] ?? 0) ^ (words[start + PAIR_WORDS - 1] ?? 0);
  }
  prefetched[0] = read;
}

/** Without a use for their result, the compiler would remove the reads. */
const prefetched = new Int32Array(1);

/** Builds a bucket, and leaves its preimage in bucket-hash.ts. */
function plantBucket(nodes: TrieNodes, entries: SortedEntries, from: number, to: number): Subtree {
  let first = 0;
  let previous = 0;
  for (let rank = from; rank < to; rank++) {
    const source = entries.words(rank);
    const start = entries.word(rank);
    const entry = nodes.entries.allocate();
    const { words } = nodes.entries.chunk(entry);
    const at = nodes.entries.word(entry);
    words[at] = 0;
    for (let i = 0; i < PAIR_WORDS; i++) words[at + PATH_WORD + i] = source[start + i] ?? 0;
    putInBucket(rank - from, source, start);
    if (previous === 0) first = entry;
    else nodes.setNext(previous, entry);
    previous = entry;
  }
  return first;
}

/** One hex digit of an entry's path. @param depth 0 is the first digit */
function digitOf(entries: SortedEntries, rank: number, depth: number): number {
  if (depth < WORD_DIGITS) return (entries.head(rank) >>> (4 * (WORD_DIGITS - 1 - depth))) & 0xf;
  const word = entries.words(rank)[entries.word(rank) + Math.floor(depth / WORD_DIGITS)] ?? 0;
  return (bigEndian(word) >>> (4 * (WORD_DIGITS - 1 - (depth % WORD_DIGITS)))) & 0xf;
}
