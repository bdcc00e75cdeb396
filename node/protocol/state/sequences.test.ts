import * as fc from 'fast-check';
import { testIdentity } from '../../../test/support/records.ts';
import {
  areSequencesEqual,
  copySequences,
  containsSequences,
  subtractSequences,
  getRecentRanges,
} from './sequences.ts';
import { VersionVector } from './version-vector.ts';

const author = testIdentity(1).id;

it('long vectors and their clones behave like separate sets', async () => {
  const change = fc.tuple(
    fc.nat(),
    fc.integer({ min: -3, max: 140 }),
    fc.constantFrom(1, 1, 2, 70),
    fc.boolean(),
  );
  await fc.assert(
    fc.property(fc.array(change, { minLength: 4, maxLength: 8 }), (changes) => {
      const first = { vector: new VersionVector(), set: new Set<number>() };
      const all = [first];
      const add = ({ vector, set }: typeof first, from: number, count: number): void => {
        for (let sequence = from; sequence < from + 2 * count; sequence += 2) {
          vector.add({ author, sequence });
          set.add(sequence);
        }
      };
      add(first, 1, 100);
      for (const [pick, back, count, isClone] of changes) {
        const one = all[pick % all.length] ?? first;
        all.push({
          vector: isClone ? one.vector.clone() : one.vector.filterAuthors(() => true),
          set: new Set(one.set),
        });
        add(one, one.vector.getLastSequence(author) - back, count);
      }
      for (const { vector, set } of all) {
        const sorted = [...set].toSorted((a, b) => a - b);
        const probes = Array.from({ length: vector.getLastSequence(author) + 2 }, (_, n) => n);
        expect(probes.filter((sequence) => vector.has({ author, sequence })).join()).toBe(sorted.join());
        expect([vector.dotCount, vector.rangeCount]).toEqual([
          set.size,
          sorted.filter((n) => !set.has(n - 1)).length,
        ]);
        for (const other of all) {
          const rest = sorted.filter((n) => !other.set.has(n));
          const dots = [...vector.subtract(other.vector).iterateDots(null)];
          expect(dots.map(({ sequence }) => sequence).join()).toBe(rest.join());
          expect(vector.isSubsetOf(other.vector)).toBe(rest.length === 0);
          expect(vector.equals(other.vector)).toBe(rest.length === 0 && set.size === other.set.size);
        }
      }
    }),
  );
});

it('a commit reads hardly any of the old ranges', () => {
  const ranges = Array.from({ length: 20_000 }, (_, n) => 1 + 2 * n);
  expect(getRecentRanges(copySequences(ranges)).length).toBeLessThan(200);
  let reads = 0;
  const old = new Proxy(ranges, {
    get: (target, key): unknown => {
      reads += 1;
      return Reflect.get(target, key);
    },
  });
  const before = { old, recent: [50_000, 50_000] };
  const after = copySequences(before);
  getRecentRanges(after)[1] = 50_001;
  expect(containsSequences(after, 50_001, 50_001)).toBe(true);
  expect(subtractSequences(after, before)).toEqual([50_001, 50_001]);
  expect(areSequencesEqual(after, before)).toBe(false);
  expect(reads).toBeLessThan(50);
});
