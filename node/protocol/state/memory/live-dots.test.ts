import * as fc from 'fast-check';
import { countCalls } from '../../../test/support/count-calls.ts';
import type { NodeId } from '../../ids.ts';
import { toNodeId } from '../../ids.ts';
import type { Dot } from '../record.ts';
import { VersionVector } from '../version-vector.ts';
import { LiveDots } from './live-dots.ts';

const AUTHORS: readonly NodeId[] = [1, 2, 3].map((n) => toNodeId(new Uint8Array(32).fill(n))).toSorted();
/** As an author's first sequence: the time in µs. */
const START = 1_767_225_600_000_000;

const dot = fc.record({
  author: fc.constantFrom(...AUTHORS),
  sequence: fc.oneof(
    fc.integer({ min: 1, max: 1_500 }),
    fc.integer({ min: 0, max: 3_000 }).map((n) => START + n),
    fc.integer({ min: 0, max: 40 }).map((n) => START + 1_000_003 * n),
  ),
});

it('finds the live dots among those of a vector, in their order', async () => {
  const change = fc.record({ dot, isAdded: fc.boolean() });
  await fc.assert(
    fc.property(
      fc.array(change, { maxLength: 300 }),
      fc.array(dot),
      fc.option(dot),
      (changes, others, after) => {
        const dots = new LiveDots();
        const live = new Set<string>();
        const seen = new VersionVector();
        for (const other of others) seen.add(other);
        for (const { dot: one, isAdded } of changes) {
          if (one.sequence % 3 > 0) seen.add(one);
          if (isAdded) dots.add(one);
          else dots.remove(one);
          if (isAdded) live.add(nameOf(one));
          else live.delete(nameOf(one));
        }
        const expected = [...seen.iterateDots(after)].filter((one) => live.has(nameOf(one)));
        expect([...dots.iterateWithinVector(seen, after)]).toEqual(expected);
        for (const author of AUTHORS)
          expect(dots.countByAuthor(author)).toBe([...live].filter((name) => name.startsWith(author)).length);
      },
    ),
  );
});

it('takes no memory for what is gone', () => {
  const dots = new LiveDots();
  const [author] = AUTHORS as [NodeId];
  dots.add({ author, sequence: START });
  const { heldBytes } = dots;
  for (let n = 1; n <= 100_000; n += 1) {
    dots.add({ author, sequence: START + 1_000 * n });
    dots.remove({ author, sequence: START + 1_000 * (n - 1) });
  }
  expect(dots.heldBytes).toBe(heldBytes);
  expect(dots.findFirstSequence(author, START, START + 10 ** 8)).toBe(START + 10 ** 8);
});

it('finds the first live dot of any range while pages come and go', async () => {
  const [author] = AUTHORS as [NodeId];
  const sequences = fc.nat(20).map((n) => START + 300 * n);
  await fc.assert(
    fc.property(fc.array(fc.tuple(sequences, sequences, sequences), { minLength: 60 }), (steps) => {
      const dots = new LiveDots();
      const live = new Set<number>();
      for (const [sequence, from, to] of steps) {
        if (live.delete(sequence)) dots.remove({ author, sequence });
        else {
          live.add(sequence);
          dots.add({ author, sequence });
        }
        const within = [...live].filter((one) => one >= from && one <= to);
        expect(dots.findFirstSequence(author, from, to)).toBe(within.length > 0 ? Math.min(...within) : -1);
      }
    }),
  );
});

it('does not look up the pages of replaced records', () => {
  const dots = new LiveDots();
  const [author] = AUTHORS as [NodeId];
  for (let n = 0; n <= 1_000; n += 1) dots.add({ author, sequence: START + 1_000 * n });
  for (let n = 1; n < 1_000; n += 1) dots.remove({ author, sequence: START + 1_000 * n });
  const first = (): number => dots.findFirstSequence(author, START + 1, START + 10 ** 7);
  expect(first()).toBe(START + 10 ** 6);
  expect(countCalls(Map.prototype, 'get', first)).toBeLessThan(10);
});

function nameOf({ author, sequence }: Dot): string {
  return `${author} ${sequence}`;
}
