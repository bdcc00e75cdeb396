/**
 * Defines the binary formats of a commit. A commit is a group of records that an author (the node that wrote them)
 * signs together, so that one signature serves many records.
 *
 * The bytes that the author signs are called the commit's statement. Its numbers are big-endian:
 *
 *     17 bytes   "aethel/commit/v1\0"
 *     32 bytes   the author's public key
 *     u64        the sequence number of the first record, after which the other records follow without a gap
 *     u16        the leaf count, which is the number of records, from 1 to 512
 *     32 bytes   the hash of the author's previous commit, SHA-256(0x00 ‖ its statement), or zeros if none is known
 *     32 bytes   the root of the Merkle tree whose leaves are the ids of the records (commit-tree.ts)
 *
 * Every record ends with a seal, which contains what is needed to verify the record without the rest of its commit:
 *
 *     u16        the leaf count
 *     u16        the record's index in the commit
 *     32 bytes   the hash of the previous commit
 *     64 bytes   the signature of the statement
 *     the rest   the path, which is the 32-byte hashes that lead from the record's id to the root
 *
 * The fields before the path are the seal's header. A verifier derives the remaining fields of the statement from the
 * record itself:
 *
 * - The record names its author.
 * - The first sequence number is the record's sequence number minus its index.
 * - The root follows from the record's id and the path.
 *
 * An honest author never uses a sequence number twice. Two different statements that include the same sequence number
 * therefore prove that the author equivocated, which means that it signed conflicting records.
 *
 * The other files of this folder build on these formats. author-log.ts signs this node's commits. commit-log.ts and
 * checkpoint.ts publish them as a verifiable log. recent-commits.ts and contradiction.ts detect equivocation.
 */
import { hash } from 'node:crypto';
import { ByteReader, CodecError } from '../../codec.ts';
import { PUBLIC_KEY_BYTES, toPublicKey, type NodeId, type RecordId } from '../../ids.ts';
import { HASH_BYTES, MAX_COMMIT_RECORDS, countPathHashes, computeRootFromPath } from './commit-tree.ts';
import { areByteRangesEqual } from '../memory/digest-buffers.ts';
import { SIGNATURE_BYTES } from '../signature.ts';

/** The fields of a seal that are the same for all records of a commit. */
export interface CommitHeader {
  /** The number of records in the commit. */
  readonly leafCount: number;
  /** The 32-byte hash of the author's previous commit. */
  readonly previousHash: Uint8Array;
  readonly signature: Uint8Array;
}

/** The fields of a statement, except for the root. */
export interface CommitStatementFields {
  readonly authorPublicKey: Uint8Array;
  readonly firstSequence: number;
  readonly leafCount: number;
  readonly previousHash: Uint8Array;
}

/**
 * The prefix of every statement. It prevents the signature of a commit from being valid for another kind of message.
 */
export const COMMIT_DOMAIN = Buffer.from('aethel/commit/v1\0', 'latin1');
/** The byte that RFC 6962 puts before an entry of a log when it hashes the entry. */
const LEAF_HASH_PREFIX = Uint8Array.of(0);

const SEQUENCE_BYTES = 8;
const LEAF_COUNT_BYTES = 2;
const INDEX_BYTES = 2;

const STATEMENT_SEQUENCE_OFFSET = COMMIT_DOMAIN.length + PUBLIC_KEY_BYTES;
const STATEMENT_LEAF_COUNT_OFFSET = STATEMENT_SEQUENCE_OFFSET + SEQUENCE_BYTES;
const STATEMENT_PREVIOUS_HASH_OFFSET = STATEMENT_LEAF_COUNT_OFFSET + LEAF_COUNT_BYTES;
const STATEMENT_ROOT_OFFSET = STATEMENT_PREVIOUS_HASH_OFFSET + HASH_BYTES;
const STATEMENT_BYTES = STATEMENT_ROOT_OFFSET + HASH_BYTES;

