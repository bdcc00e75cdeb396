/**
 * Builds the Merkle tree over the operations of one ledger entry, and creates and checks the paths with which a receipt
 * proves that an operation belongs to that entry. All hashes are SHA-256 in hexadecimal.
 *
 * @see RFC 9162, section 2.1
 */
import { hash } from 'node:crypto';

/** The hashes on each level of a tree, from the leaves up to the root. A node without a sibling moves up unchanged. */
export type MerkleTree = readonly (readonly string[])[];

export function buildMerkleTree(leaves: readonly string[]): MerkleTree {
  let level = leaves.map(hashLeaf);
  const levels = [level];
  while (level.length > 1) {
    level = computeParentLevel(level);
    levels.push(level);
  }
  return levels;
}

/** The root of an empty tree is the hash of the empty string. */
export function getMerkleRoot(tree: MerkleTree): string {
  return tree.at(-1)?.[0] ?? hash('sha256', '');
}

/** Returns the hashes that lead from a leaf to the root, which are the siblings of the leaf and of its ancestors. */
export function getInclusionPath(tree: MerkleTree, leafIndex: number): readonly string[] {
  return tree.flatMap((level, height) => {
    // Each level up halves the index. The two children of a node have an even index and the next odd index.
    const ancestorIndex = leafIndex >> height;
    const siblingIndex = ancestorIndex % 2 === 0 ? ancestorIndex + 1 : ancestorIndex - 1;
    const sibling = level[siblingIndex];
    return sibling === undefined ? [] : [sibling];
  });
}

/** Returns the root to which a leaf's path leads, or null if the path does not fit a tree with `leafCount` leaves. */
export function computeRootFromPath(
  leaf: string,
  leafIndex: number,
  leafCount: number,
  path: readonly string[],
): string | null {
  const remainingSiblings = [...path];
  let currentHash = hashLeaf(leaf);

  // Each iteration moves up one level, on which both indexes are halved.
  let index = leafIndex;
  let lastIndex = leafCount - 1;
  while (lastIndex > 0) {
    const isLeftChild = index % 2 === 0;
    // Only the last node of a level can lack a sibling, and only if it is a left child.
    const hasSibling = !isLeftChild || index !== lastIndex;
    if (hasSibling) {
      const sibling = remainingSiblings.shift();
      if (sibling === undefined) return null;
      currentHash = isLeftChild ? hashChildren(currentHash, sibling) : hashChildren(sibling, currentHash);
    }
    index >>= 1;
    lastIndex >>= 1;
  }

  const doesPathFit = remainingSiblings.length === 0 && leafIndex < leafCount;
  return doesPathFit ? currentHash : null;
}

function computeParentLevel(level: readonly string[]): string[] {
  return Array.from({ length: Math.ceil(level.length / 2) }, (_, i) => {
    const left = level[2 * i] ?? '';
    const right = level[2 * i + 1];
    return right === undefined ? left : hashChildren(left, right);
  });
}

/** A leaf is prefixed with the byte 0 and an inner node with the byte 1, so that neither can pass for the other. */
function hashLeaf(leaf: string): string {
  return hash('sha256', `\0${leaf}`);
}

function hashChildren(left: string, right: string): string {
  return hash('sha256', Buffer.from(`01${left}${right}`, 'hex'));
}
