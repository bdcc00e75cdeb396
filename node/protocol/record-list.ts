/**
 * Encodes and decodes lists of records, for messages between nodes and for backup files.
 *
 * An author signs several records together as one commit. The signature covers the root of a Merkle tree whose leaves
 * are the commit's records. A record's seal holds the signature, the record's index in the tree, and the hashes that
 * lead from the record to the root. To save space, adjacent records of the same commit are encoded as one group. A
 * group contains the signature once, and only the tree hashes that cannot be computed from its records. It needs no
 * hashes at all if it contains the whole commit.
 *
 * A list consists of the number of records, followed by as many groups as are needed for that number. Each group has
 * this layout:
 *
 *   varint     number of records in the whole commit (the leaves of its tree)
 *   32 bytes   public key of the author
 *   varint     sequence number of the commit's first record
 *   32 bytes   hash of the author's previous commit
 *   64 bytes   signature
 *   varint     number of records in this group, minus 1
 *   for each record:
 *     varint   number of the commit's records that were skipped before this record
 *     u8       flags
 *     block    varint length, followed by the record's body from its timestamp onwards
 *   32 bytes   for each hash that cannot be computed, level by level and from left to right
 *
 * Every group must be as long as possible, so that the same records in the same order have only one encoding.
 */
import { CodecError, type ByteReader, type ByteWriter } from './codec.ts';
import { toNodeId, PUBLIC_KEY_BYTES, toPublicKey } from './ids.ts';
import { runToEnd, type CooperativeTask } from './cooperative-task.ts';
import {
  HASH_BYTES,
  listMissingHashes,
  countMissingHashes,
  MAX_COMMIT_RECORDS,
  PartialCommitTree,
} from './state/log/commit-tree.ts';
import {
  checkPositionInCommit,
  SEAL_HEADER_BYTES,
  computeSealBytes,
  encodeCommitStatement,
  writeSealHeader,
  type Seal,
} from './state/log/commit.ts';
import { STORED_ID_OFFSET } from './state/stored-form.ts';
import { readReceivedRecord, type ReceivedRecord } from './state/received-record.ts';
import {
  computeBodyLength,
  EXPIRES_FLAG,
  getRecordFlags,
  readRecordSeal,
  RECORD_TIMESTAMP_OFFSET,
  type SignedRecord,
} from './state/record.ts';
import { SIGNATURE_BYTES } from './state/signature.ts';

/** The maximum number of records that this node accepts in a response to its own request. */
const MAX_RECORDS_PER_RESPONSE = 32_768;

/** The maximum number of records that this node puts into one message, or accepts in a message it did not request. */
export const MAX_RECORDS_PER_MESSAGE = 10_000;

/**
 * The functions named `…Cooperatively` pause after about this many records, so that other work can run. Without a
 * pause, 10,000 records would block the thread for 0.1 seconds.
 */
const RECORDS_PER_YIELD = 256;

/** An upper bound on the bytes that one record needs for its varints and flags, and its share of the group's counts. */
const MAX_RECORD_OVERHEAD_BYTES = 8;

/** An upper bound on the size of a sequence number as a varint. */
const MAX_SEQUENCE_BYTES = 8;

const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** A record together with its parsed seal. */
interface SealedRecord {
  readonly record: SignedRecord;
  readonly seal: Seal;
}

/**
 * Appends a list of records.
 *
 * @throws CodecError if the list exceeds the writer's size limit.
 */
export function writeRecords(writer: ByteWriter, records: readonly SignedRecord[]): void {
  runToEnd(writeRecordsCooperatively(writer, records));
}

/** Does the same as `writeRecords`, but yields regularly so that the caller can do other work. */
export function* writeRecordsCooperatively(
  writer: ByteWriter,
  records: readonly SignedRecord[],
): CooperativeTask<void> {
  writer.writeVarint(records.length);

  let group: SealedRecord[] = [];
  let recordsSinceYield = 0;
  for (const record of records) {
    const seal = readRecordSeal(record);
    const previous = group.at(-1);
    if (previous !== undefined && !canFollowInGroup(previous, record, seal)) {
      writeGroup(writer, group);
      group = [];
    }
    group.push({ record, seal });

    recordsSinceYield += 1;
    if (recordsSinceYield >= RECORDS_PER_YIELD) {
      recordsSinceYield = 0;
      yield;
    }
  }

  if (group.length > 0) writeGroup(writer, group);
}

/**
 * Reads a list of records. The signatures are not verified.
 *
 * @param maxBodyBytes The size limit for the body of each record.
 * @throws CodecError if the list is malformed or exceeds a limit.
 */
export function readRecords(
  reader: ByteReader,
  maxBodyBytes: number,
  maxRecords?: number,
): readonly SignedRecord[] {
  return runToEnd(readRecordsCooperatively(reader, maxBodyBytes, maxRecords));
}

