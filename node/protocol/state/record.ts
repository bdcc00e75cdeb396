/**
 * A record: an immutable, signed fact about a key, and its one canonical encoding.
 *
 *     u8  version = 2
 *     u8  flags            0 = value, 1 = tombstone, 2 = value that expires
 *     32  author           Ed25519 public key
 *     u64 sequence         the author's own counter, 1 to 2^53-1
 *     u48 wallMs, u16 counter
 *     u16 length, key      UTF-8, not empty
 *     u16 count, count × (32 author, u64 sequence, u64 after)    the context
 *     u32 length, value    JSON text; empty for a tombstone
 *     u48 expiresAt        ms since the epoch; only with flags 2
 *     seal                 shows that the author signed what is before it: see commit.ts
 *
 * Every field has one encoding and the decoder refuses all others. The id does not cover the seal: a second valid one
 * for the same fact is the same fact.
 */
import { hash } from 'node:crypto';
import { ByteReader, ByteWriter, CodecError } from '../codec.ts';
import { nodeIdOf, PUBLIC_KEY_BYTES, publicKeyOf, type NodeId, type RecordId } from '../ids.ts';
import type { Stamp } from './clock.ts';
import { HASH_BYTES, rootFrom } from './log/commit-tree.ts';
import {
  COMMIT_DOMAIN,
  Seal,
  SEAL_BYTES_MAX,
  SEAL_HEAD_BYTES,
  statementFrom,
  statementOf,
  writeSealHead,
} from './log/commit.ts';
import { sha256, writeDigest } from './memory/hash-words.ts';
import { verifySignature } from './signature.ts';

/** Names one write: the `sequence`-th of its author. */
export interface Dot {
  readonly author: NodeId;
  /** 1 to 2^53-1 */
  readonly sequence: number;
}

/** The writes of an author with sequences above `after`, up to and including `sequence`. */
export interface DotRange extends Dot {
  /** absent: 0 */
  readonly after?: number;
}

/** The range that ends with this dot. */
export function dotRange({ author, sequence }: Dot, after: number): DotRange {
  return after === 0 ? { author, sequence } : { author, sequence, after };
}

export interface LatticeRecord {
  readonly key: string;
  /** JSON text; null is a tombstone */
  readonly value: string | null;
  /** when the value expires, ms since the epoch (ADR 59); undefined: never */
  readonly expiresAt?: number | undefined;
  readonly dot: Dot;
  /**
   * What this record replaces: see context.ts. Sorted by author and sequence, with a gap between any two ranges.
   * The author's own ranges are below the dot's sequence.
   */
  readonly context: readonly DotRange[];
  readonly stamp: Stamp;
}

/** A record with its seal, which may be unverified. */
export interface SignedRecord extends LatticeRecord {
  readonly id: RecordId;
  /** canonical body, then the seal */
  readonly bytes: Uint8Array;
  /** The cached result of `signedOf`: for records that came together, whose tree was computed once. */
  readonly signed?: Signed;
  /** The cached result of `keptForm`: for records that came in a message. Ends with `bytes`. */
  readonly kept?: Buffer;
}

/** What an author signed: the statement of a commit, which names the author. */
export interface Signed {
  readonly message: Uint8Array;
  readonly signature: Uint8Array;
}

declare const verified: unique symbol;
/** A record whose signature is its author's. */
export type VerifiedRecord = SignedRecord & { readonly [verified]: true };

declare const draft: unique symbol;
/**
 * A local record without a seal. It is sealed before its step ends, together with all other records written in that
 * step (author-log.ts). The id is final.
 */
export interface DraftRecord extends SignedRecord {
  /** canonical body, followed by the seal once there is one */
  bytes: Uint8Array;
  readonly [draft]: true;
}

export interface RecordLimits {
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  /** entries of a context, 48 bytes each; `contextOf` says what happens beyond */
  readonly contextMax: number;
}

export const RECORD_LIMITS: RecordLimits = { keyBytesMax: 512, valueBytesMax: 65_536, contextMax: 256 };

