import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { GOSSIP_BATCHER_DEFAULTS } from './options.ts';
import { GossipBatcher } from './gossip-batcher.ts';

const author = testIdentity(1);
const OPTIONS = {
  ...GOSSIP_BATCHER_DEFAULTS,
  maxRecordsWithoutPause: 11,
  pausePerRecordMs: 1.5,
  maxPauseMs: 50,
  pauseAfterFullBatchMs: 20,
};

describe('saturation', () => {
  it('lasts through the lulls between bursts, and ends after the load has ended', () => {
    const batcher = new GossipBatcher(OPTIONS);
    for (let now = 0; now < 1_500; now += 250) {
      batcher.enqueue(recordsOf(60), now);
      batcher.takeDueBatch(now);
    }

    batcher.enqueue(recordsOf(1), 1_600);
    batcher.takeDueBatch(1_600);
    expect(batcher.pauseMs).toBe(0);
    expect(batcher.isSaturated(1_600)).toBe(true);
    expect(batcher.isSaturated(3_000)).toBe(false);
  });

  it('ends right after a single bulk write', () => {
    const batcher = new GossipBatcher(OPTIONS);
    batcher.addToWriteRate(10_000, 0);
    for (let now = 0; now <= 250; now += 10) {
      batcher.enqueue(recordsOf(1), now);
      batcher.takeDueBatch(now);
    }
    expect(batcher.isSaturated(250)).toBe(false);
  });
});

describe('the gap between two batches', () => {
  it('is none while the cluster writes little: every record leaves at once', () => {
    const rumors = new GossipBatcher(OPTIONS);
    for (let now = 0; now < 1_000; now += 10) {
      rumors.enqueue(recordsOf(1), now);
      expect(rumors.takeDueBatch(now)).toMatchObject({ batch: [{}], timeUntilNextBatchMs: null });
    }
  });

  it('grows with what all members write, up to a limit, and shrinks again', () => {
    const rumors = new GossipBatcher(OPTIONS);
    rumors.enqueue(recordsOf(15), 0);
    expect(rumors.takeDueBatch(0).batch).toHaveLength(15);
    rumors.enqueue(recordsOf(1), 1);
    expect(rumors.takeDueBatch(1)).toEqual({ batch: null, timeUntilNextBatchMs: 5 });
    rumors.addToWriteRate(1_000, 2);
    expect(rumors.takeDueBatch(6).batch).toHaveLength(1);
    rumors.enqueue(recordsOf(1), 7);
    expect(rumors.takeDueBatch(7)).toEqual({ batch: null, timeUntilNextBatchMs: 49 });
    expect(rumors.takeDueBatch(56).batch).toHaveLength(1);
    rumors.enqueue(recordsOf(2), 1_000);
    expect(rumors.takeDueBatch(1_000).batch).toHaveLength(2);
    rumors.enqueue(recordsOf(1), 1_000);
    expect(rumors.takeDueBatch(1_000).batch).toHaveLength(1);
  });

  it.each([
    { multiplier: 1, own: 12, others: 0, gapMs: 1.5 },
    { multiplier: 1.03125, own: 12, others: 0, gapMs: 12 },
    { multiplier: 1.03125, own: 3, others: 9, gapMs: 48 },
    { multiplier: 9, own: 12, others: 0, gapMs: 50 },
    { multiplier: 9, own: 2, others: 9, gapMs: null },
  ])('follows local health, unless little is written: %j', ({ multiplier, own, others, gapMs }) => {
    const rumors = new GossipBatcher({ ...OPTIONS, pausePerOverloadPointMs: 384 });
    rumors.addToWriteRate(others, 0);
    rumors.enqueue(recordsOf(own), 0);
    expect(rumors.takeDueBatch(0, multiplier).batch).toHaveLength(own);
    rumors.enqueue(recordsOf(1), 0);
    expect(rumors.takeDueBatch(0, multiplier).timeUntilNextBatchMs).toBe(gapMs);
  });

  it('does not delay what a writer waits for', () => {
    const rumors = new GossipBatcher(OPTIONS);
    rumors.enqueue(recordsOf(100), 0);
    rumors.takeDueBatch(0);
    rumors.enqueue(recordsOf(1), 1);
    expect(rumors.takeDueBatch(1)).toEqual({ batch: null, timeUntilNextBatchMs: 49 });
    rumors.skipPause();
    expect(rumors.takeDueBatch(1).batch).toHaveLength(1);
  });

  it('does not grow behind a full batch', () => {
    const rumors = new GossipBatcher({
      ...OPTIONS,
      maxBatchBytes: 1,
      maxRecordsWithoutPause: 0,
      pausePerRecordMs: 30,
    });
    rumors.enqueue(recordsOf(2), 0);
    expect(rumors.takeDueBatch(0)).toMatchObject({ batch: [{}], timeUntilNextBatchMs: 20 });
    expect(rumors.takeDueBatch(20)).toMatchObject({ batch: [{}], timeUntilNextBatchMs: null });
  });
});

function recordsOf(count: number) {
  return Array.from({ length: count }, (_, i) => testRecord({ author, sequence: i + 1, key: `k${i}` }));
}
