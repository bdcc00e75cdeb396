/**
 * The first message of each protocol between members, under a key of the caller's choice. Written from
 * docs/PROTOCOL.md, so that the intruder shares no code, and no bug, with the node.
 */
import { createCipheriv, hash, hkdfSync, randomBytes } from 'node:crypto';
import sodium from 'sodium-native';

const KEY_BYTES = 32;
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

/** `→ psk, e` of the Noise handshake that opens a sealed HTTP session. */
export function helloOf(psk: Buffer): Buffer {
  const name = sha256(Buffer.from('Noise_XXpsk0_25519_ChaChaPoly_SHA256'));
  const ephemeral = randomBytes(KEY_BYTES);
  const afterPsk = Buffer.from(hkdfSync('sha256', psk, name, NO_BYTES, 2 * KEY_BYTES));
  const afterEphemeral = hkdfSync(
    'sha256',
    ephemeral,
    afterPsk.subarray(0, KEY_BYTES),
    NO_BYTES,
    2 * KEY_BYTES,
  );
  const transcript = [Buffer.from('aethel/http/v2'), afterPsk.subarray(KEY_BYTES), ephemeral].reduce(
    (before, part) => sha256(Buffer.concat([before, part])),
    name,
  );
  const cipher = createCipheriv(
    'chacha20-poly1305',
    Buffer.from(afterEphemeral, KEY_BYTES),
    Buffer.alloc(12),
    {
      authTagLength: 16,
    },
  );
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

function sha256(bytes: Buffer): Buffer {
  return hash('sha256', bytes, 'buffer');
}