export const RECORD_VERSION = 2;
export const FLAGS_AT = 1;
export const TOMBSTONE = 1;
export const EXPIRES = 2;
export const EXPIRY_BYTES = 6;
const ID_DOMAIN = Buffer.from('aethel/id/v1\0', 'latin1');
const DOT_BYTES = PUBLIC_KEY_BYTES + 8;
/** of one entry of a context */
export const RANGE_BYTES = DOT_BYTES + 8;
/** Where the author is, after version and flags. */
export const AUTHOR_AT = 1 + 1;
/** Where the stamp is, after author and sequence. */
export const STAMP_AT = AUTHOR_AT + DOT_BYTES;
/** where the length of the key is */
const KEY_LENGTH_AT = STAMP_AT + 6 + 2;
/** the most bytes beside key, context, value and seal */
const FIXED_BYTES = KEY_LENGTH_AT + 2 + 2 + 4 + EXPIRY_BYTES;

/**
 * Seals a record as a commit of its own that names no previous one. For authors without a log, such as an operator.
 *
 * @param sign Ed25519 of the dot's author
 * @throws CodecError when the fields are no legal record
 */
export function signRecord(
  fields: LatticeRecord,
  sign: (bytes: Uint8Array) => Uint8Array,
  limits: RecordLimits = RECORD_LIMITS,
): VerifiedRecord {
  const record = draftRecord(fields, limits);
  const { id, dot, bytes: body } = record;
  const previous = new Uint8Array(HASH_BYTES);
  const root = rootFrom(id, 1, 0, new Uint8Array(0));
  const signature = sign(statementOf(publicKeyOf(dot.author), dot.sequence, 1, previous, root));
  record.bytes = new Uint8Array(body.length + SEAL_HEAD_BYTES);
  record.bytes.set(body);
  writeSealHead({ leaves: 1, previous, signature }, 0, record.bytes, body.length);
  return record as SignedRecord as VerifiedRecord;
}

/** @throws CodecError when the fields are no legal record */
export function draftRecord(fields: LatticeRecord, limits: RecordLimits = RECORD_LIMITS): DraftRecord {
  const { key, value, expiresAt, dot, context, stamp } = fields;
  checkDots(dot, context);
  if (value !== null) checkJson(value);
  else if (expiresAt !== undefined) throw new CodecError('tombstone with an expiry time');
  const writer = new ByteWriter(bodyBytesMax(limits))
    .u8(RECORD_VERSION)
    .u8(flagsOf(fields))
    .bytes(publicKeyOf(dot.author))
    .u64(dot.sequence)
    .u48(stamp.wallMs)
    .u16(stamp.counter)
    .text16(key)
    .u16(context.length);
  for (const entry of context)
    writer
      .bytes(publicKeyOf(entry.author))
      .u64(entry.sequence)
      .u64(entry.after ?? 0);
  writer.text32(value ?? '');
  if (expiresAt !== undefined) writer.u48(expiresAt);
  checkLimits(fields, limits);
  const bytes = writer.finish();
  return { key, value, expiresAt, dot, context, stamp, id: idOf(bytes, bytes.length), bytes } as DraftRecord;
}

/** The flags in a record’s encoding: `TOMBSTONE` (1), `EXPIRES` (2) or 0. A tombstone never has `EXPIRES`. */
export function flagsOf({ value, expiresAt }: LatticeRecord): number {
  if (value === null) return TOMBSTONE;
  return expiresAt === undefined ? 0 : EXPIRES;
}

/**
 * Reads a record without checking that its author signed it. Copies: the result keeps no hold on `bytes`.
 *
 * @throws CodecError on anything but the canonical encoding of a legal record within the limits
 */
