/**
 * Computes the Merkle tree over the records of one commit. A commit is a group of records that an author signs
 * together, and the signature covers the root of this tree (commit.ts).
 *
 * The leaves are the ids of the records, in the order of their sequence numbers. The tree is hashed as in RFC 6962,
 * section 2.1:
 *
 *     leaf         SHA-256(0x00 ‖ id)
 *     inner node   SHA-256(0x01 ‖ left ‖ right)
 *
 * This file builds the tree level by level, starting at the leaves. The nodes of a level are hashed in pairs, and a
 * last node without a sibling moves up to the next level unchanged. The result is the same tree as in the RFC, which
 * describes it from the top down by splitting at the greatest power of two.
 *
 * The path of a leaf is the list of sibling hashes on the way from the leaf to the root. With its path, which has at
 * most nine hashes, a record can prove that its author signed it. When several records of a commit are sent together,
 * the receiver needs only the hashes that it cannot compute from those records (`PartialCommitTree`). It needs no
 * hashes at all if it has the whole commit.
 */
import type { RecordId } from '../../ids.ts';
import { copyDigest, HASH_BYTES, computeSha256, writeDigest } from '../memory/digest-buffers.ts';

export { HASH_BYTES };

/** The maximum number of records in a commit. It limits a path to nine hashes. */
export const MAX_COMMIT_RECORDS = 512;
/** The number of levels in the largest tree, including the leaves and the root. */
const MAX_LEVELS = 10;
const MAX_NODES = computeMaxNodeCount(MAX_COMMIT_RECORDS);

// The input of a hash consists of a prefix byte, followed by either a record's id or the hashes of two children.
const INNER_NODE_PREFIX = 1;
const ID_OFFSET = 1;
const LEFT_CHILD_OFFSET = 1;
const RIGHT_CHILD_OFFSET = LEFT_CHILD_OFFSET + HASH_BYTES;

// These buffers are reused for every hash, to avoid allocations. The prefix of a leaf is 0, so it need not be written.
const leafHashInput = Buffer.alloc(ID_OFFSET + HASH_BYTES);
const innerNodeHashInput = Buffer.alloc(RIGHT_CHILD_OFFSET + HASH_BYTES);
innerNodeHashInput[0] = INNER_NODE_PREFIX;

/** The reused buffer in which `computeRootFromPath` builds its result. */
const pathResultBuffer = Buffer.alloc(HASH_BYTES);

/**
 * The hashes of the `PartialCommitTree` that is currently in use. Its nodes are numbered level by level, from left to
 * right, starting at the leaves. With four leaves, the leaves are 0 to 3, their parents are 4 and 5, and the root is 6.
 */
const nodeHashes = Buffer.alloc(MAX_NODES * HASH_BYTES);
/** Has a 1 for each node in `nodeHashes` that is an added leaf or an ancestor of an added leaf, and otherwise a 0. */
const computedNodeFlags = new Uint8Array(MAX_NODES);
/** Caches a view of each hash in `nodeHashes`. See `getNodeHash`. */
const nodeHashViews: Uint8Array[] = [];

/**
 * Returns the index of the node that is paired with this node on its level. The pairs are (0, 1), (2, 3), and so on.
 */
function getSiblingIndex(indexInLevel: number): number {
  return indexInLevel ^ 1;
}

/**
 * Returns whether a node has a sibling. Only the last node of a level with an odd width has none.
 *
 * @param levelWidth The number of nodes on the node's level.
 */
export function hasSibling(indexInLevel: number, levelWidth: number): boolean {
  return getSiblingIndex(indexInLevel) < levelWidth;
}

/** Returns the index of a node's parent on the level above. */
export function getParentIndex(indexInLevel: number): number {
  return indexInLevel >> 1;
}

/** Returns the number of nodes on the level above a level with this many nodes, which is half of them, rounded up. */
export function getParentLevelWidth(levelWidth: number): number {
  return (levelWidth + 1) >> 1;
}

/** Returns the number of hashes in the path of a leaf. */
export function countPathHashes(leafCount: number, leafIndex: number): number {
  let hashCount = 0;
  let indexInLevel = leafIndex;
  for (let levelWidth = leafCount; levelWidth > 1; levelWidth = getParentLevelWidth(levelWidth)) {
    if (hasSibling(indexInLevel, levelWidth)) hashCount += 1;
    indexInLevel = getParentIndex(indexInLevel);
  }
  return hashCount;
}

/**
 * Computes the root of a tree from the id of one record and the record's path.
 *
 * @param path The concatenated hashes of the path, ordered from the leaf towards the root.
 * @returns A shared buffer, which the next call overwrites.
 */
