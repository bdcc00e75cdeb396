import { testId } from '../../test/support/record-ids.ts';
import { testIdentity } from '../../../test/support/records.ts';
import type { Digest } from '../ids.ts';
import { VersionVector } from '../state/version-vector.ts';
import { ExchangedDots } from './delta.ts';
import { StabilityTracker } from './stability.ts';

it('waits until the member has our records, and then until we have its concurrent ones', () => {
  const serialAfter = listener();
  expect(serialAfter(seen(2, 0), null)).toBe(0);
  expect(serialAfter(seen(2, 0), seen(1, 0))).toBe(0);
  expect(serialAfter(seen(3, 0), seen(2, 1))).toBe(0);
  expect(serialAfter(seen(4, 1), seen(3, 2))).toBe(2);
});

it('does not wait for records that the member has lost', () => {
  const serialAfter = listener();
  expect(serialAfter(seen(2, 0), seen(2, 5))).toBe(0);
  expect(serialAfter(seen(3, 0), seen(3, 1))).toBe(0);
  expect(serialAfter(seen(3, 1), seen(3, 1))).toBe(2);
});

it.each([
  ['three in a row confirm the first', [[], [], [], []], [0, 0, 1, 2]],
  ['records that were replaced meanwhile do no harm', [[7], [8], [9]], [0, 0, 1]],
  ['a withheld record confirms nothing', [[], [7], [7], [7]], [0, 0, 0, 0]],
  ['one that left something out begins the count again', [[], [], null, [], [], []], [0, 0, 0, 0, 0, 4]],
])('counts full comparisons: %s', (_what, misses, serials) => {
  const stability = new StabilityTracker();
  const after = misses.map((missed, at) => {
    stability.onComparison(
      missed && { serial: at + 1, undeliveredIds: new Set(missed.map((n) => testId('missed', n))) },
    );
    return stability.stableSerial;
  });
  expect(after).toEqual(serials);
});

/** @returns a function that takes both vectors, and returns the stable serial */
function listener(): (vector: VersionVector, theirs: VersionVector | null) => number {
  const stability = new StabilityTracker();
  const exchanged = new ExchangedDots();
  return (vector, theirs) => {
    exchanged.onPeerVector(theirs, '0'.repeat(64) as Digest);
    stability.onDifferentRoots({ lastSerial: vector.dotCount, vector, *iterateLiveDots() {} }, exchanged, 0);
    return stability.stableSerial;
  };
}

/** @param counts how many writes of each author */
function seen(...counts: readonly number[]): VersionVector {
  const vector = new VersionVector();
  for (const [at, count] of counts.entries())
    for (let sequence = 1; sequence <= count; sequence += 1)
      vector.add({ author: testIdentity(at + 1).id, sequence });
  return vector;
}
