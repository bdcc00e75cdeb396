/**
 * The handshake of two members, `Noise_XXpsk0_25519_ChaChaPoly_SHA256`:
 *
 *   → psk, e                    only a holder of the cluster's key can ask, and nobody else gets an answer
 *   ← e, ee, s, es   ‖ identity
 *   → s, se          ‖ identity
 *
 * The static key `s` is new with each process. The member signs it with its identity key, as in
 * libp2p's Noise:
 *
 *   identity = Ed25519 public key, 32 bytes ‖ signature over "aethel/noise-static-key/v1\0" ‖ s, 64 bytes
 */
import { nodeIdOf, PUBLIC_KEY_BYTES, publicKeyOf, type NodeId } from '../../../protocol/ids.ts';
import { SIGNATURE_BYTES, verifySignature, type Signer } from '../../../protocol/state/signature.ts';
import { TAG_BYTES } from './cipher.ts';
import { Handshake, newKeyPair, type KeyPair, type Pattern, type Split } from './noise.ts';

const PATTERN: Pattern = {
  name: 'Noise_XXpsk0_25519_ChaChaPoly_SHA256',
  messages: [
    ['psk', 'e'],
    ['e', 'ee', 's', 'es'],
    ['s', 'se'],
  ],
};
const PROLOGUE = Buffer.from('aethel/http/v2');
const DOMAIN = Buffer.from('aethel/noise-static-key/v1\0');
const X25519_BYTES = 32;
const IDENTITY_BYTES = PUBLIC_KEY_BYTES + SIGNATURE_BYTES;
const NO_PAYLOAD = new Uint8Array(0);

/** Sizes of the three messages, in bytes. */
export const HELLO_BYTES = X25519_BYTES + TAG_BYTES;
export const WELCOME_BYTES = 2 * X25519_BYTES + IDENTITY_BYTES + 2 * TAG_BYTES;
export const THANKS_BYTES = X25519_BYTES + IDENTITY_BYTES + 2 * TAG_BYTES;

/** What a process uses to prove its identity. */
export interface Credentials {
  readonly staticKey: KeyPair;
  readonly identity: Uint8Array;
}

/** The other side of a finished handshake, and the keys to talk to it. */
export interface Acquaintance extends Split {
  readonly peer: NodeId;
}

export function newCredentials({ id, sign }: Signer): Credentials {
  const staticKey = newKeyPair();
  const signature = sign(Buffer.concat([DOMAIN, staticKey.publicKey]));
  return { staticKey, identity: Buffer.concat([publicKeyOf(id), signature]) };
}

/** The side that asks. */
export class Introduction {
  readonly hello: Uint8Array;
  readonly #handshake: Handshake;
  readonly #credentials: Credentials;

  /** @param psk 32 bytes */
  constructor(credentials: Credentials, psk: Uint8Array) {
    this.#credentials = credentials;
    this.#handshake = handshakeOf(true, credentials, psk);
    this.hello = this.#handshake.write(NO_PAYLOAD);
  }

  /** @returns null when the welcome does not come from a member, or answers another hello */
  end(welcome: Uint8Array): { readonly member: Acquaintance; readonly thanks: Uint8Array } | null {
    const peer = peerIn(this.#handshake, welcome);
    if (peer === null) return null;
    const thanks = this.#handshake.write(this.#credentials.identity);
    return { member: { peer, ...this.#handshake.split() }, thanks };
  }
}

export interface Welcome {
  readonly welcome: Uint8Array;
  /** the pre-shared key that the hello uses */
  readonly psk: Uint8Array;
  /**
   * @returns null when `thanks` is not from the member that sent the hello. The real message may still arrive, because
   *   any eavesdropper could have sent this one
   */
  readonly end: (thanks: Uint8Array) => Acquaintance | null;
}

/**
 * The side that is asked.
 *
 * @param psks 32 bytes each; the hello may use any of them
 * @returns null when the hello uses none of them
 */
export function welcome(
  credentials: Credentials,
  psks: readonly Uint8Array[],
  hello: Uint8Array,
): Welcome | null {
  for (const psk of psks) {
    const handshake = handshakeOf(false, credentials, psk);
    if (handshake.read(hello)?.length !== 0) continue;
    return {
      welcome: handshake.write(credentials.identity),
      psk,
      end: (thanks) => {
        const last = handshake.copy();
        const peer = peerIn(last, thanks);
        return peer === null ? null : { peer, ...last.split() };
      },
    };
  }
  return null;
}

function handshakeOf(isInitiator: boolean, { staticKey }: Credentials, psk: Uint8Array): Handshake {
  return new Handshake({ pattern: PATTERN, isInitiator, prologue: PROLOGUE, staticKey, psk });
}

/** Reads a message that ends with an identity. */
function peerIn(handshake: Handshake, message: Uint8Array): NodeId | null {
  const identity = handshake.read(message);
  const { theirStatic } = handshake;
  if (identity?.length !== IDENTITY_BYTES || theirStatic === null) return null;
  const publicKey = identity.subarray(0, PUBLIC_KEY_BYTES);
  const signature = identity.subarray(PUBLIC_KEY_BYTES);
  const isSigned = verifySignature(signature, Buffer.concat([DOMAIN, theirStatic]), publicKey);
  return isSigned ? nodeIdOf(publicKey) : null;
}
