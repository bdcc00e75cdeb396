/**
 * Declares the parts of the package noise-handshake that the node uses to encrypt HTTP requests between cluster
 * members. The package implements the Noise protocol, and has no types of its own.
 */
declare module 'noise-handshake/dh.js' {
  /** An X25519 key pair. Each key has 32 bytes. */
  export interface KeyPair {
    readonly publicKey: Uint8Array;
    readonly secretKey: Uint8Array;
  }

  const x25519: {
    /**
     * Creates a key pair from a secret key.
     *
     * @param secretKey the secret key, which the pair refers to without copying it. Default: a random key.
     */
    readonly generateKeyPair: (secretKey?: Uint8Array) => KeyPair;
  };
  export default x25519;
}

declare module 'noise-handshake' {
  import type { default as x25519, KeyPair } from 'noise-handshake/dh.js';

  /** One side of a Noise handshake that uses the cipher ChaChaPoly and the hash function BLAKE2b. */
  export default class Noise {
    /** The static public key of the remote side, or null until that key has been received. */
    readonly rs: Uint8Array | null;
    /** The key for sending, or null until the last message of the handshake. */
    readonly tx: Uint8Array | null;
    /** The key for receiving, or null until the last message of the handshake. */
    readonly rx: Uint8Array | null;

    /**
     * @param pattern the name of the Noise handshake pattern, which defines the sequence of messages
     * @param staticKey this side's long-term key pair
     * @param options `psk` is the pre-shared key, for a pattern that uses one
     */
    constructor(
      pattern: string,
      isInitiator: boolean,
      staticKey: KeyPair | null,
      options: { readonly psk?: Uint8Array; readonly curve?: typeof x25519 },
    );
    /** Starts the handshake. It succeeds only if both sides pass the same prologue. */
    initialise(prologue: Uint8Array): void;
    /** Returns the next handshake message to send to the remote side. */
    send(payload?: Uint8Array): Uint8Array;
    /**
     * Processes a handshake message from the remote side, and returns its payload.
     *
     * @throws if the message is invalid. The handshake cannot continue after that.
     */
    recv(message: Uint8Array): Uint8Array;
  }
}
