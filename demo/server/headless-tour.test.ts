import { computeTourVerdict } from './headless-tour.ts';

it.each([
  [['pass', 'pass'], 'pass'],
  [['pass', 'inconclusive', 'fail'], 'fail'],
  [['pass', 'inconclusive'], 'inconclusive'],
  [['pass', 'skipped'], 'inconclusive'],
  [[], 'inconclusive'],
] as const)('judges a tour with the steps %j as %s', (states, verdict) => {
  expect(computeTourVerdict(states.map((state) => ({ state })))).toBe(verdict);
});
