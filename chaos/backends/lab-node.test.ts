import fc from 'fast-check';
import { placeOfDamage } from './lab-node.ts';

describe('the place of a damage', () => {
  it('lies behind the heads and within the file, and is the same for the same seed', () => {
    fc.assert(
      fc.property(fc.nat(0xffff_ffff), fc.integer({ min: 8_193, max: 2 ** 40 }), (seed, bytes) => {
        const { at, bit } = placeOfDamage(seed, bytes);
        expect(at).toBeGreaterThanOrEqual(8_192);
        expect(at).toBeLessThan(bytes);
        expect(bit).toBeGreaterThanOrEqual(0);
        expect(bit).toBeLessThan(8);
        expect(placeOfDamage(seed, bytes)).toEqual({ at, bit });
      }),
    );
  });
});
