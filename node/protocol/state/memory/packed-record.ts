/**
 * Defines the packed form of a record, which is the compact encoding in which a node holds its records in memory.
 * packed-records.ts manages that memory.
 *
 * The packed form omits the redundant fields of the canonical encoding (record.ts), and uses short numbers for authors
 * and sequence numbers. That saves about 60 bytes for each record, and about 40 more for each range in its context. The
 * context is the list of earlier records that this record replaces. Unpacking restores the record byte for byte.
 *
 * A varint is an integer with seven bits in each byte, lowest bits first, where a set top bit means that another byte
 * follows.
 *
 * A dot is an author and a sequence number. An origin is an entry in a table (origin-table.ts) that holds an author and
 * a base sequence number. A dot is packed as two varints: the number of an origin, and the distance from its base.
 *
 * An author signs several records together as one commit. A record's seal is that signature, together with the proof
 * that the record belongs to the commit. A record's body is its canonical encoding without the seal.
 *
 * A packed record has these fields:
 *
 *     varint   the length of the key, followed by the key in UTF-8
 *     varint   the serial number, which is the record's position in the store on disk
 *     varint   8 × the number of context ranges, plus the record's flags, plus 4 if the body is on disk
 *     dot      the record's dot
 *     varint   the wall-clock time of the timestamp, as a difference (see `encodeWallTime`)
 *     varint   the counter of the timestamp
 *     varint   the expiry time, only if the value expires
 *     ...      the context ranges (see `packContextRange`)
 *     ...      the value, which extends up to the next field
 *     u16      the record's index in its commit
 *     u32      a link to the record's seal in seal-store.ts, or 0 if it is not signed yet
 *
 * The body of a large record stays on disk (record-bodies.ts). Instead of the last three fields, its packed form has
 * the record's id (32 bytes) and the length of its body (u32).
 *
 * This file does not validate bytes. They come from a record that this node has created, decoded or stored itself.
 */
import { toNodeId, PUBLIC_KEY_BYTES, type RecordId } from '../../ids.ts';
import type { Timestamp } from '../clock.ts';
import { viewAsBuffer } from '../stored-form.ts';
import { SEAL_INDEX_OFFSET } from '../log/commit.ts';
import {
  RECORD_AUTHOR_OFFSET,
  computeBodyLength,
  createDotRange,
  EXPIRES_FLAG,
  EXPIRY_BYTES,
  RECORD_FLAGS_OFFSET,
  getRecordFlags,
  computeRecordId,
  RANGE_BYTES,
  RECORD_VERSION,
  RECORD_TIMESTAMP_OFFSET,
  TOMBSTONE_FLAG,
  type Dot,
  type DotRange,
  type SignedRecord,
} from '../record.ts';
import type { StoredRecord } from '../write.ts';
import { areByteRangesEqual, HASH_BYTES } from './digest-buffers.ts';
import type { OriginTable } from './origin-table.ts';
import type { SealLink, SealStore } from './seal-store.ts';

// These are the sizes and offsets of fields in the canonical encoding.
const CANONICAL_DOT_BYTES = PUBLIC_KEY_BYTES + 8;
const WALL_MS_BYTES = 6;
const COUNTER_BYTES = 2;
const KEY_LENGTH_BYTES = 2;
const RANGE_COUNT_BYTES = 2;
const VALUE_LENGTH_BYTES = 4;
const CANONICAL_COUNTER_OFFSET = RECORD_TIMESTAMP_OFFSET + WALL_MS_BYTES;
const CANONICAL_KEY_LENGTH_OFFSET = CANONICAL_COUNTER_OFFSET + COUNTER_BYTES;
const CANONICAL_KEY_OFFSET = CANONICAL_KEY_LENGTH_OFFSET + KEY_LENGTH_BYTES;

// These describe the packed form. Its trailer is the fields of fixed size at its end.
const SEAL_LINK_BYTES = 4;
const COMMIT_INDEX_BYTES = 2;
const SEAL_TRAILER_BYTES = COMMIT_INDEX_BYTES + SEAL_LINK_BYTES;
const BODY_LENGTH_BYTES = 4;
const BODY_REFERENCE_TRAILER_BYTES = HASH_BYTES + BODY_LENGTH_BYTES;
const NO_SEAL_LINK = 0;
const BODY_ON_DISK_FLAG = 4;
/** The flags take the lowest three bits of their varint, and the number of context ranges takes the rest. */
const FLAG_BITS = 3;
/** Marks a context range whose last dot has no origin, and is therefore stored in its canonical encoding. */
const NO_ORIGIN_MARKER = 0;

