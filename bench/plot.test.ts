import { plotRatios } from './plot.ts';

it.each([
  ['1/s', 2, 'x="620" y="32" width="190" height="15" fill="#0072b2"'],
  ['1/s', 0.5, 'x="430" y="32" width="190" height="15" fill="#d55e00"'],
  ['ms', 0.5, 'x="430" y="32" width="190" height="15" fill="#0072b2"'],
])('draws a bar in %s with the ratio %d, and none for a division by zero', (unit, ratio, bar) => {
  const rows = [Infinity, ratio].map((each) => ({
    name: 'writes',
    unit,
    value: 1,
    reference: { name: 'etcd', value: 1 / each, ratio: each },
  }));
  expect(plotRatios(rows).match(/<rect x.*/g)).toEqual([`<rect ${bar}/>`]);
});
