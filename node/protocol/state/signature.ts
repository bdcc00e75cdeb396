/**
 * Creates and verifies Ed25519 signatures with libsodium. All code must use these functions, and not those of Node.js,
 * which are based on OpenSSL. OpenSSL accepts signatures of certain weak keys (points of small order) that libsodium
 * refuses. If nodes used both libraries, they would disagree about which records are valid, and their states would
 * diverge.
 */
import sodium from 'sodium-native';
import { toNodeId, PUBLIC_KEY_BYTES, type NodeId } from '../ids.ts';

/** The length of a node's private key, which libsodium calls the seed. */
export const SEED_BYTES = 32;
export const SIGNATURE_BYTES = 64;
/** libsodium signs with a "secret key", which is the seed followed by the public key. */
const SECRET_KEY_BYTES = 64;

/** A node's id and keys. Anybody who holds the seed can act as that node. */
export interface SigningIdentity {
  readonly id: NodeId;
  /** The public key, as 32 bytes. */
  readonly publicKey: Uint8Array;
  /** The private key, as 32 bytes. It must never be logged. */
  readonly seed: Uint8Array;
  /** Returns a signature of 64 bytes. The same input always gives the same signature. */
  sign(bytes: Uint8Array): Uint8Array;
}

/** The part of an identity that is needed to sign in a node's name. */
export type Signer = Pick<SigningIdentity, 'id' | 'sign'>;

/**
 * Derives a node's key pair and id from its private key.
 *
 * @param seed The private key of RFC 8032, which is 32 random bytes.
 */
export function createIdentityFromSeed(seed: Uint8Array): SigningIdentity {
  if (seed.length !== SEED_BYTES) throw new RangeError(`seed of ${seed.length} bytes`);

  const publicKey = new Uint8Array(PUBLIC_KEY_BYTES);
  const secretKey = new Uint8Array(SECRET_KEY_BYTES);
  sodium.crypto_sign_seed_keypair(publicKey, secretKey, seed);

  return {
    id: toNodeId(publicKey),
    publicKey,
    seed,
    sign(bytes) {
      const signature = new Uint8Array(SIGNATURE_BYTES);
      sodium.crypto_sign_detached(signature, bytes, secretKey);
      return signature;
    },
  };
}

/**
 * Returns whether the signature of the bytes is valid. A signature or key of the wrong length gives false.
 *
 * @param publicKey The signer's key as 32 bytes, which `toPublicKey` extracts from a node id.
 */
export function verifySignature(signature: Uint8Array, bytes: Uint8Array, publicKey: Uint8Array): boolean {
  if (signature.length !== SIGNATURE_BYTES || publicKey.length !== PUBLIC_KEY_BYTES) return false;
  return sodium.crypto_sign_verify_detached(signature, bytes, publicKey);
}
