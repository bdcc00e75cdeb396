import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { RUMORS_DEFAULTS } from './options.ts';
import { Rumors } from './rumors.ts';

const author = testIdentity(1);
const OPTIONS = { ...RUMORS_DEFAULTS, calmRecords: 11, recordGapMs: 1.5, gapMsMax: 50, fullGapMs: 20 };

describe('the gap between two batches', () => {
  it('is none while the cluster writes little: every record leaves at once', () => {
    const rumors = new Rumors(OPTIONS);
    for (let now = 0; now < 1_000; now += 10) {
      rumors.offer(recordsOf(1), now);
      expect(rumors.due(now)).toMatchObject({ batch: [{}], againMs: null });
    }
  });

  it('grows with what all members write, up to a limit, and shrinks again', () => {
    const rumors = new Rumors(OPTIONS);
    rumors.offer(recordsOf(15), 0);
    expect(rumors.due(0).batch).toHaveLength(15);
    rumors.offer(recordsOf(1), 1);
    expect(rumors.due(1)).toEqual({ batch: null, againMs: 5 });
    rumors.heard(1_000, 2);
    expect(rumors.due(6).batch).toHaveLength(1);
    rumors.offer(recordsOf(1), 7);
    expect(rumors.due(7)).toEqual({ batch: null, againMs: 49 });
    expect(rumors.due(56).batch).toHaveLength(1);
    rumors.offer(recordsOf(2), 1_000);
    expect(rumors.due(1_000).batch).toHaveLength(2);
    rumors.offer(recordsOf(1), 1_000);
    expect(rumors.due(1_000).batch).toHaveLength(1);
  });

  it.each([
    { multiplier: 1, own: 12, others: 0, gapMs: 1.5 },
    { multiplier: 1.03125, own: 12, others: 0, gapMs: 12 },
    { multiplier: 1.03125, own: 3, others: 9, gapMs: 48 },
    { multiplier: 9, own: 12, others: 0, gapMs: 50 },
    { multiplier: 9, own: 2, others: 9, gapMs: null },
  ])('follows local health, unless little is written: %j', ({ multiplier, own, others, gapMs }) => {
    const rumors = new Rumors({ ...OPTIONS, busyGapMs: 384 });
    rumors.heard(others, 0);
    rumors.offer(recordsOf(own), 0);
    expect(rumors.due(0, multiplier).batch).toHaveLength(own);
    rumors.offer(recordsOf(1), 0);
    expect(rumors.due(0, multiplier).againMs).toBe(gapMs);
  });

  it('does not delay what a writer waits for', () => {
    const rumors = new Rumors(OPTIONS);
    rumors.offer(recordsOf(100), 0);
    rumors.due(0);
    rumors.offer(recordsOf(1), 1);
    expect(rumors.due(1)).toEqual({ batch: null, againMs: 49 });
    rumors.hurry();
    expect(rumors.due(1).batch).toHaveLength(1);
  });

  it('does not grow behind a full batch', () => {
    const rumors = new Rumors({ ...OPTIONS, batchBytesMax: 1, calmRecords: 0, recordGapMs: 30 });
    rumors.offer(recordsOf(2), 0);
    expect(rumors.due(0)).toMatchObject({ batch: [{}], againMs: 20 });
    expect(rumors.due(20)).toMatchObject({ batch: [{}], againMs: null });
  });
});

function recordsOf(count: number) {
  return Array.from({ length: count }, (_, i) => testRecord({ author, sequence: i + 1, key: `k${i}` }));
}
