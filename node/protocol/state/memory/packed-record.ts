/**
 * The in-memory layout of a live record and its serial: the canonical bytes without redundant fields, and with short
 * numbers for authors and sequences. That saves about 60 bytes against the canonical form, and 40 per context entry.
 * Unpacking gives the same record, byte for byte.
 *
 *     length, key           UTF-8
 *     serial
 *     8 × entries of the context + the flags of the record + 4 when its body is elsewhere
 *     dot
 *     wallMs                its difference d to sequence / 1000: 2d when d ≥ 0, else -2d - 1
 *     counter
 *     expiresAt             if the value expires
 *     entries × entry       the length of the range; then its last dot, whose origin is numbered from 1, or 0 and the
 *                           dot's 40 canonical bytes
 *     value                 up to what follows
 *     u16 index, u32 link   the seal (`seals.ts`); link 0: a draft without one
 *
 * A large record has only its head here: value and seal are replaced by its id (32 bytes) and its length (u32).
 * `bodies.ts` returns the full bytes for that id.
 *
 * A number without a width is a varint: seven bits a byte, the lowest first, the top bit set when more follow. A dot is
 * the number of its origin (`origin-table.ts`) and the difference of the two sequences.
 *
 * An author's sequences begin at the time in µs and grow one by one (`own-sequence.ts`), so those of one run are close
 * to each other and to the stamps.
 *
 * Bytes are not checked here: they come from `draftRecord`, from `decodeRecord` or from the local store.
 */
import { nodeIdOf, PUBLIC_KEY_BYTES, type RecordId } from '../../ids.ts';
import type { Stamp } from '../clock.ts';
import { bufferOf } from '../kept-record.ts';
import {
  bodyBytesOf,
  dotRange,
  EXPIRES,
  EXPIRY_BYTES,
  FLAGS_AT,
  flagsOf,
  idOf,
  RANGE_BYTES,
  RECORD_VERSION,
  TOMBSTONE,
  type Dot,
  type DotRange,
  type SignedRecord,
} from '../record.ts';
import type { StoredRecord } from '../write.ts';
import type { OriginTable } from './origin-table.ts';
import type { SealLink, Seals } from './seals.ts';

/** the start of the canonical form: version, flags, author, sequence */
const HEAD_BYTES = 1 + 1 + PUBLIC_KEY_BYTES + 8;
const DOT_BYTES = PUBLIC_KEY_BYTES + 8;
const WALL_BYTES = 6;
const VALUE_LENGTH_BYTES = 4;
/** a varint below 2^53 */
const SERIAL_BYTES_MAX = 8;
const LINK_BYTES = 4;
/** After the value: index and link. */
const SEAL_BYTES = 2 + LINK_BYTES;
const NO_SEAL = 0;
const ELSEWHERE = 4;
const LENGTH_BYTES = 4;
const ELSEWHERE_BYTES = 32 + LENGTH_BYTES;

export interface Packable {
  readonly bytes: Buffer;
  readonly from: number;
  readonly id: Buffer | null;
}

export interface BodyOnDisk {
  readonly id: RecordId;
  /** without the seal */
  readonly bytes: number;
}

/** The canonical bytes of a record whose head is here; null: they are lost. */
type BodyOf = (serial: number, id: RecordId) => Uint8Array | null;

/** What packed records share. */
export interface Shared {
  readonly origins: OriginTable;
  readonly seals: Seals;
  readonly bodyOf: BodyOf;
}

/**
 * The most bytes that `pack` writes: it adds serial and seal link, and at most one byte to an entry of the context.
 *
 * @param canonicalBytes of a legal record
 */
export function packedBytesMax(canonicalBytes: number): number {
  return canonicalBytes + Math.ceil(canonicalBytes / DOT_BYTES) + SERIAL_BYTES_MAX + SEAL_BYTES;
}

/**
 * @param bytes a legal record, canonical, from `from` to their end
 * @param id its 32 bytes, to pack only the head; null packs all of it
 * @param target with `packedBytesMax` bytes of room
 * @returns the number of bytes written
 */
