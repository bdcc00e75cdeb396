/**
 * Bytes of the anti-entropy exchange, the same over a libp2p stream and over HTTP. Numbers are varints unless stated
 * otherwise.
 *
 *     u8 version = 4, u8 kind, 32 root, then by kind
 *     1 delta        vector;  dot or none;  bytesMax;  records
 *     3 compare      n × subtree: u8 nibbles, prefix; 32 digest
 *     4 transfer     n × 32 id;  u8 0;  records
 *     5 missing      vector;  dot or none;  left;  records
 *     7 differences  answered;  n × (u8 nibbles, prefix; u8 0: 16 × 32 digest | 1: k × 32 id)
 *     8 transferred  answered, refused;  n × distance of a covered position from the one before;
 *                    block acknowledgement: 64 bytes or none;  records
 *     9 refused      u16 length, reason (root all zero)
 *
 *     records        see record-list.ts;   dot or none: u8 0 | u8 1, 32 key, sequence
 *     vector         see VersionVector.write
 *
 * The kinds 2 and 6 and the zero in a transfer are reserved.
 * A refusal looks the same in every version since 2, so that a node of another version learns why it is refused.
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
/** A message whose first byte is above this is garbage, not a later version. */
const VERSION_MAX = 15;
const KIND = {
  delta: 1,
  compare: 3,
  transfer: 4,
  missing: 5,
  differences: 7,
  transferred: 8,
  refused: 9,
} as const;
/** Length limits of the lists in a message: nobody needs longer ones, and each item takes time. */
const SUBTREES_MAX = 4_096;
const WANTED_MAX = 8_192;
const IDS_MAX = 8_192;
const NO_ROOT = '0'.repeat(64);
/** in UTF-16 units, of which each takes at most three bytes */
const REASON_LENGTH_MAX = 200;
const CHILDREN = 16;
const PREFIX_NIBBLES_MAX = 64;
const PREFIX = /^[0-9a-f]*$/;

/** @throws CodecError when the message is larger than a lung carries */
export function encodeRequest(request: SyncRequest): Uint8Array {
  return writeRequest(new ByteWriter(EXCHANGE_BYTES_MAX), request).finish();
}

/** The encoded length, computed without encoding; it may be more than a lung carries. */
export function requestBytes(request: SyncRequest): number {
  return writeRequest(new ByteCounter(), request).length;
}

function writeRequest(to: ByteWriter, request: SyncRequest): ByteWriter {
  const writer = begin(to, KIND[request.type], request.root);
  switch (request.type) {
    case 'delta':
      request.vector.write(writer);
      writeDot(writer, request.after).varint(request.bytesMax);
      writeRecords(writer, request.records);
      break;
    case 'compare':
      writer.varint(request.subtrees.length);
      for (const { prefix, digest } of request.subtrees) writePrefix(writer, prefix).hex32(digest);
      break;
    case 'transfer':
      writer.varint(request.want.length);
      for (const id of request.want) writer.hex32(id);
      writeRecords(writer.u8(0), request.records);
      break;
  }
  return writer;
}

/** @throws CodecError when the message is larger than a lung carries */
export function encodeReply(reply: SyncReply): Uint8Array {
  return runToEnd(encodingReply(reply));
}

/** As `encodeReply`. */
export function* encodingReply(reply: SyncReply): CooperativeTask<Uint8Array> {
  const writer = new ByteWriter(EXCHANGE_BYTES_MAX);
  yield* writingReply(writer, reply);
  return writer.finish();
}

/** As `requestBytes`. */
export function replyBytes(reply: SyncReply): number {
  const counter = new ByteCounter();
  runToEnd(writingReply(counter, reply));
  return counter.length;
}

