import { SlidingWindowCounter } from './sliding-window-counter.ts';

it('counts what was added within the window, and forgets it', () => {
  const recent = new SlidingWindowCounter(100);
  expect(recent.estimateCount(0)).toBe(0);
  recent.add(3, 0);
  recent.add(5, 90);
  expect(recent.estimateCount(99)).toBe(8);
  expect(recent.estimateCount(150)).toBe(4);
  expect(recent.estimateCount(200)).toBe(0);
});

it('stands for the rate while the same comes again and again', () => {
  const recent = new SlidingWindowCounter(100);
  const counts = Array.from({ length: 100 }, (_, i) => {
    recent.add(1, 10 * i);
    return recent.estimateCount(10 * i);
  });
  expect(Math.min(...counts.slice(10))).toBeGreaterThanOrEqual(10);
  expect(Math.max(...counts)).toBeLessThanOrEqual(11);
});