/** Does the same as `readRecords`, but yields regularly so that the caller can do other work. */
export function* readRecordsCooperatively(
  reader: ByteReader,
  maxBodyBytes: number,
  maxRecords: number = MAX_RECORDS_PER_RESPONSE,
): CooperativeTask<readonly SignedRecord[]> {
  const recordCount = reader.readVarint();
  if (recordCount > maxRecords)
    throw new CodecError(`message of ${recordCount} records, at most ${maxRecords}`);

  const records: SignedRecord[] = [];
  let countAtNextYield = RECORDS_PER_YIELD;
  while (records.length < recordCount) {
    if (records.length >= countAtNextYield) {
      countAtNextYield = records.length + RECORDS_PER_YIELD;
      yield;
    }

    const leafCount = reader.readVarint();
    const group = readGroup(reader, leafCount, recordCount - records.length, maxBodyBytes);

    const previousRecord = records.at(-1);
    const firstRecordOfGroup = group[0];
    const continuesPreviousGroup =
      previousRecord !== undefined &&
      firstRecordOfGroup !== undefined &&
      belongInSameGroup(previousRecord, firstRecordOfGroup);
    if (continuesPreviousGroup) throw new CodecError('a group of records in two parts');

    records.push(...group);
  }
  return records;
}

/**
 * Reads a single group without the list around it. The signature is not verified.
 *
 * @param maxBodyBytes The size limit for the body of each record.
 */
export function readRecordGroup(reader: ByteReader, maxBodyBytes: number): readonly SignedRecord[] {
  const leafCount = reader.readVarint();
  return readGroup(reader, leafCount, MAX_COMMIT_RECORDS, maxBodyBytes);
}

/**
 * Checks cheaply whether a group could begin at this offset. If the result is false, `readRecordGroup` would certainly
 * throw there. If the result is true, it may still throw.
 */
export function mayBeginGroup(bytes: Uint8Array, startOffset: number): boolean {
  let offset = startOffset;

  /** Reads a LEB128 number at `offset` without throwing. Returns Infinity if the number is cut off or too long. */
  const readVarint = (): number => {
    let value = 0;
    for (
      let placeValue = 1;
      placeValue <= Number.MAX_SAFE_INTEGER && offset < bytes.length;
      placeValue *= 0x80
    ) {
      const byte = bytes[offset] ?? 0;
      offset += 1;
      value += (byte & 0x7f) * placeValue;

      const isLastByte = byte < 0x80;
      if (isLastByte) return value;
    }
    return Infinity;
  };

  const leafCount = readVarint();
  if (leafCount < 1 || leafCount > MAX_COMMIT_RECORDS) return false;

  offset += PUBLIC_KEY_BYTES;
  const firstSequence = readVarint();
  offset += HASH_BYTES + SIGNATURE_BYTES;
  const groupSize = readVarint() + 1;
  const skippedCount = readVarint();
  const flags = bytes[offset] ?? Infinity;

  const fitsInCommit = groupSize + skippedCount <= leafCount;
  // `EXPIRES_FLAG`, which marks an expiring value, is the highest value that the flags can have.
  const hasValidFlags = flags <= EXPIRES_FLAG;
  return firstSequence >= 1 && fitsInCommit && hasValidFlags;
}

function writeGroup(writer: ByteWriter, group: readonly SealedRecord[]): void {
  const [firstInGroup] = group;
  if (firstInGroup === undefined) return;

  // A record's `dot` is its author and its sequence number.
  const { author, sequence } = firstInGroup.record.dot;
  const { leafCount, index, previousHash, signature } = firstInGroup.seal;
  const firstSequenceOfCommit = sequence - index;
  writer.writeVarint(leafCount);
  writer.writeBytes(toPublicKey(author));
  writer.writeVarint(firstSequenceOfCommit);
  writer.writeBytes(previousHash);
  writer.writeBytes(signature);
  writer.writeVarint(group.length - 1);

  let expectedIndex = 0;
  for (const { record, seal } of group) {
    const { bytes } = record;
    const skippedCount = seal.index - expectedIndex;
    writer.writeVarint(skippedCount);
    writer.writeU8(getRecordFlags(record));
    writer.writeBlock(bytes.subarray(RECORD_TIMESTAMP_OFFSET, computeBodyLength(bytes)));
    expectedIndex = seal.index + 1;
  }

  const seals = group.map(({ seal }) => seal);
  for (const hash of listMissingHashes(leafCount, seals)) writer.writeBytes(hash);
}