export function computeRootFromPath(
  id: RecordId,
  leafCount: number,
  leafIndex: number,
  path: Uint8Array,
): Uint8Array {
  const currentHash = pathResultBuffer;
  writeLeafHash(id, currentHash, 0);

  let pathOffset = 0;
  let indexInLevel = leafIndex;
  for (let levelWidth = leafCount; levelWidth > 1; levelWidth = getParentLevelWidth(levelWidth)) {
    if (hasSibling(indexInLevel, levelWidth)) {
      const siblingHash = path.subarray(pathOffset, pathOffset + HASH_BYTES);
      pathOffset += HASH_BYTES;

      const isRightChild = indexInLevel % 2 === 1;
      currentHash.copy(innerNodeHashInput, isRightChild ? RIGHT_CHILD_OFFSET : LEFT_CHILD_OFFSET);
      innerNodeHashInput.set(siblingHash, isRightChild ? LEFT_CHILD_OFFSET : RIGHT_CHILD_OFFSET);
      writeDigest(computeSha256(innerNodeHashInput), currentHash, 0);
    }
    indexInLevel = getParentIndex(indexInLevel);
  }
  return currentHash;
}

/** A record's position in the tree of its commit, and its path. */
export interface LeafWithPath {
  readonly index: number;
  /** The concatenated hashes of the path, ordered from the leaf towards the root. */
  readonly path: Uint8Array;
}

/** A node that can be computed from the leaves that are present. */
interface ComputableNode {
  readonly indexInLevel: number;
  /** The part of a path that leads from this node to the root. */
  readonly remainingPath: Uint8Array;
}

/**
 * Lists the hashes that are needed to compute the root when only some leaves are present. The hashes are taken from the
 * paths of those leaves, and are listed in the order in which `PartialCommitTree.computeRoot` requests them.
 *
 * @param leafCount The number of leaves in the whole tree.
 * @param presentLeaves The leaves that are present, sorted by index.
 */
export function listMissingHashes(
  leafCount: number,
  presentLeaves: readonly LeafWithPath[],
): readonly Uint8Array[] {
  const missingHashes: Uint8Array[] = [];
  if (presentLeaves.length === leafCount) return missingHashes;

  let levelNodes = presentLeaves.map((leaf) => ({ indexInLevel: leaf.index, remainingPath: leaf.path }));
  for (let levelWidth = leafCount; levelWidth > 1; levelWidth = getParentLevelWidth(levelWidth)) {
    const parentNodes: ComputableNode[] = [];

    for (let i = 0; i < levelNodes.length; i += 1) {
      const { indexInLevel, remainingPath } = levelNodes[i] as ComputableNode;
      const parentIndex = getParentIndex(indexInLevel);
      if (!hasSibling(indexInLevel, levelWidth)) {
        parentNodes.push({ indexInLevel: parentIndex, remainingPath });
        continue;
      }

      const isLeftChild = indexInLevel % 2 === 0;
      const isNextNodeSibling = isLeftChild && levelNodes[i + 1]?.indexInLevel === indexInLevel + 1;
      if (isNextNodeSibling) {
        // Both children are computable, so no hash is missing. The sibling is skipped because it has the same parent.
        i += 1;
      } else {
        missingHashes.push(remainingPath.subarray(0, HASH_BYTES));
      }
      parentNodes.push({ indexInLevel: parentIndex, remainingPath: remainingPath.subarray(HASH_BYTES) });
    }
    levelNodes = parentNodes;
  }
  return missingHashes;
}

/**
 * Counts the hashes that `listMissingHashes` returns if the present leaves are all the leaves from `firstLeafIndex` up
 * to and including `lastLeafIndex`.
 */
export function countMissingHashes(leafCount: number, firstLeafIndex: number, lastLeafIndex: number): number {
  let missingCount = 0;
  let firstIndex = firstLeafIndex;
  let lastIndex = lastLeafIndex;

  // On each level, only the nodes at the two ends of the range can have a sibling that lies outside the range.
  for (let levelWidth = leafCount; levelWidth > 1; levelWidth = getParentLevelWidth(levelWidth)) {
    const lacksLeftSibling = firstIndex % 2 === 1;
    const lacksRightSibling = lastIndex % 2 === 0 && hasSibling(lastIndex, levelWidth);
    if (lacksLeftSibling) missingCount += 1;
    if (lacksRightSibling) missingCount += 1;

    firstIndex = getParentIndex(firstIndex);
    lastIndex = getParentIndex(lastIndex);
  }
  return missingCount;
}

/**
 * The part of a commit's tree that can be computed from some or all of its leaves. To use it, add the leaves, call
 * `computeRoot`, and then write the paths.
 *
 * All instances share the same memory, so creating an instance invalidates the previous instance.
 */
export class PartialCommitTree {
  readonly #leafCount: number;

  /** @param leafCount The number of leaves in the whole tree. */
  constructor(leafCount: number) {
    this.#leafCount = leafCount;
    computedNodeFlags.fill(0, 0, computeMaxNodeCount(leafCount));
  }

  addLeaf(leafIndex: number, id: RecordId): void {
    writeLeafHash(id, nodeHashes, leafIndex * HASH_BYTES);
    computedNodeFlags[leafIndex] = 1;
  }

