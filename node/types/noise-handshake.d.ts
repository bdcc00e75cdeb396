/** What we use of noise-handshake, which comes without types. */
declare module 'noise-handshake/dh.js' {
  /** X25519, 32 bytes each. */
  export interface KeyPair {
    readonly publicKey: Uint8Array;
    readonly secretKey: Uint8Array;
  }
  const x25519: {
    /** @param secretKey kept, not copied; default: a random one */
    readonly generateKeyPair: (secretKey?: Uint8Array) => KeyPair;
  };
  export default x25519;
}

declare module 'noise-handshake' {
  import type { default as x25519, KeyPair } from 'noise-handshake/dh.js';

  /** One side of a handshake with ChaChaPoly and BLAKE2b. */
  export default class Noise {
    /** the static public key of the other side; null before it has come */
    readonly rs: Uint8Array | null;
    /** the keys for sending and receiving; null before the last message */
    readonly tx: Uint8Array | null;
    readonly rx: Uint8Array | null;

    constructor(
      pattern: string,
      isInitiator: boolean,
      staticKey: KeyPair | null,
      options: { readonly psk?: Uint8Array; readonly curve?: typeof x25519 },
    );
    initialise(prologue: Uint8Array): void;
    /** @returns the next message */
    send(payload?: Uint8Array): Uint8Array;
    /** Returns the payload. Throws for an invalid message, and the handshake cannot go on then. */
    recv(message: Uint8Array): Uint8Array;
  }
}