export function decodeRecord(bytes: Uint8Array, limits: RecordLimits = RECORD_LIMITS): SignedRecord {
  const bytesMax = bodyBytesMax(limits) + SEAL_BYTES_MAX;
  if (bytes.length > bytesMax) throw new CodecError(`record of ${bytes.length} bytes, at most ${bytesMax}`);
  const own = new Uint8Array(bytes);
  const reader = new ByteReader(own);
  const fields = readFields(reader, limits);
  const bodyBytes = own.length - reader.remaining;
  // Reading the seal checks its form.
  sealOf({ bytes: own, dot: fields.dot });
  return { ...fields, id: idOf(own, bodyBytes), bytes: own };
}

function readFields(reader: ByteReader, limits: RecordLimits): LatticeRecord {
  const version = reader.u8();
  if (version !== RECORD_VERSION) throw new CodecError(`record version ${version}`);
  const flags = reader.u8();
  return readFrom(reader, readDot(reader), flags, limits);
}

/**
 * Reads the fields after the dot.
 *
 * @throws CodecError as `decodeRecord`
 */
export function readFrom(
  reader: ByteReader,
  dot: Dot,
  flags: number,
  limits: RecordLimits = RECORD_LIMITS,
): LatticeRecord {
  if (flags > EXPIRES) throw new CodecError(`record flags ${flags}`);
  const stamp: Stamp = { wallMs: reader.u48(), counter: reader.u16() };
  const key = reader.text16(limits.keyBytesMax);
  if (key === '') throw new CodecError('empty key');
  const count = reader.u16();
  if (count > limits.contextMax)
    throw new CodecError(`context of ${count} ranges, at most ${limits.contextMax}`);
  const context = count === 0 ? NO_DOTS : readRanges(reader, count);
  checkDots(dot, context);
  const text = reader.text32(limits.valueBytesMax);
  if (flags === TOMBSTONE && text !== '') throw new CodecError('tombstone with a value');
  if (flags !== TOMBSTONE) checkJson(text);
  const expiresAt = flags === EXPIRES ? reader.u48() : undefined;
  return { key, value: flags === TOMBSTONE ? null : text, expiresAt, dot, context, stamp };
}

/**
 * The length of the body, which the seal follows.
 *
 * @param bytes of a legal record, which begins at `from`
 */
export function bodyBytesOf(bytes: Uint8Array, from = 0): number {
  const keyAt = from + KEY_LENGTH_AT;
  const contextAt = keyAt + 2 + u16(bytes, keyAt);
  const valueAt = contextAt + 2 + u16(bytes, contextAt) * RANGE_BYTES;
  const expiryBytes = bytes[from + FLAGS_AT] === EXPIRES ? EXPIRY_BYTES : 0;
  return valueAt + 4 + u16(bytes, valueAt) * 65_536 + u16(bytes, valueAt + 2) + expiryBytes - from;
}

function u16(bytes: Uint8Array, at: number): number {
  return (bytes[at] ?? 0) * 256 + (bytes[at + 1] ?? 0);
}

/** The part of a record that proves its place in a signed commit. */
export function sealOf({ bytes, dot }: Pick<SignedRecord, 'bytes' | 'dot'>): Seal {
  return new Seal(bytes, bodyBytesOf(bytes), dot.sequence);
}

/** What its author must have signed for this record to be genuine. Two records of one commit have equal ones. */
export function signedOf(record: SignedRecord): Signed {
  if (record.signed !== undefined) return record.signed;
  const { dot, id } = record;
  const seal = sealOf(record);
  return { message: statementFrom(dot.author, dot.sequence, id, seal), signature: seal.signature };
}

/** The same record when its author signed it; null when not. About 70 µs. */
export function verifyRecord(record: SignedRecord): VerifiedRecord | null {
  return verifySigned(signedOf(record)) ? (record as VerifiedRecord) : null;
}

/** Whether the author in the message signed it. */
export function verifySigned({ message, signature }: Signed): boolean {
  const authorAt = COMMIT_DOMAIN.length;
  // mutation point: check-signature
  return verifySignature(signature, message, message.subarray(authorAt, authorAt + PUBLIC_KEY_BYTES));
}