/** Each byte of a varint holds a digit below this base. The same value is the bit that means "another byte follows". */
const VARINT_BASE = 0x80;
const VARINT_DIGIT_MASK = 0x7f;
/** A varint below 2^53 takes at most this many bytes. */
const MAX_VARINT_BYTES = 8;

/** Up to this many bytes, comparing in a loop is faster than calling native code. */
const MAX_LOOP_COMPARISON_BYTES = 512;
const MICROSECONDS_PER_MS = 1_000;
const NO_BYTES = new Uint8Array(0);

/** The input of `packRecord`. */
export interface PackableRecord {
  /** Contains the canonical encoding of a valid record, from `offset` to the end. */
  readonly bytes: Buffer;
  readonly offset: number;
  /** The 32 bytes of the record's id if its body stays on disk, or null to pack the whole record. */
  readonly id: Buffer | null;
}

/** Identifies the body of a large record, which is kept on disk. */
export interface BodyReference {
  readonly id: RecordId;
  /** The length of the record's canonical encoding without the seal. */
  readonly bodyBytes: number;
}

/** The tables and functions that supply the parts of a record that its packed form only refers to. */
export interface PackingDependencies {
  readonly origins: OriginTable;
  readonly seals: SealStore;
  /** Returns the canonical bytes of a large record, or null if they are not available. */
  readonly readBody: (serial: number, id: RecordId) => Uint8Array | null;
}

/** The fields that can be read from a packed record cheaply, without unpacking the whole record. */
export interface PackedRecordSummary {
  readonly serial: number;
  readonly dot: Dot;
  readonly stamp: Timestamp;
}

interface PackedDot {
  readonly originNumber: number;
  /** The dot's sequence number minus the origin's base sequence number. */
  readonly distanceFromBase: number;
}

/** A packed dot, or the dot's 40 canonical bytes if it has no origin. Only dots in a context can lack an origin. */
type EncodedDot = PackedDot | Buffer;

/** A range of a context, which consists of `length` consecutive dots that end with `lastDot`. */
interface PackedRange {
  readonly length: number;
  readonly lastDot: EncodedDot;
}

/** All fields of a packed record that come before its value. The offsets refer to the buffer with the packed record. */
interface PackedMetadata {
  readonly keyOffset: number;
  readonly keyLength: number;
  readonly serial: number;
  readonly flags: number;
  readonly packedDot: PackedDot;
  readonly encodedWallTime: number;
  readonly counter: number;
  readonly expiresAt: number | undefined;
  readonly ranges: readonly PackedRange[];
  readonly valueOffset: number;
}

/**
 * Returns the maximum number of bytes that `packRecord` writes for a valid record with this canonical length. In the
 * worst case, packing adds the serial number, the seal's trailer, and one byte for each range of the context.
 */
export function computeMaxPackedBytes(canonicalLength: number): number {
  // Each range contains a dot, which limits how many ranges fit into the canonical length.
  const maxRangeCount = Math.ceil(canonicalLength / CANONICAL_DOT_BYTES);
  return canonicalLength + maxRangeCount + MAX_VARINT_BYTES + SEAL_TRAILER_BYTES;
}

/**
 * Writes the packed form of a record to the start of `target`.
 *
 * @param target Must have room for the number of bytes that `computeMaxPackedBytes` returns.
 * @returns The number of bytes written.
 */
