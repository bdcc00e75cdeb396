/**
 * Defines the stored form of a record, which is how the store keeps the record on disk:
 *
 *     32 bytes    the path, which is the hash that places the record's key in the Merkle trie (merkle.ts)
 *     32 bytes    the record's id, which is also a hash
 *     the rest    the record's canonical encoding (record.ts)
 *
 * The two hashes are stored so that a node does not have to compute them for a million records at startup.
 *
 * A tombstone is the record of a delete. After it has been garbage-collected, the store may still keep it with a
 * special mark (see collected-tombstones.ts). It is then called a collected tombstone.
 *
 * A stored form is not validated when it is read. This node verified the record before storing it, and the store's
 * checksum protects the bytes.
 */
import { toNodeId, PUBLIC_KEY_BYTES, type NodeId, type RecordId } from '../ids.ts';
import type { Timestamp } from './clock.ts';
import { areByteRangesEqual } from './memory/digest-buffers.ts';
import { writeKeyPath } from './merkle.ts';
import {
  computeBodyLength,
  decodeRecord,
  EXPIRES_FLAG,
  EXPIRY_BYTES,
  RECORD_FLAGS_OFFSET,
  TOMBSTONE_FLAG,
  type Dot,
  type SignedRecord,
} from './record.ts';
import { isReserved } from './reserved.ts';

/**
 * The value of a record's flags byte that marks a collected tombstone. It occurs only in the store. The flags byte is
 * an enumeration, so its values are compared with `===`.
 */
const COLLECTED_FLAG = 3;

// These are the sizes and offsets of fields in the canonical encoding. The dot is the author and the sequence number.
// The timestamp consists of the wall-clock time and a counter.
const SEQUENCE_BYTES = 8;
const WALL_MS_BYTES = 6;
const COUNTER_BYTES = 2;
const KEY_LENGTH_BYTES = 2;
const DOT_OFFSET = 2;
const TIMESTAMP_OFFSET = DOT_OFFSET + PUBLIC_KEY_BYTES + SEQUENCE_BYTES;
const KEY_LENGTH_OFFSET = TIMESTAMP_OFFSET + WALL_MS_BYTES + COUNTER_BYTES;
const KEY_OFFSET = KEY_LENGTH_OFFSET + KEY_LENGTH_BYTES;

/** The length of the path, and of the id. */
export const DIGEST_BYTES = 32;
export const STORED_PATH_OFFSET = 0;
export const STORED_ID_OFFSET = STORED_PATH_OFFSET + DIGEST_BYTES;
/** The offset at which the canonical encoding begins in a stored form. */
export const STORED_RECORD_OFFSET = STORED_ID_OFFSET + DIGEST_BYTES;

/** Returns the bytes that the store keeps for a record. A record that arrived in a message already has them. */
export function toStoredForm(record: Pick<SignedRecord, 'key' | 'id' | 'bytes' | 'storedForm'>): Uint8Array {
  if (record.storedForm !== undefined) return record.storedForm;

  const { key, id, bytes } = record;
  const storedForm = Buffer.allocUnsafe(STORED_RECORD_OFFSET + bytes.length);
  writeKeyPath(key, storedForm, STORED_PATH_OFFSET);
  storedForm.write(id, STORED_ID_OFFSET, 'hex');
  storedForm.set(bytes, STORED_RECORD_OFFSET);
  return storedForm;
}

/** Returns the canonical encoding inside a stored form, without copying it. */
export function getCanonicalBytes(storedForm: Uint8Array): Uint8Array {
  return storedForm.subarray(STORED_RECORD_OFFSET);
}

/** Returns a copy of the tombstone whose bytes mark it as collected, for writing to the store. */
export function toCollectedForm(tombstone: SignedRecord): SignedRecord {
  const bytes = new Uint8Array(tombstone.bytes);
  bytes[RECORD_FLAGS_OFFSET] = COLLECTED_FLAG;

  const { key, value, dot, context, stamp, id } = tombstone;
  return { key, value, dot, context, stamp, id, bytes };
}

export function isCollectedTombstone(canonicalBytes: Uint8Array): boolean {
  return canonicalBytes[RECORD_FLAGS_OFFSET] === COLLECTED_FLAG;
}

