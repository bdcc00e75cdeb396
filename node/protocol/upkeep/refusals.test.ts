import { testIdentity } from '../../../test/support/records.ts';
import type { SignedRecord } from '../state/record.ts';
import { VersionVector } from '../state/version-vector.ts';
import { Refusals } from './refusals.ts';

const AUTHOR = testIdentity(9).id;

describe('forgetting a refused record', () => {
  it.each<[string, (refusals: Refusals) => unknown]>([
    ['its time has come', (refusals) => refusals.expire(1)],
    ['there is room again', (refusals) => refusals.forgetSpaceRefusals()],
  ])('does not add the dots of all others anew when %s', (_, forget) => {
    const refusals = new Refusals(0);
    for (let n = 1; n <= 1_000; n += 1) refusals.addFutureRecord(recordOf(2 * n, n));
    refusals.addRecordWithoutSpace(recordOf(5_000, 0));
    expect(dotsAddedBy(() => forget(refusals))).toBeLessThan(10);
    expect(refusals.dots.dotCount).toBe(1_000);
  });

  it('keeps a dot that another refused record has too', () => {
    const refusals = new Refusals(0);
    refusals.addFutureRecord(recordOf(1, 10));
    refusals.addFutureRecord(recordOf(1, 20));
    expect(refusals.expire(10)).toBe(true);
    expect(refusals.dots.dotCount).toBe(1);
    expect(refusals.expire(19)).toBe(false);
    expect(refusals.expire(20)).toBe(true);
    expect(refusals.dots.dotCount).toBe(0);
  });

  it('keeps a dot until there is room if its record was also crowded out', () => {
    const refusals = new Refusals(0);
    refusals.addFutureRecord(recordOf(1, 10));
    refusals.addRecordWithoutSpace(recordOf(1, 10));
    refusals.expire(10);
    expect(refusals.dots.dotCount).toBe(1);
    refusals.forgetSpaceRefusals();
    expect(refusals.dots.dotCount).toBe(0);
  });
});

/** Counts the calls of `add` on all vectors. */
function dotsAddedBy(action: () => unknown): number {
  const { prototype } = VersionVector;
  const add = Reflect.get(prototype, 'add');
  let count = 0;
  prototype.add = function (dot) {
    count += 1;
    add.call(this, dot);
  };
  try {
    action();
  } finally {
    prototype.add = add;
  }
  return count;
}

/** Only the fields that `Refusals` reads: signing a thousand records would be slow. */
function recordOf(sequence: number, wallMs: number): SignedRecord {
  const dot = { author: AUTHOR, sequence };
  return { id: `${sequence}/${wallMs}`, dot, stamp: { wallMs, counter: 0 } } as SignedRecord;
}
