import { DrainTimer } from './drain-timer.ts';

const times = (count: number, gapMs: number): number[] => Array.from({ length: count }, (_, i) => i * gapMs);

it.each([
  ['no write', [], Number.NEGATIVE_INFINITY],
  ['one write', [500], 750],
  ['a distant client that keeps writing', times(51, 200), 10_750],
  ['a burst', times(1_001, 1), 3_000],
  ['one write long after a burst', [...times(1_001, 1), 5_000], 5_250],
])('counts clients as gone at the right time after %s', (_what, writes, drainedAt) => {
  const timer = new DrainTimer();
  for (const at of writes) timer.recordWrite(at);
  expect(timer.drainedAt).toBe(drainedAt);
});