function* writingReply(to: ByteWriter, reply: SyncReply): CooperativeTask<void> {
  const writer = begin(to, KIND[reply.type], reply.type === 'refused' ? NO_ROOT : reply.root);
  switch (reply.type) {
    case 'missing':
      reply.vector.write(writer);
      writeDot(writer, reply.after).varint(reply.left);
      yield* writingRecords(writer, reply.records);
      break;
    case 'differences':
      writer.varint(reply.answered).varint(reply.differences.length);
      for (const difference of reply.differences) writeDifference(writer, difference);
      break;
    case 'transferred':
      writePositions(writer.varint(reply.answered).varint(reply.refused), reply.covered);
      writer.block(reply.acknowledgement);
      yield* writingRecords(writer, reply.records);
      break;
    case 'refused':
      writer.text16(reply.reason.slice(0, REASON_LENGTH_MAX));
  }
}

/** A refusal that the asker understands if it speaks another version; null if it speaks ours, or sent garbage. */
export function versionRefusal(question: Uint8Array): Uint8Array | null {
  const [version = 0, kind = 0] = question;
  const isQuestion = version > 0 && version <= VERSION_MAX && Object.values<number>(KIND).includes(kind);
  if (version === VERSION || !isQuestion) return null;
  const writer = new ByteWriter(EXCHANGE_BYTES_MAX).u8(version).u8(KIND.refused).hex32(NO_ROOT);
  return writer.text16(`other_version_${VERSION}_not_${version}`).finish();
}

/** @throws CodecError on anything but one whole request */
export function decodeRequest(bytes: Uint8Array): SyncRequest {
  return runToEnd(decodingRequest(bytes));
}

/** As `decodeRequest`. */
export function* decodingRequest(bytes: Uint8Array): CooperativeTask<SyncRequest> {
  const { reader, kind, root } = open(bytes);
  const request = yield* readingRequest(reader, kind, root);
  reader.end();
  return request;
}

/** @throws CodecError on anything but one whole reply */
export function decodeReply(bytes: Uint8Array): SyncReply {
  return runToEnd(decodingReply(bytes));
}

/** As `decodeReply`. */
export function* decodingReply(bytes: Uint8Array): CooperativeTask<SyncReply> {
  const { reader, kind, root } = open(bytes);
  const reply = yield* readingReply(reader, kind, root);
  reader.end();
  return reply;
}

function* readingRequest(reader: ByteReader, kind: number, root: Digest): CooperativeTask<SyncRequest> {
  switch (kind) {
    case KIND.delta: {
      const vector = VersionVector.read(reader);
      const after = readDot(reader);
      const bytesMax = reader.varint();
      return {
        type: 'delta',
        root,
        vector,
        after,
        bytesMax,
        records: yield* readingOffered(reader),
      };
    }
    case KIND.compare: {
      const subtrees = times(reader, SUBTREES_MAX, (): Subtree => ({
        prefix: readPrefix(reader),
        digest: reader.hex32() as Digest,
      }));
      return { type: 'compare', root, subtrees };
    }
    case KIND.transfer: {
      const want = times(reader, WANTED_MAX, () => reader.hex32() as RecordId);
      if (reader.u8() !== 0) throw new CodecError('reserved byte is not zero');
      return { type: 'transfer', root, want, records: yield* readingOffered(reader) };
    }
    default:
      throw new CodecError(`request kind ${kind}`);
  }
}

/** Reads the records that come with a request. */
function readingOffered(reader: ByteReader): CooperativeTask<readonly SignedRecord[]> {
  return readingRecords(reader, EXCHANGE_BYTES_MAX, WRITTEN_MAX);
}

