import { testIdentity, testRecord } from '../../../test/support/records.ts';
import type { SignedRecord } from '../state/record.ts';
import { Step } from '../step.ts';
import { Hedger } from './hedger.ts';
import { GOSSIP_DEFAULTS } from './options.ts';

const MEMBER = testIdentity(2).id;
const FIRST = testRecord({ author: testIdentity(1), sequence: 1 });
const SECOND = testRecord({ author: testIdentity(1), sequence: 2 });
const THIRD = testRecord({ author: testIdentity(1), sequence: 3 });
const { minMarginMs, budget, maxUnconfirmedBatches, growthFactor } = GOSSIP_DEFAULTS.hedges;

it.each([5, 300])('hedges shortly after the usual latency of %i ms, and not before', (latencyMs) => {
  const { hedger, wait, publish, takeHedgedRecords } = createTrainedHedger(latencyMs);

  publish(FIRST);
  expect(hedger.timeUntilDueMs).toBeCloseTo(latencyMs + minMarginMs);

  wait(latencyMs + minMarginMs - 1);
  expect(takeHedgedRecords()).toEqual([]);
  wait(2);
  expect(takeHedgedRecords()).toEqual([FIRST]);
  expect(takeHedgedRecords()).toEqual([]);
});

it('includes the batches that requested no response', () => {
  const { hedger, wait, publish, takeHedgedRecords } = createTrainedHedger(5);

  hedger.trackBatch(MEMBER, null, [FIRST]);
  expect(hedger.timeUntilDueMs).toBe(Infinity);
  publish(SECOND);
  wait(100);

  expect(takeHedgedRecords()).toEqual([FIRST]);
  hedger.handleDirectResponse(MEMBER);
  expect(takeHedgedRecords()).toEqual([SECOND]);
});

it('hedges further records at once, until the member responds again', () => {
  const { hedger, wait, publish, takeHedgedRecords } = createTrainedHedger(5);
  publish(FIRST);
  wait(100);
  takeHedgedRecords();
  hedger.handleDirectResponse(MEMBER);

  const batchNumber = publish(SECOND);
  expect(takeHedgedRecords()).toEqual([SECOND]);

  hedger.handleResponse(MEMBER, batchNumber);
  publish(THIRD);
  expect(takeHedgedRecords()).toEqual([]);
});

it('begins with one record, and raises the limit with each response to a hedge', () => {
  const { hedger, wait, publish, takeHedgedRecords } = createTrainedHedger(5);
  publish(...Array.from({ length: 100 }, () => FIRST));
  wait(100);

  expect(takeHedgedRecords()).toHaveLength(1);
  expect(takeHedgedRecords()).toEqual([]);
  expect(hedger.timeUntilDueMs).toBe(Infinity);

  hedger.handleDirectResponse(MEMBER);
  expect(takeHedgedRecords()).toHaveLength(growthFactor - 1);
  hedger.handleDirectResponse(MEMBER);
  expect(takeHedgedRecords()).toHaveLength(growthFactor ** 2 - growthFactor);
});

it('begins with four records in a quiet cluster, and raises the limit from there', () => {
  const { hedger, wait, publish, takeHedgedRecords } = createTrainedHedger(5, { isClusterBusy: false });
  publish(...Array.from({ length: 100 }, () => FIRST));
  wait(100);

  expect(takeHedgedRecords()).toHaveLength(4);
  hedger.handleDirectResponse(MEMBER);
  expect(takeHedgedRecords()).toHaveLength(4 * growthFactor - 4);
});

it('sends no more of a large batch once a busy member has responded to the gossip', () => {
  const { hedger, wait, publish, takeHedgedRecords } = createTrainedHedger(5);
  const batchNumber = publish(...Array.from({ length: 100 }, () => FIRST));
  wait(100);
  takeHedgedRecords();

  hedger.handleResponse(MEMBER, batchNumber);
  hedger.handleDirectResponse(MEMBER);

  expect(takeHedgedRecords()).toEqual([]);
});

it('hedges a batch whose response is missing although a later batch was confirmed', () => {
  const { hedger, wait, publish, takeHedgedRecords } = createTrainedHedger(5);

  publish(FIRST);
  hedger.handleResponse(MEMBER, publish(SECOND));
  wait(100);

  expect(takeHedgedRecords()).toEqual([FIRST]);
});

it('stays within its budget if gossip is often late but works', () => {
  const { hedger, wait, publish, takeHedgedRecords } = createTrainedHedger(1);
  const batchCount = 2_000;

  // Every twentieth response is late. The estimate has recovered by the next late response.
  let hedgedCount = 0;
  for (let i = 1; i <= batchCount; i += 1) {
    const batchNumber = publish(FIRST);
    wait(i % 20 === 0 ? 100 : 1);
    hedgedCount += takeHedgedRecords().length;
    hedger.handleResponse(MEMBER, batchNumber);
  }

  expect(hedgedCount).toBeGreaterThan(budget.minRecords);
  expect(hedgedCount).toBeLessThanOrEqual(budget.minRecords + budget.maxWastedFraction * batchCount + 1);
});

it('spends no budget on hedges whose gossip never arrives', () => {
  const { hedger, wait, publish, takeHedgedRecords } = createTrainedHedger(5);

  for (let i = 0; i < 5 * budget.minRecords; i += 1) {
    publish(FIRST);
    wait(100);
    expect(takeHedgedRecords()).toEqual([FIRST]);

    const batchNumber = publish(SECOND);
    wait(5);
    hedger.handleResponse(MEMBER, batchNumber);
  }
});

it('remembers a bounded number of batches for a silent member', () => {
  const { hedger, wait, publish, takeHedgedRecords } = createTrainedHedger(5);

  for (let i = 0; i < 3 * maxUnconfirmedBatches; i += 1) publish(FIRST);
  wait(100);

  let hedgedCount = 0;
  for (let i = 0; i < maxUnconfirmedBatches; i += 1) {
    hedgedCount += takeHedgedRecords().length;
    hedger.handleDirectResponse(MEMBER);
  }
  expect(hedgedCount).toBe(maxUnconfirmedBatches);
});

/** Creates a hedger whose only member has always responded after the same time. */
function createTrainedHedger(latencyMs: number, { isClusterBusy = true } = {}) {
  const step = new Step();
  const hedger = new Hedger(
    { step, isServedByGossip: () => true, getRttMs: () => 0, isClusterBusy: () => isClusterBusy },
    GOSSIP_DEFAULTS.hedges,
  );
  const wait = (durationMs: number): void => step.begin({ wallMs: 0, monotonicMs: step.now + durationMs });

  let lastBatchNumber = 0;
  const publish = (...records: SignedRecord[]): number => {
    lastBatchNumber += 1;
    hedger.trackBatch(MEMBER, lastBatchNumber, records);
    return lastBatchNumber;
  };

  for (let i = 0; i < 30; i += 1) {
    const batchNumber = publish(FIRST);
    wait(latencyMs);
    hedger.handleResponse(MEMBER, batchNumber);
  }
  return {
    hedger,
    wait,
    publish,
    takeHedgedRecords: () => hedger.takeDueHedges().flatMap(({ records }) => records),
  };
}
