/**
 * Encodes and decodes the anti-entropy messages that messages.ts defines. Both of the node's transports, libp2p and
 * HTTP, use this encoding.
 *
 * Every message starts with a version byte (currently 4), a kind byte and the sender's 32-byte Merkle root. The fields
 * of its kind follow. Numbers are varints unless stated otherwise, and each list starts with its length.
 *
 *     kind            fields
 *     1 delta         vector, optional dot, bytesMax, records
 *     3 compare       list of (prefix, 32-byte digest)
 *     4 transfer      list of 32-byte ids, a reserved zero byte, records
 *     5 missing       vector, optional dot, left, records
 *     7 differences   answered, list of (prefix, subtree content)
 *     8 transferred   answered, refused, covered positions, acknowledgement, records
 *     9 refused       16-bit length, reason (the root is all zeros)
 *
 *     field               encoding
 *     vector              see `VersionVector.write`
 *     records             see ../record-list.ts
 *     optional dot        byte 0 for none, or byte 1, the author's 32-byte public key and the sequence number
 *     prefix              one byte for the number of hex digits, then the digits as ASCII
 *     subtree content     byte 0 and 16 digests of 32 bytes, or byte 1 and a list of 32-byte ids
 *     covered positions   a list in which each item is the number of positions skipped since the previous item
 *     acknowledgement     a length, then a 64-byte signature or nothing
 *
 * Kinds 2 and 6 are reserved. A refusal has had the same encoding since version 2, so that a node that runs another
 * version can read why its request was refused.
 *
 * The functions whose names end in `Cooperatively` are generators. They yield at intervals, so that the caller can do
 * other work while a large message is processed.
 */
import { ByteCounter, ByteReader, ByteWriter, CodecError } from '../codec.ts';
import { nodeIdOf, PUBLIC_KEY_BYTES, publicKeyOf, type Digest, type RecordId } from '../ids.ts';
import { runToEnd, type CooperativeTask } from '../cooperative-task.ts';
import { readingRecords, writeRecords, writingRecords, WRITTEN_MAX } from '../record-list.ts';
import type { Dot, SignedRecord } from '../state/record.ts';
import { SIGNATURE_BYTES } from '../state/signature.ts';
import { VersionVector } from '../state/version-vector.ts';
import {
  EXCHANGE_BYTES_MAX,
  type Difference,
  type Subtree,
  type SyncReply,
  type SyncRequest,
} from './messages.ts';

const VERSION = 4;
/** A message whose first byte is greater than this is treated as garbage, not as a message of a later version. */
const MAX_PLAUSIBLE_VERSION = 15;
const KIND = {
  delta: 1,
  compare: 3,
  transfer: 4,
  missing: 5,
  differences: 7,
  transferred: 8,
  refused: 9,
} as const;

// The lists in a message are limited because each item takes time to process. No correct peer sends longer lists.
const MAX_SUBTREES = 4_096;
const MAX_REQUESTED_IDS = 8_192;
const MAX_IDS_PER_SUBTREE = 8_192;

/** The placeholder that a refusal has instead of a root. */
const ZERO_ROOT = '0'.repeat(64);
/** Maximum length of the reason in a refusal, in UTF-16 code units. */
const MAX_REASON_LENGTH = 200;
const MAX_UTF8_BYTES_PER_CODE_UNIT = 3;
const CHILDREN_PER_TRIE_NODE = 16;
const MAX_PREFIX_DIGITS = 64;
const PREFIX_PATTERN = /^[0-9a-f]*$/;

// These bytes precede the content of a subtree, and show which form the content has.
const CHILD_DIGESTS_TAG = 0;
const RECORD_IDS_TAG = 1;

// These bytes show whether an optional dot (a record's author and sequence number) follows.
const DOT_ABSENT = 0;
const DOT_PRESENT = 1;

/** @throws CodecError if the message exceeds `MAX_EXCHANGE_BYTES`. */
export function encodeRequest(request: SyncRequest): Uint8Array {
  return writeRequest(new ByteWriter(EXCHANGE_BYTES_MAX), request).finish();
}

