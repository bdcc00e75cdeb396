/**
 * The handshake with which two members of the cluster authenticate each other and agree on keys for their HTTP traffic.
 * It runs the protocol `Noise_XXpsk0_25519_ChaChaPoly_BLAKE2b` with the package `noise-handshake`.
 *
 *   message   direction           Noise tokens    payload
 *   1         client to server    psk, e          none
 *   2         server to client    e, ee, s, es    the server's identity proof
 *   3         client to server    s, se           the client's identity proof
 *
 * The pre-shared key (`psk`) is derived from the cluster's secret key. Only a client with that key can create a valid
 * message 1, and no other client gets message 2.
 *
 * Each process generates a new static key (`s`), and signs it with the node's long-term identity key, as in the Noise
 * handshake of libp2p. The identity proof consists of the node's Ed25519 public key (32 bytes) and that signature (64
 * bytes). The signature covers the text "aethel/noise-static-key/v1\0", followed by the static public key.
 *
 * In this folder, client-session.ts and server-sessions.ts build sessions on this handshake, and message.ts encrypts
 * the requests and responses of a session.
 *
 * @see https://noiseprotocol.org/noise.html
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import Noise from 'noise-handshake';
import x25519, { type KeyPair } from 'noise-handshake/dh.js';
import { toNodeId, PUBLIC_KEY_BYTES, toPublicKey, type NodeId } from '../../../protocol/ids.ts';
import { SIGNATURE_BYTES, verifySignature, type Signer } from '../../../protocol/state/signature.ts';
import { TAG_BYTES, type CipherKey } from './cipher.ts';

const HANDSHAKE_PATTERN = 'XXpsk0';
const PROLOGUE = Buffer.from('aethel/http/v2');
/** This prefix keeps the signature of a static key from being valid for any other purpose. */
const SIGNATURE_PREFIX = Buffer.from('aethel/noise-static-key/v1\0');
const X25519_KEY_BYTES = 32;
const IDENTITY_PROOF_BYTES = PUBLIC_KEY_BYTES + SIGNATURE_BYTES;

// Each handshake message has a fixed size. An ephemeral key (`e`) is sent unencrypted. Every static key and every
// payload is encrypted, and so has its own authentication tag. Even the empty payload of message 1 has a tag.
export const MESSAGE_1_BYTES = X25519_KEY_BYTES + TAG_BYTES;
export const MESSAGE_2_BYTES = 2 * X25519_KEY_BYTES + IDENTITY_PROOF_BYTES + 2 * TAG_BYTES;
export const MESSAGE_3_BYTES = X25519_KEY_BYTES + IDENTITY_PROOF_BYTES + 2 * TAG_BYTES;

/** The values with which a process proves its identity in a handshake. */
export interface HandshakeCredentials {
  readonly staticKey: KeyPair;
  /** The node's public key, followed by its signature of the static key. */
  readonly identityProof: Uint8Array;
}

/** The result of a handshake, which is the authenticated id of the other side and one key for each direction. */
export interface SessionKeys {
  readonly peer: NodeId;
  readonly requestKey: CipherKey;
  readonly responseKey: CipherKey;
}

/** The client side of a handshake, after it has created message 1. */
export interface HandshakeInitiator {
  readonly message1: Uint8Array;
  /**
   * Processes message 2 and creates message 3. Call this function only once.
   *
   * @returns Null if message 2 does not come from a member, or belongs to another handshake.
   */
  readonly finish: (
    message2: Uint8Array,
  ) => { readonly keys: SessionKeys; readonly message3: Uint8Array } | null;
}

/** The server side of a handshake, after it has created message 2. */
export interface HandshakeResponder {
  readonly message2: Uint8Array;
  /** The pre-shared key that message 1 used. */
  readonly psk: Uint8Array;
  /**
   * Processes message 3. After a failure, this function may be called again with another message 3, because the failed
   * message may have been forged by an eavesdropper.
   *
   * @returns Null if message 3 does not come from the member that sent message 1.
   */
  readonly finish: (message3: Uint8Array) => SessionKeys | null;
}

/** The state of the server side of a handshake that is waiting for message 3. */
interface ResponderState {
  readonly noise: Noise;
  readonly message2: Uint8Array;
}

/** Generates a static key, and signs it with the node's identity key. */
export function createHandshakeCredentials({ id, sign }: Signer): HandshakeCredentials {
  const staticKey = x25519.generateKeyPair();
  const signature = sign(Buffer.concat([SIGNATURE_PREFIX, staticKey.publicKey]));
  return { staticKey, identityProof: Buffer.concat([toPublicKey(id), signature]) };
}

/**
 * Starts a handshake as the client.
 *
 * @param psk The 32-byte pre-shared key.
 */
