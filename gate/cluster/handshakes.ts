/**
 * The first message of each protocol between members, under a key of the caller's choice. Written from
 * docs/reference/protocol.md, so that the intruder shares no code, and no bug, with the node.
 */
import { createCipheriv, hash, hkdfSync, randomBytes } from 'node:crypto';
import sodium from 'sodium-native';

const KEY_BYTES = 32;
const HASH = 'blake2b512';
const HASH_BYTES = 64;
const NO_BYTES = Buffer.alloc(0);
export const NONCE_BYTES = 24;
/** What both ends of a libp2p connection say first, inside the private network. */
export const GREETING = Buffer.from('\x13/multistream/1.0.0\n\x07/noise\n');

/** The keys that members derive from the cluster's key, one for each lung. */
export function lungKeysOf(clusterKey: Buffer): { readonly http: Buffer; readonly p2p: Buffer } {
  const derived = (info: string): Buffer =>
    Buffer.from(hkdfSync('sha256', clusterKey, NO_BYTES, info, KEY_BYTES));
  return { http: derived('aethel/http-psk/v2'), p2p: derived('aethel/pnet/v1') };
}

/** `→ psk, e` of the Noise handshake that opens an HTTP session between members. */
export function noiseMessage1(psk: Buffer): Buffer {
  const name = Buffer.concat([Buffer.from('Noise_XXpsk0_25519_ChaChaPoly_BLAKE2b')], HASH_BYTES);
  const ephemeral = randomBytes(KEY_BYTES);
  const [chainingKey, pskHash] = hkdf(name, psk);
  const [, key] = hkdf(chainingKey, ephemeral);
  const transcript = [Buffer.from('aethel/http/v2'), pskHash, ephemeral].reduce<Buffer>(
    (before, part) => hash(HASH, Buffer.concat([before, part]), 'buffer'),
    name,
  );
  const cipher = createCipheriv('chacha20-poly1305', key.subarray(0, KEY_BYTES), Buffer.alloc(12), {
    authTagLength: 16,
  });
  cipher.setAAD(transcript, { plaintextLength: 0 }).final();
  return Buffer.concat([ephemeral, cipher.getAuthTag()]);
}

/** The nonce of libp2p's private network, and the greeting under it. @param key null: not encrypted */
export function greetingOf(key: Buffer | null, nonce: Buffer = randomBytes(NONCE_BYTES)): Buffer {
  const greeting = Buffer.from(GREETING);
  if (key !== null) {
    const state = Buffer.alloc(sodium.crypto_stream_xor_STATEBYTES);
    sodium.crypto_stream_xor_init(state, nonce, key);
    sodium.crypto_stream_xor_update(state, greeting, GREETING);
  }
  return Buffer.concat([nonce, greeting]);
}

/** The first two outputs of Noise's HKDF. */
function hkdf(chainingKey: Buffer, input: Buffer): readonly [Buffer, Buffer] {
  const both = Buffer.from(hkdfSync(HASH, input, chainingKey, NO_BYTES, 2 * HASH_BYTES));
  return [both.subarray(0, HASH_BYTES), both.subarray(HASH_BYTES)];
}