/**
 * A record from the local store: this node verified it before storing it, and the store's checksum vouches for its
 * bytes.
 */
export function trustStored(record: SignedRecord): VerifiedRecord {
  return record as VerifiedRecord;
}

function bodyBytesMax(limits: RecordLimits): number {
  return FIXED_BYTES + limits.keyBytesMax + limits.contextMax * RANGE_BYTES + limits.valueBytesMax;
}

const NO_DOTS: readonly Dot[] = [];

function readRanges(reader: ByteReader, count: number): readonly DotRange[] {
  const ranges: DotRange[] = [];
  while (ranges.length < count) ranges.push(dotRange(readDot(reader), reader.u64()));
  return ranges;
}

function readDot(reader: ByteReader): Dot {
  return { author: nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES)), sequence: reader.u64() };
}

/**
 * Ids of equal length in base58 sort as the bytes of the keys do, so the order of the texts is the order on the wire.
 */
function checkDots(dot: Dot, context: readonly DotRange[]): void {
  if (dot.sequence < 1) throw new CodecError('sequence below 1');
  let previous = { author: '', sequence: 0 };
  for (const range of context) {
    const { author, sequence, after = 0 } = range;
    if (author < previous.author || (author === previous.author && after <= previous.sequence))
      throw new CodecError('context not sorted, or two of its ranges touch');
    if (sequence <= after) throw new CodecError('empty range in a context');
    if (author === dot.author && sequence >= dot.sequence)
      throw new CodecError('context covers its own record');
    previous = range;
  }
}

function checkLimits({ key, value, context }: LatticeRecord, limits: RecordLimits): void {
  if (key === '') throw new CodecError('empty key');
  const keyBytes = Buffer.byteLength(key);
  if (keyBytes > limits.keyBytesMax)
    throw new CodecError(`key of ${keyBytes} bytes, at most ${limits.keyBytesMax}`);
  const valueBytes = value === null ? 0 : Buffer.byteLength(value);
  if (valueBytes > limits.valueBytesMax) {
    throw new CodecError(`value of ${valueBytes} bytes, at most ${limits.valueBytesMax}`);
  }
  if (context.length > limits.contextMax) {
    throw new CodecError(`context of ${context.length} ranges, at most ${limits.contextMax}`);
  }
}

function checkJson(text: string): void {
  try {
    JSON.parse(text);
  } catch {
    throw new CodecError('value is not JSON');
  }
}

/**
 * The id of a fact. It does not cover the seal, of which there may be several.
 *
 * @param bytes whose first `bodyBytes` are the body
 */
export function idOf(bytes: Uint8Array, bodyBytes: number): RecordId {
  const length = ID_DOMAIN.length + bodyBytes;
  const input = idInputOf(length);
  if (Buffer.isBuffer(bytes)) bytes.copy(input, ID_DOMAIN.length, 0, bodyBytes);
  else input.set(bytes.length === bodyBytes ? bytes : bytes.subarray(0, bodyBytes), ID_DOMAIN.length);
  return hash('sha256', input, 'hex') as RecordId;
}

/** Like `idOf`, for the body at `from`; writes the id as 32 bytes. */
export function writeId(bytes: Buffer, from: number, bodyBytes: number, target: Buffer, at: number): void {
  const input = idInputOf(ID_DOMAIN.length + bodyBytes);
  bytes.copy(input, ID_DOMAIN.length, from, from + bodyBytes);
  writeDigest(sha256(input), target, at);
}

/**
 * A buffer for the domain prefix and a body. Every record passes here and most have one of a few lengths, so memory and
 * views are reused: making them takes as long as the hash.
 */
function idInputOf(length: number): Buffer {
  if (length > ID_INPUT_KEPT) return Buffer.concat([ID_DOMAIN], length);
  return (idInputs[length] ??= idInput.subarray(0, length));
}

const ID_INPUT_KEPT = 2_048;
const idInput = Buffer.concat([ID_DOMAIN], ID_INPUT_KEPT);
const idInputs: Buffer[] = [];