export function packRecord(
  serial: number,
  record: PackableRecord,
  dependencies: PackingDependencies,
  target: Buffer,
): number {
  const { bytes: canonical, offset: recordStart, id } = record;
  const { origins, seals } = dependencies;

  // Locate the fields of variable length in the canonical encoding.
  const keyLength = canonical.readUInt16BE(recordStart + CANONICAL_KEY_LENGTH_OFFSET);
  const keyStart = recordStart + CANONICAL_KEY_OFFSET;
  const keyEnd = keyStart + keyLength;
  const rangeCount = canonical.readUInt16BE(keyEnd);
  const rangesStart = keyEnd + RANGE_COUNT_BYTES;
  const rangesEnd = rangesStart + rangeCount * RANGE_BYTES;
  const bodyLength = computeBodyLength(canonical, recordStart);
  const bodyEnd = recordStart + bodyLength;

  let offset = writeVarint(target, 0, keyLength);
  offset += canonical.copy(target, offset, keyStart, keyEnd);
  offset = writeVarint(target, offset, serial);

  const flags =
    canonical.readUInt8(recordStart + RECORD_FLAGS_OFFSET) + (id === null ? 0 : BODY_ON_DISK_FLAG);
  offset = writeVarint(target, offset, combineRangeCountAndFlags(rangeCount, flags));
  offset = packDot(canonical, recordStart + RECORD_AUTHOR_OFFSET, origins, target, offset);
  offset = packTimestamp(canonical, recordStart, target, offset);

  const hasExpiry = (flags & EXPIRES_FLAG) !== 0;
  if (hasExpiry) {
    const expiresAt = canonical.readUIntBE(bodyEnd - EXPIRY_BYTES, EXPIRY_BYTES);
    offset = writeVarint(target, offset, expiresAt);
  }

  for (let rangeOffset = rangesStart; rangeOffset < rangesEnd; rangeOffset += RANGE_BYTES) {
    offset = packContextRange(canonical, rangeOffset, origins, target, offset);
  }

  // A large record ends with a reference to its body on disk.
  if (id !== null) {
    offset += id.copy(target, offset);
    target.writeUInt32LE(bodyLength, offset);
    return offset + BODY_LENGTH_BYTES;
  }

  const valueLength = canonical.readUInt32BE(rangesEnd);
  const valueStart = rangesEnd + VALUE_LENGTH_BYTES;
  offset += canonical.copy(target, offset, valueStart, valueStart + valueLength);

  const packedEnd = offset + SEAL_TRAILER_BYTES;
  const hasSeal = bodyEnd !== canonical.length;
  if (hasSeal) packSeal(canonical, bodyEnd, seals, target, packedEnd);
  else writeSealTrailer(target, packedEnd, 0, NO_SEAL_LINK);
  return packedEnd;
}

/**
 * Adds a record's seal to the seal store, and links the packed record to it. This is also used for a record that was
 * packed before it was signed.
 *
 * @param canonical Contains the seal, from `sealOffset` to the end.
 * @param packedEnd The offset in `packed` at which the packed record ends.
 */
export function packSeal(
  canonical: Buffer,
  sealOffset: number,
  seals: SealStore,
  packed: Buffer,
  packedEnd: number,
): void {
  const indexInCommit = canonical.readUInt16BE(sealOffset + SEAL_INDEX_OFFSET);
  const link = seals.add(canonical, sealOffset);
  writeSealTrailer(packed, packedEnd, indexInCommit, link);
}

/**
 * Unpacks the record that lies between `start` and `end`. If it is a large record whose body is lost, the result has
 * empty bytes and an empty value (see `isBodyAvailable`).
 */
export function unpackRecord(
  packed: Buffer,
  start: number,
  end: number,
  dependencies: PackingDependencies,
): StoredRecord {
  const metadata = readPackedMetadata(packed, start);
  const isBodyOnDisk = (metadata.flags & BODY_ON_DISK_FLAG) !== 0;
  const record = isBodyOnDisk
    ? unpackLargeRecord(packed, end, metadata, dependencies)
    : unpackSmallRecord(packed, end, metadata, dependencies);
  return { serial: metadata.serial, record };
}

/**
 * Returns a copy of a large record with the given body.
 *
 * @param body The record's canonical bytes, or null to create a copy without bytes (see `isBodyAvailable`).
 */
export function copyRecordWithBody(record: SignedRecord, body: Uint8Array | null): SignedRecord {
  const { key, expiresAt, dot, context, stamp, id } = record;
  const bytes = body ?? NO_BYTES;
  const value = readCanonicalValue(bytes, Buffer.byteLength(key), context.length);
  return { key, value, expiresAt, dot, context, stamp, id, bytes };
}

/**
 * Returns whether the packed record between `start` and `end` is identical to the given valid record, including the
 * seal. The record is not unpacked. A large record, whose body is on disk, is compared only by its id.
 */
