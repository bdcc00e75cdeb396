/**
 * A commit: records that an author wrote together, under one signature. Each author's commits are a chain.
 *
 *     statement   "aethel/commit/v1\0"
 *                 32  author
 *                 u64 first            sequence of the first record; the others follow without a gap
 *                 u16 leaves           number of records, 1 to 512
 *                 32  previous         SHA-256(0x00 ‖ statement) of the author's previous commit; zeros: none known
 *                 32  root             of the tree over the records' ids (commit-tree.ts)
 *
 * The author signs the statement. Each record carries what is needed to verify it on its own, its **seal**:
 *
 *     u16 leaves, u16 index, 32 previous, 64 signature, path (32 bytes a hash)
 *
 * The rest of the statement follows from the record: its dot gives the author and, with the index, the first sequence;
 * its id and the path give the root.
 *
 * An author never uses a sequence twice. So two different statements for one sequence prove that the author
 * equivocated.
 */
import { hash } from 'node:crypto';
import { ByteReader, CodecError } from '../../codec.ts';
import { PUBLIC_KEY_BYTES, publicKeyOf, type NodeId, type RecordId } from '../../ids.ts';
import { HASH_BYTES, LEAVES_MAX, pathLength, rootFrom } from './commit-tree.ts';
import { areEqual } from '../memory/hash-words.ts';
import { SIGNATURE_BYTES } from '../signature.ts';

/** The same for all records of a commit. */
export interface CommitHead {
  readonly leaves: number;
  /** 32 bytes */
  readonly previous: Uint8Array;
  readonly signature: Uint8Array;
}

export const COMMIT_DOMAIN = Buffer.from('aethel/commit/v1\0', 'latin1');
const STATEMENT_BYTES = COMMIT_DOMAIN.length + PUBLIC_KEY_BYTES + 8 + 2 + 2 * HASH_BYTES;
const LEAVES_AT = COMMIT_DOMAIN.length + PUBLIC_KEY_BYTES + 8;
const PREVIOUS_AT = 2 + 2;
const SIGNATURE_AT = PREVIOUS_AT + HASH_BYTES;
/** Size of a seal without its path. */
export const SEAL_HEAD_BYTES = SIGNATURE_AT + SIGNATURE_BYTES;
export const SEAL_BYTES_MAX = SEAL_HEAD_BYTES + Math.ceil(Math.log2(LEAVES_MAX)) * HASH_BYTES;

/** The length of a seal. */
export function sealBytes(leaves: number, index: number): number {
  return SEAL_HEAD_BYTES + pathLength(leaves, index) * HASH_BYTES;
}

/** @returns where the path begins */
export function writeSealHead(
  { leaves, previous, signature }: CommitHead,
  index: number,
  target: Uint8Array,
  at: number,
): number {
  target[at] = leaves >> 8;
  target[at + 1] = leaves & 0xff;
  target[at + 2] = index >> 8;
  target[at + 3] = index & 0xff;
  target.set(previous, at + PREVIOUS_AT);
  target.set(signature, at + SIGNATURE_AT);
  return at + SEAL_HEAD_BYTES;
}

/** A seal, read in place. Views of its parts are made on demand: for most records of a message, nobody needs them. */
export class Seal implements CommitHead {
  readonly leaves: number;
  readonly index: number;
  readonly #bytes: Uint8Array;
  readonly #from: number;

  /**
   * @param bytes with the seal from `from` to their end
   * @throws CodecError on anything but one whole seal that a record of this sequence can have
   */
  constructor(bytes: Uint8Array, from: number, sequence: number) {
    const length = bytes.length - from;
    if (length < SEAL_HEAD_BYTES) throw new CodecError(`seal of ${length} bytes`);
    this.leaves = (bytes[from] ?? 0) * 256 + (bytes[from + 1] ?? 0);
    this.index = (bytes[from + 2] ?? 0) * 256 + (bytes[from + 3] ?? 0);
    this.#bytes = bytes;
    this.#from = from;
    checkPlace(this.leaves, this.index, sequence);
    if (length !== sealBytes(this.leaves, this.index)) throw new CodecError(`seal of ${length} bytes`);
  }

