/**
 * Handshakes of the Noise Protocol Framework, revision 34, with 25519, ChaChaPoly and SHA256. Names are those of the
 * specification. A pattern is data: the tokens of each message. Patterns with keys that are known beforehand are not
 * supported, because members need none.
 *
 * @see https://noiseprotocol.org/noise.html
 */
import sodium from 'sodium-native';
import { openPart, sealPart, TAG_BYTES, type CipherKey } from './cipher.ts';

type Token = 'e' | 's' | 'ee' | 'es' | 'se' | 'psk';

export interface Pattern {
  /** the whole name of the protocol, as the specification composes it */
  readonly name: string;
  /** tokens by message; the initiator sends the first, and both alternate */
  readonly messages: readonly (readonly Token[])[];
}

/** X25519, 32 bytes each. */
export interface KeyPair {
  readonly publicKey: Uint8Array;
  readonly secretKey: Uint8Array;
}

/** The keys after a handshake, by direction. */
export interface Split {
  readonly ofInitiator: CipherKey;
  readonly ofResponder: CipherKey;
  /** the same on both sides, and unlike that of any other handshake */
  readonly hash: Uint8Array;
}

export interface HandshakeOptions {
  readonly pattern: Pattern;
  readonly isInitiator: boolean;
  readonly prologue: Uint8Array;
  readonly staticKey: KeyPair | null;
  /** 32 bytes that both sides know; null: the pattern has no `psk` */
  readonly psk: Uint8Array | null;
  /** for tests; default: a new one */
  readonly ephemeralKey?: KeyPair;
}

const KEY_BYTES = 32;
/** of SHA-256 */
const HASH_BYTES = 32;
const BLOCK_BYTES = 64;
const NO_BYTES = new Uint8Array(0);

export function newKeyPair(): KeyPair {
  const pair = { publicKey: new Uint8Array(KEY_BYTES), secretKey: new Uint8Array(KEY_BYTES) };
  sodium.crypto_kx_keypair(pair.publicKey, pair.secretKey);
  return pair;
}

export class Handshake {
  readonly #options: HandshakeOptions;
  #symmetric: Symmetric;
  #ephemeral: KeyPair | null = null;
  #theirEphemeral: Uint8Array | null = null;
  #theirStatic: Uint8Array | null = null;
  /** messages written and read so far */
  #at = 0;

  constructor(options: HandshakeOptions) {
    this.#options = options;
    this.#symmetric = new Symmetric(options.pattern.name);
    this.#symmetric.mixHash(options.prologue);
  }

  /** X25519 public key of the other side; null before its message with the token `s` */
  get theirStatic(): Uint8Array | null {
    return this.#theirStatic;
  }

