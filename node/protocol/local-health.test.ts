import { LocalHealth } from './local-health.ts';

describe('the local health multiplier', () => {
  it.each([
    [0, 1],
    [20, 1.1],
    [100, 1.5],
    [400, 3],
    [1_600, 9],
    [3_600_000, 9],
  ])('is, after a timer that came %d ms late, %d', (lateMs, multiplier) => {
    expect(after(lateMs).multiplier).toBeCloseTo(multiplier);
  });

  it('loses half of its excess in two seconds', () => {
    expect(after(400).computeMultiplierAt(2_500, 2_500)).toBeCloseTo(2);
  });

  it('includes a timer that is overdue now', () => {
    expect(after(0).computeMultiplierAt(900, 500)).toBeCloseTo(3);
  });

  it.each([50, 400, 1_600, 3_600_000])('counts a stall of %d ms as less than 200 ms', (lateMs) => {
    expect(after(lateMs).scaledNow - after(0).scaledNow).toBeLessThan(200);
  });
});

/** A timer was due at 100 ms. */
function after(lateMs: number): LocalHealth {
  const health = new LocalHealth();
  health.advance(0, Infinity);
  health.advance(100 + lateMs, 100);
  return health;
}
