import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import type { RecordId } from '../../ids.ts';
import {
  HASH_BYTES,
  listMissingHashes,
  countMissingHashes,
  MAX_COMMIT_RECORDS,
  PartialCommitTree,
  countPathHashes,
  computeRootFromPath,
} from './commit-tree.ts';

const ids = Array.from(
  { length: MAX_COMMIT_RECORDS },
  (_, i) => sha(Buffer.from([i >> 8, i & 0xff])).toString('hex') as RecordId,
);
const sizes = fc.oneof(
  fc.integer({ min: 1, max: 40 }),
  fc.constantFrom(255, 256, 257, 511, MAX_COMMIT_RECORDS),
);
/** A tree, and some of its leaves in ascending order. */
const someOf = sizes.chain((leaves) =>
  fc.record({
    leaves: fc.constant(leaves),
    there: fc
      .uniqueArray(fc.nat(leaves - 1), { minLength: 1, maxLength: 40 })
      .map((list) => list.toSorted((a, b) => a - b)),
  }),
);

describe('the tree of a commit', () => {
  it('has the root that RFC 6962 defines, also from each leaf and its path', () => {
    for (const leaves of [1, 2, 3, 4, 5, 6, 7, 8, 9, 16, 17, 31, 33, 500, MAX_COMMIT_RECORDS]) {
      const tree = treeOf(leaves);
      const root = mth(ids.slice(0, leaves));
      expect(Buffer.from(tree.root)).toEqual(root);
      for (const index of new Set(
        [0, 1, leaves >> 1, leaves - 2, leaves - 1].filter((i) => i >= 0 && i < leaves),
      )) {
        const path = pathOf(tree.tree, leaves, index);
        expect(path.length).toBeLessThanOrEqual(9 * HASH_BYTES);
        expect(Buffer.from(computeRootFromPath(ids[index] as RecordId, leaves, index, path))).toEqual(root);
      }
    }
  });

  it('follows from some leaves and the hashes that they lack, and from no fewer', async () => {
    await fc.assert(
      fc.property(someOf, ({ leaves, there }) => {
        const { tree, root } = treeOf(leaves);
        const paths = there.map((index) => ({ index, path: pathOf(tree, leaves, index) }));
        const lacking = listMissingHashes(leaves, paths);
        const given = lacking.values();
        const partial = new PartialCommitTree(leaves);
        for (const index of there) partial.addLeaf(index, ids[index] as RecordId);
        const joined = partial.computeRoot(() => {
          const { value } = given.next();
          if (value === undefined) throw new Error('asks for more');
          return value;
        });
        expect(joined).toEqual(root);
        expect(given.next().done).toBe(true);
        for (const { index, path } of paths) expect(pathOf(partial, leaves, index)).toEqual(path);
      }),
    );
  });

  it('tells how many hashes a run of leaves lacks', async () => {
    await fc.assert(
      fc.property(sizes, fc.nat(), fc.nat(), (leaves, one, other) => {
        const [from, to] = [one % leaves, other % leaves].toSorted((a, b) => a - b) as [number, number];
        const { tree } = treeOf(leaves);
        const run = Array.from({ length: to - from + 1 }, (_, i) => from + i);
        const lacking = listMissingHashes(
          leaves,
          run.map((index) => ({ index, path: pathOf(tree, leaves, index) })),
        );
        expect(countMissingHashes(leaves, from, to)).toBe(lacking.length);
      }),
    );
  });
});

function treeOf(leaves: number): { readonly tree: PartialCommitTree; readonly root: Uint8Array } {
  const tree = new PartialCommitTree(leaves);
  for (let index = 0; index < leaves; index += 1) tree.addLeaf(index, ids[index] as RecordId);
  return { tree, root: tree.computeRoot() };
}

function pathOf(tree: PartialCommitTree, leaves: number, index: number): Uint8Array {
  const path = new Uint8Array(countPathHashes(leaves, index) * HASH_BYTES);
  expect(tree.writePath(index, path, 0)).toBe(path.length);
  return path;
}

/** Section 2.1 of the RFC, as it is written there. */
function mth(entries: readonly RecordId[]): Buffer {
  const [only] = entries;
  if (entries.length === 1 && only !== undefined)
    return sha(Buffer.concat([Buffer.of(0), Buffer.from(only, 'hex')]));
  let split = 1;
  while (split * 2 < entries.length) split *= 2;
  return sha(Buffer.concat([Buffer.of(1), mth(entries.slice(0, split)), mth(entries.slice(split))]));
}

function sha(bytes: Uint8Array): Buffer {
  return createHash('sha256').update(bytes).digest();
}
