import { isThresholdMet } from '../suite.ts';
import { runForBothBuilds, createComparisonRows } from './pairs.ts';

const COMPARED = {
  rate: { name: 'rate', unit: '1/s', threshold: { atLeast: 0.8 } },
  memory: { name: 'memory', unit: 'MB', threshold: { atMost: 1.15 } },
};

const rates = (...pairs: readonly (readonly [number, number])[]) =>
  pairs.map(([ours, theirs]) => ({ new: { rate: ours }, old: { rate: theirs } }));

it('lets the builds alternate in going first, and keeps their results apart', async () => {
  const order: string[] = [];
  const turn = async (side: string): Promise<number> => order.push(side);
  expect([await runForBothBuilds(0, turn), await runForBothBuilds(1, turn)]).toEqual([
    { old: 1, new: 2 },
    { new: 3, old: 4 },
  ]);
  expect(order).toEqual(['old', 'new', 'new', 'old']);
});

it('judges the median of the ratios new / old, although the medians of the sides are close', () => {
  const rows = createComparisonRows(COMPARED, rates([70, 100], [140, 200], [95, 50]));
  expect(rows).toEqual([{ ...COMPARED.rate, value: 95, reference: { name: 'old', value: 100, ratio: 0.7 } }]);
  expect(rows.map(isThresholdMet)).toEqual([false]);
});

it('passes a build that was slow in a minority of the pairs', () => {
  expect(createComparisonRows(COMPARED, rates([10, 100], [90, 100], [100, 100])).map(isThresholdMet)).toEqual(
    [true],
  );
});

it('fails if a turn could not be measured', () => {
  expect(
    createComparisonRows(COMPARED, rates([100, NaN], [100, 100], [100, 100])).map(isThresholdMet),
  ).toEqual([false]);
});
