/**
 * Fills a Merkle trie (merkle-trie.ts) with many entries at once, when a node loads its records at startup. An entry
 * consists of a path (the hash of a key) and a record id.
 *
 * Setting the entries one by one would access memory at random, and would compute the same digests again and again. The
 * loader therefore first collects all entries, which take 64 bytes each, and sorts them by path. Call `add` or `addKey`
 * for every entry, and then run `finish`.
 */
import type { RecordId } from '../../ids.ts';
import type { CooperativeTask } from '../../cooperative-task.ts';
import { writeKeyPath } from '../merkle.ts';
import {
  ENTRIES_PER_CHUNK,
  getEntryChunk,
  createEntryChunk,
  sortEntries,
  getEntryByteOffset,
  type EntryChunk,
} from './entry-sort.ts';
import { HASH_BYTES, PATH_AND_ID_BYTES, writeHexDigest } from './digest-buffers.ts';
import type { MerkleTrie } from './merkle-trie.ts';
import { freeMemoryNow } from './slab.ts';

/** Most loads are small, so the loader begins with a chunk for only this many entries, which takes 512 KiB. */
const INITIAL_CAPACITY = 8_192;

export class TrieLoader {
  readonly #trie: MerkleTrie;
  readonly #chunks: EntryChunk[] = [];
  /** The number of entries that fit into the existing chunks. */
  #capacity = 0;
  #entryCount = 0;

  constructor(trie: MerkleTrie) {
    this.#trie = trie;
  }

  /**
   * Collects an entry. If several entries have the same path, the trie gets the last of them.
   *
   * @param source Contains the 32 bytes of the path at `offset`, followed by the 32 bytes of the id.
   */
  add(source: Buffer, offset: number): void {
    const chunk = this.#getChunkForNextEntry();
    source.copy(chunk.bytes, getEntryByteOffset(this.#entryCount), offset, offset + PATH_AND_ID_BYTES);
    this.#entryCount += 1;
  }

  /** Works like `add`, but computes the path from the key. */
  addKey(key: string, id: RecordId): void {
    const chunk = this.#getChunkForNextEntry();
    const entryOffset = getEntryByteOffset(this.#entryCount);
    writeKeyPath(key, chunk.bytes, entryOffset);
    writeHexDigest(id, chunk.bytes, entryOffset + HASH_BYTES);
    this.#entryCount += 1;
  }

  /** Puts the collected entries into the trie, and then frees the loader's memory. It regularly lets other work run. */
  *finish(): CooperativeTask<void> {
    if (this.#entryCount === 0) return;

    const sortedEntries = yield* sortEntries(this.#chunks, this.#entryCount);
    yield* this.#trie.addSortedEntries(sortedEntries);

    for (const chunk of this.#chunks) freeMemoryNow(chunk.bytes);
    freeMemoryNow(sortedEntries.items);
    this.#chunks.length = 0;
    this.#capacity = 0;
    this.#entryCount = 0;
  }

  #getChunkForNextEntry(): EntryChunk {
    if (this.#entryCount === this.#capacity) this.#grow();
    return getEntryChunk(this.#chunks, this.#entryCount);
  }

  #grow(): void {
    const [firstChunk] = this.#chunks;
    const newChunkCapacity = firstChunk === undefined ? INITIAL_CAPACITY : ENTRIES_PER_CHUNK;
    const newChunk = createEntryChunk(newChunkCapacity);

    // If there are several chunks, all must have the full size. The small initial chunk is therefore replaced.
    const hasOnlyInitialChunk = firstChunk !== undefined && this.#capacity === INITIAL_CAPACITY;
    if (hasOnlyInitialChunk) {
      firstChunk.bytes.copy(newChunk.bytes);
      freeMemoryNow(firstChunk.bytes);
      this.#chunks.length = 0;
      this.#capacity = 0;
    }

    this.#chunks.push(newChunk);
    this.#capacity += newChunkCapacity;
  }
}
