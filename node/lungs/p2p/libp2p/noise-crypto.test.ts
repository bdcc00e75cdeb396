import { pureJsCrypto as reference } from '@chainsafe/libp2p-noise';
import * as fc from 'fast-check';
import { noiseCrypto } from './noise-crypto.ts';

const bytesOf = (length: number) => fc.uint8Array({ minLength: length, maxLength: length });
const hex = (bytes: { subarray(): Uint8Array }): string => Buffer.from(bytes.subarray()).toString('hex');
const packets = fc.tuple(
  fc.uint8Array({ maxLength: 2_000, size: 'max' }),
  bytesOf(12),
  fc.uint8Array(),
  bytesOf(32),
);

describe('the primitives of Noise', () => {
  it('derive the same hashes and keys as the library’s own', async () => {
    await fc.assert(
      fc.property(bytesOf(32), fc.uint8Array(), (key, data) => {
        expect(hex(noiseCrypto.hashSHA256(data))).toBe(hex(reference.hashSHA256(data)));
        expect(noiseCrypto.getHKDF(key, data).map(hex)).toEqual(reference.getHKDF(key, data).map(hex));
      }),
      { examples: [[new Uint8Array(32), new Uint8Array(0)]] },
    );
  });

  it('agree on a secret with the library’s own', () => {
    const ours = noiseCrypto.generateX25519KeyPair();
    const theirs = reference.generateX25519KeyPair();
    expect(hex(noiseCrypto.generateX25519SharedKey(ours.privateKey, theirs.publicKey))).toBe(
      hex(reference.generateX25519SharedKey(theirs.privateKey, ours.publicKey)),
    );
    expect(hex(noiseCrypto.generateX25519KeyPair().privateKey)).not.toBe(hex(ours.privateKey));
  });

  it.each([0, 31, 32])('refuse a public key of %i zeros', (length) => {
    const { privateKey } = noiseCrypto.generateX25519KeyPair();
    expect(() => noiseCrypto.generateX25519SharedKey(privateKey, new Uint8Array(length))).toThrow(
      /status|must be/,
    );
  });

  it('seal as the library’s own do, and open a packet in its own memory', async () => {
    await fc.assert(
      fc.property(packets, ([plain, ...rest]) => {
        const packet = noiseCrypto.chaCha20Poly1305Encrypt(plain, ...rest).subarray();
        expect(hex(packet)).toBe(hex(reference.chaCha20Poly1305Encrypt(plain, ...rest)));
        for (const target of [undefined, packet.subarray(0, plain.length)])
          expect(hex(noiseCrypto.chaCha20Poly1305Decrypt(packet, ...rest, target))).toBe(hex(plain));
      }),
    );
  });

  it('refuse a packet that was changed or cut', async () => {
    await fc.assert(
      fc.property(packets, fc.nat(), ([plain, ...rest], place) => {
        const packet = noiseCrypto.chaCha20Poly1305Encrypt(plain, ...rest).subarray();
        const changed = packet.map((byte, at) => (at === place % packet.length ? byte ^ 1 : byte));
        for (const broken of [
          changed,
          packet.subarray(0, place % packet.length),
          packet.subarray(0, place % 16),
        ])
          expect(() => noiseCrypto.chaCha20Poly1305Decrypt(broken, ...rest)).toThrow(/verify|out of range/);
      }),
    );
  });
});