function* readingReply(reader: ByteReader, kind: number, root: Digest): CooperativeTask<SyncReply> {
  switch (kind) {
    case KIND.missing: {
      const vector = VersionVector.read(reader);
      const after = readDot(reader);
      const left = reader.varint();
      const records = yield* readingRecords(reader, EXCHANGE_BYTES_MAX);
      return { type: 'missing', root, vector, after, left, records };
    }
    case KIND.differences: {
      const answered = reader.varint();
      return {
        type: 'differences',
        root,
        answered,
        differences: times(reader, SUBTREES_MAX, () => readDifference(reader)),
      };
    }
    case KIND.transferred: {
      const answered = reader.varint();
      const refused = reader.varint();
      const covered = readPositions(reader);
      const acknowledgement = reader.block(SIGNATURE_BYTES);
      if (acknowledgement.length % SIGNATURE_BYTES !== 0)
        throw new CodecError(`acknowledgement of ${acknowledgement.length} bytes`);
      return {
        type: 'transferred',
        root,
        answered,
        refused,
        covered,
        acknowledgement,
        records: yield* readingRecords(reader, EXCHANGE_BYTES_MAX),
      };
    }
    case KIND.refused: {
      const reason = reader.text16(3 * REASON_LENGTH_MAX);
      if (root !== NO_ROOT || reason.length > REASON_LENGTH_MAX) throw new CodecError('malformed refusal');
      return { type: 'refused', reason };
    }
    default:
      throw new CodecError(`reply kind ${kind}`);
  }
}

function begin(writer: ByteWriter, kind: number, root: string): ByteWriter {
  return writer.u8(VERSION).u8(kind).hex32(root);
}

function open(bytes: Uint8Array): {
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

function writePrefix(writer: ByteWriter, prefix: string): ByteWriter {
  return writer.u8(prefix.length).bytes(Buffer.from(prefix, 'latin1'));
}

function readPrefix(reader: ByteReader): string {
  const nibbles = reader.u8();
  if (nibbles > PREFIX_NIBBLES_MAX) throw new CodecError(`prefix of ${nibbles} nibbles`);
  const prefix = Buffer.from(reader.bytes(nibbles)).toString('latin1');
  if (!PREFIX.test(prefix)) throw new CodecError('prefix is not lower-case hex');
  return prefix;
}

function writeDifference(writer: ByteWriter, difference: Difference): void {
  writePrefix(writer, difference.prefix);
  switch (difference.kind) {
    case 'children':
      writer.u8(0);
      for (const digest of difference.digests) writer.hex32(digest);
      return;
    case 'entries':
      writer.u8(1).varint(difference.ids.length);
      for (const id of difference.ids) writer.hex32(id);
  }
}

function readDifference(reader: ByteReader): Difference {
  const prefix = readPrefix(reader);
  const kind = reader.u8();
  switch (kind) {
    case 0: {
      const digests = Array.from({ length: CHILDREN }, () => reader.hex32() as Digest);
      return { kind: 'children', prefix, digests };
    }
    case 1:
      return { kind: 'entries', prefix, ids: times(reader, IDS_MAX, () => reader.hex32() as RecordId) };
    default:
      throw new CodecError(`difference kind ${kind}`);
  }
}

function writeDot(writer: ByteWriter, dot: Dot | null): ByteWriter {
  return dot === null ? writer.u8(0) : writer.u8(1).bytes(publicKeyOf(dot.author)).varint(dot.sequence);
}

function readDot(reader: ByteReader): Dot | null {
  const isThere = reader.u8();
  if (isThere > 1) throw new CodecError(`dot kind ${isThere}`);
  if (isThere === 0) return null;
  return { author: nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES)), sequence: reader.varint() };
}

function writePositions(writer: ByteWriter, positions: readonly number[]): void {
  writer.varint(positions.length);
  let last = -1;
  for (const position of positions) {
    writer.varint(position - last - 1);
    last = position;
  }
}

function readPositions(reader: ByteReader): readonly number[] {
  let last = -1;
  return times(reader, WRITTEN_MAX, () => {
    last += reader.varint() + 1;
    if (!Number.isSafeInteger(last)) throw new CodecError('position above 2^53-1');
    return last;
  });
}

/** Reads a count and that many items. Allocates nothing in advance, so a false count costs no memory. */
function times<T>(reader: ByteReader, max: number, make: () => T): readonly T[] {
  const items: T[] = [];
  const count = reader.varint();
  if (count > max) throw new CodecError(`list of ${count}, at most ${max}`);
  while (items.length < count) items.push(make());
  return items;
}
