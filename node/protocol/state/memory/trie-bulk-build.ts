/**
 * Builds a Merkle trie (merkle-trie.ts) from entries that are already sorted. This is used when a node loads its
 * records at startup.
 *
 * The trie consists of inner nodes with 16 children, and of buckets, which are leaves with up to 16 entries. Building
 * it from the bottom up is faster than inserting the entries one by one. No insertion point has to be searched, no
 * bucket has to be split, the entries of a bucket end up next to each other in memory, and every digest is computed
 * only once.
 */
import type { CooperativeTask } from '../../cooperative-task.ts';
import { MAX_BUCKET_ENTRIES, TRIE_FAN_OUT } from '../merkle.ts';
import { writeBucketEntry } from './bucket-hash.ts';
import { toBigEndian, DIGITS_PER_WORD, PATH_AND_ID_WORDS } from './digest-buffers.ts';
import type { TrieDigests } from './trie-digests.ts';
import { NEXT_ENTRY_WORD, NO_ENTRY, PATH_WORD, type SubtreeRef, type TrieNodes } from './trie-nodes.ts';

const BITS_PER_DIGIT = 4;
const DIGIT_MASK = 0xf;
/**
 * A subtree with up to this many entries is built without a pause, which takes at most a few milliseconds. After each
 * larger subtree, the build lets other work run.
 */
const MAX_SMALL_SUBTREE_ENTRIES = 256;

/**
 * Receives the result of `prefetchEntries`, which reads memory only to load it into the processor's cache. If the
 * result were unused, the compiler would remove those reads.
 */
const prefetchSink = new Int32Array(1);

/**
 * A list of entries that is sorted by path, and in which no path occurs twice. Each entry consists of a path (the hash
 * of a key), followed by one record id. An entry's rank is its index in the sorted order, from 0 to `count - 1`.
 */
export interface SortedEntries {
  readonly count: number;
  /** Returns the array that contains the entry. Its words are in the processor's byte order. */
  getWords(rank: number): Uint32Array;
  /** Returns the index at which the entry begins in the array that `getWords` returns. */
  getWordOffset(rank: number): number;
  /** Returns the first eight hex digits of the entry's path, as a number. */
  getPathPrefix(rank: number): number;
}

/** Builds the nodes for all entries, and returns the root node of the new trie. */
export function* buildTrieFromSortedEntries(
  nodes: TrieNodes,
  digests: TrieDigests,
  entries: SortedEntries,
): CooperativeTask<SubtreeRef> {
  const { count } = entries;
  if (count <= MAX_BUCKET_ENTRIES) return buildBucket(nodes, entries, 0, count);
  return yield* buildInnerNode(nodes, digests, entries, 0, count, 0);
}

/**
 * Builds an inner node and everything below it, for the entries from `startRank` up to but excluding `endRank`.
 *
 * @param depth The number of leading hex digits that the paths of these entries have in common.
 */
function* buildInnerNode(
  nodes: TrieNodes,
  digests: TrieDigests,
  entries: SortedEntries,
  startRank: number,
  endRank: number,
  depth: number,
): CooperativeTask<SubtreeRef> {
  const entryCount = endRank - startRank;
  const isLargeSubtree = entryCount > MAX_SMALL_SUBTREE_ENTRIES;
  // The digests of the children need not be marked as stale, because the loop below writes all of them.
  const areDigestsStale = false;
  const innerNode = nodes.createInnerNode(areDigestsStale);
  nodes.setEntryCount(innerNode, entryCount);

  // There is one child for each hex digit. The entries are sorted, so the entries of each child are consecutive.
  let childStart = startRank;
  for (let digit = 0; digit < TRIE_FAN_OUT; digit++) {
    let childEnd = childStart;
    while (childEnd < endRank && getPathDigit(entries, childEnd, depth) === digit) childEnd += 1;
    const childEntryCount = childEnd - childStart;

    // Each entry is prefetched once, when the build descends from a large subtree into a small subtree.
    const isSmallChild = childEntryCount <= MAX_SMALL_SUBTREE_ENTRIES;
    if (isLargeSubtree && isSmallChild) prefetchEntries(entries, childStart, childEnd);

    let child: SubtreeRef;
    if (childEntryCount <= MAX_BUCKET_ENTRIES) child = buildBucket(nodes, entries, childStart, childEnd);
    else child = yield* buildInnerNode(nodes, digests, entries, childStart, childEnd, depth + 1);

    nodes.setChild(innerNode, digit, child);
    digests.storeNewChildDigest(innerNode, digit, child, childEntryCount);
    childStart = childEnd;
  }

  if (isLargeSubtree) yield;
  return innerNode;
}

