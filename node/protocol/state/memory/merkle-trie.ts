/**
 * Implements the Merkle trie of a node's state, which merkle.ts specifies. Nodes compare its digests to find out where
 * their states differ.
 *
 * The trie has one entry for each key. An entry is found by its path, which is the hash of the key in hex, and it holds
 * the ids of the key's current records. The entries are stored in the trie's leaves, which are called buckets. An entry
 * takes less than 100 bytes of memory. Digests are computed only when they are requested.
 *
 * This class coordinates three parts. trie-nodes.ts holds the memory, trie-structure.ts inserts and removes entries,
 * and trie-digests.ts computes the digests.
 */
import { always } from '../../assertions.ts';
import type { Digest, RecordId } from '../../ids.ts';
import type { CooperativeTask } from '../../cooperative-task.ts';
import { hashLeaf, TRIE_FAN_OUT, type TrieEntry, type TrieView } from '../merkle.ts';
import {
  HASH_BYTES,
  MAX_QUOTED_CHARACTERS,
  PATH_AND_ID_BYTES,
  PATH_AND_ID_WORDS,
  writeHexDigest,
} from './digest-buffers.ts';
import { createMemoryChunk } from './slab.ts';
import { TrieDigests } from './trie-digests.ts';
import { isInnerNode, TrieNodes, type SubtreeRef } from './trie-nodes.ts';
import { buildTrieFromSortedEntries, type SortedEntries } from './trie-bulk-build.ts';
import { TrieStructure } from './trie-structure.ts';

/** The hash of an entry encodes the number of its ids in 16 bits. */
const MAX_IDS_PER_ENTRY = 0xffff;
const PATH_PREFIX_PATTERN = /^[0-9a-f]{0,64}$/;
/** `#insertOneByOne` lets other work run after this many insertions, which take a few milliseconds at most. */
const ENTRIES_PER_YIELD = 256;
/** The path is at the start of the buffer `#pathAndId`. */
const PATH_OFFSET = 0;

/** See `TrieView` for the documentation of the methods that read the trie. */
export class MerkleTrie implements TrieView {
  readonly #nodes = new TrieNodes();
  readonly #structure = new TrieStructure(this.#nodes);
  readonly #digests = new TrieDigests(this.#nodes);
  /**
   * A reused buffer for the path and the id of the entry that is being set. It is accessible as `bytes`, and as 32-bit
   * `words`.
   */
  readonly #pathAndId = createMemoryChunk(PATH_AND_ID_BYTES);
  /** This is null if the trie has changed since the root was last computed. */
  #cachedRoot: Digest | null = null;

  get size(): number {
    return this.#structure.size;
  }

  /** The memory that the trie takes, not counting the ids of keys that have several records. */
  get heldBytes(): number {
    return this.#nodes.heldBytes;
  }

