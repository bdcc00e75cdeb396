/**
 * The primitives of Noise, from libsodium. Noise's defaults create a cipher object of node:crypto for each large
 * packet, and copy each small one into WebAssembly and back. Here a packet takes one call (ADR 72).
 *
 * @see https://noiseprotocol.org/noise.html, sections 4 and 12
 */
import { hash, hkdfSync, randomBytes } from 'node:crypto';
import type { ICryptoInterface } from '@chainsafe/libp2p-noise';
import sodium from 'sodium-native';

const KEY_BYTES = 32;
const TAG_BYTES = 16;

export const noiseCrypto: ICryptoInterface = {
  hashSHA256: (data) => hash('sha256', data.subarray(), 'buffer'),

  getHKDF(chainingKey, material) {
    const keys = hkdfSync('sha256', material, chainingKey, '', 3 * KEY_BYTES);
    const keyAt = (index: number): Uint8Array => new Uint8Array(keys, index * KEY_BYTES, KEY_BYTES);
    return [keyAt(0), keyAt(1), keyAt(2)];
  },

  generateX25519KeyPair: () => keyPairOf(randomBytes(KEY_BYTES)),
  generateX25519KeyPairFromSeed: keyPairOf,

  /** @throws for a public key of small order, or of another length */
  generateX25519SharedKey(privateKey, publicKey) {
    const shared = Buffer.alloc(KEY_BYTES);
    sodium.crypto_scalarmult(shared, privateKey.subarray(), publicKey.subarray());
    return shared;
  },

  chaCha20Poly1305Encrypt(plain, nonce, associated, key) {
    const packet = Buffer.allocUnsafe(plain.byteLength + TAG_BYTES);
    sodium.crypto_aead_chacha20poly1305_ietf_encrypt(packet, plain.subarray(), associated, null, nonce, key);
    return packet;
  },

  /**
   * @param plain where Noise wants the result; it may be the memory of `packet`
   * @throws for a packet that was changed, or is shorter than its tag
   */
  chaCha20Poly1305Decrypt(
    packet,
    nonce,
    associated,
    key,
    plain = Buffer.alloc(packet.byteLength - TAG_BYTES),
  ) {
    sodium.crypto_aead_chacha20poly1305_ietf_decrypt(plain, null, packet.subarray(), associated, nonce, key);
    return plain;
  },
};

function keyPairOf(privateKey: Uint8Array): { privateKey: Uint8Array; publicKey: Uint8Array } {
  const publicKey = Buffer.alloc(KEY_BYTES);
  sodium.crypto_scalarmult_base(publicKey, privateKey);
  return { privateKey, publicKey };
}
