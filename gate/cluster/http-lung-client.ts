/**
 * Sends requests to a node's HTTP lung, the encrypted HTTP transport between members, exactly as another member would.
 * The chaos tests use this to check that nodes reject removed keys and revoked members.
 *
 * The encryption uses the Noise protocol. A session begins with a handshake of three messages.
 *
 * The code follows the section "HTTP between members" of docs/reference/protocol.md, and does not use the node's own
 * client, so that it cannot share a bug with that client.
 */
import { createCipheriv, createDecipheriv } from 'node:crypto';
import Noise from 'noise-handshake';
import x25519 from 'noise-handshake/dh.js';
import { toPublicKey } from '../../node/protocol/ids.ts';
import type { Digest } from '../../node/protocol/ids.ts';
import type { SignedRecord } from '../../node/protocol/state/record.ts';
import type { Signer } from '../../node/protocol/state/signature.ts';
import { encodeSyncRequest } from '../../node/protocol/sync/codec.ts';
import { deriveLungKeys, createFirstNoiseMessage } from './handshakes.ts';
import { fetchFromNode } from './probe-fetch.ts';

/** The first byte of a request that starts the Noise handshake. */
const KIND_HANDSHAKE = Uint8Array.of(1);
/** The first byte of a request that completes the handshake, and carries the session's first encrypted request. */
const KIND_FIRST_REQUEST = Uint8Array.of(2);

const SESSION_ID_BYTES = 16;
const AUTH_TAG_BYTES = 16;

/** The requests of a session are numbered from 0, as 32-bit integers. */
const FIRST_REQUEST_NUMBER = Buffer.alloc(4);
/** The nonce is derived from the request's number, so it is zero for the first request. */
const FIRST_NONCE = Buffer.alloc(12);

/** A decrypted message consists of the length of its head, the length of its body, the JSON head, and the body. */
const BODY_LENGTH_OFFSET = 4;
const HEAD_OFFSET = 8;

const SYNC_PATH = '/api/lattice/sync';
/** A request with records must state the sender's Merkle root. This client has no state, so it sends zeros. */
const PLACEHOLDER_ROOT = '0'.repeat(64) as Digest;
const CIPHER_ALGORITHM = 'chacha20-poly1305';
const RESPONSE_LIMIT_MS = 10_000;

interface SessionOptions {
  /** The identity of the member in whose name the request is sent. */
  readonly member: Signer;
  /** The base URL of the node that receives the request. */
  readonly url: string;
  /** The secret that all members share. */
  readonly clusterKey: Buffer;
}

/**
 * Sends only the first message of a handshake, to test whether the node accepts this cluster key.
 *
 * @returns The HTTP status, which is 200 if the node accepts the key, or null if the node does not respond.
 */
export async function sendHandshake(url: string, clusterKey: Buffer): Promise<number | null> {
  const firstMessage = createFirstNoiseMessage(deriveLungKeys(clusterKey).http);
  const response = await postToSyncEndpoint(url, [KIND_HANDSHAKE, firstMessage]);
  return response?.status ?? null;
}

/**
 * Requests the node's Merkle root in the name of a member.
 *
 * @returns The status inside the encrypted response, or null if no encrypted response arrives.
 */
export function requestRoot(options: SessionOptions): Promise<number | null> {
  return sendInNewSession(options, { method: 'GET', target: '/api/lattice/state' }, new Uint8Array());
}

/**
 * Sends records to the node in the name of a member. The protocol requires a large request to be split, which this
 * client cannot do. The records must therefore be few and small.
 *
 * @returns The status inside the encrypted response, or null if no encrypted response arrives.
 */
export function pushRecords(
  options: SessionOptions,
  records: readonly SignedRecord[],
): Promise<number | null> {
  // `want` is empty because this client requests no records in return.
  const body = encodeSyncRequest({ type: 'transfer', root: PLACEHOLDER_ROOT, want: [], records });
  return sendInNewSession(options, { method: 'POST', target: SYNC_PATH }, body);
}

/** Performs the three messages of the Noise handshake, and sends one encrypted request with the last message. */
async function sendInNewSession(
  { member, url, clusterKey }: SessionOptions,
  head: object,
  body: Uint8Array,
): Promise<number | null> {
  const staticKeyPair = x25519.generateKeyPair();
  const isInitiator = true;
  const noise = new Noise('XXpsk0', isInitiator, staticKeyPair, { psk: deriveLungKeys(clusterKey).http });
  const prologue = Buffer.from('aethel/http/v2');
  noise.initialise(prologue);

  // The node responds to the first message with a session id and the second message.
  const handshakeResponse = await postToSyncEndpoint(url, [KIND_HANDSHAKE, noise.send()]);
  if (handshakeResponse?.status !== 200) return null;
  const sessionId = handshakeResponse.body.subarray(0, SESSION_ID_BYTES);
  noise.recv(handshakeResponse.body.subarray(SESSION_ID_BYTES));

  // The third message proves the member's identity with a signature of the static key.
  const signedBytes = Buffer.concat([Buffer.from('aethel/noise-static-key/v1\0'), staticKeyPair.publicKey]);
  const signature = member.sign(signedBytes);
  const thirdMessage = noise.send(Buffer.concat([toPublicKey(member.id), signature]));
  const { tx: sendingKey, rx: receivingKey } = noise;
  if (sendingKey === null || receivingKey === null) return null;

  const encryptedRequest = encryptRequest(sendingKey, head, body);
  const parts = [KIND_FIRST_REQUEST, sessionId, FIRST_REQUEST_NUMBER, thirdMessage, encryptedRequest];
  const response = await postToSyncEndpoint(url, parts);
  return response?.status === 200 ? decryptStatus(receivingKey, response.body) : null;
}

function encryptRequest(key: Uint8Array, head: object, body: Uint8Array): Buffer {
  const headJson = Buffer.from(JSON.stringify({ ...head, headers: {} }));
  const lengths = Buffer.alloc(HEAD_OFFSET);
  lengths.writeUInt32BE(headJson.length);
  lengths.writeUInt32BE(body.length, BODY_LENGTH_OFFSET);

  const cipher = createCipheriv(CIPHER_ALGORITHM, key, FIRST_NONCE, { authTagLength: AUTH_TAG_BYTES });
  const ciphertext = cipher.update(Buffer.concat([lengths, headJson, body]));
  return Buffer.concat([ciphertext, cipher.final(), cipher.getAuthTag()]);
}

/** Decrypts a response, and returns the status from its head. */
function decryptStatus(key: Uint8Array, encryptedResponse: Buffer): number {
  const ciphertext = encryptedResponse.subarray(0, -AUTH_TAG_BYTES);
  const authTag = encryptedResponse.subarray(-AUTH_TAG_BYTES);
  const decipher = createDecipheriv(CIPHER_ALGORITHM, key, FIRST_NONCE, { authTagLength: AUTH_TAG_BYTES });
  decipher.setAuthTag(authTag);
  const message = Buffer.concat([decipher.update(ciphertext), decipher.final()]);

  const headLength = message.readUInt32BE();
  const headJson = message.subarray(HEAD_OFFSET, HEAD_OFFSET + headLength).toString();
  return Number(JSON.parse(headJson).status);
}

/** Posts the concatenated parts, and returns the response, or null if the node does not respond. */
async function postToSyncEndpoint(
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
    const body = Buffer.from(await response.arrayBuffer());
    return { status: response.status, body };
  } catch {
    return null;
  }
}
