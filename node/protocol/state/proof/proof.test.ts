import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import type { RecordId } from '../../ids.ts';
import { computeKeyPath } from '../merkle.ts';
import { MerkleTrie } from '../memory/merkle-trie.ts';
import { parseMerkleProof, createMerkleProof, verifyMerkleProof, type MerkleProof } from './proof.ts';

describe('merkle proof', () => {
  it('proves the ids of every key, and the absence of every other key', async () => {
    await fc.assert(
      fc.property(fc.nat(400), fc.nat(1000), (size, probe) => {
        const trie = trieOf(size);
        const path = computeKeyPath(`k${probe}`);
        const proof = createMerkleProof(trie, path);
        expect(verifyMerkleProof(proof, trie.getRoot(), path)).toEqual({
          ok: true,
          ids: probe < size ? idsOf(probe) : [],
        });
      }),
    );
  });

  it('survives JSON', () => {
    const trie = trieOf(300);
    const proof = createMerkleProof(trie, computeKeyPath('k9'));
    expect(parseMerkleProof(JSON.parse(JSON.stringify(proof)))).toEqual(proof);
  });

  it('holds for paths that differ only near the end', () => {
    const trie = new MerkleTrie();
    const paths = Array.from(
      { length: 17 },
      (_, i) => 'a'.repeat(62) + (i * 15).toString(16).padStart(2, '0'),
    );
    for (const [i, path] of paths.entries()) trie.set(path, idsOf(i));
    const [first = ''] = paths;
    const proof = createMerkleProof(trie, first);
    expect(proof.siblings).toHaveLength(63);
    expect(verifyMerkleProof(proof, trie.getRoot(), first)).toEqual({ ok: true, ids: idsOf(0) });
  });

  it('does not hold for another root, nor for a key of another bucket', () => {
    const trie = trieOf(1000);
    const proof = createMerkleProof(trie, computeKeyPath('k1'));
    expect(verifyMerkleProof(proof, trieOf(999).getRoot(), computeKeyPath('k1')).ok).toBe(false);
    for (let i = 2; i < 1000; i++) {
      const verdict = verifyMerkleProof(proof, trie.getRoot(), computeKeyPath(`k${i}`));
      if (verdict.ok) expect(verdict.ids).toEqual(idsOf(i));
    }
  });

  it('cannot be changed into a proof that a key is absent', () => {
    const trie = trieOf(200);
    const path = computeKeyPath('k5');
    const honest = createMerkleProof(trie, path);
    const empty = verifyMerkleProof({ ...honest, entries: [] }, trie.getRoot(), path);
    const without = honest.entries.filter((entry) => entry.path !== path);
    expect(empty.ok).toBe(false);
    expect(verifyMerkleProof({ ...honest, entries: without }, trie.getRoot(), path).ok).toBe(false);
    for (let i = 0; i < 300; i++) {
      const other = createMerkleProof(trie, computeKeyPath(`k${i}`));
      const verdict = verifyMerkleProof(other, trie.getRoot(), path);
      if (verdict.ok) expect(verdict.ids).toEqual(idsOf(5));
    }
  });

  it('is refused when any one digit is changed', () => {
    const trie = trieOf(60);
    const path = computeKeyPath('k7');
    const text = JSON.stringify(createMerkleProof(trie, path));
    let tried = 0;
    for (let i = 0; i < text.length; i++) {
      if (!/[0-9a-f]/.test(text.charAt(i))) continue;
      const digit = text.charAt(i) === '7' ? '8' : '7';
      let bent: unknown;
      try {
        bent = JSON.parse(text.slice(0, i) + digit + text.slice(i + 1));
      } catch {
        continue;
      }
      expect(verifyMerkleProof(bent as MerkleProof, trie.getRoot(), path).ok).toBe(false);
      tried += 1;
    }
    expect(tried).toBeGreaterThan(1000);
  });

  it.each([
    ['a level with 14 siblings', (p: MerkleProof) => ({ ...p, siblings: [p.siblings[0]?.slice(1)] })],
    [
      'two siblings in one',
      (p: MerkleProof) => ({ ...p, siblings: [[p.siblings[0]?.slice(0, 2).join('')]] }),
    ],
    ['65 levels', (p: MerkleProof) => ({ ...p, siblings: Array.from({ length: 65 }, () => p.siblings[0]) })],
    ['another version', (p: MerkleProof) => ({ ...p, version: 2 })],
    ['a field too many', (p: MerkleProof) => ({ ...p, hint: 'trust me' })],
    ['a field too few', ({ version, siblings }: MerkleProof) => ({ version, siblings })],
    ['entries out of order', (p: MerkleProof) => ({ ...p, entries: p.entries.toReversed() })],
    ['an entry twice', (p: MerkleProof) => ({ ...p, entries: [p.entries[0], p.entries[0]] })],
    ['17 entries', (p: MerkleProof) => ({ ...p, entries: Array.from({ length: 17 }, () => p.entries[0]) })],
    [
      'an entry without ids',
      (p: MerkleProof) => ({ ...p, entries: [{ path: computeKeyPath('x'), ids: [] }] }),
    ],
    ['upper case', (p: MerkleProof) => ({ ...p, siblings: [p.siblings[0]?.map((d) => d.toUpperCase())] })],
    ['null', () => null],
    ['a list', () => []],
    ['a text', () => 'proof'],
  ])('is refused with %s', (_name, bend) => {
    const trie = trieOf(60);
    const bent = bend(createMerkleProof(trie, computeKeyPath('k1')));
    expect(() => parseMerkleProof(bent)).toThrow('codec');
    expect(verifyMerkleProof(bent as MerkleProof, trie.getRoot(), computeKeyPath('k1')).ok).toBe(false);
  });

  it('never throws on any JSON', async () => {
    await fc.assert(
      fc.property(fc.jsonValue(), (json) => {
        expect(
          verifyMerkleProof(json as unknown as MerkleProof, trieOf(3).getRoot(), computeKeyPath('k')).ok,
        ).toBe(false);
      }),
    );
  });
});

function trieOf(size: number): MerkleTrie {
  const trie = new MerkleTrie();
  for (let i = 0; i < size; i++) trie.set(computeKeyPath(`k${i}`), idsOf(i));
  return trie;
}

/** Every tenth key is in conflict. */
function idsOf(n: number): readonly RecordId[] {
  const ids = n % 10 === 0 ? [n, -n - 1] : [n];
  return ids.map((i) => createHash('sha256').update(String(i)).digest('hex') as RecordId).sort();
}