export function matchesPackedRecord(
  record: SignedRecord,
  packed: Buffer,
  start: number,
  end: number,
  dependencies: PackingDependencies,
): boolean {
  const { bytes: canonical, context } = record;
  const reader = new PackedFieldReader(packed, start);
  const keyLength = reader.readVarint();
  const keyOffset = reader.skipBytes(keyLength);
  reader.skipSerial();

  const rangeCountAndFlags = reader.readVarint();
  const isBodyOnDisk = (rangeCountAndFlags & BODY_ON_DISK_FLAG) !== 0;
  if (isBodyOnDisk) return readLargeRecordId(packed, end) === record.id;
  if (rangeCountAndFlags !== combineRangeCountAndFlags(context.length, getRecordFlags(record))) return false;
  if (!matchesFieldsAfterFlags(record, reader, dependencies.origins)) return false;

  // The reader has now reached the value. The key, the value and the seal are compared with the canonical bytes.
  const valueLength = end - SEAL_TRAILER_BYTES - reader.offset;
  const canonicalValueOffset = computeValueLengthOffset(keyLength, context.length) + VALUE_LENGTH_BYTES;
  const expiryLength = record.expiresAt === undefined ? 0 : EXPIRY_BYTES;
  const bodyLength = computeBodyLength(canonical);
  if (bodyLength !== canonicalValueOffset + valueLength + expiryLength) return false;
  if (!haveSameBytes(packed, keyOffset, canonical, CANONICAL_KEY_OFFSET, keyLength)) return false;
  if (!haveSameBytes(packed, reader.offset, canonical, canonicalValueOffset, valueLength)) return false;

  const seal = readSeal(packed, end, dependencies.seals);
  const hasSameSealLength = canonical.length - bodyLength === seal.length;
  return hasSameSealLength && haveSameBytes(seal, 0, canonical, bodyLength, seal.length);
}

/** Reads the serial number, the dot and the timestamp of the record that is packed at `start`. */
export function unpackSummary(packed: Buffer, start: number, origins: OriginTable): PackedRecordSummary {
  const reader = new PackedFieldReader(packed, start);
  reader.skipKey();
  const serial = reader.readVarint();
  reader.skipFlags();
  const dot = decodeDot(reader.readDot(), origins);
  const wallMs = decodeWallTime(reader.readVarint(), dot.sequence);
  const counter = reader.readVarint();
  return { serial, dot, stamp: { wallMs, counter } };
}

export function unpackDot(packed: Buffer, start: number, origins: OriginTable): Dot {
  const reader = new PackedFieldReader(packed, start);
  reader.skipKey();
  reader.skipSerial();
  reader.skipFlags();
  return decodeDot(reader.readDot(), origins);
}

/** Returns the id and the body length of a large record, or null if the whole record is packed. */
export function readBodyReference(packed: Buffer, start: number, end: number): BodyReference | null {
  const isBodyOnDisk = hasPackedFlag(packed, start, BODY_ON_DISK_FLAG);
  if (!isBodyOnDisk) return null;

  return { id: readLargeRecordId(packed, end), bodyBytes: packed.readUInt32LE(end - BODY_LENGTH_BYTES) };
}

/** Returns whether the record that is packed at `start` is a tombstone, which is the record of a delete. */
export function isPackedTombstone(packed: Buffer, start: number): boolean {
  return hasPackedFlag(packed, start, TOMBSTONE_FLAG);
}

export function readPackedSerial(packed: Buffer, start: number): number {
  const reader = new PackedFieldReader(packed, start);
  reader.skipKey();
  return reader.readVarint();
}

/** Returns the link to a record's seal, or null if the record is not signed yet. The record must not be large. */
export function readPackedSealLink(packed: Buffer, end: number): SealLink | null {
  const link = packed.readUInt32LE(end - SEAL_LINK_BYTES);
  return link === NO_SEAL_LINK ? null : link;
}

/** Returns the offset of the key of the record that is packed at `start`. */
export function getPackedKeyOffset(packed: Buffer, start: number): number {
  const firstByte = packed[start] ?? 0;
  const lengthFieldBytes = firstByte < VARINT_BASE ? 1 : 2;
  return start + lengthFieldBytes;
}

/**
 * Returns the length of the key in bytes. A key has at most 16,383 bytes, so its length is a varint of one or two
 * bytes.
 */
export function readPackedKeyLength(packed: Buffer, start: number): number {
  const firstByte = packed[start] ?? 0;
  if (firstByte < VARINT_BASE) return firstByte;

  const secondByte = packed[start + 1] ?? 0;
  return (firstByte & VARINT_DIGIT_MASK) + VARINT_BASE * secondByte;
}

// The following functions write single fields of the packed form. If one returns a number, that number is the offset in
// `target` at which the next field begins.

