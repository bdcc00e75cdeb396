import { computeResponseTimeoutMs, computePollDelayMs, computePayerSlowdown } from './load-limits.ts';

describe('what the demo asks of its nodes', () => {
  it.each([
    { nodes: 3, tookMs: 2, pauseMs: 200 },
    { nodes: 5, tookMs: 2, pauseMs: 200 },
    { nodes: 20, tookMs: 2, pauseMs: 3200 },
    { nodes: 20, tookMs: 1500, pauseMs: 6000 },
  ])('looks at one of $nodes nodes again after $pauseMs ms when it took $tookMs ms', (row) => {
    expect(computePollDelayMs(200, row.nodes, row.tookMs)).toBe(row.pauseMs);
  });

  it('pays less in a crowd', () => {
    expect([5, 10, 20, 50].map(computePayerSlowdown)).toEqual([1, 2, 2.5, 2.5]);
  });

  it('waits longer for an answer in a crowd', () => {
    expect([3, 10, 20, 50].map(computeResponseTimeoutMs)).toEqual([2000, 2000, 8000, 20_000]);
  });
});
