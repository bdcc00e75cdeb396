import { testIdentity } from '../../../test/support/records.ts';
import { forgetDeadRanges } from './dead-ranges.ts';
import { LiveDots } from './memory/live-dots.ts';
import { VersionVector } from './version-vector.ts';

const honest = testIdentity(1).id;
const liar = testIdentity(2).id;
const DEAD_MAX = 200;

describe('a member that leaves out every other sequence', () => {
  const vector = new VersionVector();
  const liveDots = new LiveDots();
  let count = 0;
  // Of the honest author every tenth record lives, and some were missed.
  for (let n = 1; n <= 400; n += 1) {
    if (n % 5 === 4) continue;
    vector.add({ author: honest, sequence: n });
    if (n % 10 !== 0) continue;
    liveDots.add({ author: honest, sequence: n });
    count += 1;
  }
  const before = vector.clone();
  let most = 0;
  for (let n = 1; n <= 10_000; n += 1) {
    vector.add({ author: liar, sequence: 2 * n });
    liveDots.remove({ author: liar, sequence: 2 * n - 2 });
    liveDots.add({ author: liar, sequence: 2 * n });
    forgetDeadRanges(vector, { count: count + 1, liveDots }, DEAD_MAX);
    most = Math.max(most, vector.rangeCount);
  }

  it('cannot fill the memory', () => {
    expect(most).toBeLessThanOrEqual(count + 1 + DEAD_MAX);
  });

  it('loses the oldest of its own dots, and no honest author does', () => {
    expect(vector.has({ author: liar, sequence: 2 })).toBe(false);
    expect(vector.has({ author: liar, sequence: 20_000 })).toBe(true);
    expect(before.isSubsetOf(vector)).toBe(true);
  });

  it('leaves a vector that is as one that never had them', () => {
    const same = new VersionVector();
    for (const dot of vector.iterateDots(null)) same.add(dot);
    expect(vector.equals(same)).toBe(true);
    expect([vector.rangeCount, vector.dotCount]).toEqual([same.rangeCount, same.dotCount]);
  });
});

it('keeps every dot of a live record, however many holes there are', () => {
  const vector = new VersionVector();
  const liveDots = new LiveDots();
  for (let n = 1; n <= 1_000; n += 1) {
    vector.add({ author: honest, sequence: 2 * n });
    if (n % 2 === 0) liveDots.add({ author: honest, sequence: 2 * n });
    forgetDeadRanges(vector, { count: Math.floor(n / 2), liveDots }, DEAD_MAX);
  }
  expect([...liveDots.iterateWithinVector(vector, null)]).toHaveLength(500);
  expect(vector.rangeCount).toBeLessThanOrEqual(500 + DEAD_MAX);
});
