/**
 * Records in a message. Adjacent records of one commit share its signature. They carry only the tree hashes that cannot
 * be computed from them: none if the whole commit is present. Numbers are varints unless stated otherwise.
 *
 *     records   count, then groups until `count` records are read
 *     group     leaves, 32 author, first sequence, 32 previous, 64 signature, members - 1,
 *               members × (number of records left out since the one before, u8 flags, block),
 *               hashes of 32 bytes, level by level from the left
 *     block     of a member: its body from the stamp on
 *
 * The same records in the same order have one encoding, so a group is as long as it can be.
 */
import { CodecError, type ByteReader, type ByteWriter } from './codec.ts';
import { nodeIdOf, PUBLIC_KEY_BYTES, publicKeyOf } from './ids.ts';
import { runToEnd, type CooperativeTask } from './cooperative-task.ts';
import { HASH_BYTES, lackingIn, lackingOfRun, LEAVES_MAX, PartialTree } from './state/log/commit-tree.ts';
import {
  checkPlace,
  SEAL_HEAD_BYTES,
  sealBytes,
  statementOf,
  writeSealHead,
  type Seal,
} from './state/log/commit.ts';
import { ID_AT } from './state/kept-record.ts';
import { receiveRecord, type ReceivedRecord } from './state/received-record.ts';
import { bodyBytesOf, EXPIRES, flagsOf, sealOf, STAMP_AT, type SignedRecord } from './state/record.ts';
import { SIGNATURE_BYTES } from './state/signature.ts';

/** The most records in an answer. */
const READ_MAX = 32_768;
/** The most records that this node puts into one message, and the most that it accepts unasked. */
export const WRITTEN_MAX = 10_000;
/** Records read or written in one piece, and up to one whole commit more: 10,000 would block the thread for 0.1 s. */
const PIECE_RECORDS = 256;

interface Member {
  readonly record: SignedRecord;
  readonly seal: Seal;
}

/** Appends a list of records. @throws CodecError beyond the writer's limit */
export function writeRecords(writer: ByteWriter, records: readonly SignedRecord[]): void {
  runToEnd(writingRecords(writer, records));
}

/** `writeRecords` as a cooperative task. */
export function* writingRecords(writer: ByteWriter, records: readonly SignedRecord[]): CooperativeTask<void> {
  writer.varint(records.length);
  let group: Member[] = [];
  let piece = 0;
  for (const record of records) {
    const seal = sealOf(record);
    const last = group.at(-1);
    if (last !== undefined && !follows(last, record, seal)) {
      writeGroup(writer, group);
      group = [];
    }
    group.push({ record, seal });
    piece += 1;
    if (piece < PIECE_RECORDS) continue;
    piece = 0;
    yield;
  }
  if (group.length > 0) writeGroup(writer, group);
}

/** @param bytesMax of the body of one record */
export function readRecords(
  reader: ByteReader,
  bytesMax: number,
  countMax?: number,
): readonly SignedRecord[] {
  return runToEnd(readingRecords(reader, bytesMax, countMax));
}

/** `readRecords` as a cooperative task. */
export function* readingRecords(
  reader: ByteReader,
  bytesMax: number,
  countMax: number = READ_MAX,
): CooperativeTask<readonly SignedRecord[]> {
  const count = reader.varint();
  if (count > countMax) throw new CodecError(`message of ${count} records, at most ${countMax}`);
  const records: SignedRecord[] = [];
  let endOfPiece = PIECE_RECORDS;
  while (records.length < count) {
    if (records.length >= endOfPiece) {
      endOfPiece = records.length + PIECE_RECORDS;
      yield;
    }
    const leaves = reader.varint();
    const group = readGroup(reader, leaves, count - records.length, bytesMax);
    const [last, first] = [records.at(-1), group[0]];
    if (last !== undefined && first !== undefined && isOneGroup(last, first))
      throw new CodecError('a group of records in two parts');
    records.push(...group);
  }
  return records;
}

/**
 * Reads one group without the list around it. The signature is not checked.
 *
 * @param bytesMax of the body of one record
 */
export function readRecordGroup(reader: ByteReader, bytesMax: number): readonly SignedRecord[] {
  return readGroup(reader, reader.varint(), LEAVES_MAX, bytesMax);
}

