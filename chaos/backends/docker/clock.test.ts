import { formatFaketimeSetting } from './clock.ts';
describe('the line that libfaketime reads', () => {
  it.each([
    ['nothing', 0, 0, 60_000, '+0.000 x1.000000'],
    ['a jump ahead', 20_000, 0, 60_000, '+20.000 x1.000000'],
    ['a jump back', -1_500, 0, 60_000, '-1.500 x1.000000'],
    ['a drift that begins now, not at the start of the process', 0, 0.05, 60_000, '-3.000 x1.050000'],
    ['both', 10_000, -0.05, 60_000, '+13.000 x0.950000'],
  ])('says %s', (_, jumpMs, drift, ageMs, line) => {
    expect(formatFaketimeSetting(jumpMs, drift, ageMs)).toBe(line);
  });
});
