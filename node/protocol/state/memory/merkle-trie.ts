/** The Merkle trie of a replica, as merkle.ts specifies it, in less than 100 bytes an entry. */
import { always } from '../../assertions.ts';
import type { Digest, RecordId } from '../../ids.ts';
import type { CooperativeTask } from '../../cooperative-task.ts';
import { hashLeaf, WIDTH, type TrieEntry, type TrieView } from '../merkle.ts';
import { HASH_BYTES, PAIR_BYTES, PAIR_WORDS, writeHex } from './hash-words.ts';
import { newChunk } from './slab.ts';
import { TrieDigests } from './trie-digests.ts';
import { isInner, TrieNodes, type Subtree } from './trie-nodes.ts';
import { bulkBuilding, type SortedEntries } from './trie-bulk-build.ts';
import { TrieTree } from './trie-tree.ts';

/** the most ids in an entry, whose count has 16 bits */
const IDS_MAX = 0xffff;
const PREFIX = /^[0-9a-f]{0,64}$/;
/** This many entries take a millisecond or a few. */
const PIECE_ENTRIES = 256;

/** The record ids under each key's path. Digests are computed when they are asked for. */
export class MerkleTrie implements TrieView {
  readonly #nodes = new TrieNodes();
  readonly #tree = new TrieTree(this.#nodes);
  readonly #digests = new TrieDigests(this.#nodes);
  /** scratch memory for one path and one id */
  readonly #pair = newChunk(PAIR_BYTES);
  #root: Digest | null = null;

  get size(): number {
    return this.#tree.size;
  }

  /** Memory held, without the ids of conflicts. */
  get bytes(): number {
    return this.#nodes.bytes;
  }

  /** Makes `ids` the entry of this path; an empty list removes the entry. @param ids in any order */
  set(path: string, ids: readonly RecordId[]): void {
    if (ids.length > IDS_MAX) throw new RangeError(`${ids.length} live records of one key`);
    const pair = this.#pair;
    writeHex(path, pair.bytes, 0);
    for (const id of ids) writeHex(id, pair.bytes, HASH_BYTES);
    if (ids.length > 0) this.#put(ids.length === 1 ? null : ids.toSorted());
    else if (this.#tree.remove(pair, 0)) this.#root = null;
  }

  /** As `set` of one id. @param bytes with the path at `from`, and the id behind it */
  setIn(bytes: Buffer, from: number): void {
    bytes.copy(this.#pair.bytes, 0, from, from + PAIR_BYTES);
    this.#put(null);
  }

  /**
   * As `set` of every entry, in pieces. An empty trie is built from the bottom up, which is several times faster; it
   * stays empty until the last piece.
   */
  *filling(entries: SortedEntries): CooperativeTask<void> {
    if (this.size > 0) return yield* this.#adding(entries);
    const top = yield* bulkBuilding(this.#nodes, this.#digests, entries);
    always(this.size === 0, 'a trie does not change while it is being filled');
    this.#tree.install(top, entries.count);
    this.#root = null;
  }

  root(): Digest {
    this.#root ??= this.#digests.of(this.#tree.top);
    return this.#root;
  }

  digest(prefix: string): Digest {
    if (prefix === '') return this.root();
    const tree = this.#find(prefix);
    return isInner(tree) ? this.#digests.of(tree) : hashLeaf(this.#nodes.read(tree, prefix));
  }

  children(prefix: string): readonly Digest[] | null {
    const tree = this.#find(prefix);
    return isInner(tree) ? this.#digests.ofChildren(tree) : null;
  }

  ids(prefix: string, limit: number): readonly RecordId[] {
    const found: RecordId[] = [];
    const collect = (tree: Subtree): void => {
      if (isInner(tree)) {
        for (let digit = 0; digit < WIDTH && found.length < limit; digit++)
          collect(this.#nodes.child(tree, digit));
      } else for (const { ids } of this.#nodes.read(tree, prefix)) found.push(...ids);
    };
    collect(this.#find(prefix));
    return found.slice(0, limit);
  }

  count(prefix: string): number {
    const tree = this.#find(prefix);
    return isInner(tree) ? this.#nodes.count(tree) : this.#nodes.read(tree, prefix).length;
  }

  entries(prefix: string): readonly TrieEntry[] | null {
    const tree = this.#find(prefix);
    return isInner(tree) ? null : this.#nodes.read(tree, prefix);
  }

  *#adding(entries: SortedEntries): CooperativeTask<void> {
    for (let rank = 0; rank < entries.count; rank++) {
      const from = entries.word(rank);
      this.#pair.words.set(entries.words(rank).subarray(from, from + PAIR_WORDS));
      this.#put(null);
      if (rank % PIECE_ENTRIES === 0) yield;
    }
  }

  /** Stores the entry in `#pair`. @param ids of a conflict, sorted; null: the pair's one id */
  #put(ids: readonly RecordId[] | null): void {
    if (this.#tree.put(this.#pair, 0, ids)) this.#root = null;
  }

  #find(prefix: string): Subtree {
    if (!PREFIX.test(prefix)) throw new RangeError(`invalid path prefix: ${prefix.slice(0, 80)}`);
    return this.#tree.find(prefix);
  }
}