export function initiateHandshake(credentials: HandshakeCredentials, psk: Uint8Array): HandshakeInitiator {
  const isInitiator = true;
  const noise = new Noise(HANDSHAKE_PATTERN, isInitiator, credentials.staticKey, { psk });
  noise.initialise(PROLOGUE);

  return {
    message1: noise.send(),
    finish: (message2) => {
      const peer = authenticateSender(noise, message2);
      if (peer === null) return null;

      const message3 = noise.send(credentials.identityProof);
      // `tx` is the key for sending, and `rx` is the key for receiving.
      assert(noise.tx !== null && noise.rx !== null, 'Message 3 ends the handshake.');
      return { keys: { peer, requestKey: noise.tx, responseKey: noise.rx }, message3 };
    },
  };
}

/**
 * Processes message 1 as the server.
 *
 * @param acceptedPsks The 32-byte pre-shared keys that the client may have used.
 * @returns Null if message 1 is not valid under any of the keys.
 */
export function respondToHandshake(
  credentials: HandshakeCredentials,
  acceptedPsks: readonly Uint8Array[],
  message1: Uint8Array,
): HandshakeResponder | null {
  for (const psk of acceptedPsks) {
    // The message is copied, so that the responder does not keep the buffer of the whole request in memory.
    const responder = respondWithKey(credentials, psk, Uint8Array.from(message1));
    if (responder !== null) return responder;
  }
  return null;
}

/**
 * Processes message 1 under one pre-shared key. Returns null if the message is not valid under that key.
 *
 * A forged message 3 leaves the library's handshake state unusable, and the state cannot be copied beforehand. To allow
 * another attempt, the responder rebuilds the state by processing message 1 again with the same ephemeral key. That
 * produces the same message 2, which is not sent a second time.
 */
function respondWithKey(
  credentials: HandshakeCredentials,
  psk: Uint8Array,
  message1: Uint8Array,
): HandshakeResponder | null {
  // The library generates its ephemeral key through `curve`. A fixed secret makes it generate the same key each time.
  const ephemeralSecret = randomBytes(X25519_KEY_BYTES);
  const curve = {
    ...x25519,
    generateKeyPair: () => x25519.generateKeyPair(Uint8Array.from(ephemeralSecret)),
  };

  const processMessage1 = (): ResponderState | null => {
    const isInitiator = false;
    const noise = new Noise(HANDSHAKE_PATTERN, isInitiator, credentials.staticKey, { psk, curve });
    noise.initialise(PROLOGUE);

    const payload = readPayload(noise, message1);
    if (payload === null || payload.length > 0) return null;

    try {
      return { noise, message2: noise.send(credentials.identityProof) };
    } catch {
      // The library throws if the ephemeral key in message 1 is a weak key (a curve point of small order).
      return null;
    }
  };

  // The first call of `finish` uses up this state. Each later call builds a new state.
  let unusedState = processMessage1();
  if (unusedState === null) return null;

  return {
    message2: unusedState.message2,
    psk,
    finish: (message3) => {
      const state = unusedState ?? processMessage1();
      assert(state !== null, 'Message 1 was valid before.');
      unusedState = null;

      const { noise } = state;
      const peer = authenticateSender(noise, message3);
      if (peer === null) return null;

      assert(noise.tx !== null && noise.rx !== null, 'Message 3 ends the handshake.');
      return { peer, requestKey: noise.rx, responseKey: noise.tx };
    },
  };
}

/**
 * Processes message 2 or 3, and verifies the identity proof in its payload.
 *
 * @returns The sender's id, or null unless the sender's identity key has signed the sender's static key.
 */
function authenticateSender(noise: Noise, message: Uint8Array): NodeId | null {
  const identityProof = readPayload(noise, message);
  const remoteStaticKey = noise.rs;
  if (identityProof?.length !== IDENTITY_PROOF_BYTES || remoteStaticKey === null) return null;

  const publicKey = identityProof.subarray(0, PUBLIC_KEY_BYTES);
  const signature = identityProof.subarray(PUBLIC_KEY_BYTES);
  const signedBytes = Buffer.concat([SIGNATURE_PREFIX, remoteStaticKey]);
  return verifySignature(signature, signedBytes, publicKey) ? toNodeId(publicKey) : null;
}

/**
 * Processes a handshake message and returns its decrypted payload. Returns null if the message is too short, was
 * modified, or contains a weak key.
 */
function readPayload(noise: Noise, message: Uint8Array): Uint8Array | null {
  try {
    // The message is copied, because the library keeps a part of it and overwrites that part when the handshake ends.
    return noise.recv(Buffer.from(message));
  } catch {
    return null;
  }
}