  write(payload: Uint8Array): Uint8Array {
    const parts = this.#next().map((token) => this.#writeToken(token));
    return Buffer.concat([...parts, this.#symmetric.encryptAndHash(payload)]);
  }

  /** @returns the payload; null when the message is not valid. The handshake cannot go on then. */
  read(message: Uint8Array): Uint8Array | null {
    const rest = { bytes: message };
    for (const token of this.#next()) if (!this.#readToken(token, rest)) return null;
    return this.#symmetric.decryptAndHash(rest.bytes);
  }

  /** Call it after the last message. */
  split(): Split {
    return this.#symmetric.split();
  }

  /** Copies the current state, so that the copy can try an invalid message without breaking the original. */
  copy(): Handshake {
    const copy = new Handshake(this.#options);
    copy.#symmetric = this.#symmetric.copy();
    copy.#ephemeral = this.#ephemeral;
    copy.#theirEphemeral = this.#theirEphemeral;
    copy.#theirStatic = this.#theirStatic;
    copy.#at = this.#at;
    return copy;
  }

  #next(): readonly Token[] {
    const tokens = this.#options.pattern.messages[this.#at];
    if (tokens === undefined) throw new RangeError('the handshake has ended');
    this.#at += 1;
    return tokens;
  }

  #writeToken(token: Token): Uint8Array {
    switch (token) {
      case 'e': {
        this.#ephemeral = this.#options.ephemeralKey ?? newKeyPair();
        this.#mixEphemeral(this.#ephemeral.publicKey);
        return this.#ephemeral.publicKey;
      }
      case 's':
        return this.#symmetric.encryptAndHash(needed(this.#options.staticKey).publicKey);
      case 'ee':
      case 'es':
      case 'se':
      case 'psk':
        this.#mix(token);
        return NO_BYTES;
    }
  }

  #readToken(token: Token, rest: { bytes: Uint8Array }): boolean {
    const take = (size: number): Uint8Array | null => {
      if (rest.bytes.length < size) return null;
      const taken = rest.bytes.subarray(0, size);
      rest.bytes = rest.bytes.subarray(size);
      return taken;
    };
    switch (token) {
      case 'e': {
        this.#theirEphemeral = take(KEY_BYTES);
        if (this.#theirEphemeral === null) return false;
        this.#mixEphemeral(this.#theirEphemeral);
        return true;
      }
      case 's': {
        const sealed = take(this.#symmetric.hasKey ? KEY_BYTES + TAG_BYTES : KEY_BYTES);
        this.#theirStatic = sealed && this.#symmetric.decryptAndHash(sealed);
        return this.#theirStatic !== null;
      }
      case 'ee':
      case 'es':
      case 'se':
      case 'psk':
        return this.#mix(token);
    }
  }

  #mixEphemeral(publicKey: Uint8Array): void {
    this.#symmetric.mixHash(publicKey);
    if (this.#options.psk !== null) this.#symmetric.mixKey(publicKey);
  }

  /** @returns false when the other side's key is of small order */
  #mix(token: 'ee' | 'es' | 'se' | 'psk'): boolean {
    const { isInitiator, staticKey, psk } = this.#options;
    if (token === 'psk') {
      this.#symmetric.mixKeyAndHash(needed(psk));
      return true;
    }
    // The first letter is the initiator's key, the second the responder's.
    const [own, theirs] = isInitiator ? [token[0], token[1]] : [token[1], token[0]];
    const { secretKey } = needed(own === 'e' ? this.#ephemeral : staticKey);
    const shared = new Uint8Array(KEY_BYTES);
    try {
      const publicKey = needed(theirs === 'e' ? this.#theirEphemeral : this.#theirStatic);
      sodium.crypto_scalarmult(shared, secretKey, publicKey);
    } catch {
      return false;
    }
    this.#symmetric.mixKey(shared);
    return true;
  }
}

/** SymmetricState of the specification, with the handshake's CipherState. */
class Symmetric {
  #chainingKey: Uint8Array;
  #hash: Uint8Array;
  #key: CipherKey | null = null;
  #nonce = 0;

  constructor(name: string) {
    const bytes = Buffer.from(name);
    this.#hash = bytes.length > HASH_BYTES ? sha256(bytes) : Buffer.concat([bytes], HASH_BYTES);
    this.#chainingKey = this.#hash;
  }

  get hasKey(): boolean {
    return this.#key !== null;
  }

  copy(): Symmetric {
    const copy = new Symmetric('');
    copy.#chainingKey = this.#chainingKey;
    copy.#hash = this.#hash;
    copy.#key = this.#key;
    copy.#nonce = this.#nonce;
    return copy;
  }

  mixHash(data: Uint8Array): void {
    this.#hash = sha256(this.#hash, data);
  }

  mixKey(input: Uint8Array): void {
    const [chainingKey, key] = hkdf(this.#chainingKey, input);
    this.#chainingKey = chainingKey;
    this.#useKey(key);
  }

  mixKeyAndHash(input: Uint8Array): void {
    const [chainingKey, hash, key] = hkdf(this.#chainingKey, input);
    this.#chainingKey = chainingKey;
    this.mixHash(hash);
    this.#useKey(key);
  }

  encryptAndHash(plain: Uint8Array): Uint8Array {
    const sealed = this.#key === null ? plain : sealPart(this.#key, this.#nonce++, plain, this.#hash);
    this.mixHash(sealed);
    return sealed;
  }

  decryptAndHash(sealed: Uint8Array): Uint8Array | null {
    const plain = this.#key === null ? sealed : openPart(this.#key, this.#nonce++, sealed, this.#hash);
    this.mixHash(sealed);
    return plain;
  }

  split(): Split {
    const [ofInitiator, ofResponder] = hkdf(this.#chainingKey, NO_BYTES);
    return { ofInitiator, ofResponder, hash: this.#hash };
  }

  #useKey(key: Uint8Array): void {
    this.#key = key;
    this.#nonce = 0;
  }
}

function hkdf(
  chainingKey: Uint8Array,
  input: Uint8Array,
): readonly [first: Uint8Array, second: Uint8Array, third: Uint8Array] {
  const key = hmac(chainingKey, input);
  const first = hmac(key, Uint8Array.of(1));
  const second = hmac(key, first, Uint8Array.of(2));
  return [first, second, hmac(key, second, Uint8Array.of(3))];
}

/** RFC 2104. Node's own takes ten times as long for a message this short, and a handshake needs fifty. */
function hmac(key: Uint8Array, ...parts: readonly Uint8Array[]): Uint8Array {
  const [inner, outer] = [Buffer.alloc(BLOCK_BYTES, 0x36), Buffer.alloc(BLOCK_BYTES, 0x5c)];
  for (const [i, byte] of key.entries()) {
    inner[i] = 0x36 ^ byte;
    outer[i] = 0x5c ^ byte;
  }
  return sha256(outer, sha256(inner, ...parts));
}

function sha256(...parts: readonly Uint8Array[]): Uint8Array {
  const digest = new Uint8Array(HASH_BYTES);
  sodium.crypto_hash_sha256(digest, Buffer.concat(parts));
  return digest;
}

/** A pattern that uses a key before it is known is a bug. */
function needed<T>(value: T | null): T {
  if (value === null) throw new TypeError('the pattern uses a key that is not known yet');
  return value;
}
