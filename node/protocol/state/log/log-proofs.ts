/**
 * Implements the proofs of an append-only Merkle log, as defined in RFC 6962 (Certificate Transparency).
 *
 * An inclusion proof shows that a log contains an entry. A consistency proof shows that a log grew only by appending.
 * Each proof is a list of the roots of certain subtrees. commit-log.ts uses this file to find out which subtrees those
 * are, and the offline verifier (`scripts/`) uses it to check proofs.
 *
 * A log may have up to 2^53 entries, so this file avoids JavaScript's bit operators, which work on 32 bits.
 *
 * @see https://www.rfc-editor.org/rfc/rfc6962#section-2.1
 */
import { hash } from 'node:crypto';

/** A subtree, identified by the range of entries that it covers. */
export interface LogSubtree {
  /** The index of the first entry. */
  readonly from: number;
  /** The index after the last entry. */
  readonly to: number;
}

/** The state of a log at one moment. */
export interface TreeHead {
  /** The number of entries. */
  readonly size: number;
  /** The 32-byte Merkle root of those entries. */
  readonly root: Uint8Array;
}

/** The result of walking down from the root of a log. */
interface Descent {
  /** The siblings of the subtrees that the walk entered, ordered from the bottom to the top. */
  readonly siblings: readonly LogSubtree[];
  readonly finalSubtree: LogSubtree;
}

/** RFC 6962 hashes this byte before the children, so that an inner node cannot be mistaken for a leaf. */
const INNER_NODE_PREFIX = Uint8Array.of(1);

/** Computes the hash of an inner node from the hashes of its children. */
export function hashChildPair(left: Uint8Array, right: Uint8Array): Uint8Array {
  return hash('sha256', Buffer.concat([INNER_NODE_PREFIX, left, right]), 'buffer');
}

/** Computes the root of the tree with these leaves. The list must not be empty. */
export function computeRootFromLeaves(leafHashes: readonly Uint8Array[]): Uint8Array {
  if (leafHashes.length === 1) return leafHashes[0] as Uint8Array;

  const leftSize = computeLeftSubtreeSize(leafHashes.length);
  const leftRoot = computeRootFromLeaves(leafHashes.slice(0, leftSize));
  const rightRoot = computeRootFromLeaves(leafHashes.slice(leftSize));
  return hashChildPair(leftRoot, rightRoot);
}

/**
 * Lists the subtrees whose roots prove that a log of this size contains the entry at `entryIndex`. They are ordered
 * from the bottom of the tree to the top.
 */
export function listInclusionProofSubtrees(entryIndex: number, logSize: number): readonly LogSubtree[] {
  const isLeaf = (subtree: LogSubtree): boolean => subtree.to - subtree.from === 1;
  return descendTowardsEntry(entryIndex, logSize, isLeaf).siblings;
}

/**
 * Lists the subtrees whose roots prove that a log grew from `oldSize` to `newSize` only by appending. They are ordered
 * from the bottom of the tree to the top.
 *
 * @param oldSize Must be at least 1 and at most `newSize`.
 */
export function listConsistencyProofSubtrees(oldSize: number, newSize: number): readonly LogSubtree[] {
  const endsWhereOldLogEnds = (subtree: LogSubtree): boolean => subtree.to === oldSize;
  const { siblings, finalSubtree } = descendTowardsEntry(oldSize - 1, newSize, endsWhereOldLogEnds);

  // The verifier already has the root of the old log, so the proof leaves that root out.
  const isWholeOldLog = finalSubtree.from === 0;
  return isWholeOldLog ? siblings : [finalSubtree, ...siblings];
}

/**
 * Returns whether the proof shows that the log contains the entry with this leaf hash at `entryIndex`.
 *
 * @param entryIndex Must be an integer.
 */
export function isValidInclusionProof(
  leafHash: Uint8Array,
  entryIndex: number,
  proof: readonly Uint8Array[],
  log: TreeHead,
): boolean {
  if (entryIndex < 0 || entryIndex >= log.size) return false;

  const subtrees = listInclusionProofSubtrees(entryIndex, log.size);
  if (subtrees.length !== proof.length) return false;

  let computedRoot = leafHash;
  for (const [i, siblingHash] of proof.entries()) {
    const siblingStart = subtrees[i]?.from ?? 0;
    const isRightSibling = siblingStart > entryIndex;
    computedRoot = isRightSibling
      ? hashChildPair(computedRoot, siblingHash)
      : hashChildPair(siblingHash, computedRoot);
  }
  return Buffer.compare(computedRoot, log.root) === 0;
}

/** Returns whether the proof shows that `newLog` begins with all entries of `oldLog`, in the same order. */
export function isValidConsistencyProof(
  oldLog: TreeHead,
  newLog: TreeHead,
  proof: readonly Uint8Array[],
): boolean {
  if (oldLog.size < 1 || oldLog.size > newLog.size) return false;

  const subtrees = listConsistencyProofSubtrees(oldLog.size, newLog.size);
  if (subtrees.length !== proof.length) return false;

  // Both roots are computed upwards from the subtree that ends where the old log ends. If that subtree is the whole old
  // log, the proof omits it, and these initial values apply. Otherwise, the proof's first hash replaces them.
  let computedOldRoot = oldLog.root;
  let computedNewRoot = oldLog.root;
  for (const [i, subtreeRoot] of proof.entries()) {
    const subtreeEnd = subtrees[i]?.to ?? 0;
    if (subtreeEnd === oldLog.size) {
      computedOldRoot = subtreeRoot;
      computedNewRoot = subtreeRoot;
    } else if (subtreeEnd < oldLog.size) {
      // A sibling on the left belongs to both logs.
      computedOldRoot = hashChildPair(subtreeRoot, computedOldRoot);
      computedNewRoot = hashChildPair(subtreeRoot, computedNewRoot);
    } else {
      // A sibling on the right belongs only to the new log.
      computedNewRoot = hashChildPair(computedNewRoot, subtreeRoot);
    }
  }

  const matchesOldRoot = Buffer.compare(computedOldRoot, oldLog.root) === 0;
  return matchesOldRoot && Buffer.compare(computedNewRoot, newLog.root) === 0;
}

/** Walks from the root of a log towards an entry, and stops at the first subtree for which `shouldStop` is true. */
function descendTowardsEntry(
  entryIndex: number,
  logSize: number,
  shouldStop: (subtree: LogSubtree) => boolean,
): Descent {
  const siblings: LogSubtree[] = [];
  let subtree: LogSubtree = { from: 0, to: logSize };

  while (!shouldStop(subtree)) {
    const splitIndex = subtree.from + computeLeftSubtreeSize(subtree.to - subtree.from);
    const left = { from: subtree.from, to: splitIndex };
    const right = { from: splitIndex, to: subtree.to };

    const isEntryOnLeft = entryIndex < splitIndex;
    siblings.unshift(isEntryOnLeft ? right : left);
    subtree = isEntryOnLeft ? left : right;
  }
  return { siblings, finalSubtree: subtree };
}

/**
 * Returns the number of entries in the left child of a tree, which is the greatest power of two below the tree's size.
 *
 * @param treeSize Must be at least 2.
 */
function computeLeftSubtreeSize(treeSize: number): number {
  let leftSize = 1;
  while (2 * leftSize < treeSize) leftSize *= 2;
  return leftSize;
}
