/**
 * Inclusion and consistency proofs of an RFC 6962 log: which subtrees a proof consists of, and how it is checked.
 * Sizes go up to 2^53, so nothing here uses bit operators.
 *
 * @see https://www.rfc-editor.org/rfc/rfc6962#section-2.1
 */
import { hash } from 'node:crypto';

/** The entries from `from` up to `to`, without `to`. */
export interface Subtree {
  readonly from: number;
  readonly to: number;
}

/** A log at one size. */
export interface TreeHead {
  readonly size: number;
  /** 32 bytes */
  readonly root: Uint8Array;
}

const NODE = Uint8Array.of(1);

/** The RFC 6962 hash of an inner node. */
export function joined(left: Uint8Array, right: Uint8Array): Uint8Array {
  return hash('sha256', Buffer.concat([NODE, left, right]), 'buffer');
}

/** The root over these leaf hashes; there must be at least one. */
export function rootOver(leaves: readonly Uint8Array[]): Uint8Array {
  if (leaves.length === 1) return leaves[0] as Uint8Array;
  const split = leftWidth(leaves.length);
  return joined(rootOver(leaves.slice(0, split)), rootOver(leaves.slice(split)));
}

/** The subtrees whose roots prove that the log of this size has the entry at `index`, lowest first. */
export function inclusionSubtrees(index: number, size: number): readonly Subtree[] {
  return descend(index, size, ({ from, to }) => to - from === 1).siblings;
}

/** The subtrees whose roots prove that the log of this size continues that of `oldSize` (1 … size), lowest first. */
export function consistencySubtrees(oldSize: number, size: number): readonly Subtree[] {
  const { siblings, reached } = descend(oldSize - 1, size, ({ to }) => to === oldSize);
  // A subtree that begins at 0 is the old log, whose root the verifier has.
  return reached.from === 0 ? siblings : [reached, ...siblings];
}

/** @param leaf the entry's leaf hash; @param index a whole number */
export function isIncluded(
  leaf: Uint8Array,
  index: number,
  path: readonly Uint8Array[],
  log: TreeHead,
): boolean {
  if (index < 0 || index >= log.size) return false;
  const subtrees = inclusionSubtrees(index, log.size);
  if (subtrees.length !== path.length) return false;
  const root = path.reduce(
    (below, sibling, i) =>
      (subtrees[i]?.from ?? 0) > index ? joined(below, sibling) : joined(sibling, below),
    leaf,
  );
  return Buffer.compare(root, log.root) === 0;
}

/** Whether `newer` begins with all entries of `older`, in the same order. */
export function isConsistent(older: TreeHead, newer: TreeHead, proof: readonly Uint8Array[]): boolean {
  if (older.size < 1 || older.size > newer.size) return false;
  const subtrees = consistencySubtrees(older.size, newer.size);
  if (subtrees.length !== proof.length) return false;
  let [oldRoot, newRoot] = [older.root, older.root];
  for (const [i, sibling] of proof.entries()) {
    const to = subtrees[i]?.to ?? 0;
    if (to === older.size) [oldRoot, newRoot] = [sibling, sibling];
    else if (to < older.size) [oldRoot, newRoot] = [joined(sibling, oldRoot), joined(sibling, newRoot)];
    else newRoot = joined(newRoot, sibling);
  }
  return Buffer.compare(oldRoot, older.root) === 0 && Buffer.compare(newRoot, newer.root) === 0;
}

/** Walks from the root towards an entry until `isReached` holds. */
function descend(
  index: number,
  size: number,
  isReached: (subtree: Subtree) => boolean,
): { readonly siblings: readonly Subtree[]; readonly reached: Subtree } {
  const siblings: Subtree[] = [];
  let reached: Subtree = { from: 0, to: size };
  while (!isReached(reached)) {
    const { from, to } = reached;
    const split = from + leftWidth(to - from);
    const left = { from, to: split };
    const right = { from: split, to };
    siblings.unshift(index < split ? right : left);
    reached = index < split ? left : right;
  }
  return { siblings, reached };
}

/** The greatest power of two below `width`, which is at least 2. */
function leftWidth(width: number): number {
  let left = 1;
  while (2 * left < width) left *= 2;
  return left;
}