export const SEAL_INDEX_OFFSET = LEAF_COUNT_BYTES;
export const SEAL_PREVIOUS_HASH_OFFSET = SEAL_INDEX_OFFSET + INDEX_BYTES;
const SEAL_SIGNATURE_OFFSET = SEAL_PREVIOUS_HASH_OFFSET + HASH_BYTES;
/** The length of a seal without its path. */
export const SEAL_HEADER_BYTES = SEAL_SIGNATURE_OFFSET + SIGNATURE_BYTES;
const MAX_PATH_HASHES = Math.ceil(Math.log2(MAX_COMMIT_RECORDS));
export const MAX_SEAL_BYTES = SEAL_HEADER_BYTES + MAX_PATH_HASHES * HASH_BYTES;

/** Returns the length of the seal of the record at this index of a commit. */
export function computeSealBytes(leafCount: number, index: number): number {
  return SEAL_HEADER_BYTES + countPathHashes(leafCount, index) * HASH_BYTES;
}

/**
 * Writes the header of the seal for the record at this index of a commit.
 *
 * @returns The offset at which the caller must write the path.
 */
export function writeSealHeader(
  commit: CommitHeader,
  index: number,
  target: Uint8Array,
  offset: number,
): number {
  writeUint16(target, offset, commit.leafCount);
  writeUint16(target, offset + SEAL_INDEX_OFFSET, index);
  target.set(commit.previousHash, offset + SEAL_PREVIOUS_HASH_OFFSET);
  target.set(commit.signature, offset + SEAL_SIGNATURE_OFFSET);
  return offset + SEAL_HEADER_BYTES;
}

/**
 * Reads a seal without copying it. The getters slice the byte fields on demand, because most records never need them.
 */
export class Seal implements CommitHeader {
  /** The number of records in the commit. */
  readonly leafCount: number;
  /** The position of the record in its commit. */
  readonly index: number;
  readonly #bytes: Uint8Array;
  readonly #offset: number;

  /**
   * @param bytes Contains the seal, from `offset` to the end.
   * @param sequence The sequence number of the record to which the seal belongs.
   * @throws CodecError unless the bytes are exactly one seal, and that seal is possible for this sequence number.
   */
  constructor(bytes: Uint8Array, offset: number, sequence: number) {
    const length = bytes.length - offset;
    if (length < SEAL_HEADER_BYTES) throw new CodecError(`seal of ${length} bytes`);

    this.leafCount = readUint16(bytes, offset);
    this.index = readUint16(bytes, offset + SEAL_INDEX_OFFSET);
    this.#bytes = bytes;
    this.#offset = offset;

    checkPositionInCommit(this.leafCount, this.index, sequence);
    const expectedLength = computeSealBytes(this.leafCount, this.index);
    if (length !== expectedLength) throw new CodecError(`seal of ${length} bytes`);
  }

  get previousHash(): Uint8Array {
    return this.#bytes.subarray(
      this.#offset + SEAL_PREVIOUS_HASH_OFFSET,
      this.#offset + SEAL_SIGNATURE_OFFSET,
    );
  }

  get signature(): Uint8Array {
    return this.#bytes.subarray(this.#offset + SEAL_SIGNATURE_OFFSET, this.#offset + SEAL_HEADER_BYTES);
  }

  get path(): Uint8Array {
    return this.#bytes.subarray(this.#offset + SEAL_HEADER_BYTES);
  }

  /** Returns whether the other seal has the same leaf count, previous hash and signature. */
  hasSameCommitHeader(other: Seal): boolean {
    if (this.leafCount !== other.leafCount) return false;

    // The previous hash and the signature are adjacent, so they are compared as one range of bytes.
    const rangeBytes = SEAL_HEADER_BYTES - SEAL_PREVIOUS_HASH_OFFSET;
    const rangeStart = this.#offset + SEAL_PREVIOUS_HASH_OFFSET;
    const otherRangeStart = other.#offset + SEAL_PREVIOUS_HASH_OFFSET;
    return areByteRangesEqual(this.#bytes, rangeStart, other.#bytes, otherRangeStart, rangeBytes);
  }
}

/**
 * Checks that a record with this sequence number can be at this index of a commit with `leafCount` records.
 *
 * @throws CodecError if that is impossible.
 */
