/**
 * Defines the identifiers of nodes, records and states, and converts between node ids and public keys.
 *
 * A node's id is its Ed25519 public key in the text form of a libp2p peer id ("12D3KooW…"): the key is wrapped in a
 * protobuf message, then in an identity multihash, and is finally encoded in base58btc. The same id is used by both
 * transports (libp2p and HTTP), in records and in logs.
 *
 * @see https://github.com/libp2p/specs/blob/master/peer-ids/peer-ids.md
 */
import { base58btc } from 'multiformats/bases/base58';

/** The text form of a node's libp2p peer id. It always encodes an Ed25519 key, and has 52 characters. */
export type NodeId = string & { readonly __brand: 'NodeId' };

/** The SHA-256 hash of a record's canonical body, as 64 lower-case hex characters. */
export type RecordId = string & { readonly __brand: 'RecordId' };

/** The SHA-256 hash of the whole state or of a subtree of its Merkle trie, as 64 lower-case hex characters. */
export type Digest = string & { readonly __brand: 'Digest' };

export const PUBLIC_KEY_BYTES = 32;

/**
 * The bytes that precede the public key in a peer id. The first two announce an identity multihash (0x00) of 36 bytes.
 * The other four begin the protobuf message `PublicKey { Type: Ed25519 (1), Data: 32 bytes }`.
 */
const PEER_ID_PREFIX = Uint8Array.from([0x00, 0x24, 0x08, 0x01, 0x12, 0x20]);

/** Matches 52 characters of the base58btc alphabet. */
const NODE_ID_PATTERN = /^[1-9A-HJ-NP-Za-km-z]{52}$/;

/** An error message quotes at most this many characters of an invalid id. */
const MAX_QUOTED_ID_LENGTH = 80;

// These two maps cache the conversions in both directions. Both are cleared when they reach `MAX_CACHED_IDS` entries.
const idsByPublicKey = new Map<string, NodeId>();
const publicKeysById = new Map<NodeId, Uint8Array>();
const MAX_CACHED_IDS = 10_000;

/**
 * A faster cache in front of `idsByPublicKey`. Its index is the first byte of a public key, and each entry holds the
 * most recently converted key that begins with this byte. Unlike a lookup in the map, a lookup here allocates no
 * string. That matters because decoding a single record can convert many keys.
 */
const recentIdsByFirstByte: { readonly publicKey: Uint8Array; readonly id: NodeId }[] = [];

/** Returns the id of the node that has this 32-byte public key. */
export function toNodeId(publicKey: Uint8Array): NodeId {
  if (publicKey.length !== PUBLIC_KEY_BYTES) throw new RangeError(`public key of ${publicKey.length} bytes`);

  const firstByte = publicKey[0] ?? 0;
  const recentEntry = recentIdsByFirstByte[firstByte];
  if (recentEntry !== undefined && Buffer.compare(recentEntry.publicKey, publicKey) === 0)
    return recentEntry.id;

  const id = encodeAndCacheNodeId(publicKey);
  recentIdsByFirstByte[firstByte] = { publicKey: new Uint8Array(publicKey), id };
  return id;
}

/**
 * Returns the 32-byte public key that a node id contains.
 *
 * @throws RangeError if the id is not an Ed25519 peer id.
 */
export function toPublicKey(id: NodeId): Uint8Array {
  const cachedKey = publicKeysById.get(id);
  if (cachedKey !== undefined) return cachedKey;

  const publicKey = parseNodeId(id);
  if (publicKey === null)
    throw new RangeError(`not an Ed25519 peer id: ${id.slice(0, MAX_QUOTED_ID_LENGTH)}`);

  // This call fills the caches for the next conversion.
  encodeAndCacheNodeId(publicKey);
  return publicKey;
}

/** Returns whether the text is the peer id of an Ed25519 public key. */
export function isNodeId(text: string): text is NodeId {
  return publicKeysById.has(text as NodeId) || parseNodeId(text) !== null;
}

function encodeAndCacheNodeId(publicKey: Uint8Array): NodeId {
  // A map compares byte arrays by identity, so the cache key is a string with one character for each byte.
  const cacheKey = Buffer.from(publicKey.buffer, publicKey.byteOffset, publicKey.length).toString('latin1');
  const cachedId = idsByPublicKey.get(cacheKey);
  if (cachedId !== undefined) return cachedId;

  const bytes = new Uint8Array(PEER_ID_PREFIX.length + PUBLIC_KEY_BYTES);
  bytes.set(PEER_ID_PREFIX);
  bytes.set(publicKey, PEER_ID_PREFIX.length);
  const id = base58btc.baseEncode(bytes) as NodeId;

  if (idsByPublicKey.size >= MAX_CACHED_IDS) {
    idsByPublicKey.clear();
    publicKeysById.clear();
  }
  idsByPublicKey.set(cacheKey, id);
  publicKeysById.set(id, bytes.subarray(PEER_ID_PREFIX.length));
  return id;
}

/** Returns the public key that the text encodes, or null if the text is not an Ed25519 peer id. */
function parseNodeId(text: string): Uint8Array | null {
  // The base58 decoder does not reject characters above U+00FF. Without this check, one key would have many ids.
  if (!NODE_ID_PATTERN.test(text)) return null;

  let bytes: Uint8Array;
  try {
    bytes = base58btc.baseDecode(text);
  } catch {
    return null;
  }

  if (bytes.length !== PEER_ID_PREFIX.length + PUBLIC_KEY_BYTES) return null;
  const hasPrefix = PEER_ID_PREFIX.every((byte, index) => bytes[index] === byte);
  if (!hasPrefix) return null;

  return bytes.subarray(PEER_ID_PREFIX.length);
}
