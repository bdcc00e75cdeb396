import { hash } from 'node:crypto';
import { getInclusionPath, computeRootFromPath, getMerkleRoot, buildMerkleTree } from './merkle.ts';

const COUNTS = Array.from({ length: 20 }, (_, i) => i + 1);

it.each(COUNTS)('has the root of RFC 9162 for %i leaves, and each path proves its own leaf only', (count) => {
  const leaves = Array.from({ length: count }, (_, i) => `leaf ${i}`);
  const tree = buildMerkleTree(leaves);
  const root = getMerkleRoot(tree);
  expect(root).toBe(definedRoot(leaves).toString('hex'));
  for (const [index, leaf] of leaves.entries()) {
    const path = getInclusionPath(tree, index);
    const places = [...leaves.keys(), count].filter(
      (at) => computeRootFromPath(leaf, at, count, path) === root,
    );
    expect(places).toEqual([index]);
    expect(computeRootFromPath('another', index, count, path)).not.toBe(root);
    expect(computeRootFromPath(leaf, index, count, [...path, root])).toBeNull();
  }
});

/** The recursive definition of section 2.1.1. */
function definedRoot(leaves: readonly string[]): Buffer {
  const split = 2 ** Math.ceil(Math.log2(leaves.length) - 1);
  const parts =
    leaves.length === 1
      ? [Buffer.of(0), Buffer.from(leaves.join())]
      : [Buffer.of(1), definedRoot(leaves.slice(0, split)), definedRoot(leaves.slice(split))];
  return hash('sha256', Buffer.concat(parts), 'buffer');
}
