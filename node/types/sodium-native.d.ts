/** What we use of sodium-native, which comes without types. Every buffer is filled or read in place. */
declare module 'sodium-native' {
  const sodium: {
    /** Fills a 32-byte public and a 64-byte secret key from a 32-byte seed. */
    crypto_sign_seed_keypair(publicKey: Uint8Array, secretKey: Uint8Array, seed: Uint8Array): void;
    /** Fills 64 bytes of signature. */
    crypto_sign_detached(signature: Uint8Array, message: Uint8Array, secretKey: Uint8Array): void;
    /** Refuses small-order keys and non-canonical signatures, unlike OpenSSL. */
    crypto_sign_verify_detached(signature: Uint8Array, message: Uint8Array, publicKey: Uint8Array): boolean;
    /**
     * XSalsa20 piece by piece: `state` has STATEBYTES, the nonce 24, the key 32; input and output are as long as each
     * other.
     */
    readonly crypto_stream_xor_STATEBYTES: number;
    crypto_stream_xor_init(state: Uint8Array, nonce: Uint8Array, key: Uint8Array): void;
    crypto_stream_xor_update(state: Uint8Array, output: Uint8Array, input: Uint8Array): void;
    /** Fills the X25519 public key of a secret key. */
    crypto_scalarmult_base(publicKey: Uint8Array, secretKey: Uint8Array): void;
    /** Fills 32 bytes of X25519. Throws when the public key is of small order. */
    crypto_scalarmult(shared: Uint8Array, secretKey: Uint8Array, publicKey: Uint8Array): void;
    /** ChaCha20-Poly1305 of RFC 8439: `encrypted` is 16 bytes longer than `plain`, the nonce has 12 bytes. */
    crypto_aead_chacha20poly1305_ietf_encrypt(
      encrypted: Uint8Array,
      plain: Uint8Array,
      associated: Uint8Array | null,
      secretNonce: null,
      nonce: Uint8Array,
      key: Uint8Array,
    ): number;
    /** Throws when the bytes were changed, or encrypted under another key. */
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