/** Computes the encoded size of a request without encoding it. The result may exceed `MAX_EXCHANGE_BYTES`. */
export function requestBytes(request: SyncRequest): number {
  return writeRequest(new ByteCounter(), request).length;
}

function writeRequest(writer: ByteWriter, request: SyncRequest): ByteWriter {
  writeHeader(writer, KIND[request.type], request.root);
  switch (request.type) {
    case 'delta':
      request.vector.write(writer);
      writeOptionalDot(writer, request.after);
      writer.varint(request.bytesMax);
      writeRecords(writer, request.records);
      break;
    case 'compare':
      writer.varint(request.subtrees.length);
      for (const { prefix, digest } of request.subtrees) {
        writePrefix(writer, prefix);
        writer.hex32(digest);
      }
      break;
    case 'transfer':
      writer.varint(request.want.length);
      for (const id of request.want) writer.hex32(id);
      // This byte is reserved.
      writer.u8(0);
      writeRecords(writer, request.records);
      break;
  }
  return writer;
}

/** @throws CodecError if the message exceeds `MAX_EXCHANGE_BYTES`. */
export function encodeReply(response: SyncReply): Uint8Array {
  return runToEnd(encodingReply(response));
}

/** The cooperative form of `encodeSyncResponse`. */
export function* encodingReply(response: SyncReply): CooperativeTask<Uint8Array> {
  const writer = new ByteWriter(EXCHANGE_BYTES_MAX);
  yield* writeResponseCooperatively(writer, response);
  return writer.finish();
}

/** Computes the encoded size of a response without encoding it. The result may exceed `MAX_EXCHANGE_BYTES`. */
export function replyBytes(response: SyncReply): number {
  const counter = new ByteCounter();
  runToEnd(writeResponseCooperatively(counter, response));
  return counter.length;
}

function* writeResponseCooperatively(writer: ByteWriter, response: SyncReply): CooperativeTask<void> {
  const root = response.type === 'refused' ? ZERO_ROOT : response.root;
  writeHeader(writer, KIND[response.type], root);
  switch (response.type) {
    case 'missing':
      response.vector.write(writer);
      writeOptionalDot(writer, response.after);
      writer.varint(response.left);
      yield* writingRecords(writer, response.records);
      break;
    case 'differences':
      writer.varint(response.answered).varint(response.differences.length);
      for (const difference of response.differences) writeDifference(writer, difference);
      break;
    case 'transferred':
      writer.varint(response.answered).varint(response.refused);
      writePositions(writer, response.covered);
      writer.block(response.acknowledgement);
      yield* writingRecords(writer, response.records);
      break;
    case 'refused':
      writer.text16(response.reason.slice(0, MAX_REASON_LENGTH));
  }
}

/**
 * Encodes the refusal of a request that uses another version of the protocol. The refusal has the requester's version
 * number, so that the requester can decode it.
 *
 * @returns The refusal, or null if the request has the current version or is not an anti-entropy message at all.
 */
export function versionRefusal(encodedRequest: Uint8Array): Uint8Array | null {
  const [version = 0, kind = 0] = encodedRequest;
  const hasPlausibleVersion = version > 0 && version <= MAX_PLAUSIBLE_VERSION;
  const isSyncMessage = hasPlausibleVersion && Object.values<number>(KIND).includes(kind);
  if (version === VERSION || !isSyncMessage) return null;

  const writer = new ByteWriter(EXCHANGE_BYTES_MAX).u8(version).u8(KIND.refused).hex32(ZERO_ROOT);
  return writer.text16(`other_version_${VERSION}_not_${version}`).finish();
}

/** @throws CodecError unless the bytes are exactly one valid request. */
export function decodeRequest(bytes: Uint8Array): SyncRequest {
  return runToEnd(decodingRequest(bytes));
}

/** The cooperative form of `decodeSyncRequest`. */
export function* decodingRequest(bytes: Uint8Array): CooperativeTask<SyncRequest> {
  const { reader, kind, root } = readHeader(bytes);
  const request = yield* readRequestCooperatively(reader, kind, root);
  reader.end();
  return request;
}