/**
 * Reads the fields of a stored form in place. The bytes must not change while the reader is in use.
 *
 * Decoding every record at startup would create millions of objects, and V8 would never release that memory.
 */
export class StoredFormReader {
  readonly bytes: Buffer;
  readonly dot: Dot;
  /** The record's timestamp. */
  readonly stamp: Timestamp;

  constructor(storedForm: Uint8Array) {
    const bytes = viewAsBuffer(storedForm);
    this.bytes = bytes;
    this.dot = readDot(bytes, STORED_RECORD_OFFSET + DOT_OFFSET);

    const timestampOffset = STORED_RECORD_OFFSET + TIMESTAMP_OFFSET;
    this.stamp = {
      wallMs: bytes.readUIntBE(timestampOffset, WALL_MS_BYTES),
      counter: bytes.readUInt16BE(timestampOffset + WALL_MS_BYTES),
    };
  }

  /** Whether the record is a tombstone that has not been collected. */
  get isTombstone(): boolean {
    return this.#flags === TOMBSTONE_FLAG;
  }

  /** The decoded record if it is a collected tombstone, and otherwise null. */
  get collectedTombstone(): SignedRecord | null {
    if (this.#flags !== COLLECTED_FLAG) return null;

    // The original flags are restored in a copy, because the record's id and signature depend on them.
    const canonicalBytes = new Uint8Array(this.bytes.subarray(STORED_RECORD_OFFSET));
    canonicalBytes[RECORD_FLAGS_OFFSET] = TOMBSTONE_FLAG;
    return decodeRecord(canonicalBytes);
  }

  /** The expiry time in ms since the epoch, or undefined if the record does not expire. */
  get expiresAt(): number | undefined {
    if (this.#flags !== EXPIRES_FLAG) return undefined;

    // The expiry time is the last field of the record's body.
    const bodyEndOffset = STORED_RECORD_OFFSET + computeBodyLength(this.bytes, STORED_RECORD_OFFSET);
    return this.bytes.readUIntBE(bodyEndOffset - EXPIRY_BYTES, EXPIRY_BYTES);
  }

  get key(): string {
    return readKey(this.bytes.subarray(STORED_RECORD_OFFSET));
  }

  /** The key if it is reserved for the cluster (reserved.ts), and otherwise null. */
  get reservedKey(): string | null {
    // Every reserved key begins with a zero byte, so almost no other key has to be decoded at startup.
    if (this.bytes[STORED_RECORD_OFFSET + KEY_OFFSET] !== 0) return null;

    const { key } = this;
    return isReserved(key) ? key : null;
  }

  get id(): RecordId {
    return this.bytes.toString('hex', STORED_ID_OFFSET, STORED_RECORD_OFFSET) as RecordId;
  }

  get #flags(): number | undefined {
    return this.bytes[STORED_RECORD_OFFSET + RECORD_FLAGS_OFFSET];
  }
}

/** Caches the id of the last author that was read, because most records have the same author as the previous record. */
let cachedAuthor: { readonly publicKey: Buffer; readonly id: NodeId } | null = null;

function readDot(bytes: Buffer, offset: number): Dot {
  const sequenceOffset = offset + PUBLIC_KEY_BYTES;
  if (
    cachedAuthor === null ||
    !areByteRangesEqual(cachedAuthor.publicKey, 0, bytes, offset, PUBLIC_KEY_BYTES)
  ) {
    const publicKey = Buffer.from(bytes.subarray(offset, sequenceOffset));
    cachedAuthor = { publicKey, id: toNodeId(publicKey) };
  }

  const highWord = bytes.readUInt32BE(sequenceOffset);
  const lowWord = bytes.readUInt32BE(sequenceOffset + 4);
  return { author: cachedAuthor.id, sequence: highWord * 2 ** 32 + lowWord };
}

function readKey(canonicalBytes: Buffer): string {
  const keyLength = canonicalBytes.readUInt16BE(KEY_LENGTH_OFFSET);
  return canonicalBytes.toString('utf8', KEY_OFFSET, KEY_OFFSET + keyLength);
}

/** Returns a Buffer that shares its memory with the given bytes. */
export function viewAsBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
