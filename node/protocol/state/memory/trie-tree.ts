/**
 * The structure of the trie: inserts and removes entries, and keeps the shape that the specification asks for. A bucket
 * that grows above 16 entries becomes an inner node; an inner node that shrinks to 16 becomes a bucket again.
 */
import { always, sometimes } from '../../assertions.ts';
import type { RecordId } from '../../ids.ts';
import { BUCKET_MAX, WIDTH } from '../merkle.ts';
import { comparePaths, HASH_BYTES, HASH_WORDS, nibble } from './hash-words.ts';
import type { Chunk } from './slab.ts';
import { ID_WORD, isInner, MANY, PATH_WORD, type Subtree, type TrieNodes } from './trie-nodes.ts';

/** Scratch memory of the call under way: nothing here outlives it. */
const trail = new Int32Array(2 * HASH_BYTES + 1);
const tails = new Int32Array(WIDTH);
/** What `#seek` found: the path's entry or 0, the entries before and after its place, and the length of the bucket. */
const place = { found: 0, previous: 0, next: 0, length: 0 };

/** Inserts and removes entries, and splits and joins buckets. */
export class TrieTree {
  readonly #nodes: TrieNodes;
  #top: Subtree = 0;
  #size = 0;

  constructor(nodes: TrieNodes) {
    this.#nodes = nodes;
  }

  get top(): Subtree {
    return this.#top;
  }

  /** Number of entries. */
  get size(): number {
    return this.#size;
  }

  /** Installs a complete tree. The trie must be empty. */
  install(top: Subtree, size: number): void {
    this.#top = top;
    this.#size = size;
  }

  /** The subtree of the prefix, or the bucket in which the prefix ends. @param prefix hex digits */
  find(prefix: string): Subtree {
    let tree = this.#top;
    for (let depth = 0; depth < prefix.length && isInner(tree); depth++)
      tree = this.#nodes.child(tree, Number.parseInt(prefix.charAt(depth), 16));
    return tree;
  }

  /**
   * Stores an entry.
   *
   * @param pair has the path at word `from`, and the id behind it
   * @param ids of a key in conflict, sorted; null: the one id of the pair
   * @returns whether anything changed
   */
  put(pair: Chunk, from: number, ids: readonly RecordId[] | null): boolean {
    const depth = this.#descend(pair.bytes, 8 * from);
    const head = trail[depth] ?? 0;
    this.#seek(head, pair.words, from);
    const { found, previous, next, length } = place;
    always(length <= BUCKET_MAX, 'a bucket of the trie has at most 16 entries');
    if (found !== 0) {
      const isChanged = this.#fill(found, pair.words, from, ids);
      if (isChanged) this.#changed(pair.bytes, 8 * from, depth, 0);
      return isChanged;
    }
    const entry = this.#nodes.entries.allocate();
    const { words } = this.#nodes.entries.chunk(entry);
    const at = this.#nodes.entries.word(entry);
    words[at] = next;
    for (let i = 0; i < HASH_WORDS; i++) words[at + PATH_WORD + i] = pair.words[from + i] ?? 0;
    this.#fill(entry, pair.words, from, ids);
    if (previous !== 0) this.#nodes.setNext(previous, entry);
    const first = previous === 0 ? entry : head;
    const tree = length === BUCKET_MAX ? this.#split(first, depth) : first;
    if (tree !== head) this.#replace(pair.bytes, 8 * from, depth, tree);
    this.#changed(pair.bytes, 8 * from, depth, 1);
    return true;
  }

  /** Removes the entry of a path. @param pair has the path at word `from` @returns whether there was one */
  remove(pair: Chunk, from: number): boolean {
    const depth = this.#descend(pair.bytes, 8 * from);
    this.#seek(trail[depth] ?? 0, pair.words, from);
    const { found, previous, next } = place;
    if (found === 0) return false;
    if (previous === 0) this.#replace(pair.bytes, 8 * from, depth, next);
    else this.#nodes.setNext(previous, next);
    this.#nodes.conflicts.delete(found);
    this.#nodes.entries.free(found);
    this.#changed(pair.bytes, 8 * from, depth, -1);
    for (let level = 0; level < depth; level++) {
      const tree = trail[level] ?? 0;
      if (this.#nodes.count(tree) > BUCKET_MAX) continue;
      sometimes(true, 'a subtree of the trie shrinks to a bucket');
      this.#replace(pair.bytes, 8 * from, level, this.#gather(tree, 0));
      break;
    }
    return true;
  }

  /** Stores the route to a path in `trail`: inner nodes, then the bucket. @returns the depth of the bucket */
  #descend(path: Buffer, from: number): number {
    let tree = this.#top;
    let depth = 0;
    while (isInner(tree)) {
      trail[depth] = tree;
      tree = this.#nodes.child(tree, nibble(path, from + depth));
      depth += 1;
    }
    trail[depth] = tree;
    return depth;
  }

