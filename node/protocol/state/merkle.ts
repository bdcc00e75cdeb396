/**
 * Specifies the Merkle root of a node's records. Two nodes compare their roots to find out whether their states differ.
 * `memory/merkle-trie.ts` computes the root efficiently, and `proof/proof.ts` proves that a key is part of it.
 *
 * The root is the digest of a trie over the hashes of the keys, in which each inner node has 16 children. The shape of
 * the trie depends only on its entries, so the root does not depend on the order in which the records arrived.
 *
 * The *path* of a key is a SHA-256 hash of the key, in hex. The *entry* of a key is the sorted list of the ids of its
 * live records, which are the records that nothing has replaced. Let S be the set of entries whose paths begin with a
 * given prefix. The digest of that prefix is defined as follows, where ‖ is concatenation and lengths are in bytes:
 *
 *     |S| ≤ 16:  digest = SHA-256(0x00 ‖ for each entry in path order: path (32) ‖ u16 count ‖ ids (32 each))
 *     |S| > 16:  digest = SHA-256(0x01 ‖ digests of the 16 prefixes that are one digit longer (32 each))
 *
 * A prefix of the first kind is a leaf, also called a bucket. The first byte keeps the hash of a leaf from being
 * mistaken for the hash of an inner node, as in RFC 6962 section 2.1. The digest of a prefix depends only on S and not
 * on the rest of the trie, so replicas of different sizes can compare any prefix.
 */
import { hash } from 'node:crypto';
import type { Digest, RecordId } from '../ids.ts';

/** The most entries in a leaf. A prefix with more entries is an inner node. */
export const MAX_BUCKET_ENTRIES = 16;
/** The number of children of an inner node, which is one for each hex digit. */
export const TRIE_FAN_OUT = 16;

/** This text is hashed before each key, so that a path cannot be mistaken for any other kind of hash. */
const PATH_DOMAIN = 'aethel/path/v1\0';
const HASH_BYTES = 32;
const LEAF_TAG = 0x00;
const INNER_NODE_TAG_HEX = '01';
const LEAF_TAG_BYTES = 1;
const ID_COUNT_BYTES = 2;

export interface TrieEntry {
  /** The key's path, as 64 hex digits. */
  readonly path: string;
  /** The sorted ids of the key's live records. There is at least one. */
  readonly ids: readonly RecordId[];
}

/** A read-only trie. A prefix is a string of hex digits, and the empty prefix stands for the whole trie. */
export interface TrieView {
  /** The number of keys. */
  readonly size: number;
  getRoot(): Digest;
  getDigest(prefix: string): Digest;
  /** Returns the digests of the 16 prefixes that are one digit longer, or null if the prefix has at most 16 keys. */
  getChildDigests(prefix: string): readonly Digest[] | null;
  /** Returns the entries under the prefix in path order, or null if the prefix has more than 16 keys. */
  getLeafEntries(prefix: string): readonly TrieEntry[] | null;
  /** Returns the first `limit` record ids under the prefix, ordered by path and then by id. */
  listRecordIds(prefix: string, limit: number): readonly RecordId[];
  /** Returns the number of keys under the prefix. */
  countKeys(prefix: string): number;
}

/** Returns the path of a key as 64 hex digits. */
export function computeKeyPath(key: string): string {
  return hash('sha256', `${PATH_DOMAIN}${key}`, 'hex');
}

/** Writes the path of a key into the target as 32 bytes. */
export function writeKeyPath(key: string, target: Buffer, offset: number): void {
  // 'binary' and 'latin1' name the same encoding, with one character for each byte. Requesting the digest as such a
  // string avoids allocating a buffer.
  const digest = hash('sha256', `${PATH_DOMAIN}${key}`, 'binary');
  target.write(digest, offset, HASH_BYTES, 'latin1');
}

/**
 * Computes the digest of a prefix with at most 16 entries.
 *
 * @param entries The entries in path order.
 */
export function hashLeaf(entries: readonly TrieEntry[]): Digest {
  let leafBytes = LEAF_TAG_BYTES;
  for (const { ids } of entries) leafBytes += HASH_BYTES + ID_COUNT_BYTES + HASH_BYTES * ids.length;
  const leaf = Buffer.allocUnsafe(leafBytes);

  // Buffer's methods for integers return the next offset, whereas `write` returns the number of bytes written.
  let offset = leaf.writeUInt8(LEAF_TAG, 0);
  for (const { path, ids } of entries) {
    offset += leaf.write(path, offset, 'hex');
    offset = leaf.writeUInt16BE(ids.length, offset);
    for (const id of ids) offset += leaf.write(id, offset, 'hex');
  }
  return hash('sha256', leaf, 'hex') as Digest;
}

/**
 * Computes the digest of a prefix with more than 16 entries.
 *
 * @param childDigests The digests of the 16 prefixes that are one digit longer.
 */
export function hashInnerNode(childDigests: readonly Digest[]): Digest {
  const innerNode = Buffer.from(`${INNER_NODE_TAG_HEX}${childDigests.join('')}`, 'hex');
  return hash('sha256', innerNode, 'hex') as Digest;
}
