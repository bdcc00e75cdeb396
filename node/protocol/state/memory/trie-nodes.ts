/**
 * Defines how the Merkle trie (merkle-trie.ts) is laid out in memory, and provides access to its fields.
 *
 * The trie has one entry for each key. An entry holds the key's path (the hash of the key) and the id of the key's
 * record. A bucket is a leaf of the trie, and is a linked list of up to 16 entries that is sorted by path. An inner
 * node has 16 children, one for each value of the next hex digit of the path. Entries and inner nodes are kept in two
 * slabs, which store items of one size in large chunks of memory (slab.ts). They are identified by their numbers there,
 * which start at 1.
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
 * Including its share of the inner nodes, an entry takes less than 100 bytes.
 *
 * A key with conflicting records has several ids. Conflicts are rare, so their ids are kept in an ordinary map.
 */
import type { RecordId } from '../../ids.ts';
import { TRIE_FAN_OUT, type TrieEntry } from '../merkle.ts';
import { HASH_BYTES, HASH_WORDS, PATH_AND_ID_BYTES, WORD_BYTES } from './digest-buffers.ts';
import { Slab } from './slab.ts';

/**
 * Refers to a subtree, and has one of three forms:
 *
 * - For an inner node, it is the node's number combined with `INNER_NODE_FLAG`.
 * - For a bucket, it is the number of the bucket's first entry.
 * - For an empty bucket, it is `EMPTY_BUCKET`.
 */
export type SubtreeRef = number;

/** Marks the end of a bucket's linked list. */
export const NO_ENTRY = 0;
export const EMPTY_BUCKET: SubtreeRef = 0;
/** This bit distinguishes the number of an inner node from the number of an entry. */
const INNER_NODE_FLAG = 0x4000_0000;
/** This bit of an entry's first word is set if the key has several ids, which are then in `conflictIdsByEntry`. */
export const CONFLICT_FLAG = 0x4000_0000;

// The constants that end in `_WORD` are the positions of fields within an entry or an inner node, counted in 32-bit
// words.
export const NEXT_ENTRY_WORD = 0;
export const PATH_WORD = 1;
export const ID_WORD = PATH_WORD + HASH_WORDS;
const ENTRY_BYTES = WORD_BYTES + PATH_AND_ID_BYTES;

const ENTRY_COUNT_WORD = 0;
export const STALE_MASK_WORD = 1;
export const FIRST_CHILD_WORD = 2;
const HASH_INPUT_WORD = FIRST_CHILD_WORD + TRIE_FAN_OUT;
const HASH_PREFIX = 0x01;
const HASH_PREFIX_BYTES = 1;
const HASH_INPUT_BYTES = HASH_PREFIX_BYTES + TRIE_FAN_OUT * HASH_BYTES;
const INNER_NODE_BYTES = 588;
/** A mask with one bit set for each child. `TRIE_FAN_OUT` is the number of children, 16. */
const ALL_STALE_MASK = (1 << TRIE_FAN_OUT) - 1;

// A chunk holds 2^11 entries or 2^8 inner nodes. Either kind of chunk takes about 140 KiB.
const ENTRIES_PER_CHUNK_LOG2 = 11;
const INNER_NODES_PER_CHUNK_LOG2 = 8;

/** Holds the entries and the inner nodes of one trie. */
export class TrieNodes {
  readonly entries = new Slab(ENTRY_BYTES, ENTRIES_PER_CHUNK_LOG2);
  readonly innerNodes = new Slab(INNER_NODE_BYTES, INNER_NODES_PER_CHUNK_LOG2);
  /** The sorted record ids of each entry that has more than one id. */
  readonly conflictIdsByEntry = new Map<number, readonly RecordId[]>();

  /** The memory that the two slabs take. The ids of conflicts are not included. */
  get heldBytes(): number {
    return this.entries.heldBytes + this.innerNodes.heldBytes;
  }

  /** Returns the entry that follows in the same bucket, or `NO_ENTRY`. */
  getNextEntry(entry: number): number {
    return this.entries.readWord(entry, NEXT_ENTRY_WORD) & ~CONFLICT_FLAG;
  }

  setNextEntry(entry: number, nextEntry: number): void {
    const conflictBit = this.entries.readWord(entry, NEXT_ENTRY_WORD) & CONFLICT_FLAG;
    this.entries.writeWord(entry, NEXT_ENTRY_WORD, conflictBit | nextEntry);
  }

  /** Returns the number of entries in a bucket, or 0 if the subtree is an inner node. */
  countBucketEntries(subtree: SubtreeRef): number {
    if (isInnerNode(subtree)) return 0;

    let entryCount = 0;
    for (let entry = subtree; entry !== NO_ENTRY; entry = this.getNextEntry(entry)) entryCount += 1;
    return entryCount;
  }

