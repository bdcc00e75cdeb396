/**
 * The memory of the Merkle trie: entries and inner nodes, each kind in a slab of its own and known by number.
 *
 *     entry        68 bytes   u32 next entry of the bucket, path (32), id (32)
 *     inner node  588 bytes   u32 count of entries, u32 marks, 16 × u32 child, 0x01, 16 × digest of a child, padding
 *
 * A bucket is a list of up to 16 entries in path order. The end of an inner node, from 0x01 on, is what is hashed for
 * it; a mark says that the digest of that child is stale. There is at most one inner node per 23 entries, so an entry
 * costs less than 100 bytes. A key in conflict has several ids; conflicts are so rare that their ids live outside the
 * slabs.
 */
import type { RecordId } from '../../ids.ts';
import { WIDTH, type TrieEntry } from '../merkle.ts';
import { HASH_BYTES, HASH_WORDS, PAIR_BYTES } from './hash-words.ts';
import { Slab } from './slab.ts';

/** An inner node (see `isInner`); or a bucket, by its first entry; or 0, which is an empty bucket. */
export type Subtree = number;

/** Set in a `Subtree` that is an inner node. */
const INNER = 0x4000_0000;
/** Set in an entry's first word, beside the next entry, when its ids are in `conflicts`. */
export const MANY = 0x4000_0000;

const ENTRY_BYTES = 4 + PAIR_BYTES;
export const PATH_WORD = 1;
export const ID_WORD = PATH_WORD + HASH_WORDS;

const INNER_BYTES = 588;
export const MARKS_WORD = 1;
export const CHILD_WORD = 2;
const HASHED_BYTE = 4 * (CHILD_WORD + WIDTH);
const HASHED_BYTES = 1 + WIDTH * HASH_BYTES;
const ALL_MARKS = (1 << WIDTH) - 1;

/** A chunk of either slab is about 140 KiB. */
const ENTRY_SHIFT = 11;
const INNER_SHIFT = 8;

/** Allocates and accesses the entries and inner nodes of one trie. */
export class TrieNodes {
  readonly entries = new Slab(ENTRY_BYTES, ENTRY_SHIFT);
  readonly inners = new Slab(INNER_BYTES, INNER_SHIFT);
  /** by entry: the sorted ids of a key in conflict */
  readonly conflicts = new Map<number, readonly RecordId[]>();

  /** Memory held, without the ids of conflicts. */
  get bytes(): number {
    return this.entries.bytes + this.inners.bytes;
  }

  /** The entry that follows in the bucket, or 0. */
  next(entry: number): number {
    return (this.entries.chunk(entry).words[this.entries.word(entry)] ?? 0) & ~MANY;
  }

  setNext(entry: number, next: number): void {
    const { words } = this.entries.chunk(entry);
    const at = this.entries.word(entry);
    words[at] = ((words[at] ?? 0) & MANY) | next;
  }

  /** Number of entries in a bucket; 0 for an inner node. */
  bucketLength(tree: Subtree): number {
    let length = 0;
    if (!isInner(tree)) for (let entry = tree; entry !== 0; entry = this.next(entry)) length += 1;
    return length;
  }

  /** The entries of a bucket whose paths begin with the prefix. */
  read(bucket: Subtree, prefix: string): readonly TrieEntry[] {
    const found: TrieEntry[] = [];
    for (let entry = bucket; entry !== 0; entry = this.next(entry)) {
      const { bytes } = this.entries.chunk(entry);
      const at = 4 * (this.entries.word(entry) + PATH_WORD);
      const path = bytes.toString('hex', at, at + HASH_BYTES);
      if (!path.startsWith(prefix)) continue;
      const id = bytes.toString('hex', at + HASH_BYTES, at + 2 * HASH_BYTES) as RecordId;
      found.push({ path, ids: this.conflicts.get(entry) ?? [id] });
    }
    return found;
  }

  /** An inner node without entries and children. @param isMarked whether all its digests are stale */
  newInner(isMarked: boolean): Subtree {
    const inner = this.inners.allocate();
    const { words, bytes } = this.inners.chunk(inner);
    const at = this.inners.word(inner);
    words.fill(0, at, at + CHILD_WORD + WIDTH);
    if (isMarked) words[at + MARKS_WORD] = ALL_MARKS;
    bytes[4 * at + HASHED_BYTE] = 1;
    return inner | INNER;
  }

  freeInner(tree: Subtree): void {
    this.inners.free(innerOf(tree));
  }

  /** Number of entries below an inner node. */
  count(tree: Subtree): number {
    const inner = innerOf(tree);
    return this.inners.chunk(inner).words[this.inners.word(inner)] ?? 0;
  }

  setCount(tree: Subtree, count: number): void {
    const inner = innerOf(tree);
    this.inners.chunk(inner).words[this.inners.word(inner)] = count;
  }

  child(tree: Subtree, digit: number): Subtree {
    const inner = innerOf(tree);
    return this.inners.chunk(inner).words[this.inners.word(inner) + CHILD_WORD + digit] ?? 0;
  }

  setChild(tree: Subtree, digit: number, child: Subtree): void {
    const inner = innerOf(tree);
    this.inners.chunk(inner).words[this.inners.word(inner) + CHILD_WORD + digit] = child;
  }

  /** Counts entries that came or went below a child of this inner node, and marks its digest as stale. */
  changed(tree: Subtree, digit: number, growth: number): void {
    const inner = innerOf(tree);
    const { words } = this.inners.chunk(inner);
    const at = this.inners.word(inner);
    words[at] = (words[at] ?? 0) + growth;
    words[at + MARKS_WORD] = (words[at + MARKS_WORD] ?? 0) | (1 << digit);
  }

  /** What is hashed for an inner node. A view, which is faster to make than a copy. */
  hashed(tree: Subtree): Uint8Array {
    const inner = innerOf(tree);
    const { words } = this.inners.chunk(inner);
    return new Uint8Array(words.buffer, 4 * this.inners.word(inner) + HASHED_BYTE, HASHED_BYTES);
  }

  /** Where in the bytes of an inner node's chunk the digests of its children begin. */
  digestsAt(tree: Subtree): number {
    return 4 * this.inners.word(innerOf(tree)) + HASHED_BYTE + 1;
  }
}

export function isInner(tree: Subtree): boolean {
  return (tree & INNER) !== 0;
}

/** The number of an inner node in its slab. */
export function innerOf(tree: Subtree): number {
  return tree & ~INNER;
}
