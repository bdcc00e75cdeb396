/**
 * A record as the store keeps it: with the path of its key and its id in front, so that startup need not rehash a
 * million records.
 *
 *     path (32), id (32), canonical bytes
 *
 * A collected tombstone (collected-tombstones.ts) has 3 in place of the flags.
 *
 * Nothing is checked when it is read: this node verified the record before storing it, and the store's checksum
 * protects the bytes. Startup reads fields in place and creates few objects, because V8 never releases the memory that
 * a million objects once took.
 */
import { nodeIdOf, PUBLIC_KEY_BYTES, type NodeId, type RecordId } from '../ids.ts';
import type { Stamp } from './clock.ts';
import { areEqual } from './memory/hash-words.ts';
import { writePath } from './merkle.ts';
import {
  bodyBytesOf,
  decodeRecord,
  EXPIRES,
  EXPIRY_BYTES,
  FLAGS_AT,
  TOMBSTONE,
  type Dot,
  type SignedRecord,
} from './record.ts';
import { isReserved } from './reserved.ts';

const BURIED = 3;
const DOT_AT = 2;
const DOT_BYTES = PUBLIC_KEY_BYTES + 8;
const WALL_AT = DOT_AT + DOT_BYTES;
const KEY_AT = WALL_AT + 6 + 2 + 2;

export const DIGEST_BYTES = 32;
export const PATH_AT = 0;
export const ID_AT = PATH_AT + DIGEST_BYTES;
/** Where the canonical bytes begin. */
export const RECORD_AT = ID_AT + DIGEST_BYTES;

/** The bytes that the store keeps for a record: path, id, canonical bytes. */
export function keptForm(record: Pick<SignedRecord, 'key' | 'id' | 'bytes' | 'kept'>): Uint8Array {
  if (record.kept !== undefined) return record.kept;
  const { key, id, bytes } = record;
  const kept = Buffer.allocUnsafe(RECORD_AT + bytes.length);
  writePath(key, kept, PATH_AT);
  kept.write(id, ID_AT, 'hex');
  kept.set(bytes, RECORD_AT);
  return kept;
}

/** The canonical bytes in a stored form. */
export function canonicalOf(kept: Uint8Array): Uint8Array {
  return kept.subarray(RECORD_AT);
}

/** A collected tombstone as it is stored. */
export function collectedForm(tombstone: SignedRecord): SignedRecord {
  const bytes = new Uint8Array(tombstone.bytes);
  bytes[FLAGS_AT] = BURIED;
  const { key, value, dot, context, stamp, id } = tombstone;
  return { key, value, dot, context, stamp, id, bytes };
}

/** Whether these canonical bytes are those of a collected tombstone. */
export function isCollected(canonical: Uint8Array): boolean {
  return canonical[FLAGS_AT] === BURIED;
}

/** Reads a stored form in place. The bytes may not change meanwhile. */
export class KeptRecord {
  readonly bytes: Buffer;
  readonly dot: Dot;
  readonly stamp: Stamp;

  constructor(kept: Uint8Array) {
    const bytes = bufferOf(kept);
    this.bytes = bytes;
    this.dot = readDot(bytes, RECORD_AT + DOT_AT);
    const wallAt = RECORD_AT + WALL_AT;
    this.stamp = { wallMs: bytes.readUIntBE(wallAt, 6), counter: bytes.readUInt16BE(wallAt + 6) };
  }

  get isTombstone(): boolean {
    return this.bytes[RECORD_AT + FLAGS_AT] === TOMBSTONE;
  }

  /** The tombstone, if it was collected; null for a live record. */
  get collectedForm(): SignedRecord | null {
    if (this.bytes[RECORD_AT + FLAGS_AT] !== BURIED) return null;
    const bytes = new Uint8Array(this.bytes.subarray(RECORD_AT));
    bytes[FLAGS_AT] = TOMBSTONE;
    return decodeRecord(bytes);
  }

  get expiresAt(): number | undefined {
    if (this.bytes[RECORD_AT + FLAGS_AT] !== EXPIRES) return undefined;
    return this.bytes.readUIntBE(RECORD_AT + bodyBytesOf(this.bytes, RECORD_AT) - EXPIRY_BYTES, EXPIRY_BYTES);
  }

  get key(): string {
    return keyIn(this.bytes.subarray(RECORD_AT));
  }

  /** The key if it is reserved; null for ordinary keys, which startup need not read. */
  get reservedKey(): string | null {
    if (this.bytes[RECORD_AT + KEY_AT] !== 0) return null;
    const { key } = this;
    return isReserved(key) ? key : null;
  }

  get id(): RecordId {
    return this.bytes.toString('hex', ID_AT, RECORD_AT) as RecordId;
  }
}

/** Most records have the same author as the previous record. */
let last: { readonly key: Buffer; readonly id: NodeId } | null = null;

function readDot(bytes: Buffer, at: number): Dot {
  const end = at + PUBLIC_KEY_BYTES;
  if (last === null || !areEqual(last.key, 0, bytes, at, PUBLIC_KEY_BYTES)) {
    const key = Buffer.from(bytes.subarray(at, end));
    last = { key, id: nodeIdOf(key) };
  }
  return { author: last.id, sequence: bytes.readUInt32BE(end) * 2 ** 32 + bytes.readUInt32BE(end + 4) };
}

function keyIn(canonical: Buffer): string {
  return canonical.toString('utf8', KEY_AT, KEY_AT + canonical.readUInt16BE(KEY_AT - 2));
}

/** The same memory, with the methods of a Buffer. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
