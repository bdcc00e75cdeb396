/**
 * Builds the first message that a member sends on each of its two transports ("lungs"), libp2p and HTTP, with any key
 * that the caller chooses. The gate sends these messages to test that nodes reject wrong keys.
 *
 * The code follows docs/reference/protocol.md, and deliberately shares no code with the node, so that it cannot share a
 * bug either.
 *
 * @see https://noiseprotocol.org/noise.html
 */
import { createCipheriv, hash, hkdfSync, randomBytes } from 'node:crypto';
import sodium from 'sodium-native';

const KEY_BYTES = 32;
const HASH_ALGORITHM = 'blake2b512';
const HASH_BYTES = 64;
const CIPHER_NONCE_BYTES = 12;
const AUTH_TAG_BYTES = 16;
const NO_BYTES = Buffer.alloc(0);

/** The length of the random nonce that begins a connection in a private libp2p network. */
export const NONCE_BYTES = 24;

/**
 * The protocol negotiation that both ends of a libp2p connection send first, encrypted with the network's key. Each of
 * its two lines begins with a byte that gives the line's length.
 */
export const GREETING = Buffer.from('\x13/multistream/1.0.0\n\x07/noise\n');

/** Derives the pre-shared key of each lung from the cluster key, the secret that all members have. */
export function deriveLungKeys(clusterKey: Buffer): { readonly http: Buffer; readonly p2p: Buffer } {
  const deriveKey = (purpose: string): Buffer =>
    Buffer.from(hkdfSync('sha256', clusterKey, NO_BYTES, purpose, KEY_BYTES));
  return { http: deriveKey('aethel/http-psk/v2'), p2p: deriveKey('aethel/pnet/v1') };
}

/**
 * Creates the first message of the Noise handshake that opens an HTTP session between members. The message consists of
 * an ephemeral public key and the authentication tag of an empty payload.
 */
export function createFirstNoiseMessage(preSharedKey: Buffer): Buffer {
  // Noise keeps two running values, the chaining key and the handshake hash. Both start as the zero-padded protocol
  // name.
  const paddedProtocolName = Buffer.concat(
    [Buffer.from('Noise_XXpsk0_25519_ChaChaPoly_BLAKE2b')],
    HASH_BYTES,
  );
  // The handshake is never completed, so random bytes can stand in for a real public key.
  const ephemeralKey = randomBytes(KEY_BYTES);

  // The pre-shared key and then the ephemeral key are mixed into the chaining key, which yields the cipher's key.
  const [chainingKey, preSharedKeyHash] = deriveNoiseKeys(paddedProtocolName, preSharedKey);
  const [, cipherKeyMaterial] = deriveNoiseKeys(chainingKey, ephemeralKey);
  const cipherKey = cipherKeyMaterial.subarray(0, KEY_BYTES);

  const prologue = Buffer.from('aethel/http/v2');
  let handshakeHash: Buffer = paddedProtocolName;
  for (const input of [prologue, preSharedKeyHash, ephemeralKey]) {
    handshakeHash = hash(HASH_ALGORITHM, Buffer.concat([handshakeHash, input]), 'buffer');
  }

  // The payload is empty, so the cipher produces only a tag, which authenticates the handshake hash.
  const zeroNonce = Buffer.alloc(CIPHER_NONCE_BYTES);
  const cipher = createCipheriv('chacha20-poly1305', cipherKey, zeroNonce, { authTagLength: AUTH_TAG_BYTES });
  cipher.setAAD(handshakeHash, { plaintextLength: 0 });
  cipher.final();
  return Buffer.concat([ephemeralKey, cipher.getAuthTag()]);
}

/**
 * Creates the first bytes of a connection in a private libp2p network: a nonce, followed by the encrypted greeting.
 *
 * @param networkKey The key of the private network. If it is null, the greeting is not encrypted.
 */
export function createP2pGreeting(
  networkKey: Buffer | null,
  nonce: Buffer = randomBytes(NONCE_BYTES),
): Buffer {
  if (networkKey === null) return Buffer.concat([nonce, GREETING]);

  const encryptedGreeting = Buffer.alloc(GREETING.length);
  const cipherState = Buffer.alloc(sodium.crypto_stream_xor_STATEBYTES);
  sodium.crypto_stream_xor_init(cipherState, nonce, networkKey);
  sodium.crypto_stream_xor_update(cipherState, encryptedGreeting, GREETING);
  return Buffer.concat([nonce, encryptedGreeting]);
}

/** Returns the first two outputs of the HKDF function that the Noise specification defines. */
function deriveNoiseKeys(chainingKey: Buffer, inputKeyMaterial: Buffer): readonly [Buffer, Buffer] {
  const outputs = Buffer.from(
    hkdfSync(HASH_ALGORITHM, inputKeyMaterial, chainingKey, NO_BYTES, 2 * HASH_BYTES),
  );
  return [outputs.subarray(0, HASH_BYTES), outputs.subarray(HASH_BYTES)];
}
