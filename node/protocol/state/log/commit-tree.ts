/**
 * The Merkle tree over the records of one commit, hashed as RFC 6962 section 2.1 says, whose entries are the records'
 * ids in the order of their sequences. So a record proves with at most nine hashes that its author signed it.
 *
 *     leaf      SHA-256(0x00 ‖ id)
 *     node      SHA-256(0x01 ‖ left ‖ right)
 *
 * Level by level the nodes are joined in pairs, and a last one without a partner moves up as it is. That gives the tree
 * of the RFC, which splits at the greatest power of two.
 *
 * Several records of one commit share a tree (`PartialTree`): they need only those hashes that do not follow from the
 * records themselves, and none at all when the whole commit is there.
 */
import type { RecordId } from '../../ids.ts';
import { copyDigest, HASH_BYTES, sha256, writeDigest } from '../memory/hash-words.ts';

export { HASH_BYTES };
/** Records in one commit. A path has nine hashes at most. */
export const LEAVES_MAX = 512;
/** A tree of 512 leaves, plus one unpaired node on each of ten levels. */
const NODES_MAX = 2 * LEAVES_MAX + 10;

const leafInput = Buffer.alloc(1 + HASH_BYTES);
const nodeInput = Buffer.alloc(1 + 2 * HASH_BYTES);
nodeInput[0] = 1;

/** @returns how many hashes lead from this leaf to the root */
export function pathLength(leaves: number, index: number): number {
  let length = 0;
  for (let width = leaves, node = index; width > 1; width = (width + 1) >> 1, node >>= 1)
    if ((node ^ 1) < width) length += 1;
  return length;
}

/**
 * The root that follows from one record and its path.
 *
 * @param path of `pathLength` hashes, the lowest first
 * @returns memory that is valid until the next call
 */
export function rootFrom(id: RecordId, leaves: number, index: number, path: Uint8Array): Uint8Array {
  writeLeaf(id, root, 0);
  let at = 0;
  for (let [width, node] = [leaves, index]; width > 1; width = Math.ceil(width / 2), node >>= 1) {
    if ((node ^ 1) >= width) continue;
    const isRight = node % 2 === 1;
    root.copy(nodeInput, isRight ? 1 + HASH_BYTES : 1);
    nodeInput.set(path.subarray(at, at + HASH_BYTES), isRight ? 1 : 1 + HASH_BYTES);
    writeDigest(sha256(nodeInput), root, 0);
    at += HASH_BYTES;
  }
  return root;
}

const root = Buffer.alloc(HASH_BYTES);

/** A record's place in the tree of its commit. */
export interface Leaf {
  readonly index: number;
  /** the hashes from the leaf to the root, the lowest first */
  readonly path: Uint8Array;
}

/**
 * What `PartialTree.join` asks for, taken from the paths of the leaves that are present.
 *
 * @param leaves of the whole tree
 * @param there the leaves that are present, ascending
 */
export function lackingIn(leaves: number, there: readonly Leaf[]): readonly Uint8Array[] {
  const lacking: Uint8Array[] = [];
  if (there.length === leaves) return lacking;
  let nodes = there.map(({ index, path }) => ({ node: index, path }));
  for (let width = leaves; width > 1; width = Math.ceil(width / 2)) {
    const above: typeof nodes = [];
    for (let i = 0; i < nodes.length; i += 1) {
      const { node, path } = nodes[i] as (typeof nodes)[number];
      const hasSibling = (node ^ 1) < width;
      if (hasSibling && nodes[i + 1]?.node === node + 1 && node % 2 === 0) i += 1;
      else if (hasSibling) lacking.push(path.subarray(0, HASH_BYTES));
      above.push({ node: node >> 1, path: hasSibling ? path.subarray(HASH_BYTES) : path });
    }
    nodes = above;
  }
  return lacking;
}

