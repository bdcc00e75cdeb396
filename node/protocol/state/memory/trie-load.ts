/**
 * Fills a trie with many entries at once. Entries set one by one touch memory at random, and each recomputes
 * digests that the one before computed. So all of them are collected here, 64 bytes each, and sorted by path before any
 * goes in.
 */
import type { RecordId } from '../../ids.ts';
import type { CooperativeTask } from '../../cooperative-task.ts';
import { writePath } from '../merkle.ts';
import { CHUNK_ENTRIES, entryIn, newEntries, sorting, startOf, type EntryChunk } from './entry-sort.ts';
import { HASH_BYTES, PAIR_BYTES, writeHex } from './hash-words.ts';
import type { MerkleTrie } from './merkle-trie.ts';
import { freeNow } from './slab.ts';

/** Most loads are small: the first chunk takes 512 KiB. */
const FIRST_ENTRIES = 8_192;

/** A bulk load: `add` all entries, then run `finishing`. */
export class TrieLoad {
  readonly #trie: MerkleTrie;
  readonly #chunks: EntryChunk[] = [];
  #capacity = 0;
  #count = 0;

  constructor(trie: MerkleTrie) {
    this.#trie = trie;
  }

  /** Of two entries with one path the later counts. @param bytes with a path at `from`, and the id behind it */
  add(bytes: Buffer, from: number): void {
    const { bytes: target } = this.#chunkForNext();
    bytes.copy(target, startOf(this.#count), from, from + PAIR_BYTES);
    this.#count += 1;
  }

  /** As `add`, for a caller that has the key. */
  addKey(key: string, id: RecordId): void {
    const { bytes } = this.#chunkForNext();
    const at = startOf(this.#count);
    writePath(key, bytes, at);
    writeHex(id, bytes, at + HASH_BYTES);
    this.#count += 1;
  }

  /** Puts everything that was added into the trie, in pieces. */
  *finishing(): CooperativeTask<void> {
    if (this.#count === 0) return;
    const entries = yield* sorting(this.#chunks, this.#count);
    yield* this.#trie.filling(entries);
    for (const { bytes } of this.#chunks) freeNow(bytes);
    freeNow(entries.order);
    this.#chunks.length = 0;
    this.#capacity = 0;
    this.#count = 0;
  }

  #chunkForNext(): EntryChunk {
    if (this.#count === this.#capacity) this.#grow();
    return entryIn(this.#chunks, this.#count);
  }

  #grow(): void {
    const [first] = this.#chunks;
    const chunk = newEntries(first === undefined ? FIRST_ENTRIES : CHUNK_ENTRIES);
    if (this.#capacity === FIRST_ENTRIES && first !== undefined) {
      first.bytes.copy(chunk.bytes);
      freeNow(first.bytes);
      this.#chunks.length = 0;
      this.#capacity = 0;
    }
    this.#chunks.push(chunk);
    this.#capacity += chunk.bytes.length / PAIR_BYTES;
  }
}
