import * as fc from 'fast-check';
import { FingerprintMap } from './fingerprint-map.ts';
import { Fingerprinter } from './fingerprinter.ts';

describe('fingerprint map', () => {
  it('keeps every pair, even with equal or crowded fingerprints', async () => {
    const fingerprint = fc.oneof(
      fc.constantFrom(0, 1, 2 ** 31, 2 ** 32 - 2, 2 ** 32 - 1),
      fc.integer({ min: 0, max: 2 ** 32 - 1 }),
    );
    const step = fc.record({ fingerprint, number: fc.nat(20), isGoing: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 300 }), (steps) => {
        const map = new FingerprintMap();
        const model = new Map<string, { fingerprint: number; number: number }>();
        for (const { fingerprint: print, number, isGoing } of steps) {
          const name = `${print}/${number}`;
          if (isGoing) expect(map.remove(print, number)).toBe(model.delete(name));
          else if (!model.has(name)) {
            map.add(print, number);
            model.set(name, { fingerprint: print, number });
          }
          const later = [...model.values()].map((pair) => pair.fingerprint).filter((other) => other > print);
          expect(map.findFingerprintAtOrAbove(print + 1)).toBe(
            later.length === 0 ? null : Math.min(...later),
          );
          const same = [...model.values()].filter((pair) => pair.fingerprint === print);
          expect(numbersOf(map, print)).toEqual(same.map((pair) => pair.number).sort((a, b) => a - b));
        }
        expect(map.size).toBe(model.size);
        const all = [...model.values()].map((pair) => pair.number);
        expect([...map.listValues()].sort((a, b) => a - b)).toEqual(all.sort((a, b) => a - b));
      }),
      { numRuns: 200 },
    );
  });

  it('stays right when all fingerprints are equal, or the greatest', () => {
    for (const print of [0, 12_345, 2 ** 32 - 1]) {
      const map = new FingerprintMap();
      for (let number = 0; number < 2000; number++) map.add(print, number);
      expect(numbersOf(map, print)).toHaveLength(2000);
      expect(numbersOf(map, print ^ 1)).toEqual([]);
      for (let number = 0; number < 2000; number += 2) expect(map.remove(print, number)).toBe(true);
      expect(map.remove(print, 0)).toBe(false);
      expect(numbersOf(map, print)).toEqual(Array.from({ length: 1000 }, (_, i) => 2 * i + 1));
    }
  });

  it('is resized rarely, and never because one entry comes and goes', () => {
    const map = new FingerprintMap();
    const prints = Array.from({ length: 40_000 }, (_, i) => (i * 2_654_435_761) % 2 ** 32);
    const sizes = new Set<number>();
    const wobble = (away: () => unknown, back: () => unknown): void => {
      const { heldBytes } = map;
      if (sizes.has(heldBytes)) return;
      sizes.add(heldBytes);
      // Each size costs a pass over all entries.
      expect(sizes.size).toBeLessThan(40);
      away();
      expect(map.heldBytes).toBe(heldBytes);
      back();
      expect(map.heldBytes).toBe(heldBytes);
    };
    for (const [number, print] of prints.entries()) {
      const add = (): void => map.add(print, number);
      add();
      wobble(() => map.remove(print, number), add);
    }
    for (const [number, print] of prints.entries()) {
      const remove = (): boolean => map.remove(print, number);
      remove();
      wobble(() => map.add(print, number), remove);
    }
    expect(sizes.size).toBeGreaterThan(20);
  });

  it('shrinks when entries are removed', () => {
    const map = new FingerprintMap();
    const prints = Array.from({ length: 20_000 }, (_, i) => (i * 2_654_435_761) % 2 ** 32);
    for (const [number, print] of prints.entries()) map.add(print, number);
    const most = map.heldBytes;
    expect(most / map.size).toBeLessThan(12);
    for (const [number, print] of prints.entries()) if (number > 100) map.remove(print, number);
    expect(map.heldBytes).toBeLessThan(most / 50);
  });
});

describe('fingerprinter', () => {
  it('depends on the secret', () => {
    const one = new Fingerprinter(Uint8Array.of(1));
    const other = new Fingerprinter(Uint8Array.of(2));
    const digests = Array.from({ length: 500 }, (_, i) => i.toString(16).padStart(16, '0').padEnd(64, 'a'));
    expect(new Set(digests.map((digest) => one.hashHexDigest(digest))).size).toBe(500);
    expect(one.hashHexDigest('0'.repeat(64))).toBe(
      new Fingerprinter(Uint8Array.of(1)).hashHexDigest('0'.repeat(64)),
    );
    expect(one.hashHexDigest('0'.repeat(64))).not.toBe(other.hashHexDigest('0'.repeat(64)));
  });

  it('is the same for text and bytes', async () => {
    const fingerprinter = new Fingerprinter(Uint8Array.of(1));
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 8, maxLength: 32 }), fc.nat(5), (digest, from) => {
        const bytes = Buffer.concat([Buffer.alloc(from), digest]);
        expect(fingerprinter.hashBinaryDigest(bytes, from)).toBe(
          fingerprinter.hashHexDigest(Buffer.from(digest).toString('hex')),
        );
      }),
    );
  });
});

function numbersOf(map: FingerprintMap, fingerprint: number): readonly number[] {
  const numbers: number[] = [];
  for (let at = map.first(fingerprint); at >= 0; at = map.findNext(at)) numbers.push(map.getValue(at));
  return numbers.sort((a, b) => a - b);
}
