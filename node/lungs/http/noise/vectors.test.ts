/** The library and our cipher agree with published vectors, so another implementation of Noise can be a member. */
import { readFileSync } from 'node:fs';
import Noise from 'noise-handshake';
import x25519 from 'noise-handshake/dh.js';
import { decryptPart, encryptPart } from './cipher.ts';

interface Vector {
  readonly protocol_name: string;
  readonly init_prologue: string;
  readonly resp_prologue: string;
  readonly init_psks?: readonly [string];
  readonly resp_psks?: readonly [string];
  readonly init_static?: string;
  readonly resp_static?: string;
  readonly init_ephemeral: string;
  readonly resp_ephemeral: string;
  readonly messages: readonly { readonly payload: string; readonly ciphertext: string }[];
}

/**
 * From https://github.com/haskell-cryptography/cacophony (public domain). `XXpsk0` has no published vectors. These two
 * patterns use every token in every place where it does.
 */
const vectors = JSON.parse(readFileSync('node/test/vectors/noise.json', 'utf8')) as readonly Vector[];

it.each([
  ['NNpsk0', 2],
  ['XX', 3],
])('%s matches', (pattern, handshakeMessages) => {
  const vector = vectors.find((one) => one.protocol_name === `Noise_${pattern}_25519_ChaChaPoly_BLAKE2b`);
  if (vector === undefined) throw new Error('no vector');
  const initiator = sideOf(vector, pattern, 'init');
  const responder = sideOf(vector, pattern, 'resp');
  for (const [n, { payload, ciphertext }] of vector.messages.entries()) {
    const [writer, reader] = n % 2 === 0 ? [initiator, responder] : [responder, initiator];
    const nonce = Math.floor((n - handshakeMessages) / 2);
    const [written, read] =
      writer.tx === null || reader.rx === null
        ? [writer.send(bytes(payload)), reader.recv(bytes(ciphertext))]
        : [encryptPart(writer.tx, nonce, bytes(payload)), decryptPart(reader.rx, nonce, bytes(ciphertext))];
    expect([hex(written), hex(read)]).toEqual([ciphertext, payload]);
  }
  expect(vector.messages.length - handshakeMessages).toBeGreaterThan(2);
});

function sideOf(vector: Vector, pattern: string, side: 'init' | 'resp'): Noise {
  const secret = vector[`${side}_static`];
  const psk = vector[`${side}_psks`]?.[0];
  const staticKey = secret === undefined ? null : x25519.generateKeyPair(bytes(secret));
  const noise = new Noise(pattern, side === 'init', staticKey, {
    curve: { ...x25519, generateKeyPair: () => x25519.generateKeyPair(bytes(vector[`${side}_ephemeral`])) },
    ...(psk !== undefined && { psk: bytes(psk) }),
  });
  noise.initialise(bytes(vector[`${side}_prologue`]));
  return noise;
}

function bytes(text: string): Uint8Array {
  return Buffer.from(text, 'hex');
}

function hex(given: Uint8Array | null): string {
  return given === null ? 'null' : Buffer.from(given).toString('hex');
}
