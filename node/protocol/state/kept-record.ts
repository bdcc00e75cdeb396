/**
 * A record as the store keeps it: with the path of its key and its id in front, so that startup need not rehash a
 * million records.
 *
 *     0x02, path (32), id (32), canonical bytes
 *     canonical bytes          the form of older versions; it begins with 0x01
 *
 * A collected tombstone (graves.ts) has 3 in place of the flags.
 *
 * Nothing is checked when it is read: this node verified the record before storing it, and the store's checksum
 * protects the bytes. Startup reads fields in place and creates few objects, because V8 never releases the memory that
 * a million objects once took.
 */
import { nodeIdOf, PUBLIC_KEY_BYTES, type NodeId, type RecordId } from '../ids.ts';
import type { Stamp } from './clock.ts';
import { expiryIn } from './expiry.ts';
import { areEqual } from './memory/hash-words.ts';
import { writePath } from './merkle.ts';
import { bodyBytesOf, decodeRecord, idOf, type Dot, type SignedRecord } from './record.ts';
import { isReserved } from './reserved.ts';

const FLAGS_AT = 1;
const TOMBSTONE = 1;
const BURIED = 3;
const DOT_AT = 2;
const DOT_BYTES = PUBLIC_KEY_BYTES + 8;
const WALL_AT = DOT_AT + DOT_BYTES;
const KEY_AT = WALL_AT + 6 + 2 + 2;

export const KEPT = 2;
export const DIGEST_BYTES = 32;
/** Where the path is; the id follows it. */
export const DIGESTS_AT = 1;
/** Where the canonical bytes begin. */
export const RECORD_AT = DIGESTS_AT + 2 * DIGEST_BYTES;

export function keptForm(record: Pick<SignedRecord, 'key' | 'id' | 'bytes' | 'kept'>): Uint8Array {
  if (record.kept !== undefined) return record.kept;
  const { key, id, bytes } = record;
  const kept = Buffer.allocUnsafe(RECORD_AT + bytes.length);
  kept[0] = KEPT;
  writeDigests(key, id, kept, DIGESTS_AT);
  kept.set(bytes, RECORD_AT);
  return kept;
}

/** As `keptForm`, from the canonical bytes alone. */
export function keptFormOf(canonical: Buffer): Uint8Array {
  const id = idOf(canonical, bodyBytesOf(canonical));
  return keptForm({ key: keyIn(canonical), id, bytes: canonical });
}

/** The canonical bytes in a stored form of either version. */
export function canonicalOf(kept: Uint8Array): Uint8Array {
  return kept[0] === KEPT ? kept.subarray(RECORD_AT) : kept;
}

/** A collected tombstone as it is stored. */
export function buried(tombstone: SignedRecord): SignedRecord {
  const bytes = new Uint8Array(tombstone.bytes);
  bytes[FLAGS_AT] = BURIED;
  const { key, value, dot, context, stamp, id } = tombstone;
  return { key, value, dot, context, stamp, id, bytes };
}

/** Whether these canonical bytes are those of a collected tombstone. */
export function isBuried(canonical: Uint8Array): boolean {
  return canonical[FLAGS_AT] === BURIED;
}

/** Reads a stored form of either version in place. The bytes may not change meanwhile. */
export class KeptRecord {
  readonly bytes: Buffer;
  /** where the canonical form begins; it runs to the end of `bytes` */
  readonly from: number;
  /** has the path of the key at `digestsAt`, and the id after it */
  readonly digests: Buffer;
  readonly digestsAt: number;
  readonly dot: Dot;
  readonly stamp: Stamp;

  constructor(kept: Uint8Array) {
    const bytes = bufferOf(kept);
    const hasDigests = bytes[0] === KEPT;
    this.bytes = bytes;
    this.from = hasDigests ? RECORD_AT : 0;
    this.dot = readDot(bytes, this.from + DOT_AT);
    const wallAt = this.from + WALL_AT;
    this.stamp = { wallMs: bytes.readUIntBE(wallAt, 6), counter: bytes.readUInt16BE(wallAt + 6) };
    this.digests = hasDigests ? bytes : this.#digested();
    this.digestsAt = hasDigests ? DIGESTS_AT : 0;
  }

  get isTombstone(): boolean {
    return this.bytes[this.from + FLAGS_AT] === TOMBSTONE;
  }

  /** The tombstone, if it was collected; null for a live record. */
  get buried(): SignedRecord | null {
    if (this.bytes[this.from + FLAGS_AT] !== BURIED) return null;
    const bytes = new Uint8Array(this.bytes.subarray(this.from));
    bytes[FLAGS_AT] = TOMBSTONE;
    return decodeRecord(bytes);
  }

  /** See `expiryOf`. */
  get expiresAt(): number | null {
    return expiryIn(this.bytes, this.from + bodyBytesOf(this.bytes, this.from));
  }

  get key(): string {
    return keyIn(this.bytes.subarray(this.from));
  }

  /** The key if it is reserved; null for ordinary keys, which startup need not read. */
  get reservedKey(): string | null {
    if (this.bytes[this.from + KEY_AT] !== 0) return null;
    const { key } = this;
    return isReserved(key) ? key : null;
  }

  get id(): RecordId {
    const at = this.digestsAt + DIGEST_BYTES;
    return this.digests.toString('hex', at, at + DIGEST_BYTES) as RecordId;
  }

  /** Path and id, which older versions did not store. */
  #digested(): Buffer {
    const bytes = this.bytes;
    const digests = Buffer.allocUnsafe(2 * DIGEST_BYTES);
    writeDigests(keyIn(bytes), idOf(bytes, bodyBytesOf(bytes)), digests, 0);
    return digests;
  }
}

function writeDigests(key: string, id: RecordId, target: Buffer, at: number): void {
  writePath(key, target, at);
  target.write(id, at + DIGEST_BYTES, 'hex');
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