export function pack(
  serial: number,
  { bytes, from, id }: Packable,
  { origins, seals }: Shared,
  target: Buffer,
): number {
  const keyAt = from + HEAD_BYTES + WALL_BYTES + 2 + 2;
  const keyEnd = keyAt + bytes.readUInt16BE(keyAt - 2);
  const count = bytes.readUInt16BE(keyEnd);
  let to = writeVarint(target, 0, keyEnd - keyAt);
  to += bytes.copy(target, to, keyAt, keyEnd);
  to = writeVarint(target, to, serial);
  const kind = bytes.readUInt8(from + FLAGS_AT) + (id === null ? 0 : ELSEWHERE);
  to = writeVarint(target, to, 8 * count + kind);
  to = packDot(bytes, from + 2, origins, target, to);
  const late = bytes.readUIntBE(from + HEAD_BYTES, WALL_BYTES) - msOf(sequenceAt(bytes, from + 2));
  to = writeVarint(target, to, late < 0 ? -2 * late - 1 : 2 * late);
  to = writeVarint(target, to, bytes.readUInt16BE(from + HEAD_BYTES + WALL_BYTES));
  const bodyEnd = from + bodyBytesOf(bytes, from);
  if ((kind & EXPIRES) !== 0)
    to = writeVarint(target, to, bytes.readUIntBE(bodyEnd - EXPIRY_BYTES, EXPIRY_BYTES));
  const valueAt = keyEnd + 2 + count * RANGE_BYTES + VALUE_LENGTH_BYTES;
  for (let at = keyEnd + 2; at < valueAt - VALUE_LENGTH_BYTES; at += RANGE_BYTES)
    to = packEntry(bytes, at, origins, target, to);
  if (id !== null) return target.writeUInt32LE(bodyEnd - from, to + id.copy(target, to));
  const valueEnd = valueAt + bytes.readUInt32BE(valueAt - VALUE_LENGTH_BYTES);
  to += bytes.copy(target, to, valueAt, valueEnd);
  const end = to + SEAL_BYTES;
  if (bodyEnd === bytes.length) writeSeal(target, end, 0, NO_SEAL);
  else packSeal(bytes, bodyEnd, seals, target, end);
  return end;
}

/**
 * Adds the seal to a record that was packed as a draft.
 *
 * @param bytes with the seal from `from` to their end
 * @param end of the packed record
 */
export function packSeal(bytes: Buffer, from: number, seals: Seals, packed: Buffer, end: number): void {
  writeSeal(packed, end, bytes.readUInt16BE(from + 2), seals.add(bytes, from));
}

function writeSeal(packed: Buffer, end: number, index: number, link: SealLink): void {
  packed.writeUInt32LE(link, packed.writeUInt16LE(index, end - SEAL_BYTES));
}

/** The link to the seal of a record that is packed whole; null when `Seals` has none. */
export function packedSealLink(packed: Buffer, end: number): SealLink | null {
  const link = packed.readUInt32LE(end - LINK_BYTES);
  return link === NO_SEAL ? null : link;
}

/** The seal of a packed record, valid until the next call. */
function sealIn(packed: Buffer, end: number, seals: Seals): Buffer {
  const link = packed.readUInt32LE(end - LINK_BYTES);
  return link === NO_SEAL ? packed.subarray(0, 0) : seals.read(link, packed.readUInt16LE(end - SEAL_BYTES));
}

