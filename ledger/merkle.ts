/** The Merkle tree over the operations of an entry. Hashes are SHA-256 in hex. @see RFC 9162, section 2.1 */
import { hash } from 'node:crypto';

/** Its levels, from the leaves up to the root. A node without a sibling moves up unchanged. */
export type Tree = readonly (readonly string[])[];

export function treeOf(leaves: readonly string[]): Tree {
  let level = leaves.map(leafHash);
  const levels = [level];
  while (level.length > 1) {
    const below = level;
    level = Array.from({ length: Math.ceil(below.length / 2) }, (_, i) => {
      const [left = '', right] = [below[2 * i], below[2 * i + 1]];
      return right === undefined ? left : nodeHash(left, right);
    });
    levels.push(level);
  }
  return levels;
}

export function rootOf(tree: Tree): string {
  return tree.at(-1)?.[0] ?? hash('sha256', '');
}

/** The siblings of a leaf and its ancestors. */
export function pathOf(tree: Tree, index: number): readonly string[] {
  return tree.flatMap((level, height) => level[(index >> height) ^ 1] ?? []);
}

/** @returns the root that a path leads to; null if it does not fit a tree with `count` leaves */
export function rootAlong(
  leaf: string,
  index: number,
  count: number,
  path: readonly string[],
): string | null {
  const siblings = [...path];
  let node = leafHash(leaf);
  for (let [at, last] = [index, count - 1]; last > 0; [at, last] = [at >> 1, last >> 1]) {
    if (at === last && at % 2 === 0) continue;
    const sibling = siblings.shift();
    if (sibling === undefined) return null;
    node = at % 2 === 0 ? nodeHash(node, sibling) : nodeHash(sibling, node);
  }
  return siblings.length === 0 && index < count ? node : null;
}

function leafHash(leaf: string): string {
  return hash('sha256', `\0${leaf}`);
}

function nodeHash(left: string, right: string): string {
  return hash('sha256', Buffer.from(`01${left}${right}`, 'hex'));
}
