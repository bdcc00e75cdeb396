/**
 * Defines how the Merkle trie (merkle-trie.ts) is laid out in memory, and provides access to its fields.
 *
 * The trie has one entry for each key. An entry holds the key's path (the hash of the key) and the id of the key's
 * record. A bucket is a leaf of the trie, and is a linked list of up to 16 entries that is sorted by path. An inner
 * node has 16 children, one for each value of the next hex digit of the path. Entries and inner nodes are kept in two
 * slabs (slab.ts), and are identified by their numbers there.
 *
 * An entry takes 68 bytes:
 *
 *     u32             the number of the next entry in the bucket, combined with `CONFLICT_FLAG`
 *     32 bytes        the path
 *     32 bytes        the record id
 *
 * An inner node takes 588 bytes:
 *
 *     u32             the number of entries below the node
 *     u32             a mask with one bit for each child whose cached digest is stale
 *     16 × u32        the children
 *     1 byte          the constant 0x01
 *     16 × 32 bytes   the cached digests of the children
 *     3 bytes         padding
 *
 * The byte 0x01 and the digests are exactly the input of the inner node's hash, so they can be hashed in place.
 *
 * There is at most one inner node for every 23 entries, so the trie takes less than 100 bytes for each entry. A key
 * with conflicting records has several ids. Conflicts are rare, so their ids are kept in an ordinary map.
 */
import type { RecordId } from '../../ids.ts';
import { WIDTH, type TrieEntry } from '../merkle.ts';
import { HASH_BYTES, HASH_WORDS, PAIR_BYTES, WORD_BYTES } from './hash-words.ts';
import { Slab } from './slab.ts';

/**
 * Refers to a subtree, and has one of three forms:
 *
 * - For an inner node, it is the node's number combined with `INNER_NODE_FLAG`.
 * - For a bucket, it is the number of the bucket's first entry.
 * - For an empty bucket, it is `EMPTY_BUCKET`.
 */
export type Subtree = number;

/** Marks the end of a bucket's linked list. */
export const NO_ENTRY = 0;
export const EMPTY_BUCKET: Subtree = NO_ENTRY;
const INNER_NODE_FLAG = 0x4000_0000;
/** This bit of an entry's first word is set if the key has several ids, which are then in `conflictIdsByEntry`. */
export const MANY = 0x4000_0000;

// The constants that end in `_WORD` are the positions of fields within an entry or an inner node, counted in 32-bit
// words.
export const NEXT_ENTRY_WORD = 0;
export const PATH_WORD = 1;
export const ID_WORD = PATH_WORD + HASH_WORDS;
const ENTRY_BYTES = WORD_BYTES + PAIR_BYTES;

const ENTRY_COUNT_WORD = 0;
export const MARKS_WORD = 1;
export const CHILD_WORD = 2;
const HASH_INPUT_WORD = CHILD_WORD + WIDTH;
const HASH_PREFIX = 0x01;
const HASH_PREFIX_BYTES = 1;
const HASH_INPUT_BYTES = HASH_PREFIX_BYTES + WIDTH * HASH_BYTES;
const INNER_NODE_BYTES = 588;
const ALL_STALE_MASK = (1 << WIDTH) - 1;

// With these numbers of items, a chunk of either slab takes about 140 KiB.
const ENTRIES_PER_CHUNK_LOG2 = 11;
const INNER_NODES_PER_CHUNK_LOG2 = 8;

/** Holds the entries and the inner nodes of one trie. */
export class TrieNodes {
  readonly entries = new Slab(ENTRY_BYTES, ENTRIES_PER_CHUNK_LOG2);
  readonly inners = new Slab(INNER_NODE_BYTES, INNER_NODES_PER_CHUNK_LOG2);
  /** The sorted record ids of each entry that has more than one id. */
  readonly conflicts = new Map<number, readonly RecordId[]>();

  /** The memory that the two slabs take. The ids of conflicts are not included. */
  get bytes(): number {
    return this.entries.bytes + this.inners.bytes;
  }

  /** Returns the entry that follows in the same bucket, or `NO_ENTRY`. */
  next(entry: number): number {
    return this.entries.readWord(entry, NEXT_ENTRY_WORD) & ~MANY;
  }

  setNext(entry: number, nextEntry: number): void {
    const conflictBit = this.entries.readWord(entry, NEXT_ENTRY_WORD) & MANY;
    this.entries.writeWord(entry, NEXT_ENTRY_WORD, conflictBit | nextEntry);
  }

