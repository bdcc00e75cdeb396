import { deriveNetworkKey } from './keys.ts';

describe('the private network’s key', () => {
  it('is the same for one cluster key, on every machine and in every version', () => {
    // RFC 5869 by hand: HMAC(HMAC(0, key), 'aethel/pnet/v1' 01)
    expect(Buffer.from(deriveNetworkKey(Uint8Array.from({ length: 32 }, (_, i) => i))).toString('hex')).toBe(
      '7532e4bd5549e119cf7a3e41217fbefebb808b9985235b4e5ead2ea6030f905b',
    );
  });

  it('differs for another cluster key', () => {
    expect(deriveNetworkKey(new Uint8Array(32))).not.toEqual(deriveNetworkKey(new Uint8Array(32).fill(1)));
  });

  it('is not derived from a short cluster key', () => {
    expect(() => deriveNetworkKey(new Uint8Array(31))).toThrow(RangeError);
  });
});