function packDot(
  canonical: Buffer,
  dotOffset: number,
  origins: OriginTable,
  target: Buffer,
  targetOffset: number,
): number {
  const sequence = readCanonicalSequence(canonical, dotOffset);
  // `intern` finds a suitable origin for the dot, or adds one to the table.
  const originNumber = origins.intern(canonical, dotOffset, sequence);
  const distanceFromBase = sequence - origins.getOrigin(originNumber).sequence;

  const offset = writeVarint(target, targetOffset, originNumber);
  return writeVarint(target, offset, distanceFromBase);
}

function packTimestamp(canonical: Buffer, recordStart: number, target: Buffer, targetOffset: number): number {
  const sequence = readCanonicalSequence(canonical, recordStart + RECORD_AUTHOR_OFFSET);
  const wallMs = canonical.readUIntBE(recordStart + RECORD_TIMESTAMP_OFFSET, WALL_MS_BYTES);
  const counter = canonical.readUInt16BE(recordStart + CANONICAL_COUNTER_OFFSET);

  const offset = writeVarint(target, targetOffset, encodeWallTime(wallMs, sequence));
  return writeVarint(target, offset, counter);
}

/**
 * Packs one range of a context. The range's length comes first. Its last dot follows in one of two forms:
 * - If the dot has an origin: the origin's number plus one, and the distance from the origin's base.
 * - Otherwise: `NO_ORIGIN_MARKER`, which is 0, and the dot's 40 canonical bytes.
 */
function packContextRange(
  canonical: Buffer,
  rangeOffset: number,
  origins: OriginTable,
  target: Buffer,
  targetOffset: number,
): number {
  // A canonical range consists of its last dot, followed by the sequence number just before its first dot.
  const dotEnd = rangeOffset + CANONICAL_DOT_BYTES;
  const lastSequence = readCanonicalSequence(canonical, rangeOffset);
  // This finds an origin for the dot, or returns null if the dot gets none.
  const originNumber = origins.internForContext(canonical, rangeOffset, lastSequence);
  const sequenceBeforeRange = readUint64(canonical, dotEnd);
  let offset = writeVarint(target, targetOffset, lastSequence - sequenceBeforeRange);

  if (originNumber === null) {
    offset = writeVarint(target, offset, NO_ORIGIN_MARKER);
    offset += canonical.copy(target, offset, rangeOffset, dotEnd);
    return offset;
  }

  const distanceFromBase = lastSequence - origins.getOrigin(originNumber).sequence;
  offset = writeVarint(target, offset, originNumber + 1);
  return writeVarint(target, offset, distanceFromBase);
}

function writeSealTrailer(packed: Buffer, packedEnd: number, indexInCommit: number, link: SealLink): void {
  packed.writeUInt16LE(indexInCommit, packedEnd - SEAL_TRAILER_BYTES);
  packed.writeUInt32LE(link, packedEnd - SEAL_LINK_BYTES);
}

function writeVarint(target: Buffer, targetOffset: number, value: number): number {
  let offset = targetOffset;
  let remainingValue = value;

  // Division is used instead of shifts, because the value may have more than 32 bits.
  while (remainingValue >= VARINT_BASE) {
    target[offset] = (remainingValue % VARINT_BASE) | VARINT_BASE;
    offset += 1;
    remainingValue = Math.floor(remainingValue / VARINT_BASE);
  }
  target[offset] = remainingValue;
  return offset + 1;
}

function combineRangeCountAndFlags(rangeCount: number, flags: number): number {
  return (rangeCount << FLAG_BITS) + flags;
}

/**
 * Encodes the wall-clock time of a record's timestamp as a small number.
 *
 * When a node starts, its sequence numbers continue from the current time in microseconds (own-sequence.ts). A sequence
 * number divided by 1,000 is therefore close to the record's time in milliseconds, and only the difference is stored.
 * The difference may be negative, so it is zigzag-encoded, which maps 0, -1, 1, -2, 2 to 0, 1, 2, 3, 4.
 */
function encodeWallTime(wallMs: number, sequence: number): number {
  const differenceMs = wallMs - estimateWallMs(sequence);
  return differenceMs < 0 ? -2 * differenceMs - 1 : 2 * differenceMs;
}

/** Reverses `encodeWallTime`, and returns the time in ms since the epoch. */
function decodeWallTime(encodedWallTime: number, sequence: number): number {
  const isNegative = encodedWallTime % 2 !== 0;
  const differenceMs = isNegative ? -(encodedWallTime + 1) / 2 : encodedWallTime / 2;
  return estimateWallMs(sequence) + differenceMs;
}

function estimateWallMs(sequence: number): number {
  return Math.floor(sequence / MICROSECONDS_PER_MS);
}

