import { renderTable, formatVerdict } from './report.ts';
import { isThresholdMet, computeMedian, type ResultRow } from './suite.ts';

const failover: ResultRow = { name: 'failover', unit: 'ms', value: 1_000 };
const writes: ResultRow = {
  name: 'writes',
  unit: '1/s',
  value: 600,
  reference: { name: 'etcd', value: 1_000, ratio: 0.6 },
};

describe('a threshold', () => {
  it.each<readonly [ResultRow, boolean]>([
    [{ ...failover, threshold: { atMost: 1_000 } }, true],
    [{ ...failover, threshold: { atMost: 999 } }, false],
    [{ ...failover, value: NaN, threshold: { atMost: 1_000 } }, false],
    [{ ...writes, threshold: { atLeast: 0.6 } }, true],
    [{ ...writes, threshold: { atLeast: 0.8 } }, false],
  ])('applies to the ratio if there is one, else to the value: %j', (row, wanted) => {
    expect(isThresholdMet(row)).toBe(wanted);
    expect(renderTable([row])).toMatch(wanted ? / met$/ : / MISSED$/);
    expect(formatVerdict('s', [row, failover])).toBe(
      wanted ? 'bench s: 1 of 1 thresholds met' : `bench s: 1 of 1 thresholds missed: ${row.name}`,
    );
  });

  it('is not called met where there is none', () => {
    expect(formatVerdict('s', [failover])).toBe('bench s: no thresholds');
  });
});

it('prints the reference and the ratio beside the value', () => {
  expect(renderTable([failover, writes]).split('\n')).toEqual([
    '          unit  measured   etcd  ratio',
    'failover  ms       1,000',
    'writes    1/s        600  1,000  0.600',
  ]);
});

it('takes the middle value as the median, or the mean of the two', () => {
  expect([computeMedian([30, 1, 4]), computeMedian([4, 1, 3, 2])]).toEqual([4, 2.5]);
});
