import { OVERWRITE_ALLOWANCE } from './options.ts';
import { Quota } from './quota.ts';

const nothing = (): number => 0;

describe('a quota', () => {
  const quota = new Quota(1_000, nothing, nothing);

  it('accepts what fits, to the last byte, and nothing more', () => {
    expect(quota.canGrow(900, 100, 0)).toBe(true);
    expect(quota.canGrow(900, 101, 0)).toBe(false);
  });

  it('accepts what does not grow, however large the state is', () => {
    expect(quota.canGrow(5_000, 0, 0)).toBe(true);
    expect(quota.canGrow(5_000, -10, OVERWRITE_ALLOWANCE)).toBe(true);
    expect(quota.canGrow(5_000, 1, OVERWRITE_ALLOWANCE)).toBe(false);
  });

  it('accepts a little more from records that replace others', () => {
    expect(quota.canGrow(1_000, 31, OVERWRITE_ALLOWANCE)).toBe(true);
    expect(quota.canGrow(1_000, 32, OVERWRITE_ALLOWANCE)).toBe(false);
    expect(quota.canGrow(1_000, 31, 0)).toBe(false);
  });

  it('has headroom again a sixteenth below the bound', () => {
    expect(quota.hasHeadroom(938)).toBe(false);
    expect(quota.hasHeadroom(937)).toBe(true);
  });

  it('has no bound by default', () => {
    expect(new Quota(Infinity, nothing, nothing).canGrow(2 ** 50, 2 ** 50, 0)).toBe(true);
  });
});
