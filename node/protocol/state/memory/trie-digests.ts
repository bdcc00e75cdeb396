/**
 * The digests of the trie, computed lazily: a change marks the digests on its way down as stale, and the next query
 * recomputes the marked ones.
 */
import { hash } from 'node:crypto';
import type { Digest } from '../../ids.ts';
import { hashLeaf, WIDTH } from '../merkle.ts';
import { hashBucket, putInBucket } from './bucket-hash.ts';
import { HASH_BYTES, sha256, writeDigest } from './hash-words.ts';
import {
  CHILD_WORD,
  innerOf,
  isInner,
  MANY,
  MARKS_WORD,
  PATH_WORD,
  type Subtree,
  type TrieNodes,
} from './trie-nodes.ts';

const EMPTY_DIGEST = Buffer.from(hash('sha256', Buffer.of(0), 'hex'), 'hex');

/** Computes and caches the digests of subtrees. */
export class TrieDigests {
  readonly #nodes: TrieNodes;

  constructor(nodes: TrieNodes) {
    this.#nodes = nodes;
  }

  of(tree: Subtree): Digest {
    if (!isInner(tree)) return hashLeaf(this.#nodes.read(tree, ''));
    return hash('sha256', this.#hashed(tree), 'hex') as Digest;
  }

  /** Of the sixteen children of an inner node. */
  ofChildren(tree: Subtree): readonly Digest[] {
    this.#refresh(tree);
    const { bytes } = this.#nodes.inners.chunk(innerOf(tree));
    const from = this.#nodes.digestsAt(tree);
    return Array.from({ length: WIDTH }, (_, digit) => {
      const start = from + digit * HASH_BYTES;
      return bytes.toString('hex', start, start + HASH_BYTES) as Digest;
    });
  }

  /**
   * Stores the digest of a new child in its inner node. @param count if the child is a bucket, the number of entries in
   * its prepared preimage; see bucket-hash.ts
   */
  install(tree: Subtree, digit: number, child: Subtree, count: number): void {
    const { bytes } = this.#nodes.inners.chunk(innerOf(tree));
    const at = this.#nodes.digestsAt(tree) + digit * HASH_BYTES;
    if (child === 0) bytes.set(EMPTY_DIGEST, at);
    else writeDigest(isInner(child) ? sha256(this.#hashed(child)) : hashBucket(count), bytes, at);
  }

  #hashed(tree: Subtree): Uint8Array {
    this.#refresh(tree);
    return this.#nodes.hashed(tree);
  }

  /** Computes the marked digests of an inner node. */
  #refresh(tree: Subtree): void {
    const inner = innerOf(tree);
    const { words, bytes } = this.#nodes.inners.chunk(inner);
    const at = this.#nodes.inners.word(inner);
    const from = this.#nodes.digestsAt(tree);
    let marks = words[at + MARKS_WORD] ?? 0;
    while (marks !== 0) {
      const digit = 31 - Math.clz32(marks);
      marks ^= 1 << digit;
      this.#write(words[at + CHILD_WORD + digit] ?? 0, bytes, from + digit * HASH_BYTES);
    }
    words[at + MARKS_WORD] = 0;
  }

  #write(tree: Subtree, target: Buffer, at: number): void {
    if (tree === 0) target.set(EMPTY_DIGEST, at);
    else writeDigest(isInner(tree) ? sha256(this.#hashed(tree)) : this.#ofBucket(tree), target, at);
  }

  #ofBucket(bucket: Subtree): string {
    const { entries } = this.#nodes;
    let count = 0;
    for (let entry = bucket; entry !== 0; count++) {
      const { words } = entries.chunk(entry);
      const at = entries.word(entry);
      const next = words[at] ?? 0;
      if ((next & MANY) !== 0)
        return Buffer.from(hashLeaf(this.#nodes.read(bucket, '')), 'hex').toString('binary');
      putInBucket(count, words, at + PATH_WORD);
      entry = next;
    }
    return hashBucket(count);
  }
}