/** The record packed into the bytes from `start` to `end`. If its body is lost, see `isWhole`. */
export function unpack(
  packed: Buffer,
  start: number,
  end: number,
  { origins, seals, bodyOf }: Shared,
): StoredRecord {
  const reader = new Reader(packed, start);
  const keyBytes = reader.varint();
  const keyAt = reader.skip(keyBytes);
  const serial = reader.varint();
  const flags = reader.varint();
  const packedDot = reader.dot();
  const late = reader.varint();
  const counter = reader.varint();
  const expiresAt = (flags & EXPIRES) === 0 ? undefined : reader.varint();
  const entries: PackedRange[] = [];
  for (let left = flags >>> 3; left > 0; left--) entries.push(reader.range());
  const key = packed.toString('utf8', keyAt, keyAt + keyBytes);
  const lengthTo = valueLengthAt(keyBytes, entries.length);
  if ((flags & ELSEWHERE) !== 0) {
    const dot = dotOf(packedDot, origins);
    const id = packedId(packed, end);
    const bytes = bodyOf(serial, id) ?? NO_BYTES;
    const context = entries.map((entry) => rangeOf(entry, origins));
    const stamp = { wallMs: wallMsOf(dot, late), counter };
    return {
      serial,
      record: { key, value: valueIn(bytes, lengthTo), expiresAt, dot, context, stamp, id, bytes },
    };
  }

  const valueAt = reader.at;
  const valueEnd = end - SEAL_BYTES;
  const seal = sealIn(packed, end, seals);
  const keyTo = HEAD_BYTES + WALL_BYTES + 2 + 2;
  const bodyBytes =
    lengthTo + VALUE_LENGTH_BYTES + valueEnd - valueAt + (expiresAt === undefined ? 0 : EXPIRY_BYTES);
  const bytes = new Uint8Array(bodyBytes + seal.length);
  const canonical = Buffer.from(bytes.buffer);
  canonical[0] = RECORD_VERSION;
  canonical[FLAGS_AT] = flags & (TOMBSTONE | EXPIRES);
  const dot = writeDot(packedDot, origins, canonical, 2);
  const wallMs = wallMsOf(dot, late);
  canonical.writeUIntBE(wallMs, HEAD_BYTES, WALL_BYTES);
  canonical.writeUInt16BE(counter, HEAD_BYTES + WALL_BYTES);
  canonical.writeUInt16BE(keyBytes, keyTo - 2);
  packed.copy(canonical, keyTo, keyAt, keyAt + keyBytes);
  canonical.writeUInt16BE(entries.length, keyTo + keyBytes);
  const context = entries.map((entry, at) =>
    writeRange(entry, origins, canonical, keyTo + keyBytes + 2 + at * RANGE_BYTES),
  );
  canonical.writeUInt32BE(valueEnd - valueAt, lengthTo);
  packed.copy(canonical, lengthTo + VALUE_LENGTH_BYTES, valueAt, valueEnd);
  if (expiresAt !== undefined) canonical.writeUIntBE(expiresAt, bodyBytes - EXPIRY_BYTES, EXPIRY_BYTES);
  seal.copy(canonical, bodyBytes);

  const record: SignedRecord = {
    key,
    value: (flags & TOMBSTONE) === 0 ? packed.toString('utf8', valueAt, valueEnd) : null,
    expiresAt,
    dot,
    context,
    stamp: { wallMs, counter },
    id: idOf(canonical, bodyBytes),
    bytes,
  };
  return { serial, record };
}

const NO_BYTES = new Uint8Array(0);

/** The large record with this head. @param body its canonical bytes; null: they are not here, see `isWhole` */
export function withBody(head: SignedRecord, body: Uint8Array | null): SignedRecord {
  const { key, expiresAt, dot, context, stamp, id } = head;
  const bytes = body ?? NO_BYTES;
  const value = valueIn(bytes, valueLengthAt(Buffer.byteLength(key), context.length));
  return { key, value, expiresAt, dot, context, stamp, id, bytes };
}

/** Where the canonical form has the length of the value. */
function valueLengthAt(keyBytes: number, contextEntries: number): number {
  return HEAD_BYTES + WALL_BYTES + 2 + 2 + keyBytes + 2 + contextEntries * RANGE_BYTES;
}

/** @param canonical of a record with a value, or nothing. @param at of the value's length */
function valueIn(canonical: Uint8Array, at: number): string {
  if (canonical.length === 0) return '';
  const bytes = bufferOf(canonical);
  const from = at + VALUE_LENGTH_BYTES;
  return bytes.toString('utf8', from, from + bytes.readUInt32BE(at));
}

/** The id of a record whose body is elsewhere. @param end of its packed form */
function packedId(packed: Buffer, end: number): RecordId {
  return packed.toString('hex', end - ELSEWHERE_BYTES, end - LENGTH_BYTES) as RecordId;
}

/**
 * Whether the record packed into the bytes from `start` to `end` is this one, byte by byte; or by its id, if its body
 * is elsewhere.
 *
 * @param record a legal one
 */