/** Reads the rest of a group, after the caller has read its first field, `leafCount`. */
function readGroup(
  reader: ByteReader,
  leafCount: number,
  maxGroupSize: number,
  maxBodyBytes: number,
): readonly SignedRecord[] {
  const authorKey = reader.readBytes(PUBLIC_KEY_BYTES);
  const authorId = toNodeId(authorKey);
  const firstSequence = reader.readVarint();
  // These two fields are copied, because a record may stay in memory for longer than the message.
  const previousCommitHash = reader.readBytes(HASH_BYTES).slice();
  const signature = reader.readBytes(SIGNATURE_BYTES).slice();
  const groupSize = reader.readVarint() + 1;
  if (groupSize > maxGroupSize)
    throw new CodecError(`group of ${groupSize} records, at most ${maxGroupSize}`);
  // This validates `leafCount` and `firstSequence`, by checking the position of the commit's first record (index 0).
  checkPositionInCommit(leafCount, 0, firstSequence);

  // All records of the group share this object. The signed message is filled in below, once the tree's root is known.
  const signedCommit = { message: EMPTY_BYTES, signature };
  const tree = new PartialCommitTree(leafCount);
  const group: ReceivedRecord[] = [];
  let expectedIndex = 0;
  while (group.length < groupSize) {
    const skippedCount = reader.readVarint();
    const index = expectedIndex + skippedCount;
    if (index >= leafCount) throw new CodecError(`record ${index} of a commit of ${leafCount}`);

    const recordHeader = {
      author: authorKey,
      dot: { author: authorId, sequence: firstSequence + index },
      flags: reader.readU8(),
      sealBytes: computeSealBytes(leafCount, index),
      signedStatement: signedCommit,
    };
    const record = readReceivedRecord(reader, recordHeader, maxBodyBytes);
    // The record's id is its leaf in the tree. The id lies at `STORED_ID_OFFSET` in `storedForm`.
    tree.addLeafFromBytes(index, record.storedForm, STORED_ID_OFFSET);
    group.push(record);
    expectedIndex = index + 1;
  }

  const treeRoot = tree.computeRoot(() => reader.readBytes(HASH_BYTES));
  signedCommit.message = encodeCommitStatement(
    authorKey,
    firstSequence,
    leafCount,
    previousCommitHash,
    treeRoot,
  );

  // Each record has reserved space for its seal at the end of its bytes. With the tree complete, it can be filled in.
  const commitHead = { leafCount, previousHash: previousCommitHash, signature };
  for (const { dot, bytes } of group) {
    const index = dot.sequence - firstSequence;
    const sealOffset = bytes.length - computeSealBytes(leafCount, index);
    const pathOffset = writeSealHeader(commitHead, index, bytes, sealOffset);
    tree.writePath(index, bytes, pathOffset);
  }
  return group;
}

/** Returns whether the record belongs to the same commit as the previous record, and comes later in that commit. */
function canFollowInGroup(previous: SealedRecord, record: SignedRecord, seal: Seal): boolean {
  const indexDistance = seal.index - previous.seal.index;
  const sequenceDistance = record.dot.sequence - previous.record.dot.sequence;
  return (
    indexDistance > 0 &&
    previous.record.dot.author === record.dot.author &&
    sequenceDistance === indexDistance &&
    seal.hasSameCommitHeader(previous.seal)
  );
}

function belongInSameGroup(previousRecord: SignedRecord, nextRecord: SignedRecord): boolean {
  const previous = { record: previousRecord, seal: readRecordSeal(previousRecord) };
  return canFollowInGroup(previous, nextRecord, readRecordSeal(nextRecord));
}

/** Estimates the number of bytes that these records occupy in one message. */
export function estimateRecordListBytes(records: readonly SignedRecord[]): number {
  const estimator = new RecordListSizeEstimator();
  return records.reduce((totalBytes, record) => totalBytes + estimator.add(record), 0);
}

/** Estimates the encoded size of a list while records are added to it in order. The estimate may be slightly high. */
export class RecordListSizeEstimator {
  #recordCount = 0;
  #previous: SealedRecord | null = null;
  /**
   * The latest stretch of records with consecutive indexes in one commit: its first index, and how many tree hashes it
   * needs.
   */
  #run = { firstIndex: 0, hashCount: 0 };

  /**
   * Adds a record, and returns the number of bytes by which the list grows. The result may be negative, because a
   * record can make tree hashes unnecessary. It is Infinity if the list exceeds the maximum number of records.
   */
  add(record: SignedRecord): number {
    this.#recordCount += 1;
    if (this.#recordCount > MAX_RECORDS_PER_MESSAGE) return Infinity;

    const seal = readRecordSeal(record);
    const previous = this.#previous;
    this.#previous = { record, seal };
    const recordBytes = MAX_RECORD_OVERHEAD_BYTES + computeBodyLength(record.bytes) - RECORD_TIMESTAMP_OFFSET;

    const isInSameGroup = previous !== null && canFollowInGroup(previous, record, seal);
    const extendsRun = isInSameGroup && seal.index === previous.seal.index + 1;
    if (extendsRun) {
      const previousHashCount = this.#run.hashCount;
      this.#run.hashCount = countMissingHashes(seal.leafCount, this.#run.firstIndex, seal.index);
      return recordBytes + (this.#run.hashCount - previousHashCount) * HASH_BYTES;
    }

    this.#run = { firstIndex: seal.index, hashCount: seal.path.length / HASH_BYTES };
    const groupHeaderBytes = isInSameGroup ? 0 : PUBLIC_KEY_BYTES + MAX_SEQUENCE_BYTES + SEAL_HEADER_BYTES;
    return recordBytes + seal.path.length + groupHeaderBytes;
  }
}
