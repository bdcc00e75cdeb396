import { testIdentity } from '../../../test/support/records.ts';
import { forgetHoles } from './holes.ts';
import { LiveDots } from './memory/live-dots.ts';
import { VersionVector } from './version-vector.ts';

const honest = testIdentity(1).id;
const liar = testIdentity(2).id;
const DEAD_MAX = 200;

describe('a member that leaves out every other sequence', () => {
  const vector = new VersionVector();
  const dots = new LiveDots();
  let count = 0;
  // Of the honest author every tenth record lives, and some were missed.
  for (let n = 1; n <= 400; n += 1) {
    if (n % 5 === 4) continue;
    vector.add({ author: honest, sequence: n });
    if (n % 10 !== 0) continue;
    dots.add({ author: honest, sequence: n });
    count += 1;
  }
  const before = vector.clone();
  let most = 0;
  for (let n = 1; n <= 10_000; n += 1) {
    vector.add({ author: liar, sequence: 2 * n });
    dots.remove({ author: liar, sequence: 2 * n - 2 });
    dots.add({ author: liar, sequence: 2 * n });
    forgetHoles(vector, { count: count + 1, dots }, DEAD_MAX);
    most = Math.max(most, vector.size);
  }

  it('cannot fill the memory', () => {
    expect(most).toBeLessThanOrEqual(count + 1 + DEAD_MAX);
  });

  it('loses the oldest of its own dots, and no honest author does', () => {
    expect(vector.has({ author: liar, sequence: 2 })).toBe(false);
    expect(vector.has({ author: liar, sequence: 20_000 })).toBe(true);
    expect(before.isWithin(vector)).toBe(true);
  });

  it('leaves a vector that is as one that never had them', () => {
    const same = new VersionVector();
    for (const dot of vector.dots(null)) same.add(dot);
    expect(vector.equals(same)).toBe(true);
    expect([vector.size, vector.count]).toEqual([same.size, same.count]);
  });
});

it('keeps every dot of a live record, however many holes there are', () => {
  const vector = new VersionVector();
  const dots = new LiveDots();
  for (let n = 1; n <= 1_000; n += 1) {
    vector.add({ author: honest, sequence: 2 * n });
    if (n % 2 === 0) dots.add({ author: honest, sequence: 2 * n });
    forgetHoles(vector, { count: Math.floor(n / 2), dots }, DEAD_MAX);
  }
  expect([...dots.among(vector, null)]).toHaveLength(500);
  expect(vector.size).toBeLessThanOrEqual(500 + DEAD_MAX);
});
