/**
 * Specifies the Merkle root of the live records. `memory/merkle-trie.ts` computes it, `proof.ts` proves against it.
 *
 * It is the digest of a 16-ary trie over the hashes of the keys. The shape of the trie depends on its entries alone, so
 * any order of arrival gives the same root.
 *
 * A key's path is the SHA-256 of the key in hex. A key's entry is the sorted ids of its live records. For a prefix of a
 * path, let S be the entries below it:
 *
 *     |S| ≤ 16:  digest = SHA-256(0x00 ‖ for each entry in path order: path (32) ‖ u16 count ‖ ids (32 each))
 *     |S| > 16:  digest = SHA-256(0x01 ‖ digests of the 16 longer prefixes (32 each))
 *
 * The digest of a prefix depends on S only, not on the tree above it, so replicas of different sizes can compare any
 * prefix. Buckets and inner nodes hash in separate domains, as in RFC 6962 section 2.1.
 */
import { hash } from 'node:crypto';
import type { Digest, RecordId } from '../ids.ts';

/** A prefix with more entries is an inner node. */
export const BUCKET_MAX = 16;
/** children of an inner node, one per hex digit */
export const WIDTH = 16;

const PATH_DOMAIN = 'aethel/path/v1\0';
const HASH_BYTES = 32;

/** A key's place in the trie, with the records that live there. */
export interface TrieEntry {
  /** 64 hex digits */
  readonly path: string;
  /** sorted, at least one */
  readonly ids: readonly RecordId[];
}

/** A read-only trie. Prefixes are hex digits; '' is the whole trie. */
export interface TrieView {
  /** number of keys */
  readonly size: number;
  root(): Digest;
  digest(prefix: string): Digest;
  /** The digests of the sixteen prefixes that are one digit longer; null when at most 16 keys are below. */
  children(prefix: string): readonly Digest[] | null;
  /** The entries below the prefix in path order; null when more than 16 keys are below. */
  entries(prefix: string): readonly TrieEntry[] | null;
  /** The first `limit` ids below the prefix, by path, then id. */
  ids(prefix: string, limit: number): readonly RecordId[];
  /** Number of keys below the prefix. */
  count(prefix: string): number;
}

/** Where a key lives in the trie: 64 hex digits. */
export function pathOf(key: string): string {
  return hash('sha256', `${PATH_DOMAIN}${key}`, 'hex');
}

/** As `pathOf`, in 32 bytes. */
export function writePath(key: string, target: Buffer, at: number): void {
  target.write(hash('sha256', `${PATH_DOMAIN}${key}`, 'binary'), at, HASH_BYTES, 'latin1');
}

/** The digest of a prefix with at most sixteen entries. @param entries in path order, their ids sorted */
export function hashLeaf(entries: readonly TrieEntry[]): Digest {
  let length = 1;
  for (const entry of entries) length += HASH_BYTES + 2 + HASH_BYTES * entry.ids.length;
  const leaf = Buffer.allocUnsafe(length);
  let at = leaf.writeUInt8(0, 0);
  for (const { path, ids } of entries) {
    at += leaf.write(path, at, 'hex');
    at = leaf.writeUInt16BE(ids.length, at);
    for (const id of ids) at += leaf.write(id, at, 'hex');
  }
  return hash('sha256', leaf, 'hex') as Digest;
}

/** The digest of a prefix with more entries. @param children of the sixteen longer prefixes */
export function hashInner(children: readonly Digest[]): Digest {
  return hash('sha256', Buffer.from(`01${children.join('')}`, 'hex'), 'hex') as Digest;
}
