/**
 * Provides the cryptographic primitives for Noise, the protocol that encrypts libp2p connections. stack.ts passes them
 * to libp2p in place of the defaults, which are slower.
 *
 * The default primitives create a `node:crypto` cipher object for each large packet, and copy each small packet into
 * WebAssembly and back. Here a packet takes a single call to libsodium (see ADR 72).
 *
 * @see https://noiseprotocol.org/noise.html, sections 4 and 12
 */
import { hash, hkdfSync, randomBytes } from 'node:crypto';
import type { ICryptoInterface } from '@chainsafe/libp2p-noise';
import sodium from 'sodium-native';

const KEY_BYTES = 32;
/** The size of the authentication tag at the end of each encrypted packet. */
const TAG_BYTES = 16;

/**
 * The primitives that libp2p's Noise implementation calls.
 *
 * libp2p may pass data as a list of buffers (`Uint8ArrayList`), so `subarray()` is used to join it into one buffer.
 * Each `null` below fills libsodium's unused parameter `nsec`.
 */
export const noiseCrypto: ICryptoInterface = {
  hashSHA256: (data) => hash('sha256', data.subarray(), 'buffer'),

  /** Derives the three keys that Noise expects from its key derivation function. */
  getHKDF(chainingKey, keyMaterial) {
    const derivedBytes = hkdfSync('sha256', keyMaterial, chainingKey, '', 3 * KEY_BYTES);
    const getKey = (index: number): Uint8Array => new Uint8Array(derivedBytes, index * KEY_BYTES, KEY_BYTES);
    return [getKey(0), getKey(1), getKey(2)];
  },

  generateX25519KeyPair: () => deriveKeyPair(randomBytes(KEY_BYTES)),
  generateX25519KeyPairFromSeed: deriveKeyPair,

  /**
   * Computes the shared secret of a Diffie-Hellman exchange.
   *
   * @throws if the public key has the wrong length, or is a weak key (a curve point of small order)
   */
  generateX25519SharedKey(privateKey, publicKey) {
    const sharedSecret = Buffer.alloc(KEY_BYTES);
    sodium.crypto_scalarmult(sharedSecret, privateKey.subarray(), publicKey.subarray());
    return sharedSecret;
  },

  chaCha20Poly1305Encrypt(plaintext, nonce, associatedData, key) {
    const packet = Buffer.allocUnsafe(plaintext.byteLength + TAG_BYTES);
    sodium.crypto_aead_chacha20poly1305_ietf_encrypt(
      packet,
      plaintext.subarray(),
      associatedData,
      null,
      nonce,
      key,
    );
    return packet;
  },

  /**
   * Verifies and decrypts a packet.
   *
   * @param plaintext the buffer that receives the result. It may share its memory with `packet`.
   * @throws if the packet was changed, or is shorter than its authentication tag
   */
  chaCha20Poly1305Decrypt(
    packet,
    nonce,
    associatedData,
    key,
    plaintext = Buffer.alloc(packet.byteLength - TAG_BYTES),
  ) {
    sodium.crypto_aead_chacha20poly1305_ietf_decrypt(
      plaintext,
      null,
      packet.subarray(),
      associatedData,
      nonce,
      key,
    );
    return plaintext;
  },
};

function deriveKeyPair(privateKey: Uint8Array): { privateKey: Uint8Array; publicKey: Uint8Array } {
  const publicKey = Buffer.alloc(KEY_BYTES);
  sodium.crypto_scalarmult_base(publicKey, privateKey);
  return { privateKey, publicKey };
}
