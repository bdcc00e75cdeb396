/**
 * The handshake of two members, `Noise_XXpsk0_25519_ChaChaPoly_BLAKE2b`, by the package `noise-handshake`:
 *
 *   1  → psk, e                    only a holder of the cluster's key can ask, and nobody else gets an answer
 *   2  ← e, ee, s, es   ‖ identity
 *   3  → s, se          ‖ identity
 *
 * The static key `s` is new with each process. The member signs it with its identity key, as in libp2p's Noise:
 *
 *   identity = Ed25519 public key, 32 bytes ‖ signature over "aethel/noise-static-key/v1\0" ‖ s, 64 bytes
 *
 * @see https://noiseprotocol.org/noise.html
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import Noise from 'noise-handshake';
import x25519, { type KeyPair } from 'noise-handshake/dh.js';
import { nodeIdOf, PUBLIC_KEY_BYTES, publicKeyOf, type NodeId } from '../../../protocol/ids.ts';
import { SIGNATURE_BYTES, verifySignature, type Signer } from '../../../protocol/state/signature.ts';
import { TAG_BYTES, type CipherKey } from './cipher.ts';

const PATTERN = 'XXpsk0';
const PROLOGUE = Buffer.from('aethel/http/v2');
const DOMAIN = Buffer.from('aethel/noise-static-key/v1\0');
const X25519_BYTES = 32;
const IDENTITY_BYTES = PUBLIC_KEY_BYTES + SIGNATURE_BYTES;

/** Sizes of the three messages, in bytes. */
export const MESSAGE_1_BYTES = X25519_BYTES + TAG_BYTES;
export const MESSAGE_2_BYTES = 2 * X25519_BYTES + IDENTITY_BYTES + 2 * TAG_BYTES;
export const MESSAGE_3_BYTES = X25519_BYTES + IDENTITY_BYTES + 2 * TAG_BYTES;

/** What a process uses to prove its identity. */
export interface Credentials {
  readonly staticKey: KeyPair;
  readonly identity: Uint8Array;
}

/** The result of a handshake: the authenticated other side, and one key for each direction. */
export interface SessionKeys {
  readonly peer: NodeId;
  readonly requestKey: CipherKey;
  readonly responseKey: CipherKey;
}

/** The client's side of a handshake, after message 1. */
export interface Initiator {
  readonly message1: Uint8Array;
  /** Call it once. @returns null when message 2 does not come from a member, or belongs to another handshake */
  readonly finish: (
    message2: Uint8Array,
  ) => { readonly keys: SessionKeys; readonly message3: Uint8Array } | null;
}

/** The server's side of a handshake, after message 2. */
export interface Responder {
  readonly message2: Uint8Array;
  /** the pre-shared key that message 1 uses */
  readonly psk: Uint8Array;
  /**
   * @returns null when message 3 is not from the member that sent message 1. Call it again for the next candidate,
   *   because any eavesdropper could have sent this one
   */
  readonly finish: (message3: Uint8Array) => SessionKeys | null;
}

/** Makes a static key, and signs it with the node's identity. */
export function newCredentials({ id, sign }: Signer): Credentials {
  const staticKey = x25519.generateKeyPair();
  const signature = sign(Buffer.concat([DOMAIN, staticKey.publicKey]));
  return { staticKey, identity: Buffer.concat([publicKeyOf(id), signature]) };
}

/** @param psk 32 bytes */
export function initiate({ staticKey, identity }: Credentials, psk: Uint8Array): Initiator {
  const noise = new Noise(PATTERN, true, staticKey, { psk });
  noise.initialise(PROLOGUE);
  return {
    message1: noise.send(),
    finish: (message2) => {
      const peer = peerIn(noise, message2);
      if (peer === null) return null;
      const message3 = noise.send(identity);
      assert(noise.tx !== null && noise.rx !== null, 'Message 3 ends the handshake.');
      return { keys: { peer, requestKey: noise.tx, responseKey: noise.rx }, message3 };
    },
  };
}

/**
 * @param psks 32 bytes each; message 1 may use any of them
 * @returns null when it uses none of them
 */
export function respond(
  credentials: Credentials,
  psks: readonly Uint8Array[],
  message1: Uint8Array,
): Responder | null {
  for (const psk of psks) {
    // The copy does not keep the buffer of the whole request alive.
    const responder = respondWith(credentials, psk, Uint8Array.from(message1));
    if (responder !== null) return responder;
  }
  return null;
}

/**
 * An invalid message leaves the library's state unusable, and the state cannot be copied. So after a forged message 3,
 * the first two steps are repeated with the same ephemeral key. That yields the same message 2, which is not sent.
 */
function respondWith(
  { staticKey, identity }: Credentials,
  psk: Uint8Array,
  message1: Uint8Array,
): Responder | null {
  const ephemeralSecret = randomBytes(X25519_BYTES);
  const curve = {
    ...x25519,
    generateKeyPair: () => x25519.generateKeyPair(Uint8Array.from(ephemeralSecret)),
  };
  const begin = (): { readonly noise: Noise; readonly message2: Uint8Array } | null => {
    const noise = new Noise(PATTERN, false, staticKey, { psk, curve });
    noise.initialise(PROLOGUE);
    if (payloadOf(noise, message1)?.length !== 0) return null;
    try {
      return { noise, message2: noise.send(identity) };
    } catch {
      // The ephemeral key in message 1 is of small order.
      return null;
    }
  };
  let unused = begin();
  if (unused === null) return null;
  return {
    message2: unused.message2,
    psk,
    finish: (message3) => {
      const noise = (unused ?? begin())?.noise;
      assert(noise !== undefined, 'Message 1 was valid before.');
      unused = null;
      const peer = peerIn(noise, message3);
      if (peer === null) return null;
      assert(noise.tx !== null && noise.rx !== null, 'Message 3 ends the handshake.');
      return { peer, requestKey: noise.rx, responseKey: noise.tx };
    },
  };
}

/** Reads a message that ends with an identity. @returns null unless that identity has signed the static key */
function peerIn(noise: Noise, message: Uint8Array): NodeId | null {
  const identity = payloadOf(noise, message);
  if (identity?.length !== IDENTITY_BYTES || noise.rs === null) return null;
  const publicKey = identity.subarray(0, PUBLIC_KEY_BYTES);
  const signature = identity.subarray(PUBLIC_KEY_BYTES);
  const isSigned = verifySignature(signature, Buffer.concat([DOMAIN, noise.rs]), publicKey);
  return isSigned ? nodeIdOf(publicKey) : null;
}

/** @returns null for a message that is too short, was changed, or has a key of small order */
function payloadOf(noise: Noise, message: Uint8Array): Uint8Array | null {
  try {
    // The library keeps a part of the message, and overwrites it when the handshake ends.
    return noise.recv(Buffer.from(message));
  } catch {
    return null;
  }
}
