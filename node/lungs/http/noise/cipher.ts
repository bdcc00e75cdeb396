/**
 * ChaCha20-Poly1305 of libsodium, as Noise uses it after the handshake: the nonce is a number, and no number is used
 * twice under one key. The cipher of `noise-handshake` keeps only 32 bits of that number, and message.ts needs 48.
 */
import sodium from 'sodium-native';

/** 32 bytes */
export type CipherKey = Uint8Array;

export const TAG_BYTES = 16;

/** @param nonce an integer below 2^53 */
export function encryptPart(key: CipherKey, nonce: number, plain: Uint8Array): Uint8Array {
  const encrypted = Buffer.allocUnsafe(plain.length + TAG_BYTES);
  sodium.crypto_aead_chacha20poly1305_ietf_encrypt(encrypted, plain, null, null, nonceOf(nonce), key);
  return encrypted;
}

/** @returns null when the bytes were changed, or encrypted under another key or nonce */
export function decryptPart(key: CipherKey, nonce: number, encrypted: Uint8Array): Uint8Array | null {
  if (encrypted.length < TAG_BYTES) return null;
  const plain = Buffer.allocUnsafe(encrypted.length - TAG_BYTES);
  try {
    sodium.crypto_aead_chacha20poly1305_ietf_decrypt(plain, null, encrypted, null, nonceOf(nonce), key);
  } catch {
    return null;
  }
  return plain;
}

/** Four zeros, then the number in 64 bits, little-endian. */
function nonceOf(nonce: number): Uint8Array {
  const bytes = Buffer.alloc(12);
  bytes.writeUInt32LE(nonce % 2 ** 32, 4);
  bytes.writeUInt32LE(Math.floor(nonce / 2 ** 32), 8);
  return bytes;
}