  get previous(): Uint8Array {
    return this.#bytes.subarray(this.#from + PREVIOUS_AT, this.#from + SIGNATURE_AT);
  }

  get signature(): Uint8Array {
    return this.#bytes.subarray(this.#from + SIGNATURE_AT, this.#from + SEAL_HEAD_BYTES);
  }

  get path(): Uint8Array {
    return this.#bytes.subarray(this.#from + SEAL_HEAD_BYTES);
  }

  /** Whether both have the same `CommitHead`. */
  hasHeadOf(other: Seal): boolean {
    const count = SEAL_HEAD_BYTES - PREVIOUS_AT;
    return (
      this.leaves === other.leaves &&
      areEqual(this.#bytes, this.#from + PREVIOUS_AT, other.#bytes, other.#from + PREVIOUS_AT, count)
    );
  }
}

/** @throws CodecError when no record of this sequence can be at this place of a commit */
export function checkPlace(leaves: number, index: number, sequence: number): void {
  if (leaves < 1 || leaves > LEAVES_MAX) throw new CodecError(`commit of ${leaves} records`);
  if (index >= leaves) throw new CodecError(`record ${index} of a commit of ${leaves}`);
  if (sequence <= index) throw new CodecError('commit that begins before sequence 1');
  if (sequence - index > Number.MAX_SAFE_INTEGER - (leaves - 1))
    throw new CodecError('commit that ends after sequence 2^53-1');
}

/** What the author must have signed if this seal is the record's. */
export function statementFrom(author: NodeId, sequence: number, id: RecordId, seal: Seal): Uint8Array {
  const { leaves, index, previous, path } = seal;
  const root = rootFrom(id, leaves, index, path);
  return statementOf(publicKeyOf(author), sequence - index, leaves, previous, root);
}

/** The bytes that an author signs for a commit. */
export function statementOf(
  author: Uint8Array,
  first: number,
  leaves: number,
  previous: Uint8Array,
  root: Uint8Array,
): Uint8Array {
  const statement = Buffer.allocUnsafe(STATEMENT_BYTES);
  COMMIT_DOMAIN.copy(statement);
  statement.set(author, COMMIT_DOMAIN.length);
  let at = COMMIT_DOMAIN.length + PUBLIC_KEY_BYTES;
  at = statement.writeUInt32BE(Math.floor(first / 2 ** 32), at);
  at = statement.writeUInt32BE(first % 2 ** 32, at);
  at = statement.writeUInt16BE(leaves, at);
  statement.set(previous, at);
  statement.set(root, at + HASH_BYTES);
  return statement;
}

/** Reads all fields but the root from a complete statement. */
export function readStatement(statement: Uint8Array): {
  readonly author: Uint8Array;
  readonly first: number;
  readonly leaves: number;
  readonly previous: Uint8Array;
} {
  const reader = new ByteReader(statement.subarray(COMMIT_DOMAIN.length));
  return {
    author: reader.bytes(PUBLIC_KEY_BYTES),
    first: reader.u64(),
    leaves: reader.u16(),
    previous: reader.bytes(HASH_BYTES),
  };
}

/** How many records share this signature. */
export function sharedBy({ message }: { readonly message: Uint8Array }): number {
  return (message[LEAVES_AT] ?? 0) * 256 + (message[LEAVES_AT + 1] ?? 0);
}

/** Whether these bytes have the form of a commit's statement. */
export function isStatement(message: Uint8Array): boolean {
  return message.length === STATEMENT_BYTES && COMMIT_DOMAIN.every((byte, at) => message[at] === byte);
}

/** What the next commit names as its `previous`, 32 bytes: the statement's hash as an entry of an RFC 6962 log. */
export function hashOfStatement(statement: Uint8Array): Uint8Array {
  return Buffer.from(hash('sha256', Buffer.concat([LEAF, statement]), 'hex'), 'hex');
}

const LEAF = Uint8Array.of(0);
