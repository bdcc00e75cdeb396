/**
 * Declares the parts of the package sodium-native (bindings for the cryptography library libsodium) that the node uses.
 * The package has no types of its own. Its functions write their results into buffers that the caller provides.
 *
 * This folder declares the types that packages and Node.js lack. Each file is named after the module that it describes,
 * so start with the file for the module that you use.
 */
declare module 'sodium-native' {
  const sodium: {
    /** Derives an Ed25519 key pair from a 32-byte seed. Fills `publicKey` (32 bytes) and `secretKey` (64 bytes). */
    crypto_sign_seed_keypair(publicKey: Uint8Array, secretKey: Uint8Array, seed: Uint8Array): void;

    /** Signs the message, and writes the 64-byte signature into `signature`. */
    crypto_sign_detached(signature: Uint8Array, message: Uint8Array, secretKey: Uint8Array): void;

    /**
     * Returns whether the signature is valid. This function is stricter than OpenSSL. It rejects weak (small-order)
     * public keys, and signatures that are not in their canonical encoding.
     */
    crypto_sign_verify_detached(signature: Uint8Array, message: Uint8Array, publicKey: Uint8Array): boolean;

    /** The size in bytes of the `state` buffer of the XSalsa20 stream cipher. */
    readonly crypto_stream_xor_STATEBYTES: number;

    /** Starts an XSalsa20 stream in `state`. The nonce has 24 bytes, and the key has 32 bytes. */
    crypto_stream_xor_init(state: Uint8Array, nonce: Uint8Array, key: Uint8Array): void;

    /** Encrypts or decrypts the next piece of the stream. `output` must be as long as `input`. */
    crypto_stream_xor_update(state: Uint8Array, output: Uint8Array, input: Uint8Array): void;

    /** Computes the X25519 public key of a secret key, and writes it into `publicKey`. */
    crypto_scalarmult_base(publicKey: Uint8Array, secretKey: Uint8Array): void;

    /**
     * Computes the 32-byte X25519 shared secret, and writes it into `shared`.
     *
     * @throws if the public key is weak (of small order)
     */
    crypto_scalarmult(shared: Uint8Array, secretKey: Uint8Array, publicKey: Uint8Array): void;

    /**
     * Encrypts `plain` with ChaCha20-Poly1305 (RFC 8439), and writes the result into `encrypted`, which must be 16
     * bytes longer than `plain`. The nonce has 12 bytes.
     *
     * @param associated Optional data that is authenticated, but not encrypted.
     * @param secretNonce This cipher does not use the parameter.
     * @returns The number of bytes written.
     */
    crypto_aead_chacha20poly1305_ietf_encrypt(
      encrypted: Uint8Array,
      plain: Uint8Array,
      associated: Uint8Array | null,
      secretNonce: null,
      nonce: Uint8Array,
      key: Uint8Array,
    ): number;

    /**
     * Decrypts `encrypted`, and writes the result into `plain`.
     *
     * @throws if the bytes have been changed, or were encrypted with another key
     */
    crypto_aead_chacha20poly1305_ietf_decrypt(
      plain: Uint8Array,
      secretNonce: null,
      encrypted: Uint8Array,
      associated: Uint8Array | null,
      nonce: Uint8Array,
      key: Uint8Array,
    ): number;
  };
  export default sodium;
}
