/**
 * Computes the digests of the Merkle trie (merkle-trie.ts). A subtree of the trie is either an inner node with 16
 * children, or a bucket, which is a leaf with up to 16 entries. An entry holds a key's path (the hash of the key) and
 * the id of its record. A child's index is called its digit, because one hex digit of the path selects the child.
 *
 * Every inner node caches the digests of its children. A change to the trie only marks the cached digests on the way
 * from the root to the changed bucket as stale. They are computed again when a digest is next requested.
 *
 * Inner nodes and entries are not objects, but lie in large chunks of memory (trie-nodes.ts). A chunk can be read as
 * `bytes` or as 32-bit `words`, and the constants that end in `_WORD` are the positions of fields.
 */
import { hash } from 'node:crypto';
import type { Digest } from '../../ids.ts';
import { hashLeaf, TRIE_FAN_OUT } from '../merkle.ts';
import { hashBucket, writeBucketEntry } from './bucket-hash.ts';
import { HASH_BYTES, computeSha256, writeDigest } from './digest-buffers.ts';
import {
  FIRST_CHILD_WORD,
  EMPTY_BUCKET,
  getInnerNodeNumber,
  isInnerNode,
  CONFLICT_FLAG,
  STALE_MASK_WORD,
  NEXT_ENTRY_WORD,
  NO_ENTRY,
  PATH_WORD,
  type SubtreeRef,
  type TrieNodes,
} from './trie-nodes.ts';

/** The input of a bucket's hash is a zero byte followed by the entries, so an empty bucket hashes only that byte. */
const EMPTY_BUCKET_DIGEST = Buffer.from(hash('sha256', Buffer.of(0), 'hex'), 'hex');

export class TrieDigests {
  readonly #nodes: TrieNodes;

  constructor(nodes: TrieNodes) {
    this.#nodes = nodes;
  }

  /** Returns the digest of a subtree, in hex. */
  computeDigest(subtree: SubtreeRef): Digest {
    if (!isInnerNode(subtree)) return this.#hashAnyBucket(subtree);
    return hash('sha256', this.#getFreshHashInput(subtree), 'hex') as Digest;
  }

  /** Returns the digests of the 16 children of an inner node, in hex. */
  computeChildDigests(innerNode: SubtreeRef): readonly Digest[] {
    this.#refreshStaleDigests(innerNode);

    const { bytes } = this.#nodes.innerNodes.getChunk(getInnerNodeNumber(innerNode));
    const digestsOffset = this.#nodes.getChildDigestsOffset(innerNode);
    return Array.from({ length: TRIE_FAN_OUT }, (_, digit) => {
      const digestOffset = digestsOffset + digit * HASH_BYTES;
      return bytes.toString('hex', digestOffset, digestOffset + HASH_BYTES) as Digest;
    });
  }

  /**
   * Computes the digest of a child that trie-bulk-build.ts has just built, and caches it in the inner node. If the
   * child is a bucket, its entries must still be in the shared buffer of bucket-hash.ts.
   *
   * @param digit The child's index in the inner node.
   */
  storeNewChildDigest(
    innerNode: SubtreeRef,
    digit: number,
    child: SubtreeRef,
    childEntryCount: number,
  ): void {
    const { bytes } = this.#nodes.innerNodes.getChunk(getInnerNodeNumber(innerNode));
    const digestOffset = this.#nodes.getChildDigestsOffset(innerNode) + digit * HASH_BYTES;
    if (child === EMPTY_BUCKET) {
      bytes.set(EMPTY_BUCKET_DIGEST, digestOffset);
      return;
    }

    const digest = isInnerNode(child)
      ? computeSha256(this.#getFreshHashInput(child))
      : hashBucket(childEntryCount);
    writeDigest(digest, bytes, digestOffset);
  }

  /** Brings the cached digests of an inner node up to date, and returns the bytes whose hash is the node's digest. */
  #getFreshHashInput(innerNode: SubtreeRef): Uint8Array {
    this.#refreshStaleDigests(innerNode);
    return this.#nodes.getHashInput(innerNode);
  }

  /** Recomputes the cached digests of those children of an inner node that have changed. */
  #refreshStaleDigests(innerNode: SubtreeRef): void {
    const nodeNumber = getInnerNodeNumber(innerNode);
    const { words, bytes } = this.#nodes.innerNodes.getChunk(nodeNumber);
    const nodeOffset = this.#nodes.innerNodes.getWordOffset(nodeNumber);
    const digestsOffset = this.#nodes.getChildDigestsOffset(innerNode);

    // The mask has one bit for each child, which is set if the child's cached digest is stale.
    let staleMask = words[nodeOffset + STALE_MASK_WORD] ?? 0;
    while (staleMask !== 0) {
      // Take the highest set bit out of the mask. Its index is the digit of a child with a stale digest.
      const digit = 31 - Math.clz32(staleMask);
      staleMask ^= 1 << digit;

      const child = words[nodeOffset + FIRST_CHILD_WORD + digit] ?? EMPTY_BUCKET;
      this.#writeSubtreeDigest(child, bytes, digestsOffset + digit * HASH_BYTES);
    }
    words[nodeOffset + STALE_MASK_WORD] = 0;
  }

  #writeSubtreeDigest(subtree: SubtreeRef, target: Buffer, offset: number): void {
    if (subtree === EMPTY_BUCKET) {
      target.set(EMPTY_BUCKET_DIGEST, offset);
      return;
    }

    const digest = isInnerNode(subtree)
      ? computeSha256(this.#getFreshHashInput(subtree))
      : this.#hashBucketQuickly(subtree);
    writeDigest(digest, target, offset);
  }

  /**
   * Hashes a bucket directly from its bytes. If one of its keys has several records (a conflict), this falls back to
   * the slower `#hashAnyBucket`.
   *
   * @returns The digest as a string with one character for each byte.
   */
  #hashBucketQuickly(bucket: SubtreeRef): string {
    const { entries } = this.#nodes;
    let entryCount = 0;
    // A bucket is a linked list of entries, and its reference is the number of its first entry.
    let entry = bucket;

    while (entry !== NO_ENTRY) {
      const { words } = entries.getChunk(entry);
      const entryOffset = entries.getWordOffset(entry);
      const nextEntryAndFlag = words[entryOffset + NEXT_ENTRY_WORD] ?? 0;

      const hasConflict = (nextEntryAndFlag & CONFLICT_FLAG) !== 0;
      if (hasConflict) {
        const hexDigest = this.#hashAnyBucket(bucket);
        return Buffer.from(hexDigest, 'hex').toString('binary');
      }

      // This copies the entry's path and id into the shared buffer that `hashBucket` hashes.
      writeBucketEntry(entryCount, words, entryOffset + PATH_WORD);
      entryCount += 1;
      // The flag is not set, so the word is just the number of the next entry.
      entry = nextEntryAndFlag;
    }
    return hashBucket(entryCount);
  }

  /** Hashes a bucket with the slower, general implementation in merkle.ts, and returns the digest in hex. */
  #hashAnyBucket(bucket: SubtreeRef): Digest {
    const emptyPathPrefix = '';
    const allEntries = this.#nodes.readBucket(bucket, emptyPathPrefix);
    return hashLeaf(allEntries);
  }
}
