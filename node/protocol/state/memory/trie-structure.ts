/**
 * Inserts and removes the entries of the Merkle trie (merkle-trie.ts), and keeps the shape that merkle.ts specifies.
 *
 * An entry belongs to one key, and is found by its path, which is the hash of the key. Each inner node selects one of
 * its 16 children by the next hex digit of the path. The leaves are buckets, which are linked lists of entries that are
 * sorted by path. A bucket that grows beyond 16 entries is split into an inner node. An inner node that shrinks to 16
 * entries is collapsed into a bucket again. trie-nodes.ts defines the layout in memory.
 *
 * Entries are stored in large arrays of 32-bit words, and a variable such as `entry` holds the entry's number. A bucket
 * is represented by the number of its first entry. The word that links an entry to the next entry also holds
 * `CONFLICT_FLAG`, which is set if the key has several records.
 */
import { always, sometimes } from '../../assertions.ts';
import type { RecordId } from '../../ids.ts';
import { MAX_BUCKET_ENTRIES, TRIE_FAN_OUT } from '../merkle.ts';
import { comparePaths, DIGITS_PER_WORD, HASH_WORDS, readHexDigit } from './digest-buffers.ts';
import type { MemoryChunk } from './slab.ts';
import {
  EMPTY_BUCKET,
  ID_WORD,
  isInnerNode,
  CONFLICT_FLAG,
  NEXT_ENTRY_WORD,
  NO_ENTRY,
  PATH_WORD,
  type SubtreeRef,
  type TrieNodes,
} from './trie-nodes.ts';

/** The trie has at most one level of inner nodes for each hex digit of a path. */
const MAX_DEPTH = HASH_WORDS * DIGITS_PER_WORD;

// To avoid allocations, all tries share the following three variables. They are valid only during one `put` or
// `remove`.

/** The subtrees that `#descend` visited. The root is at depth 0, and the last subtree is a bucket. */
const visitedSubtreesByDepth = new Int32Array(MAX_DEPTH + 1);
/** The last entry of each of the new buckets that `#splitBucket` is filling. */
const lastEntryByDigit = new Int32Array(TRIE_FAN_OUT);
/** The result of `#searchBucket`. Each of the three entries is `NO_ENTRY` if it does not exist. */
const searchResult = {
  /** The entry that has the path. */
  matchingEntry: NO_ENTRY,
  /** The last entry with a smaller path. */
  previousEntry: NO_ENTRY,
  /** The first entry with a greater path. */
  nextEntry: NO_ENTRY,
  bucketSize: 0,
};

export class TrieStructure {
  readonly #nodes: TrieNodes;
  #rootNode: SubtreeRef = EMPTY_BUCKET;
  #size = 0;

  constructor(nodes: TrieNodes) {
    this.#nodes = nodes;
  }

  get rootNode(): SubtreeRef {
    return this.#rootNode;
  }

  /** The number of entries. */
  get size(): number {
    return this.#size;
  }

  /** Takes over a complete tree that trie-bulk-build.ts has built. The trie must be empty. */
  adoptTree(rootNode: SubtreeRef, entryCount: number): void {
    this.#rootNode = rootNode;
    this.#size = entryCount;
  }

  /**
   * Follows the hex digits of a prefix from the root, and returns the subtree at which they end. If they reach a bucket
   * before their end, returns that bucket.
   */
  findSubtree(prefix: string): SubtreeRef {
    let subtree = this.#rootNode;
    for (let depth = 0; depth < prefix.length && isInnerNode(subtree); depth++) {
      const digit = Number.parseInt(prefix.charAt(depth), 16);
      subtree = this.#nodes.getChild(subtree, digit);
    }
    return subtree;
  }

