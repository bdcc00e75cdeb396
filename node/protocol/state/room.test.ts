import { REPLACING_SHARE } from './knobs.ts';
import { Room } from './room.ts';

const nothing = (): number => 0;

describe('room for records', () => {
  const room = new Room(1_000, nothing, nothing);

  it('accepts what fits, to the last byte, and nothing more', () => {
    expect(room.mayGrow(900, 100, 0)).toBe(true);
    expect(room.mayGrow(900, 101, 0)).toBe(false);
  });

  it('accepts what does not grow, however large the state is', () => {
    expect(room.mayGrow(5_000, 0, 0)).toBe(true);
    expect(room.mayGrow(5_000, -10, REPLACING_SHARE)).toBe(true);
    expect(room.mayGrow(5_000, 1, REPLACING_SHARE)).toBe(false);
  });

  it('accepts a little more from records that replace others', () => {
    expect(room.mayGrow(1_000, 31, REPLACING_SHARE)).toBe(true);
    expect(room.mayGrow(1_000, 32, REPLACING_SHARE)).toBe(false);
    expect(room.mayGrow(1_000, 31, 0)).toBe(false);
  });

  it('is roomy again a sixteenth below the bound', () => {
    expect(room.isRoomy(938)).toBe(false);
    expect(room.isRoomy(937)).toBe(true);
  });

  it('has no bound by default', () => {
    expect(new Room(Infinity, nothing, nothing).mayGrow(2 ** 50, 2 ** 50, 0)).toBe(true);
  });
});