// The following functions read the packed form.

function readPackedMetadata(packed: Buffer, start: number): PackedMetadata {
  const reader = new PackedFieldReader(packed, start);
  const keyLength = reader.readVarint();
  const keyOffset = reader.skipBytes(keyLength);
  const serial = reader.readVarint();

  const rangeCountAndFlags = reader.readVarint();
  const rangeCount = rangeCountAndFlags >>> FLAG_BITS;
  const flags = rangeCountAndFlags - (rangeCount << FLAG_BITS);

  const packedDot = reader.readDot();
  const encodedWallTime = reader.readVarint();
  const counter = reader.readVarint();
  const hasExpiry = (flags & EXPIRES_FLAG) !== 0;
  const expiresAt = hasExpiry ? reader.readVarint() : undefined;

  const ranges: PackedRange[] = [];
  for (let i = 0; i < rangeCount; i++) ranges.push(reader.readRange());

  const valueOffset = reader.offset;
  return {
    keyOffset,
    keyLength,
    serial,
    flags,
    packedDot,
    encodedWallTime,
    counter,
    expiresAt,
    ranges,
    valueOffset,
  };
}

/** Builds a record from its packed metadata and from its body on disk. */
function unpackLargeRecord(
  packed: Buffer,
  end: number,
  metadata: PackedMetadata,
  dependencies: PackingDependencies,
): SignedRecord {
  const { keyOffset, keyLength, expiresAt, ranges } = metadata;
  const key = packed.toString('utf8', keyOffset, keyOffset + keyLength);
  const dot = decodeDot(metadata.packedDot, dependencies.origins);
  const stamp = { wallMs: decodeWallTime(metadata.encodedWallTime, dot.sequence), counter: metadata.counter };

  const context = ranges.map((range) => {
    const lastDot = decodeDot(range.lastDot, dependencies.origins);
    return createDotRange(lastDot, lastDot.sequence - range.length);
  });

  const id = readLargeRecordId(packed, end);
  const bytes = dependencies.readBody(metadata.serial, id) ?? NO_BYTES;
  const value = readCanonicalValue(bytes, keyLength, ranges.length);
  return { key, value, expiresAt, dot, context, stamp, id, bytes };
}

/** Builds a record that is packed completely. Its canonical bytes are restored, and its id is computed from them. */
function unpackSmallRecord(
  packed: Buffer,
  end: number,
  metadata: PackedMetadata,
  dependencies: PackingDependencies,
): SignedRecord {
  const { keyOffset, keyLength, flags, counter, expiresAt, ranges, valueOffset } = metadata;
  const { origins, seals } = dependencies;
  const keyEnd = keyOffset + keyLength;
  const valueEnd = end - SEAL_TRAILER_BYTES;
  const valueLength = valueEnd - valueOffset;
  const seal = readSeal(packed, end, seals);

  // Allocate the canonical bytes. `canonical` is a view of the same memory that has the methods of a Buffer.
  const valueLengthOffset = computeValueLengthOffset(keyLength, ranges.length);
  const canonicalValueOffset = valueLengthOffset + VALUE_LENGTH_BYTES;
  const expiryLength = expiresAt === undefined ? 0 : EXPIRY_BYTES;
  const bodyLength = canonicalValueOffset + valueLength + expiryLength;
  const bytes = new Uint8Array(bodyLength + seal.length);
  const canonical = Buffer.from(bytes.buffer);

  // Write the fields of fixed size.
  canonical[0] = RECORD_VERSION;
  canonical[RECORD_FLAGS_OFFSET] = flags & (TOMBSTONE_FLAG | EXPIRES_FLAG);
  const dot = restoreCanonicalDot(metadata.packedDot, origins, canonical, RECORD_AUTHOR_OFFSET);
  const wallMs = decodeWallTime(metadata.encodedWallTime, dot.sequence);
  canonical.writeUIntBE(wallMs, RECORD_TIMESTAMP_OFFSET, WALL_MS_BYTES);
  canonical.writeUInt16BE(counter, CANONICAL_COUNTER_OFFSET);

  // Write the key and the context.
  canonical.writeUInt16BE(keyLength, CANONICAL_KEY_LENGTH_OFFSET);
  packed.copy(canonical, CANONICAL_KEY_OFFSET, keyOffset, keyEnd);
  const rangeCountOffset = CANONICAL_KEY_OFFSET + keyLength;
  canonical.writeUInt16BE(ranges.length, rangeCountOffset);
  const rangesStart = rangeCountOffset + RANGE_COUNT_BYTES;
  const context = ranges.map((range, index) =>
    restoreCanonicalRange(range, origins, canonical, rangesStart + index * RANGE_BYTES),
  );

  // Write the value, the expiry time and the seal.
  canonical.writeUInt32BE(valueLength, valueLengthOffset);
  packed.copy(canonical, canonicalValueOffset, valueOffset, valueEnd);
  if (expiresAt !== undefined) canonical.writeUIntBE(expiresAt, bodyLength - EXPIRY_BYTES, EXPIRY_BYTES);
  seal.copy(canonical, bodyLength);

  const key = packed.toString('utf8', keyOffset, keyEnd);
  const isTombstone = (flags & TOMBSTONE_FLAG) !== 0;
  const value = isTombstone ? null : packed.toString('utf8', valueOffset, valueEnd);
  const id = computeRecordId(canonical, bodyLength);
  return { key, value, expiresAt, dot, context, stamp: { wallMs, counter }, id, bytes };
}