/** @throws CodecError unless the bytes are exactly one valid response. */
export function decodeReply(bytes: Uint8Array): SyncReply {
  return runToEnd(decodingReply(bytes));
}

/** The cooperative form of `decodeSyncResponse`. */
export function* decodingReply(bytes: Uint8Array): CooperativeTask<SyncReply> {
  const { reader, kind, root } = readHeader(bytes);
  const response = yield* readResponseCooperatively(reader, kind, root);
  reader.end();
  return response;
}

function* readRequestCooperatively(
  reader: ByteReader,
  kind: number,
  root: Digest,
): CooperativeTask<SyncRequest> {
  switch (kind) {
    case KIND.delta: {
      const vector = VersionVector.read(reader);
      const after = readOptionalDot(reader);
      const maxBytes = reader.varint();
      const records = yield* readRequestRecordsCooperatively(reader);
      return { type: 'delta', root, vector, after, bytesMax: maxBytes, records };
    }
    case KIND.compare: {
      const subtrees = readList(reader, MAX_SUBTREES, (): Subtree => ({
        prefix: readPrefix(reader),
        digest: reader.hex32() as Digest,
      }));
      return { type: 'compare', root, subtrees };
    }
    case KIND.transfer: {
      const requestedIds = readList(reader, MAX_REQUESTED_IDS, () => reader.hex32() as RecordId);
      if (reader.u8() !== 0) throw new CodecError('reserved byte is not zero');
      const records = yield* readRequestRecordsCooperatively(reader);
      return { type: 'transfer', root, want: requestedIds, records };
    }
    default:
      throw new CodecError(`request kind ${kind}`);
  }
}

function readRequestRecordsCooperatively(reader: ByteReader): CooperativeTask<readonly SignedRecord[]> {
  return readingRecords(reader, EXCHANGE_BYTES_MAX, WRITTEN_MAX);
}

function* readResponseCooperatively(
  reader: ByteReader,
  kind: number,
  root: Digest,
): CooperativeTask<SyncReply> {
  switch (kind) {
    case KIND.missing: {
      const vector = VersionVector.read(reader);
      const after = readOptionalDot(reader);
      const remainingDotCount = reader.varint();
      const records = yield* readingRecords(reader, EXCHANGE_BYTES_MAX);
      return { type: 'missing', root, vector, after, left: remainingDotCount, records };
    }
    case KIND.differences: {
      const comparedCount = reader.varint();
      const differences = readList(reader, MAX_SUBTREES, () => readDifference(reader));
      return { type: 'differences', root, answered: comparedCount, differences };
    }
    case KIND.transferred: {
      const lookedUpCount = reader.varint();
      const refusedCount = reader.varint();
      const coveredPositions = readPositions(reader);
      const acknowledgement = readAcknowledgement(reader);
      const records = yield* readingRecords(reader, EXCHANGE_BYTES_MAX);
      return {
        type: 'transferred',
        root,
        answered: lookedUpCount,
        refused: refusedCount,
        covered: coveredPositions,
        acknowledgement,
        records,
      };
    }
    case KIND.refused: {
      const reason = reader.text16(MAX_UTF8_BYTES_PER_CODE_UNIT * MAX_REASON_LENGTH);
      if (root !== ZERO_ROOT || reason.length > MAX_REASON_LENGTH) throw new CodecError('malformed refusal');
      return { type: 'refused', reason };
    }
    default:
      throw new CodecError(`reply kind ${kind}`);
  }
}

/** Reads an acknowledgement, which must be either empty or exactly one signature. */
function readAcknowledgement(reader: ByteReader): Uint8Array {
  const acknowledgement = reader.block(SIGNATURE_BYTES);
  if (acknowledgement.length % SIGNATURE_BYTES !== 0)
    throw new CodecError(`acknowledgement of ${acknowledgement.length} bytes`);
  return acknowledgement;
}

function writeHeader(writer: ByteWriter, kind: number, root: string): void {
  writer.u8(VERSION).u8(kind).hex32(root);
}

