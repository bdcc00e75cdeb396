import { answerTimeoutMs, beatsPerRound, pauseBetween, paymentsPerRound } from './pace.ts';

describe('what the demo asks of its nodes', () => {
  it.each([
    { nodes: 3, tookMs: 2, pauseMs: 200 },
    { nodes: 5, tookMs: 2, pauseMs: 200 },
    { nodes: 20, tookMs: 2, pauseMs: 3200 },
    { nodes: 20, tookMs: 1500, pauseMs: 6000 },
  ])('looks at one of $nodes nodes again after $pauseMs ms when it took $tookMs ms', (row) => {
    expect(pauseBetween(200, row.nodes, row.tookMs)).toBe(row.pauseMs);
  });

  it('pays less in a crowd', () => {
    expect([3, 5, 10, 20].map(paymentsPerRound)).toEqual([10, 10, 10, 4]);
  });

  it('waits longer for an answer in a crowd', () => {
    expect([3, 10, 20, 50].map(answerTimeoutMs)).toEqual([2000, 2000, 8000, 20_000]);
  });

  it('reads the books of many nodes less often', () => {
    expect([3, 5, 10, 20].map(beatsPerRound)).toEqual([1, 1, 2, 4]);
  });
});