export function isPacked(
  record: SignedRecord,
  packed: Buffer,
  start: number,
  end: number,
  { origins, seals }: Shared,
): boolean {
  const { bytes, expiresAt, dot, context, stamp } = record;
  const reader = new Reader(packed, start);
  const keyBytes = reader.varint();
  const keyAt = reader.skip(keyBytes);
  reader.varint();
  const flags = reader.varint();
  if ((flags & ELSEWHERE) !== 0) return packedId(packed, end) === record.id;
  if (flags !== 8 * context.length + flagsOf(record)) return false;
  if (!isDot(dot, reader.dot(), origins) || wallMsOf(dot, reader.varint()) !== stamp.wallMs) return false;
  if (reader.varint() !== stamp.counter) return false;
  if (expiresAt !== undefined && reader.varint() !== expiresAt) return false;
  for (const range of context) {
    const { length, last } = reader.range();
    if (length !== range.sequence - (range.after ?? 0) || !isDot(range, last, origins)) return false;
  }
  const keyFrom = HEAD_BYTES + WALL_BYTES + 2 + 2;
  const valueFrom = keyFrom + keyBytes + 2 + context.length * RANGE_BYTES + VALUE_LENGTH_BYTES;
  const valueBytes = end - SEAL_BYTES - reader.at;
  const bodyBytes = bodyBytesOf(bytes);
  if (
    bodyBytes !== valueFrom + valueBytes + (expiresAt === undefined ? 0 : EXPIRY_BYTES) ||
    !areSame(packed, keyAt, bytes, keyFrom, keyBytes) ||
    !areSame(packed, reader.at, bytes, valueFrom, valueBytes)
  )
    return false;
  const seal = sealIn(packed, end, seals);
  return bytes.length - bodyBytes === seal.length && areSame(seal, 0, bytes, bodyBytes, seal.length);
}

/** Up to this many bytes a loop is faster than a call out of JavaScript. */
const FEW_BYTES = 512;

function areSame(packed: Buffer, at: number, bytes: Uint8Array, from: number, count: number): boolean {
  if (count > FEW_BYTES) return packed.compare(bytes, from, from + count, at, at + count) === 0;
  for (let i = 0; i < count; i += 1) if (packed[at + i] !== bytes[from + i]) return false;
  return true;
}

/** What can be read of a record without making its object. */
export interface PackedHead {
  readonly serial: number;
  readonly dot: Dot;
  readonly stamp: Stamp;
}

export function unpackHead(packed: Buffer, start: number, origins: OriginTable): PackedHead {
  const reader = new Reader(packed, start);
  reader.skip(reader.varint());
  const serial = reader.varint();
  reader.varint();
  const dot = dotOf(reader.dot(), origins);
  return { serial, dot, stamp: { wallMs: wallMsOf(dot, reader.varint()), counter: reader.varint() } };
}

export function unpackDot(packed: Buffer, start: number, origins: OriginTable): Dot {
  const reader = new Reader(packed, start);
  reader.skip(reader.varint());
  reader.varint();
  reader.varint();
  return dotOf(reader.dot(), origins);
}

/** The id of a record that has only its head here, and how long it is; null: all of it is here. */
export function packedElsewhere(packed: Buffer, start: number, end: number): BodyOnDisk | null {
  const reader = new Reader(packed, start);
  reader.skip(reader.varint());
  reader.varint();
  if ((reader.varint() & ELSEWHERE) === 0) return null;
  return { id: packedId(packed, end), bytes: packed.readUInt32LE(end - LENGTH_BYTES) };
}

export function isPackedTombstone(packed: Buffer, start: number): boolean {
  const reader = new Reader(packed, start);
  reader.skip(reader.varint());
  reader.varint();
  return (reader.varint() & TOMBSTONE) !== 0;
}

/** The serial of a record packed at `start`. */
export function packedSerial(packed: Buffer, start: number): number {
  const reader = new Reader(packed, start);
  reader.skip(reader.varint());
  return reader.varint();
}

/** Where the key of a record packed at `start` begins. It ends `packedKeyBytes` later. */
export function packedKeyStart(packed: Buffer, start: number): number {
  return start + ((packed[start] ?? 0) < 0x80 ? 1 : 2);
}

/** A key of at most 16383 bytes. */
export function packedKeyBytes(packed: Buffer, start: number): number {
  const first = packed[start] ?? 0;
  return first < 0x80 ? first : (first & 0x7f) + 0x80 * (packed[start + 1] ?? 0);
}

/** A dot by the number of its origin; `more` is the offset from the origin's sequence. */
interface PackedDot {
  readonly origin: number;
  readonly more: number;
}

interface PackedRange {
  readonly length: number;
  readonly last: PackedEntry;
}

/** The last dot of a range: packed, or its canonical bytes if the table has no origin for it. */
type PackedEntry = PackedDot | Buffer;