/**
 * Loads entries into the processor's cache by reading their first and last words. The entries are scattered in memory.
 * In a loop that does nothing else, the processor can wait for many of these reads at the same time.
 */
function prefetchEntries(entries: SortedEntries, startRank: number, endRank: number): void {
  let combinedWords = 0;
  for (let rank = startRank; rank < endRank; rank++) {
    const words = entries.getWords(rank);
    const wordOffset = entries.getWordOffset(rank);
    const firstWord = words[wordOffset] ?? 0;
    const lastWord = words[wordOffset + PATH_AND_ID_WORDS - 1] ?? 0;
    combinedWords ^= firstWord ^ lastWord;
  }
  prefetchSink[0] = combinedWords;
}

/**
 * Builds a bucket as a linked list of entries, and returns its first entry. The entries are also written to the shared
 * buffer of bucket-hash.ts, from which `TrieDigests.storeNewChildDigest` then hashes the bucket.
 */
function buildBucket(
  nodes: TrieNodes,
  entries: SortedEntries,
  startRank: number,
  endRank: number,
): SubtreeRef {
  let firstEntry = NO_ENTRY;
  let previousEntry = NO_ENTRY;

  for (let rank = startRank; rank < endRank; rank++) {
    const sourceWords = entries.getWords(rank);
    const sourceOffset = entries.getWordOffset(rank);

    // `entry` is a reference to new memory. `targetWords` and `targetOffset` locate that memory.
    const entry = nodes.entries.allocate();
    const targetWords = nodes.entries.getChunk(entry).words;
    const targetOffset = nodes.entries.getWordOffset(entry);
    targetWords[targetOffset + NEXT_ENTRY_WORD] = NO_ENTRY;
    for (let i = 0; i < PATH_AND_ID_WORDS; i++) {
      targetWords[targetOffset + PATH_WORD + i] = sourceWords[sourceOffset + i] ?? 0;
    }
    writeBucketEntry(rank - startRank, sourceWords, sourceOffset);

    if (previousEntry === NO_ENTRY) firstEntry = entry;
    else nodes.setNextEntry(previousEntry, entry);
    previousEntry = entry;
  }
  return firstEntry;
}

/** Returns one hex digit of an entry's path. The first digit has the depth 0. */
function getPathDigit(entries: SortedEntries, rank: number, depth: number): number {
  // The first word is available without touching the entry's memory.
  if (depth < DIGITS_PER_WORD) return getDigitInWord(entries.getPathPrefix(rank), depth);

  const wordOffset = entries.getWordOffset(rank) + Math.floor(depth / DIGITS_PER_WORD);
  const word = entries.getWords(rank)[wordOffset] ?? 0;
  return getDigitInWord(toBigEndian(word), depth % DIGITS_PER_WORD);
}

/** Returns one hex digit of a 32-bit number. The most significant digit has the index 0. */
function getDigitInWord(word: number, digitIndex: number): number {
  const followingDigitCount = DIGITS_PER_WORD - 1 - digitIndex;
  return (word >>> (BITS_PER_DIGIT * followingDigitCount)) & DIGIT_MASK;
}
