import { CORE_DEFAULTS } from './defaults.ts';
import { SMALL_LIMIT_RANGES, generateSmallLimits, applySmallLimits } from './small-limits.ts';
import type { SmallLimits } from './small-limits.ts';

const DRAWN = Array.from({ length: 100 }, (_, seed) => generateSmallLimits(seed));

it('draws the same limits from the same seed', () => {
  expect(generateSmallLimits(7)).toEqual(DRAWN[7]);
});

it.each(Object.entries(SMALL_LIMIT_RANGES))(
  'draws different whole numbers for %s in %j',
  (name, [min, max]) => {
    const values = DRAWN.map((limits) => limits[name as keyof SmallLimits]);
    expect(values.filter((value) => !Number.isInteger(value) || value < min || value > max)).toEqual([]);
    expect(new Set(values).size).toBeGreaterThan(2);
  },
);

it('leaves the failure detector as it is', () => {
  for (const limits of DRAWN) {
    const { policy, ...others } = applySmallLimits(CORE_DEFAULTS, limits);
    expect(CORE_DEFAULTS).toMatchObject(others);
    expect(policy.beatMs).toBe(CORE_DEFAULTS.policy.beatMs);
  }
});