  /**
   * Inserts an entry, or updates the ids of the entry with the same path.
   *
   * @param source Contains the path at `wordOffset`, followed by a record id.
   * @param conflictIds The sorted ids if the key has several records, or null to use the single id in `source`.
   * @returns Whether the trie has changed.
   */
  put(source: MemoryChunk, wordOffset: number, conflictIds: readonly RecordId[] | null): boolean {
    const depth = this.#descend(source, wordOffset);
    const bucket = getVisitedSubtree(depth);
    this.#searchBucket(bucket, source.words, wordOffset);
    const { matchingEntry, previousEntry, nextEntry, bucketSize } = searchResult;
    // `always` asserts an invariant.
    always(bucketSize <= MAX_BUCKET_ENTRIES, 'a bucket of the trie has at most 16 entries');

    if (matchingEntry !== NO_ENTRY) {
      const haveIdsChanged = this.#setEntryIds(matchingEntry, source.words, wordOffset, conflictIds);
      if (haveIdsChanged) this.#updateAncestors(source, wordOffset, depth, 0);
      return haveIdsChanged;
    }

    const newEntry = this.#createEntry(source.words, wordOffset, nextEntry);
    this.#setEntryIds(newEntry, source.words, wordOffset, conflictIds);
    if (previousEntry !== NO_ENTRY) this.#nodes.setNextEntry(previousEntry, newEntry);

    // A bucket is identified by its first entry. Its parent must be updated if that entry changes or the bucket is
    // split.
    const firstEntry = previousEntry === NO_ENTRY ? newEntry : bucket;
    const wasBucketFull = bucketSize === MAX_BUCKET_ENTRIES;
    const newSubtree = wasBucketFull ? this.#splitBucket(firstEntry, depth) : firstEntry;
    if (newSubtree !== bucket) this.#replaceSubtree(source, wordOffset, depth, newSubtree);

    this.#updateAncestors(source, wordOffset, depth, 1);
    return true;
  }

  /**
   * Removes the entry with a path, and returns whether there was such an entry.
   *
   * @param source Contains the path at `wordOffset`.
   */
  remove(source: MemoryChunk, wordOffset: number): boolean {
    const depth = this.#descend(source, wordOffset);
    this.#searchBucket(getVisitedSubtree(depth), source.words, wordOffset);
    const { matchingEntry, previousEntry, nextEntry } = searchResult;
    if (matchingEntry === NO_ENTRY) return false;

    // If the entry is the first of its bucket, the bucket now begins with the next entry.
    if (previousEntry === NO_ENTRY) this.#replaceSubtree(source, wordOffset, depth, nextEntry);
    else this.#nodes.setNextEntry(previousEntry, nextEntry);
    this.#nodes.conflictIdsByEntry.delete(matchingEntry);
    this.#nodes.entries.free(matchingEntry);

    this.#updateAncestors(source, wordOffset, depth, -1);
    this.#collapseSmallAncestor(source, wordOffset, depth);
    return true;
  }

