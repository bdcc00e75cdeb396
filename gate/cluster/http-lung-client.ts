/**
 * Sends requests to the HTTP lung of a node, as a member does. The code follows docs/reference/protocol.md, "HTTP
 * between members", so that it shares no bug with the node's own client.
 */
import { createCipheriv, createDecipheriv } from 'node:crypto';
import Noise from 'noise-handshake';
import x25519 from 'noise-handshake/dh.js';
import { publicKeyOf } from '../../node/protocol/ids.ts';
import type { Digest } from '../../node/protocol/ids.ts';
import type { SignedRecord } from '../../node/protocol/state/record.ts';
import type { Signer } from '../../node/protocol/state/signature.ts';
import { encodeRequest } from '../../node/protocol/sync/codec.ts';
import { lungKeysOf, noiseMessage1 } from './handshakes.ts';
import { fetchFromNode } from './probe-fetch.ts';

/** The first byte of a request says what the request contains. */
const HANDSHAKE = Uint8Array.of(1);
const FIRST_REQUEST = Uint8Array.of(2);
const SESSION_ID_BYTES = 16;
const TAG_BYTES = 16;
/** The first request of a session has the number 0, and so its first part has the nonce 0. */
const FIRST_NUMBER = Buffer.alloc(4);
const FIRST_NONCE = Buffer.alloc(12);
/** A message begins with the lengths of its head and of its body. */
const LENGTHS_BYTES = 8;
const SYNC_PATH = '/api/lattice/sync';
const UNKNOWN_ROOT = '0'.repeat(64) as Digest;
const CIPHER = 'chacha20-poly1305';
const RESPONSE_LIMIT_MS = 10_000;

/** @returns the HTTP status, which is 200 if the node accepts the key; null if the node does not respond */
export async function sendHandshake(url: string, clusterKey: Buffer): Promise<number | null> {
  const response = await post(url, [HANDSHAKE, noiseMessage1(lungKeysOf(clusterKey).http)]);
  return response?.status ?? null;
}

/** Who sends a request, and to which node. */
interface MemberCall {
  readonly member: Signer;
  readonly url: string;
  readonly clusterKey: Buffer;
}

/** @returns the status inside the encrypted response; null if there is no such response */
export function requestRoot(call: MemberCall): Promise<number | null> {
  return sendInNewSession(call, { method: 'GET', target: '/api/lattice/state' }, new Uint8Array());
}

/** Offers a few small records. @returns as `requestRoot` */
export function pushRecords(call: MemberCall, records: readonly SignedRecord[]): Promise<number | null> {
  const body = encodeRequest({ type: 'transfer', root: UNKNOWN_ROOT, want: [], records });
  return sendInNewSession(call, { method: 'POST', target: SYNC_PATH }, body);
}

async function sendInNewSession(
  { member, url, clusterKey }: MemberCall,
  head: object,
  body: Uint8Array,
): Promise<number | null> {
  const staticKey = x25519.generateKeyPair();
  const noise = new Noise('XXpsk0', true, staticKey, { psk: lungKeysOf(clusterKey).http });
  noise.initialise(Buffer.from('aethel/http/v2'));
  const handshake = await post(url, [HANDSHAKE, noise.send()]);
  if (handshake?.status !== 200) return null;

  const sessionId = handshake.body.subarray(0, SESSION_ID_BYTES);
  noise.recv(handshake.body.subarray(SESSION_ID_BYTES));
  const signature = member.sign(
    Buffer.concat([Buffer.from('aethel/noise-static-key/v1\0'), staticKey.publicKey]),
  );
  const lastMessage = noise.send(Buffer.concat([publicKeyOf(member.id), signature]));
  if (noise.tx === null || noise.rx === null) return null;

  const request = encryptRequest(noise.tx, head, body);
  const response = await post(url, [FIRST_REQUEST, sessionId, FIRST_NUMBER, lastMessage, request]);
  return response?.status === 200 ? decryptStatus(noise.rx, response.body) : null;
}

function encryptRequest(key: Uint8Array, head: object, body: Uint8Array): Buffer {
  const json = Buffer.from(JSON.stringify({ ...head, headers: {} }));
  const lengths = Buffer.alloc(LENGTHS_BYTES);
  lengths.writeUInt32BE(json.length);
  lengths.writeUInt32BE(body.length, LENGTHS_BYTES / 2);
  const cipher = createCipheriv(CIPHER, key, FIRST_NONCE, { authTagLength: TAG_BYTES });
  const encrypted = cipher.update(Buffer.concat([lengths, json, body]));
  return Buffer.concat([encrypted, cipher.final(), cipher.getAuthTag()]);
}

function decryptStatus(key: Uint8Array, encrypted: Buffer): number {
  const decipher = createDecipheriv(CIPHER, key, FIRST_NONCE, { authTagLength: TAG_BYTES });
  decipher.setAuthTag(encrypted.subarray(-TAG_BYTES));
  const message = Buffer.concat([decipher.update(encrypted.subarray(0, -TAG_BYTES)), decipher.final()]);
  const json = message.subarray(LENGTHS_BYTES, LENGTHS_BYTES + message.readUInt32BE());
  return Number(JSON.parse(json.toString()).status);
}

async function post(
  url: string,
  parts: readonly Uint8Array[],
): Promise<{ status: number; body: Buffer } | null> {
  try {
    const signal = AbortSignal.timeout(RESPONSE_LIMIT_MS);
    const response = await fetchFromNode(url + SYNC_PATH, {
      method: 'POST',
      body: Buffer.concat(parts),
      signal,
    });
    return { status: response.status, body: Buffer.from(await response.arrayBuffer()) };
  } catch {
    return null;
  }
}