  /** Returns the number of entries in a bucket, or 0 if the subtree is an inner node. */
  bucketLength(subtree: Subtree): number {
    if (isInner(subtree)) return 0;

    let entryCount = 0;
    for (let entry = subtree; entry !== NO_ENTRY; entry = this.next(entry)) entryCount += 1;
    return entryCount;
  }

  /** Returns those entries of a bucket whose paths begin with the given hex digits. */
  read(bucket: Subtree, pathPrefix: string): readonly TrieEntry[] {
    const matchingEntries: TrieEntry[] = [];
    for (let entry = bucket; entry !== NO_ENTRY; entry = this.next(entry)) {
      const { bytes } = this.entries.chunk(entry);
      const pathOffset = this.entries.getByteOffset(entry) + PATH_WORD * WORD_BYTES;
      const idOffset = pathOffset + HASH_BYTES;

      const path = bytes.toString('hex', pathOffset, idOffset);
      if (!path.startsWith(pathPrefix)) continue;

      const id = bytes.toString('hex', idOffset, idOffset + HASH_BYTES) as RecordId;
      matchingEntries.push({ path, ids: this.conflicts.get(entry) ?? [id] });
    }
    return matchingEntries;
  }

  /**
   * Creates an inner node whose children are all empty.
   *
   * @param areDigestsStale Whether to mark all cached digests as stale. If not, the caller must write all of them.
   */
  newInner(areDigestsStale: boolean): Subtree {
    const nodeNumber = this.inners.allocate();
    const { words, bytes } = this.inners.chunk(nodeNumber);
    const nodeOffset = this.inners.word(nodeNumber);

    words.fill(0, nodeOffset, nodeOffset + HASH_INPUT_WORD);
    if (areDigestsStale) words[nodeOffset + MARKS_WORD] = ALL_STALE_MASK;
    bytes[this.#getHashInputOffset(nodeNumber)] = HASH_PREFIX;
    return nodeNumber | INNER_NODE_FLAG;
  }

  freeInner(innerNode: Subtree): void {
    this.inners.free(innerOf(innerNode));
  }

  /** Returns the number of entries below an inner node. */
  count(innerNode: Subtree): number {
    return this.inners.readWord(innerOf(innerNode), ENTRY_COUNT_WORD);
  }

  setCount(innerNode: Subtree, entryCount: number): void {
    this.inners.writeWord(innerOf(innerNode), ENTRY_COUNT_WORD, entryCount);
  }

  child(innerNode: Subtree, digit: number): Subtree {
    return this.inners.readWord(innerOf(innerNode), CHILD_WORD + digit);
  }

  setChild(innerNode: Subtree, digit: number, child: Subtree): void {
    this.inners.writeWord(innerOf(innerNode), CHILD_WORD + digit, child);
  }

  /**
   * Marks the cached digest of a child as stale, and updates the inner node's number of entries.
   *
   * @param entryCountChange Is 1 if an entry was added below the child, -1 if one was removed, and 0 if one was
   *   updated.
   */
  changed(innerNode: Subtree, digit: number, entryCountChange: number): void {
    const nodeNumber = innerOf(innerNode);
    const { words } = this.inners.chunk(nodeNumber);
    const nodeOffset = this.inners.word(nodeNumber);

    const entryCount = words[nodeOffset + ENTRY_COUNT_WORD] ?? 0;
    words[nodeOffset + ENTRY_COUNT_WORD] = entryCount + entryCountChange;

    const staleMask = words[nodeOffset + MARKS_WORD] ?? 0;
    words[nodeOffset + MARKS_WORD] = staleMask | (1 << digit);
  }

  /**
   * Returns the bytes whose hash is an inner node's digest. The result is a view, which is faster to create than a
   * copy.
   */
  hashed(innerNode: Subtree): Uint8Array {
    const nodeNumber = innerOf(innerNode);
    const { words } = this.inners.chunk(nodeNumber);
    return new Uint8Array(words.buffer, this.#getHashInputOffset(nodeNumber), HASH_INPUT_BYTES);
  }

  /** Returns the byte offset, within the inner node's chunk, at which the cached digests of its children begin. */
  digestsAt(innerNode: Subtree): number {
    return this.#getHashInputOffset(innerOf(innerNode)) + HASH_PREFIX_BYTES;
  }

  #getHashInputOffset(nodeNumber: number): number {
    return this.inners.getByteOffset(nodeNumber) + HASH_INPUT_WORD * WORD_BYTES;
  }
}

export function isInner(subtree: Subtree): boolean {
  return (subtree & INNER_NODE_FLAG) !== 0;
}

/** Returns the number of an inner node in its slab. */
export function innerOf(innerNode: Subtree): number {
  return innerNode & ~INNER_NODE_FLAG;
}