  /** Stores in `place` where a path is in a bucket, or would be. */
  #seek(head: Subtree, path: Uint32Array, from: number): void {
    const { entries } = this.#nodes;
    let previous = 0;
    let found = 0;
    let length = 0;
    let entry = head;
    while (entry !== 0) {
      const { words } = entries.chunk(entry);
      const at = entries.word(entry);
      const order = comparePaths(words, at + PATH_WORD, path, from);
      // mutation point: order-bucket
      if (order > 0) break;
      length += 1;
      const current = entry;
      entry = (words[at] ?? 0) & ~MANY;
      if (order === 0) {
        found = current;
        break;
      }
      previous = current;
    }
    place.found = found;
    place.previous = previous;
    place.next = entry;
    place.length = length + this.#nodes.bucketLength(entry);
  }

  /** Gives the entry its ids. @returns whether that changed anything */
  #fill(entry: number, pair: Uint32Array, from: number, ids: readonly RecordId[] | null): boolean {
    const { conflicts } = this.#nodes;
    const { words } = this.#nodes.entries.chunk(entry);
    const at = this.#nodes.entries.word(entry);
    const next = words[at] ?? 0;
    if (ids !== null) {
      const before = conflicts.get(entry);
      words[at] = next | MANY;
      conflicts.set(entry, ids);
      return before === undefined || before.join() !== ids.join();
    }
    let isChanged = (next & MANY) !== 0;
    if (isChanged) {
      conflicts.delete(entry);
      words[at] = next & ~MANY;
    }
    for (let i = 0; i < HASH_WORDS; i++) {
      const word = pair[from + HASH_WORDS + i] ?? 0;
      if (words[at + ID_WORD + i] === word) continue;
      words[at + ID_WORD + i] = word;
      isChanged = true;
    }
    return isChanged;
  }

  /** Puts another tree at this depth of the trail. */
  #replace(path: Buffer, from: number, depth: number, tree: Subtree): void {
    if (depth === 0) this.#top = tree;
    else this.#nodes.setChild(trail[depth - 1] ?? 0, nibble(path, from + depth - 1), tree);
  }

  /** Counts an entry that came or went, and marks the digests on the way down to its bucket as stale. */
  #changed(path: Buffer, from: number, depth: number, growth: number): void {
    for (let level = 0; level < depth; level++)
      this.#nodes.changed(trail[level] ?? 0, nibble(path, from + level), growth);
    this.#size += growth;
    always(
      !isInner(this.#top) || this.#nodes.count(this.#top) === this.#size,
      'the top of the trie counts all entries',
    );
  }

  /** Splits an overlong bucket into an inner node. */
  #split(head: Subtree, depth: number): Subtree {
    const { entries } = this.#nodes;
    const tree = this.#nodes.newInner(true);
    tails.fill(0);
    let count = 0;
    for (let entry = head; entry !== 0; count++) {
      const next = this.#nodes.next(entry);
      this.#nodes.setNext(entry, 0);
      const digit = nibble(entries.chunk(entry).bytes, depth + 8 * (entries.word(entry) + PATH_WORD));
      const tail = tails[digit] ?? 0;
      if (tail === 0) this.#nodes.setChild(tree, digit, entry);
      else this.#nodes.setNext(tail, entry);
      tails[digit] = entry;
      entry = next;
    }
    this.#nodes.setCount(tree, count);
    always(count === BUCKET_MAX + 1, 'a bucket splits as soon as it overflows');
    for (let digit = 0; digit < WIDTH; digit++) {
      const child = this.#nodes.child(tree, digit);
      if (this.#nodes.bucketLength(child) > BUCKET_MAX)
        this.#nodes.setChild(tree, digit, this.#split(child, depth + 1));
    }
    return tree;
  }

  /**
   * Collapses a tree into one bucket and frees its inner nodes. @param after the entries that follow @returns the first
   * entry
   */
  #gather(tree: Subtree, after: number): Subtree {
    if (!isInner(tree)) {
      if (tree === 0) return after;
      let last = tree;
      for (let next = this.#nodes.next(last); next !== 0; next = this.#nodes.next(last)) last = next;
      this.#nodes.setNext(last, after);
      return tree;
    }
    let first = after;
    for (let digit = WIDTH - 1; digit >= 0; digit--)
      first = this.#gather(this.#nodes.child(tree, digit), first);
    this.#nodes.freeInner(tree);
    return first;
  }
}
