/**
 * Entries that were set and are not in the trie yet. They wait until there are 32 of them or the trie is queried, and
 * are then inserted together, because a large trie spends most of its time on cache misses.
 */
import { HASH_BYTES, HASH_WORDS, nibble, PAIR_BYTES, PAIR_WORDS, writeHex } from './hash-words.ts';
import { newChunk } from './slab.ts';
import {
  CHILD_WORD,
  ID_WORD,
  INNER_WORDS,
  innerOf,
  isInner,
  MANY,
  type Subtree,
  type TrieNodes,
} from './trie-nodes.ts';

/** Twice or four times as many gain nothing (measured, 300,000 entries). They take 2 KiB. */
const WAITING_MAX = 32;
/** Fewer gain nothing from `approach`. */
const APPROACHED_MIN = 4;
const CACHE_LINE_WORDS = 16;

/** of each waiting entry, how far `approach` came */
const reached = new Int32Array(WAITING_MAX);

export class WaitingEntries {
  /** path and id of each */
  readonly pairs = newChunk(WAITING_MAX * PAIR_BYTES);
  #count = 0;

  get count(): number {
    return this.#count;
  }

  get isFull(): boolean {
    return this.#count === WAITING_MAX;
  }

  /** @param path and id: 64 hex digits each */
  add(path: string, id: string): void {
    const at = this.#count * PAIR_BYTES;
    writeHex(path, this.pairs.bytes, at);
    writeHex(id, this.pairs.bytes, at + HASH_BYTES);
    this.#count += 1;
  }

  /** @param bytes with a path at `from`, and the id behind it */
  addIn(bytes: Buffer, from: number): void {
    const at = this.#count * PAIR_BYTES;
    const target = this.pairs.bytes;
    for (let i = 0; i < PAIR_BYTES; i += 1) target[at + i] = bytes[from + i] ?? 0;
    this.#count += 1;
  }

  /** @param pair path and id */
  addPair(pair: Uint32Array): void {
    this.pairs.words.set(pair, this.#count * PAIR_WORDS);
    this.#count += 1;
  }

  clear(): void {
    this.#count = 0;
  }

  /**
   * Prefetches what the waiting entries will need: their inner nodes level by level, then the first entries of their
   * buckets, then the second ones. A single lookup of ten steps waits for memory ten times; with thirty-two interleaved
   * lookups, most waits overlap.
   */
  approach(nodes: TrieNodes, top: Subtree): void {
    const count = this.#count;
    if (count < APPROACHED_MIN) return;
    const { bytes } = this.pairs;
    let read = 0;
    reached.fill(top, 0, count);
    for (let depth = 0, isDeeper = true; isDeeper; depth++) {
      isDeeper = false;
      for (let n = 0; n < count; n++) {
        const tree = reached[n] ?? 0;
        if (!isInner(tree)) continue;
        isDeeper = true;
        const { words } = nodes.inners.chunk(innerOf(tree));
        const at = nodes.inners.word(innerOf(tree));
        for (let i = 0; i < INNER_WORDS; i += CACHE_LINE_WORDS) read ^= words[at + i] ?? 0;
        reached[n] = words[at + CHILD_WORD + nibble(bytes, 2 * n * PAIR_BYTES + depth)] ?? 0;
      }
    }
    for (let isLonger = true; isLonger;) {
      isLonger = false;
      for (let n = 0; n < count; n++) {
        const entry = reached[n] ?? 0;
        if (entry === 0) continue;
        isLonger = true;
        const { words } = nodes.entries.chunk(entry);
        const at = nodes.entries.word(entry);
        read ^= words[at + ID_WORD + HASH_WORDS - 1] ?? 0;
        reached[n] = (words[at] ?? 0) & ~MANY;
      }
    }
    // Stored, because the compiler may drop reads whose result is unused.
    reached[0] = read;
  }
}