/**
 * Reads the packed dot, timestamp, expiry time and context, and returns whether they match the record. The caller must
 * have checked that the flags and the number of context ranges match.
 */
function matchesFieldsAfterFlags(
  record: SignedRecord,
  reader: PackedFieldReader,
  origins: OriginTable,
): boolean {
  const { dot, stamp, expiresAt, context } = record;
  if (!isSameDot(dot, reader.readDot(), origins)) return false;

  const wallMs = decodeWallTime(reader.readVarint(), dot.sequence);
  if (wallMs !== stamp.wallMs) return false;

  const counter = reader.readVarint();
  if (counter !== stamp.counter) return false;

  const packedExpiresAt = expiresAt === undefined ? undefined : reader.readVarint();
  if (packedExpiresAt !== expiresAt) return false;

  for (const range of context) {
    const packedRange = reader.readRange();
    // A range covers the sequence numbers that follow `after`, up to and including `sequence`.
    const rangeLength = range.sequence - (range.after ?? 0);
    if (packedRange.length !== rangeLength) return false;
    if (!isSameDot(range, packedRange.lastDot, origins)) return false;
  }
  return true;
}

function hasPackedFlag(packed: Buffer, start: number, flag: number): boolean {
  const reader = new PackedFieldReader(packed, start);
  reader.skipKey();
  reader.skipSerial();
  const rangeCountAndFlags = reader.readVarint();
  return (rangeCountAndFlags & flag) !== 0;
}

/**
 * Returns a packed record's seal, which is empty if the record is not signed yet. The result is a shared buffer, which
 * the next call overwrites.
 */
function readSeal(packed: Buffer, end: number, seals: SealStore): Buffer {
  const link = readPackedSealLink(packed, end);
  if (link === null) return packed.subarray(0, 0);

  const indexInCommit = packed.readUInt16LE(end - SEAL_TRAILER_BYTES);
  return seals.read(link, indexInCommit);
}

function readLargeRecordId(packed: Buffer, end: number): RecordId {
  return packed.toString('hex', end - BODY_REFERENCE_TRAILER_BYTES, end - BODY_LENGTH_BYTES) as RecordId;
}

function decodeDot(encodedDot: EncodedDot, origins: OriginTable): Dot {
  if (encodedDot instanceof Uint8Array) {
    const author = toNodeId(encodedDot.subarray(0, PUBLIC_KEY_BYTES));
    return { author, sequence: readCanonicalSequence(encodedDot, 0) };
  }

  const origin = origins.getOrigin(encodedDot.originNumber);
  return { author: origin.author, sequence: origin.sequence + encodedDot.distanceFromBase };
}

function isSameDot(dot: Dot, encodedDot: EncodedDot, origins: OriginTable): boolean {
  const decodedDot = decodeDot(encodedDot, origins);
  return decodedDot.author === dot.author && decodedDot.sequence === dot.sequence;
}

function haveSameBytes(
  a: Buffer,
  offsetA: number,
  b: Uint8Array,
  offsetB: number,
  byteCount: number,
): boolean {
  if (byteCount <= MAX_LOOP_COMPARISON_BYTES) return areByteRangesEqual(a, offsetA, b, offsetB, byteCount);
  return a.compare(b, offsetB, offsetB + byteCount, offsetA, offsetA + byteCount) === 0;
}

// The following functions read and write the canonical encoding.