  /** Works like `addLeaf`, but reads the 32 bytes of the record's id from `source`. */
  addLeafFromBytes(leafIndex: number, source: Buffer, idOffset: number): void {
    copyDigest(source, idOffset, leafHashInput, ID_OFFSET);
    writeDigest(computeSha256(leafHashInput), nodeHashes, leafIndex * HASH_BYTES);
    computedNodeFlags[leafIndex] = 1;
  }

  /**
   * Computes all ancestors of the added leaves, and returns the root.
   *
   * @param readMissingHash Supplies the next 32-byte hash that cannot be computed from the added leaves. These hashes
   *   are requested level by level, from left to right. The argument may be omitted if all leaves were added.
   */
  computeRoot(readMissingHash: () => Uint8Array = throwMissingLeafError): Uint8Array {
    let levelStart = 0;
    for (let levelWidth = this.#leafCount; levelWidth > 1; levelWidth = getParentLevelWidth(levelWidth)) {
      for (let leftIndex = 0; leftIndex < levelWidth; leftIndex += 2) {
        this.#computeParent(levelStart, levelWidth, leftIndex, readMissingHash);
      }
      levelStart += levelWidth;
    }

    // The root is the only node of the top level. It is copied because the next tree reuses the memory.
    return new Uint8Array(getNodeHash(levelStart));
  }

  /**
   * Writes the path of an added leaf into `target`. Call `computeRoot` first.
   *
   * @returns The offset after the path.
   */
  writePath(leafIndex: number, target: Uint8Array, startOffset: number): number {
    let offset = startOffset;
    let levelStart = 0;
    let indexInLevel = leafIndex;

    for (let levelWidth = this.#leafCount; levelWidth > 1; levelWidth = getParentLevelWidth(levelWidth)) {
      if (hasSibling(indexInLevel, levelWidth)) {
        const siblingHash = getNodeHash(levelStart + getSiblingIndex(indexInLevel));
        target.set(siblingHash, offset);
        offset += HASH_BYTES;
      }
      levelStart += levelWidth;
      indexInLevel = getParentIndex(indexInLevel);
    }
    return offset;
  }

  /**
   * Computes the parent of a pair of nodes, unless there is no added leaf below that parent.
   *
   * @param levelStart The number of the first node on the pair's level.
   * @param leftIndex The index of the pair's left node within its level.
   */
  #computeParent(
    levelStart: number,
    levelWidth: number,
    leftIndex: number,
    readMissingHash: () => Uint8Array,
  ): void {
    const leftNode = levelStart + leftIndex;
    const rightNode = leftNode + 1;
    const parentNode = levelStart + levelWidth + getParentIndex(leftIndex);

    const hasRightNode = hasSibling(leftIndex, levelWidth);
    const isLeftComputed = computedNodeFlags[leftNode] !== 0;
    const isRightComputed = hasRightNode && computedNodeFlags[rightNode] !== 0;
    if (!isLeftComputed && !isRightComputed) return;

    computedNodeFlags[parentNode] = 1;
    if (!hasRightNode) {
      nodeHashes.set(getNodeHash(leftNode), parentNode * HASH_BYTES);
      return;
    }

    if (!isLeftComputed) nodeHashes.set(readMissingHash(), leftNode * HASH_BYTES);
    if (!isRightComputed) nodeHashes.set(readMissingHash(), rightNode * HASH_BYTES);

    innerNodeHashInput.set(getNodeHash(leftNode), LEFT_CHILD_OFFSET);
    innerNodeHashInput.set(getNodeHash(rightNode), RIGHT_CHILD_OFFSET);
    writeDigest(computeSha256(innerNodeHashInput), nodeHashes, parentNode * HASH_BYTES);
  }
}

/**
 * Returns an upper bound for the number of nodes in a tree. Each level is half as wide as the level below, which gives
 * at most `2 * leafCount` nodes. Rounding up adds at most one node per level.
 */
function computeMaxNodeCount(leafCount: number): number {
  return 2 * leafCount + MAX_LEVELS;
}

function throwMissingLeafError(): never {
  throw new Error('a leaf of the tree was not added');
}

/**
 * Returns a view of a node's hash. Passing a view to `Uint8Array.set` copies the hash faster than a loop or
 * `Buffer.copy` does. The views are cached, so that a copy does not have to allocate one.
 */
function getNodeHash(node: number): Uint8Array {
  while (nodeHashViews.length <= node) {
    const byteOffset = nodeHashes.byteOffset + nodeHashViews.length * HASH_BYTES;
    nodeHashViews.push(new Uint8Array(nodeHashes.buffer, byteOffset, HASH_BYTES));
  }
  return nodeHashViews[node] as Uint8Array;
}

function writeLeafHash(id: RecordId, target: Buffer, offset: number): void {
  leafHashInput.write(id, ID_OFFSET, 'hex');
  writeDigest(computeSha256(leafHashInput), target, offset);
}