export function checkPositionInCommit(leafCount: number, index: number, sequence: number): void {
  if (leafCount < 1 || leafCount > MAX_COMMIT_RECORDS) throw new CodecError(`commit of ${leafCount} records`);
  if (index >= leafCount) throw new CodecError(`record ${index} of a commit of ${leafCount}`);

  const firstSequence = sequence - index;
  // The sequence number of the commit's last record must still be a safe integer.
  const maxFirstSequence = Number.MAX_SAFE_INTEGER - (leafCount - 1);
  if (firstSequence <= 0) throw new CodecError('commit that begins before sequence 1');
  if (firstSequence > maxFirstSequence) throw new CodecError('commit that ends after sequence 2^53-1');
}

/** Rebuilds the statement that the author must have signed if this seal belongs to the record with this id. */
export function rebuildCommitStatement(
  author: NodeId,
  sequence: number,
  id: RecordId,
  seal: Seal,
): Uint8Array {
  const { leafCount, index, previousHash, path } = seal;
  const root = computeRootFromPath(id, leafCount, index, path);
  const firstSequence = sequence - index;
  return encodeCommitStatement(toPublicKey(author), firstSequence, leafCount, previousHash, root);
}

/** Returns the bytes that an author signs for a commit. */
export function encodeCommitStatement(
  authorPublicKey: Uint8Array,
  firstSequence: number,
  leafCount: number,
  previousHash: Uint8Array,
  root: Uint8Array,
): Uint8Array {
  const statement = Buffer.allocUnsafe(STATEMENT_BYTES);
  COMMIT_DOMAIN.copy(statement);
  statement.set(authorPublicKey, COMMIT_DOMAIN.length);

  // The 64-bit sequence number is written as two 32-bit halves. `writeUInt32BE` returns the offset after the high half.
  const lowHalfOffset = statement.writeUInt32BE(
    Math.floor(firstSequence / 2 ** 32),
    STATEMENT_SEQUENCE_OFFSET,
  );
  statement.writeUInt32BE(firstSequence % 2 ** 32, lowHalfOffset);

  statement.writeUInt16BE(leafCount, STATEMENT_LEAF_COUNT_OFFSET);
  statement.set(previousHash, STATEMENT_PREVIOUS_HASH_OFFSET);
  statement.set(root, STATEMENT_ROOT_OFFSET);
  return statement;
}

/** Decodes a complete statement. The prefix is not checked, so use `isCommitStatement` first for untrusted bytes. */
export function decodeCommitStatement(statement: Uint8Array): CommitStatementFields {
  const reader = new ByteReader(statement.subarray(COMMIT_DOMAIN.length));
  return {
    authorPublicKey: reader.readBytes(PUBLIC_KEY_BYTES),
    firstSequence: reader.readU64(),
    leafCount: reader.readU16(),
    previousHash: reader.readBytes(HASH_BYTES),
  };
}

/**
 * Returns the number of records that a commit's signature covers.
 *
 * @param signedCommit An object whose `message` is the commit's statement.
 */
export function getCommitRecordCount(signedCommit: { readonly message: Uint8Array }): number {
  return readUint16(signedCommit.message, STATEMENT_LEAF_COUNT_OFFSET);
}

/** Returns whether the message has the length and the prefix of a statement. */
export function isCommitStatement(message: Uint8Array): boolean {
  if (message.length !== STATEMENT_BYTES) return false;
  return COMMIT_DOMAIN.every((byte, offset) => message[offset] === byte);
}

/**
 * Computes the 32-byte hash that identifies a commit. The author's next commit includes it as its previous hash. It is
 * also the commit's leaf hash in the author's RFC 6962 log (commit-log.ts).
 */
export function hashCommitStatement(statement: Uint8Array): Uint8Array {
  const hashInput = Buffer.concat([LEAF_HASH_PREFIX, statement]);
  const hashHex = hash('sha256', hashInput, 'hex');
  return Buffer.from(hashHex, 'hex');
}

function readUint16(bytes: Uint8Array, offset: number): number {
  const highByte = bytes[offset] ?? 0;
  const lowByte = bytes[offset + 1] ?? 0;
  return highByte * 256 + lowByte;
}

function writeUint16(target: Uint8Array, offset: number, value: number): void {
  target[offset] = value >> 8;
  target[offset + 1] = value & 0xff;
}
