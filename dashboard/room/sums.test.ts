import { verdictOnSums } from './sums.ts';

it.each([
  [[8, 8], 'good'],
  [[8, 7], 'bad'],
  [[], 'unknown'],
])('judges the sums %j as %s when 8 were issued', (sums, verdict) => {
  const nodes = sums.map((sum) => ({ sum }));
  expect(verdictOnSums(nodes, 8)).toBe(verdict);
});