/** Returns the offset of the field that holds the length of the value. */
function computeValueLengthOffset(keyLength: number, rangeCount: number): number {
  return CANONICAL_KEY_OFFSET + keyLength + RANGE_COUNT_BYTES + rangeCount * RANGE_BYTES;
}

/** Returns the value of a record that is not a tombstone, or the empty string if `canonical` is empty. */
function readCanonicalValue(canonical: Uint8Array, keyLength: number, rangeCount: number): string {
  if (canonical.length === 0) return '';

  const buffer = viewAsBuffer(canonical);
  const valueLengthOffset = computeValueLengthOffset(keyLength, rangeCount);
  const valueLength = buffer.readUInt32BE(valueLengthOffset);
  const valueStart = valueLengthOffset + VALUE_LENGTH_BYTES;
  return buffer.toString('utf8', valueStart, valueStart + valueLength);
}

function readCanonicalSequence(canonical: Buffer, dotOffset: number): number {
  return readUint64(canonical, dotOffset + PUBLIC_KEY_BYTES);
}

/** Writes the canonical encoding of a dot into `target`, and returns the decoded dot. */
function restoreCanonicalDot(
  encodedDot: EncodedDot,
  origins: OriginTable,
  target: Buffer,
  offset: number,
): Dot {
  const dot = decodeDot(encodedDot, origins);
  if (encodedDot instanceof Uint8Array) encodedDot.copy(target, offset);
  else origins.writePublicKey(encodedDot.originNumber, target, offset);

  writeUint64(target, offset + PUBLIC_KEY_BYTES, dot.sequence);
  return dot;
}

/** Writes the canonical encoding of a context range into `target`, and returns the decoded range. */
function restoreCanonicalRange(
  range: PackedRange,
  origins: OriginTable,
  target: Buffer,
  offset: number,
): DotRange {
  const lastDot = restoreCanonicalDot(range.lastDot, origins, target, offset);
  const sequenceBeforeRange = lastDot.sequence - range.length;
  writeUint64(target, offset + CANONICAL_DOT_BYTES, sequenceBeforeRange);
  return createDotRange(lastDot, sequenceBeforeRange);
}

function readUint64(source: Buffer, offset: number): number {
  const highHalf = source.readUInt32BE(offset);
  const lowHalf = source.readUInt32BE(offset + 4);
  return highHalf * 2 ** 32 + lowHalf;
}

function writeUint64(target: Buffer, offset: number, value: number): void {
  const highHalf = Math.floor(value / 2 ** 32);
  const lowHalf = value % 2 ** 32;
  target.writeUInt32BE(highHalf, offset);
  target.writeUInt32BE(lowHalf, offset + 4);
}

/** Reads the fields of a packed record one after another. */
class PackedFieldReader {
  readonly #bytes: Buffer;
  /** The offset of the next field. */
  offset: number;

  constructor(bytes: Buffer, offset: number) {
    this.#bytes = bytes;
    this.offset = offset;
  }

  readVarint(): number {
    let value = 0;
    let digitWeight = 1;
    for (;;) {
      const byte = this.#bytes[this.offset] ?? 0;
      this.offset += 1;
      value += (byte & VARINT_DIGIT_MASK) * digitWeight;

      const isLastByte = byte < VARINT_BASE;
      if (isLastByte) return value;
      digitWeight *= VARINT_BASE;
    }
  }

  readDot(): PackedDot {
    const originNumber = this.readVarint();
    const distanceFromBase = this.readVarint();
    return { originNumber, distanceFromBase };
  }

  /** Reads a range that `packContextRange` has written. */
  readRange(): PackedRange {
    const length = this.readVarint();
    const originMarker = this.readVarint();
    if (originMarker === NO_ORIGIN_MARKER) {
      const dotOffset = this.skipBytes(CANONICAL_DOT_BYTES);
      return { length, lastDot: this.#bytes.subarray(dotOffset, this.offset) };
    }

    const distanceFromBase = this.readVarint();
    return { length, lastDot: { originNumber: originMarker - 1, distanceFromBase } };
  }

  /** Skips this many bytes, and returns the offset at which they begin. */
  skipBytes(byteCount: number): number {
    const startOffset = this.offset;
    this.offset += byteCount;
    return startOffset;
  }

  skipKey(): void {
    const keyLength = this.readVarint();
    this.skipBytes(keyLength);
  }

  skipSerial(): void {
    this.readVarint();
  }

  skipFlags(): void {
    this.readVarint();
  }
}