  /**
   * Sets the record ids of the entry with this path.
   *
   * @param ids The ids in any order. An empty list removes the entry.
   */
  set(path: string, ids: readonly RecordId[]): void {
    if (ids.length > MAX_IDS_PER_ENTRY) throw new RangeError(`${ids.length} live records of one key`);

    writeHexDigest(path, this.#pathAndId.bytes, PATH_OFFSET);
    // `writeHexDigest` also validates an id, so every id is written, although each overwrites the previous one. The id
    // in the buffer is used only if the key has a single id.
    for (const id of ids) writeHexDigest(id, this.#pathAndId.bytes, HASH_BYTES);

    if (ids.length === 0) {
      const wasRemoved = this.#structure.remove(this.#pathAndId, PATH_OFFSET);
      if (wasRemoved) this.#cachedRoot = null;
      return;
    }

    const conflictIds = ids.length === 1 ? null : ids.toSorted();
    this.#putBufferedEntry(conflictIds);
  }

  /**
   * Works like `set` with a single id, but takes raw bytes.
   *
   * @param source Contains the 32 bytes of the path at `offset`, followed by the 32 bytes of the id.
   */
  setFromBytes(source: Buffer, offset: number): void {
    source.copy(this.#pathAndId.bytes, PATH_OFFSET, offset, offset + PATH_AND_ID_BYTES);
    this.#putBufferedEntry(null);
  }

  /**
   * Sets many entries, and regularly lets other work run.
   *
   * An empty trie is built from the bottom up, which is several times faster than inserting the entries one by one. In
   * that case the trie appears empty until the task finishes, and must not be changed in the meantime.
   */
  *addSortedEntries(entries: SortedEntries): CooperativeTask<void> {
    if (this.size > 0) {
      yield* this.#insertOneByOne(entries);
      return;
    }

    const rootNode = yield* buildTrieFromSortedEntries(this.#nodes, this.#digests, entries);
    always(this.size === 0, 'a trie does not change while it is being filled');
    this.#structure.adoptTree(rootNode, entries.count);
    this.#cachedRoot = null;
  }

  getRoot(): Digest {
    this.#cachedRoot ??= this.#digests.computeDigest(this.#structure.rootNode);
    return this.#cachedRoot;
  }

  getDigest(prefix: string): Digest {
    if (prefix === '') return this.getRoot();

    const subtree = this.#findSubtree(prefix);
    if (isInnerNode(subtree)) return this.#digests.computeDigest(subtree);
    return hashLeaf(this.#nodes.readBucket(subtree, prefix));
  }

  getChildDigests(prefix: string): readonly Digest[] | null {
    const subtree = this.#findSubtree(prefix);
    return isInnerNode(subtree) ? this.#digests.computeChildDigests(subtree) : null;
  }

  listRecordIds(prefix: string, limit: number): readonly RecordId[] {
    const collectedIds: RecordId[] = [];

    const collectIds = (subtree: SubtreeRef): void => {
      if (!isInnerNode(subtree)) {
        for (const entry of this.#nodes.readBucket(subtree, prefix)) collectedIds.push(...entry.ids);
        return;
      }
      for (let digit = 0; digit < TRIE_FAN_OUT && collectedIds.length < limit; digit++) {
        collectIds(this.#nodes.getChild(subtree, digit));
      }
    };

    collectIds(this.#findSubtree(prefix));
    return collectedIds.slice(0, limit);
  }

  countKeys(prefix: string): number {
    const subtree = this.#findSubtree(prefix);
    return isInnerNode(subtree)
      ? this.#nodes.getEntryCount(subtree)
      : this.#nodes.readBucket(subtree, prefix).length;
  }

  getLeafEntries(prefix: string): readonly TrieEntry[] | null {
    const subtree = this.#findSubtree(prefix);
    return isInnerNode(subtree) ? null : this.#nodes.readBucket(subtree, prefix);
  }

  *#insertOneByOne(entries: SortedEntries): CooperativeTask<void> {
    // An entry's rank is its position in the sorted order.
    for (let rank = 0; rank < entries.count; rank++) {
      const wordOffset = entries.getWordOffset(rank);
      const entryWords = entries.getWords(rank).subarray(wordOffset, wordOffset + PATH_AND_ID_WORDS);
      this.#pathAndId.words.set(entryWords);
      this.#putBufferedEntry(null);
      if (rank % ENTRIES_PER_YIELD === 0) yield;
    }
  }

  /**
   * Inserts or updates the entry that is in `#pathAndId`.
   *
   * @param conflictIds The sorted ids if the key has several records, or null to use the single id in the buffer.
   */
  #putBufferedEntry(conflictIds: readonly RecordId[] | null): void {
    const hasChanged = this.#structure.put(this.#pathAndId, PATH_OFFSET, conflictIds);
    if (hasChanged) this.#cachedRoot = null;
  }

  /**
   * Returns the inner node for this prefix, or else the bucket (leaf node) that contains the entries with this prefix.
   */
  #findSubtree(prefix: string): SubtreeRef {
    if (!PATH_PREFIX_PATTERN.test(prefix)) {
      throw new RangeError(`invalid path prefix: ${prefix.slice(0, MAX_QUOTED_CHARACTERS)}`);
    }
    return this.#structure.findSubtree(prefix);
  }
}