  /**
   * Follows a path from the root to its bucket, and fills `visitedSubtreesByDepth`. Returns the depth of the bucket.
   */
  #descend(source: MemoryChunk, wordOffset: number): number {
    let subtree = this.#rootNode;
    let depth = 0;
    while (isInnerNode(subtree)) {
      visitedSubtreesByDepth[depth] = subtree;
      subtree = this.#nodes.getChild(subtree, readPathDigit(source, wordOffset, depth));
      depth += 1;
    }
    visitedSubtreesByDepth[depth] = subtree;
    return depth;
  }

  /** Finds where a path is in a bucket, or where it would be inserted, and stores the result in `searchResult`. */
  #searchBucket(bucket: SubtreeRef, sourceWords: Uint32Array, wordOffset: number): void {
    const { entries } = this.#nodes;
    let previousEntry = NO_ENTRY;
    let matchingEntry = NO_ENTRY;
    let nextEntry = bucket;
    let visitedCount = 0;

    while (nextEntry !== NO_ENTRY) {
      const entry = nextEntry;
      const { words } = entries.getChunk(entry);
      const entryOffset = entries.getWordOffset(entry);
      const comparison = comparePaths(words, entryOffset + PATH_WORD, sourceWords, wordOffset);
      // mutation point: order-bucket
      if (comparison > 0) break;

      visitedCount += 1;
      const nextEntryAndFlag = words[entryOffset + NEXT_ENTRY_WORD] ?? 0;
      nextEntry = nextEntryAndFlag & ~CONFLICT_FLAG;
      if (comparison === 0) {
        matchingEntry = entry;
        break;
      }
      previousEntry = entry;
    }

    // The entries from `nextEntry` on form a list of their own, which can be counted like a bucket.
    const unvisitedCount = this.#nodes.countBucketEntries(nextEntry);
    searchResult.matchingEntry = matchingEntry;
    searchResult.previousEntry = previousEntry;
    searchResult.nextEntry = nextEntry;
    searchResult.bucketSize = visitedCount + unvisitedCount;
  }

  /** Creates an entry with the path from `sourceWords`. The caller must set its ids. */
  #createEntry(sourceWords: Uint32Array, wordOffset: number, nextEntry: number): number {
    const entry = this.#nodes.entries.allocate();
    const { words } = this.#nodes.entries.getChunk(entry);
    const entryOffset = this.#nodes.entries.getWordOffset(entry);

    words[entryOffset + NEXT_ENTRY_WORD] = nextEntry;
    for (let i = 0; i < HASH_WORDS; i++)
      words[entryOffset + PATH_WORD + i] = sourceWords[wordOffset + i] ?? 0;
    return entry;
  }

  /**
   * Gives an entry either the ids of a conflict or the single id in `sourceWords`. Returns whether its ids have
   * changed.
   */
  #setEntryIds(
    entry: number,
    sourceWords: Uint32Array,
    wordOffset: number,
    conflictIds: readonly RecordId[] | null,
  ): boolean {
    const { conflictIdsByEntry, entries } = this.#nodes;
    const { words } = entries.getChunk(entry);
    const entryOffset = entries.getWordOffset(entry);
    const nextEntryAndFlag = words[entryOffset + NEXT_ENTRY_WORD] ?? 0;

    if (conflictIds !== null) {
      const previousIds = conflictIdsByEntry.get(entry);
      words[entryOffset + NEXT_ENTRY_WORD] = nextEntryAndFlag | CONFLICT_FLAG;
      conflictIdsByEntry.set(entry, conflictIds);
      return previousIds === undefined || previousIds.join() !== conflictIds.join();
    }

    const hadConflict = (nextEntryAndFlag & CONFLICT_FLAG) !== 0;
    if (hadConflict) {
      conflictIdsByEntry.delete(entry);
      words[entryOffset + NEXT_ENTRY_WORD] = nextEntryAndFlag & ~CONFLICT_FLAG;
    }

    const sourceIdOffset = wordOffset + HASH_WORDS;
    const targetIdOffset = entryOffset + ID_WORD;
    let hasIdChanged = false;
    for (let i = 0; i < HASH_WORDS; i++) {
      const newWord = sourceWords[sourceIdOffset + i] ?? 0;
      if (words[targetIdOffset + i] === newWord) continue;
      words[targetIdOffset + i] = newWord;
      hasIdChanged = true;
    }
    return hadConflict || hasIdChanged;
  }

  /** Replaces the subtree that `#descend` visited at this depth, by updating the reference in its parent. */
  #replaceSubtree(source: MemoryChunk, wordOffset: number, depth: number, newSubtree: SubtreeRef): void {
    if (depth === 0) {
      this.#rootNode = newSubtree;
      return;
    }

    const parentDepth = depth - 1;
    const digit = readPathDigit(source, wordOffset, parentDepth);
    this.#nodes.setChild(getVisitedSubtree(parentDepth), digit, newSubtree);
  }

  /**
   * Updates the inner nodes above a bucket that has changed. Their cached digests on the way to the bucket become
   * stale, and their numbers of entries change by `entryCountChange`.
   */
  #updateAncestors(
    source: MemoryChunk,
    wordOffset: number,
    bucketDepth: number,
    entryCountChange: number,
  ): void {
    for (let depth = 0; depth < bucketDepth; depth++) {
      const digit = readPathDigit(source, wordOffset, depth);
      this.#nodes.markChildChanged(getVisitedSubtree(depth), digit, entryCountChange);
    }
    this.#size += entryCountChange;

    const isRootCountCorrect =
      !isInnerNode(this.#rootNode) || this.#nodes.getEntryCount(this.#rootNode) === this.#size;
    always(isRootCountCorrect, 'the top of the trie counts all entries');
  }

  /**
   * After a removal, finds the highest inner node above the bucket whose entries fit into one bucket, and collapses it.
   */
  #collapseSmallAncestor(source: MemoryChunk, wordOffset: number, bucketDepth: number): void {
    for (let depth = 0; depth < bucketDepth; depth++) {
      const ancestor = getVisitedSubtree(depth);
      if (this.#nodes.getEntryCount(ancestor) > MAX_BUCKET_ENTRIES) continue;

      // `sometimes` only marks this case for the tests' coverage report.
      sometimes(true, 'a subtree of the trie shrinks to a bucket');
      const bucket = this.#flattenSubtree(ancestor, NO_ENTRY);
      this.#replaceSubtree(source, wordOffset, depth, bucket);
      return;
    }
  }

  /** Distributes the entries of an overfull bucket among the children of a new inner node, and returns that node. */
  #splitBucket(bucket: SubtreeRef, depth: number): SubtreeRef {
    const { entries } = this.#nodes;
    const areDigestsStale = true;
    const innerNode = this.#nodes.createInnerNode(areDigestsStale);
    lastEntryByDigit.fill(NO_ENTRY);

    let entryCount = 0;
    let entry = bucket;
    while (entry !== NO_ENTRY) {
      const nextEntry = this.#nodes.getNextEntry(entry);
      this.#nodes.setNextEntry(entry, NO_ENTRY);

      // Appending the entries in their original order keeps the new buckets sorted.
      const digit = readPathDigit(entries.getChunk(entry), entries.getWordOffset(entry) + PATH_WORD, depth);
      const lastEntry = lastEntryByDigit[digit] ?? NO_ENTRY;
      if (lastEntry === NO_ENTRY) this.#nodes.setChild(innerNode, digit, entry);
      else this.#nodes.setNextEntry(lastEntry, entry);
      lastEntryByDigit[digit] = entry;

      entryCount += 1;
      entry = nextEntry;
    }
    this.#nodes.setEntryCount(innerNode, entryCount);
    always(entryCount === MAX_BUCKET_ENTRIES + 1, 'a bucket splits as soon as it overflows');

    // If all entries have the same digit at this depth, their new bucket is still overfull.
    for (let digit = 0; digit < TRIE_FAN_OUT; digit++) {
      const child = this.#nodes.getChild(innerNode, digit);
      const isOverfull = this.#nodes.countBucketEntries(child) > MAX_BUCKET_ENTRIES;
      if (isOverfull) this.#nodes.setChild(innerNode, digit, this.#splitBucket(child, depth + 1));
    }
    return innerNode;
  }

  /**
   * Links all entries of a subtree into one sorted list, and frees the subtree's inner nodes.
   *
   * @param followingEntry The entry that is to follow the subtree's last entry, or `NO_ENTRY`.
   * @returns The first entry of the list.
   */
  #flattenSubtree(subtree: SubtreeRef, followingEntry: number): SubtreeRef {
    if (subtree === EMPTY_BUCKET) return followingEntry;
    if (!isInnerNode(subtree)) {
      this.#nodes.setNextEntry(this.#findLastEntry(subtree), followingEntry);
      return subtree;
    }

    // The list is built from back to front, so that each child can be linked to the entries that follow it.
    let firstEntry = followingEntry;
    for (let digit = TRIE_FAN_OUT - 1; digit >= 0; digit--) {
      firstEntry = this.#flattenSubtree(this.#nodes.getChild(subtree, digit), firstEntry);
    }
    this.#nodes.freeInnerNode(subtree);
    return firstEntry;
  }

  /** Returns the last entry of a bucket that is not empty. */
  #findLastEntry(bucket: SubtreeRef): number {
    let lastEntry = bucket;
    for (let entry = bucket; entry !== NO_ENTRY; entry = this.#nodes.getNextEntry(entry)) lastEntry = entry;
    return lastEntry;
  }
}

function getVisitedSubtree(depth: number): SubtreeRef {
  return visitedSubtreesByDepth[depth] ?? EMPTY_BUCKET;
}

/** Returns the hex digit at this depth of the path that begins at `wordOffset` of the chunk. */
function readPathDigit(chunk: MemoryChunk, wordOffset: number, depth: number): number {
  return readHexDigit(chunk.bytes, wordOffset * DIGITS_PER_WORD + depth);
}