  /** Returns those entries of a bucket whose paths begin with the given hex digits. */
  readBucket(bucket: SubtreeRef, pathPrefix: string): readonly TrieEntry[] {
    const matchingEntries: TrieEntry[] = [];
    for (let entry = bucket; entry !== NO_ENTRY; entry = this.getNextEntry(entry)) {
      const { bytes } = this.entries.getChunk(entry);
      const pathOffset = this.entries.getByteOffset(entry) + PATH_WORD * WORD_BYTES;
      const idOffset = pathOffset + HASH_BYTES;

      const path = bytes.toString('hex', pathOffset, idOffset);
      if (!path.startsWith(pathPrefix)) continue;

      const id = bytes.toString('hex', idOffset, idOffset + HASH_BYTES) as RecordId;
      matchingEntries.push({ path, ids: this.conflictIdsByEntry.get(entry) ?? [id] });
    }
    return matchingEntries;
  }

  /**
   * Creates an inner node whose children are all empty.
   *
   * @param areDigestsStale Whether to mark all cached digests as stale. If not, the caller must write all of them.
   */
  createInnerNode(areDigestsStale: boolean): SubtreeRef {
    const nodeNumber = this.innerNodes.allocate();
    const { words, bytes } = this.innerNodes.getChunk(nodeNumber);
    const nodeOffset = this.innerNodes.getWordOffset(nodeNumber);

    // This clears the entry count, the stale mask and the children, which all come before the hash input.
    words.fill(0, nodeOffset, nodeOffset + HASH_INPUT_WORD);
    if (areDigestsStale) words[nodeOffset + STALE_MASK_WORD] = ALL_STALE_MASK;
    bytes[this.#getHashInputOffset(nodeNumber)] = HASH_PREFIX;
    return nodeNumber | INNER_NODE_FLAG;
  }

  freeInnerNode(innerNode: SubtreeRef): void {
    this.innerNodes.free(getInnerNodeNumber(innerNode));
  }

  /** Returns the number of entries below an inner node. */
  getEntryCount(innerNode: SubtreeRef): number {
    return this.innerNodes.readWord(getInnerNodeNumber(innerNode), ENTRY_COUNT_WORD);
  }

  setEntryCount(innerNode: SubtreeRef, entryCount: number): void {
    this.innerNodes.writeWord(getInnerNodeNumber(innerNode), ENTRY_COUNT_WORD, entryCount);
  }

  getChild(innerNode: SubtreeRef, digit: number): SubtreeRef {
    return this.innerNodes.readWord(getInnerNodeNumber(innerNode), FIRST_CHILD_WORD + digit);
  }

  setChild(innerNode: SubtreeRef, digit: number, child: SubtreeRef): void {
    this.innerNodes.writeWord(getInnerNodeNumber(innerNode), FIRST_CHILD_WORD + digit, child);
  }

  /**
   * Marks the cached digest of a child as stale, and updates the inner node's number of entries.
   *
   * @param entryCountChange Is 1 if an entry was added below the child, -1 if one was removed, and 0 if one was
   *   updated.
   */
  markChildChanged(innerNode: SubtreeRef, digit: number, entryCountChange: number): void {
    const nodeNumber = getInnerNodeNumber(innerNode);
    const { words } = this.innerNodes.getChunk(nodeNumber);
    const nodeOffset = this.innerNodes.getWordOffset(nodeNumber);

    const entryCount = words[nodeOffset + ENTRY_COUNT_WORD] ?? 0;
    words[nodeOffset + ENTRY_COUNT_WORD] = entryCount + entryCountChange;

    const staleMask = words[nodeOffset + STALE_MASK_WORD] ?? 0;
    words[nodeOffset + STALE_MASK_WORD] = staleMask | (1 << digit);
  }

  /**
   * Returns the bytes whose hash is an inner node's digest. The result is a view, which is faster to create than a
   * copy.
   */
  getHashInput(innerNode: SubtreeRef): Uint8Array {
    const nodeNumber = getInnerNodeNumber(innerNode);
    const { words } = this.innerNodes.getChunk(nodeNumber);
    return new Uint8Array(words.buffer, this.#getHashInputOffset(nodeNumber), HASH_INPUT_BYTES);
  }

  /** Returns the byte offset, within the inner node's chunk, at which the cached digests of its children begin. */
  getChildDigestsOffset(innerNode: SubtreeRef): number {
    return this.#getHashInputOffset(getInnerNodeNumber(innerNode)) + HASH_PREFIX_BYTES;
  }

  #getHashInputOffset(nodeNumber: number): number {
    return this.innerNodes.getByteOffset(nodeNumber) + HASH_INPUT_WORD * WORD_BYTES;
  }
}

export function isInnerNode(subtree: SubtreeRef): boolean {
  return (subtree & INNER_NODE_FLAG) !== 0;
}

/** Returns the number of an inner node in its slab. */
export function getInnerNodeNumber(innerNode: SubtreeRef): number {
  return innerNode & ~INNER_NODE_FLAG;
}
