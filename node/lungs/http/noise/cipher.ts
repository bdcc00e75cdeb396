/**
 * Encrypts and decrypts one part of a message with libsodium's ChaCha20-Poly1305, as the Noise protocol does after its
 * handshake. message.ts splits the messages between cluster members into such parts.
 *
 * The nonce is an integer that must never be used twice with the same key. The cipher in the package `noise-handshake`
 * is not used, because it keeps only 32 bits of the nonce, and message.ts needs 48 bits.
 */
import sodium from 'sodium-native';

/** A symmetric key of 32 bytes. */
export type CipherKey = Uint8Array;

/** The size of the authentication tag that is appended to each ciphertext. */
export const TAG_BYTES = 16;

const NONCE_BYTES = 12;

// libsodium's functions have two optional arguments that this file does not use.
const NO_ASSOCIATED_DATA = null;
const NO_SECRET_NONCE = null;

/**
 * Returns the ciphertext, followed by its authentication tag.
 *
 * @param nonce A non-negative integer below 2^53.
 */
export function encryptPart(key: CipherKey, nonce: number, plaintext: Uint8Array): Uint8Array {
  const ciphertext = Buffer.allocUnsafe(plaintext.length + TAG_BYTES);
  sodium.crypto_aead_chacha20poly1305_ietf_encrypt(
    ciphertext,
    plaintext,
    NO_ASSOCIATED_DATA,
    NO_SECRET_NONCE,
    encodeNonce(nonce),
    key,
  );
  return ciphertext;
}

/** Returns the plaintext, or null if the ciphertext was modified or was encrypted with another key or nonce. */
export function decryptPart(key: CipherKey, nonce: number, ciphertext: Uint8Array): Uint8Array | null {
  if (ciphertext.length < TAG_BYTES) return null;

  const plaintext = Buffer.allocUnsafe(ciphertext.length - TAG_BYTES);
  try {
    sodium.crypto_aead_chacha20poly1305_ietf_decrypt(
      plaintext,
      NO_SECRET_NONCE,
      ciphertext,
      NO_ASSOCIATED_DATA,
      encodeNonce(nonce),
      key,
    );
  } catch {
    return null;
  }
  return plaintext;
}

/** Encodes a nonce as Noise specifies: four zero bytes, followed by the nonce as a 64-bit little-endian integer. */
function encodeNonce(nonce: number): Uint8Array {
  const lowBits = nonce % 2 ** 32;
  const highBits = Math.floor(nonce / 2 ** 32);

  const bytes = Buffer.alloc(NONCE_BYTES);
  bytes.writeUInt32LE(lowBits, 4);
  bytes.writeUInt32LE(highBits, 8);
  return bytes;
}
