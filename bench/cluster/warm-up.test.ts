import { computeWarmUpState } from './warm-up.ts';

const flat = (): number => 1_000;
/** Doubles within 22 turns, as our nodes do. */
const ramp = (turn: number): number => 700 + (700 * Math.min(turn, 22)) / 22;
const NOISE = [1.08, 0.93, 1, 0.95, 1.05];

it('ends a flat rate after the least number of turns', () => {
  expect(endOf(flat)).toEqual({ turns: 12, warmth: 'steady' });
});

it('ends a falling rate after the least number of turns', () => {
  expect(endOf((turn) => 1_000 - 10 * turn)).toEqual({ turns: 12, warmth: 'steady' });
});

it('is not prolonged by one fast turn', () => {
  expect(endOf((turn) => (turn === 11 ? 3_000 : flat())).turns).toBe(12);
});

it.each([
  ['without noise', ramp],
  ['with noise', (turn: number) => ramp(turn) * (NOISE[turn % NOISE.length] ?? 1)],
  ['with one stalled turn', (turn: number) => (turn === 11 ? 100 : ramp(turn))],
])('waits for the end of a slow rise %s', (_, rateOf) => {
  const { turns, warmth } = endOf(rateOf);
  expect(turns).toBeGreaterThan(22);
  expect(warmth).toBe('steady');
});

it('gives up on a rate that never stops rising', () => {
  expect(endOf((turn) => 100 * (turn + 1))).toEqual({ turns: 45, warmth: 'out of time' });
});

function endOf(rateOf: (turn: number) => number): { readonly turns: number; readonly warmth: string } {
  const rates: number[] = [];
  while (computeWarmUpState(rates) === 'rising' && rates.length < 1_000) rates.push(rateOf(rates.length));
  return { turns: rates.length, warmth: computeWarmUpState(rates) };
}