/** The number of hashes that `lackingIn` gives for the leaves from one to another. */
export function lackingOfRun(leaves: number, from: number, to: number): number {
  let count = 0;
  let [low, high] = [from, to];
  for (let width = leaves; width > 1; width = Math.ceil(width / 2)) {
    count += low % 2;
    if (high % 2 === 0 && high + 1 < width) count += 1;
    low >>= 1;
    high >>= 1;
  }
  return count;
}

/**
 * The part of the tree that can be computed from some of its leaves. All instances share one buffer: finish one before
 * starting the next.
 */
export class PartialTree {
  readonly #leaves: number;

  /** @param leaves of the whole tree */
  constructor(leaves: number) {
    this.#leaves = leaves;
    known.fill(0, 0, 2 * leaves + 10);
  }

  add(index: number, id: RecordId): void {
    writeLeaf(id, nodes, index * HASH_BYTES);
    known[index] = 1;
  }

  /** As `add` of the id whose 32 bytes begin at `from`. */
  addIn(index: number, bytes: Buffer, from: number): void {
    copyDigest(bytes, from, leafInput, 1);
    writeDigest(sha256(leafInput), nodes, index * HASH_BYTES);
    known[index] = 1;
  }

  /**
   * Joins everything that was added, up to the root.
   *
   * @param lacking called for each hash that cannot be computed, level by level from the left; gives its 32 bytes
   * @returns the root
   */
  join(lacking: () => Uint8Array = nothingLacks): Uint8Array {
    let from = 0;
    for (let width = this.#leaves; width > 1; width = Math.ceil(width / 2)) {
      for (let left = 0; left < width; left += 2) this.#joinPair(from, width, left, lacking);
      from += width;
    }
    return new Uint8Array(hashAt(from));
  }

  /** Writes the path of a leaf that was added, after `join`. @returns where it ends */
  writePath(index: number, target: Uint8Array, at: number): number {
    let to = at;
    let from = 0;
    for (let width = this.#leaves, node = index; width > 1; width = (width + 1) >> 1, node >>= 1) {
      const sibling = node ^ 1;
      if (sibling < width) {
        target.set(hashAt(from + sibling), to);
        to += HASH_BYTES;
      }
      from += width;
    }
    return to;
  }

  #joinPair(from: number, width: number, left: number, lacking: () => Uint8Array): void {
    const one = from + left;
    const other = one + 1;
    const up = from + width + (left >> 1);
    const hasOther = left + 1 < width;
    if (known[one] === 0 && (!hasOther || known[other] === 0)) return;
    known[up] = 1;
    if (!hasOther) {
      nodes.set(hashAt(one), up * HASH_BYTES);
      return;
    }
    if (known[one] === 0) nodes.set(lacking(), one * HASH_BYTES);
    if (known[other] === 0) nodes.set(lacking(), other * HASH_BYTES);
    nodeInput.set(hashAt(one), 1);
    nodeInput.set(hashAt(other), 1 + HASH_BYTES);
    writeDigest(sha256(nodeInput), nodes, up * HASH_BYTES);
  }
}

function nothingLacks(): never {
  throw new Error('a leaf of the tree was not added');
}

const nodes = Buffer.alloc(NODES_MAX * HASH_BYTES);
/** 1 for each node that follows from the leaves */
const known = new Uint8Array(NODES_MAX);

const views: Uint8Array[] = [];

/** The hash of a node. The views are kept: `set` of one is faster than a loop, and than `Buffer.copy`. */
function hashAt(node: number): Uint8Array {
  for (let next = views.length; next <= node; next += 1)
    views.push(new Uint8Array(nodes.buffer, nodes.byteOffset + next * HASH_BYTES, HASH_BYTES));
  return views[node] as Uint8Array;
}

function writeLeaf(id: RecordId, target: Buffer, at: number): void {
  leafInput.write(id, 1, 'hex');
  writeDigest(sha256(leafInput), target, at);
}