/** Checks the size and version of a message. Returns its header, and a reader that is positioned after the header. */
function readHeader(bytes: Uint8Array): {
  readonly reader: ByteReader;
  readonly kind: number;
  readonly root: Digest;
} {
  if (bytes.length > EXCHANGE_BYTES_MAX)
    throw new CodecError(`message of ${bytes.length} bytes, at most ${EXCHANGE_BYTES_MAX}`);

  const reader = new ByteReader(bytes);
  const version = reader.u8();
  if (version !== VERSION) throw new CodecError(`version ${version} of anti-entropy, not ${VERSION}`);
  return { reader, kind: reader.u8(), root: reader.hex32() as Digest };
}

function writePrefix(writer: ByteWriter, prefix: string): void {
  writer.u8(prefix.length).bytes(Buffer.from(prefix, 'latin1'));
}

function readPrefix(reader: ByteReader): string {
  const digitCount = reader.u8();
  if (digitCount > MAX_PREFIX_DIGITS) throw new CodecError(`prefix of ${digitCount} nibbles`);

  const prefix = Buffer.from(reader.bytes(digitCount)).toString('latin1');
  if (!PREFIX_PATTERN.test(prefix)) throw new CodecError('prefix is not lower-case hex');
  return prefix;
}

function writeDifference(writer: ByteWriter, difference: Difference): void {
  writePrefix(writer, difference.prefix);
  switch (difference.kind) {
    case 'children':
      writer.u8(CHILD_DIGESTS_TAG);
      for (const digest of difference.digests) writer.hex32(digest);
      return;
    case 'entries':
      writer.u8(RECORD_IDS_TAG).varint(difference.ids.length);
      for (const id of difference.ids) writer.hex32(id);
  }
}

function readDifference(reader: ByteReader): Difference {
  const prefix = readPrefix(reader);
  const tag = reader.u8();
  switch (tag) {
    case CHILD_DIGESTS_TAG: {
      const digests = Array.from({ length: CHILDREN_PER_TRIE_NODE }, () => reader.hex32() as Digest);
      return { kind: 'children', prefix, digests };
    }
    case RECORD_IDS_TAG: {
      const ids = readList(reader, MAX_IDS_PER_SUBTREE, () => reader.hex32() as RecordId);
      return { kind: 'entries', prefix, ids };
    }
    default:
      throw new CodecError(`difference kind ${tag}`);
  }
}

function writeOptionalDot(writer: ByteWriter, dot: Dot | null): void {
  if (dot === null) writer.u8(DOT_ABSENT);
  else writer.u8(DOT_PRESENT).bytes(publicKeyOf(dot.author)).varint(dot.sequence);
}

function readOptionalDot(reader: ByteReader): Dot | null {
  const tag = reader.u8();
  if (tag === DOT_ABSENT) return null;
  if (tag !== DOT_PRESENT) throw new CodecError(`dot kind ${tag}`);
  return { author: nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES)), sequence: reader.varint() };
}

/** Writes ascending positions as the gaps between them. For example, the positions 0, 1, 5 become 0, 0, 3. */
function writePositions(writer: ByteWriter, positions: readonly number[]): void {
  writer.varint(positions.length);
  let previousPosition = -1;
  for (const position of positions) {
    writer.varint(position - previousPosition - 1);
    previousPosition = position;
  }
}

function readPositions(reader: ByteReader): readonly number[] {
  let position = -1;
  return readList(reader, WRITTEN_MAX, () => {
    const gap = reader.varint();
    position += gap + 1;
    if (!Number.isSafeInteger(position)) throw new CodecError('position above 2^53-1');
    return position;
  });
}

/** Reads a count and then that many items. Nothing is allocated in advance, so a forged count costs no memory. */
function readList<T>(reader: ByteReader, maxCount: number, readItem: () => T): readonly T[] {
  const count = reader.varint();
  if (count > maxCount) throw new CodecError(`list of ${count}, at most ${maxCount}`);

  const items: T[] = [];
  while (items.length < count) items.push(readItem());
  return items;
}