/** A quick test that rules out most offsets at which `readRecordGroup` would throw, and no other offset. */
export function mayBeginGroup(bytes: Uint8Array, from: number): boolean {
  let at = from;
  const readVarint = (): number => {
    let value = 0;
    for (let scale = 1; scale <= Number.MAX_SAFE_INTEGER && at < bytes.length; scale *= 0x80) {
      const byte = bytes[at] ?? 0;
      at += 1;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    return Infinity;
  };

  const leaves = readVarint();
  if (leaves < 1 || leaves > LEAVES_MAX) return false;
  at += PUBLIC_KEY_BYTES;
  const firstSequence = readVarint();
  at += HASH_BYTES + SIGNATURE_BYTES;
  const members = readVarint() + 1;
  const skipped = readVarint();
  const flags = bytes[at] ?? Infinity;
  return firstSequence >= 1 && members + skipped <= leaves && flags <= EXPIRES;
}

function writeGroup(writer: ByteWriter, group: readonly Member[]): void {
  const [first] = group;
  if (first === undefined) return;
  const { author, sequence } = first.record.dot;
  const { leaves, index, previous, signature } = first.seal;
  writer
    .varint(leaves)
    .bytes(publicKeyOf(author))
    .varint(sequence - index);
  writer
    .bytes(previous)
    .bytes(signature)
    .varint(group.length - 1);
  let next = 0;
  for (const { record, seal } of group) {
    const { bytes } = record;
    writer.varint(seal.index - next).u8(flagsOf(record));
    writer.block(bytes.subarray(STAMP_AT, bodyBytesOf(bytes)));
    next = seal.index + 1;
  }
  const there = group.map(({ seal }) => seal);
  for (const hash of lackingIn(leaves, there)) writer.bytes(hash);
}

function readGroup(
  reader: ByteReader,
  leaves: number,
  membersMax: number,
  bytesMax: number,
): readonly SignedRecord[] {
  const author = reader.bytes(PUBLIC_KEY_BYTES);
  const id = nodeIdOf(author);
  const first = reader.varint();
  // Copies: a record may be kept for longer than the message.
  const previous = reader.bytes(HASH_BYTES).slice();
  const signature = reader.bytes(SIGNATURE_BYTES).slice();
  const members = reader.varint() + 1;
  if (members > membersMax) throw new CodecError(`group of ${members} records, at most ${membersMax}`);
  checkPlace(leaves, 0, first);
  const tree = new PartialTree(leaves);
  const signed = { message: NO_BYTES as Uint8Array, signature };
  const group: ReceivedRecord[] = [];
  for (let index = -1; group.length < members;) {
    index += reader.varint() + 1;
    if (index >= leaves) throw new CodecError(`record ${index} of a commit of ${leaves}`);
    const dot = { author: id, sequence: first + index };
    const received = { author, dot, flags: reader.u8(), sealBytes: sealBytes(leaves, index), signed };
    const record = receiveRecord(reader, received, bytesMax);
    tree.addIn(index, record.kept, ID_AT);
    group.push(record);
  }
  const root = tree.join(() => reader.bytes(HASH_BYTES));
  signed.message = statementOf(author, first, leaves, previous, root);
  const head = { leaves, previous, signature };
  for (const { dot, bytes } of group) {
    const index = dot.sequence - first;
    tree.writePath(index, bytes, writeSealHead(head, index, bytes, bytes.length - sealBytes(leaves, index)));
  }
  return group;
}

const NO_BYTES = new Uint8Array(0);

/** Whether a record can follow another one in a group. */
function follows({ record: before, seal: last }: Member, record: SignedRecord, seal: Seal): boolean {
  return (
    seal.index > last.index &&
    before.dot.author === record.dot.author &&
    record.dot.sequence - before.dot.sequence === seal.index - last.index &&
    seal.hasHeadOf(last)
  );
}

function isOneGroup(last: SignedRecord, next: SignedRecord): boolean {
  return follows({ record: last, seal: sealOf(last) }, next, sealOf(next));
}

/** The bytes that these records take in one message. */
export function listBytes(records: readonly SignedRecord[]): number {
  const list = new ListBytes();
  return records.reduce((sum, record) => sum + list.add(record), 0);
}

/** Adds up the size of records in one message, in order. It may overestimate slightly. */
export class ListBytes {
  #count = 0;
  #last: Member | null = null;
  /** the first index of the current run of consecutive records, and how many hashes the run needs */
  #run = { from: 0, hashes: 0 };

  /** @returns the bytes that this record adds: negative if it saves hashes, Infinity if the message is full */
  add(record: SignedRecord): number {
    this.#count += 1;
    if (this.#count > WRITTEN_MAX) return Infinity;
    const seal = sealOf(record);
    const last = this.#last;
    this.#last = { record, seal };
    const body = NUMBERS_BYTES_MAX + bodyBytesOf(record.bytes) - STAMP_AT;
    const isNeighbour = last !== null && follows(last, record, seal);
    if (isNeighbour && seal.index === last.seal.index + 1) {
      const before = this.#run.hashes;
      this.#run.hashes = lackingOfRun(seal.leaves, this.#run.from, seal.index);
      return body + (this.#run.hashes - before) * HASH_BYTES;
    }
    this.#run = { from: seal.index, hashes: seal.path.length / HASH_BYTES };
    return body + seal.path.length + (isNeighbour ? 0 : PUBLIC_KEY_BYTES + 8 + SEAL_HEAD_BYTES);
  }
}

/** Size limit of the numbers that go with a record and with its group. */
const NUMBERS_BYTES_MAX = 8;