function packEntry(
  canonical: Buffer,
  from: number,
  origins: OriginTable,
  target: Buffer,
  to: number,
): number {
  const sequence = sequenceAt(canonical, from);
  const origin = origins.numberInContext(canonical, from, sequence);
  const length = sequence - readU64(canonical, from + DOT_BYTES);
  const at = writeVarint(target, writeVarint(target, to, length), origin === null ? 0 : origin + 1);
  if (origin === null) return at + canonical.copy(target, at, from, from + DOT_BYTES);
  return writeVarint(target, at, sequence - origins.originOf(origin).sequence);
}

function packDot(canonical: Buffer, from: number, origins: OriginTable, target: Buffer, to: number): number {
  const sequence = sequenceAt(canonical, from);
  const origin = origins.numberOf(canonical, from, sequence);
  return writeVarint(target, writeVarint(target, to, origin), sequence - origins.originOf(origin).sequence);
}

/** @param at where the dot is in the canonical form */
function sequenceAt(canonical: Buffer, at: number): number {
  return readU64(canonical, at + PUBLIC_KEY_BYTES);
}

function readU64(canonical: Buffer, from: number): number {
  return canonical.readUInt32BE(from) * 2 ** 32 + canonical.readUInt32BE(from + 4);
}

function dotOf(packed: PackedEntry, origins: OriginTable): Dot {
  if (packed instanceof Uint8Array)
    return { author: nodeIdOf(packed.subarray(0, PUBLIC_KEY_BYTES)), sequence: sequenceAt(packed, 0) };
  const { author, sequence } = origins.originOf(packed.origin);
  return { author, sequence: sequence + packed.more };
}

function isDot({ author, sequence }: Dot, packed: PackedEntry, origins: OriginTable): boolean {
  const dot = dotOf(packed, origins);
  return dot.author === author && dot.sequence === sequence;
}

function writeDot(packed: PackedEntry, origins: OriginTable, target: Buffer, to: number): Dot {
  const dot = dotOf(packed, origins);
  if (packed instanceof Uint8Array) packed.copy(target, to);
  else origins.writeKey(packed.origin, target, to);
  writeU64(target, to + PUBLIC_KEY_BYTES, dot.sequence);
  return dot;
}

function rangeOf({ length, last }: PackedRange, origins: OriginTable): DotRange {
  const dot = dotOf(last, origins);
  return dotRange(dot, dot.sequence - length);
}

function writeRange(
  { length, last }: PackedRange,
  origins: OriginTable,
  target: Buffer,
  to: number,
): DotRange {
  const dot = writeDot(last, origins, target, to);
  writeU64(target, to + DOT_BYTES, dot.sequence - length);
  return dotRange(dot, dot.sequence - length);
}

function writeU64(target: Buffer, to: number, value: number): void {
  target.writeUInt32BE(value % 2 ** 32, target.writeUInt32BE(Math.floor(value / 2 ** 32), to));
}

/** The start time, in ms, of a process whose first sequence is this one. */
function msOf(sequence: number): number {
  return Math.floor(sequence / 1_000);
}

function wallMsOf({ sequence }: Dot, late: number): number {
  return msOf(sequence) + (late % 2 === 0 ? late / 2 : -(late + 1) / 2);
}

/** @returns where it ends */
function writeVarint(target: Buffer, at: number, value: number): number {
  let end = at;
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) target[end++] = (rest % 0x80) | 0x80;
  target[end++] = rest;
  return end;
}

class Reader {
  readonly #bytes: Buffer;
  at: number;

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes;
    this.at = at;
  }

  varint(): number {
    let value = 0;
    for (let unit = 1; ; unit *= 0x80) {
      const byte = this.#bytes[this.at++] ?? 0;
      value += (byte & 0x7f) * unit;
      if (byte < 0x80) return value;
    }
  }

  dot(): PackedDot {
    return { origin: this.varint(), more: this.varint() };
  }

  range(): PackedRange {
    return { length: this.varint(), last: this.#entry() };
  }

  #entry(): PackedEntry {
    const number = this.varint();
    if (number > 0) return { origin: number - 1, more: this.varint() };
    return this.#bytes.subarray(this.skip(DOT_BYTES), this.at);
  }

  /** @returns where the skipped bytes begin */
  skip(count: number): number {
    this.at += count;
    return this.at - count;
  }
}
