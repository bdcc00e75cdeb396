/**
 * Decodes a record from a member's message directly into the form in which it is stored. This avoids copying and
 * hashing the record a second time.
 *
 * The stored form (stored-form.ts) has three parts: the hash of the record's key (its path), the record's id, which is
 * a hash too, and the record's canonical encoding (record.ts). That encoding consists of a body with the record's
 * fields, and a seal with its signature.
 */
import { CodecError, type ByteReader } from '../codec.ts';
import { DIGEST_BYTES, STORED_ID_OFFSET, STORED_PATH_OFFSET, STORED_RECORD_OFFSET } from './stored-form.ts';
import { writeKeyPath } from './merkle.ts';
import {
  RECORD_AUTHOR_OFFSET,
  RECORD_FLAGS_OFFSET,
  readFieldsAfterDot,
  RECORD_VERSION,
  RECORD_TIMESTAMP_OFFSET,
  writeRecordId,
  type Dot,
  type SignedStatement,
  type SignedRecord,
} from './record.ts';

/**
 * Smaller records are allocated from Node's shared pool of buffers. Larger records get their own memory, so that a
 * long-lived record does not keep a whole pool buffer alive.
 */
const MAX_POOLED_BYTES = 1_024;

/** The sequence number is a u64 that directly precedes the timestamp in the canonical encoding. */
const SEQUENCE_OFFSET = RECORD_TIMESTAMP_OFFSET - 8;

/** The fields of a record that the caller has already read or derived from the message. */
export interface ReceivedRecordHeader {
  /** The author's public key, as 32 bytes. */
  readonly author: Uint8Array;
  /** The author's id and the record's sequence number. */
  readonly dot: Dot;
  readonly flags: number;
  /** The space to leave for the seal, which the caller writes later. */
  readonly sealBytes: number;
  /** The statement that the author must have signed. The caller may fill in the statement's bytes later. */
  readonly signedStatement: SignedStatement;
}

export type ReceivedRecord = SignedRecord & { readonly storedForm: Buffer };

/**
 * Reads one record from a message.
 *
 * @param reader Must be positioned at a length prefix, which is followed by the part of the record's canonical encoding
 *   that begins with the timestamp.
 * @param maxBytes The greatest length that is accepted.
 * @throws CodecError if the bytes are not a valid record.
 */
export function readReceivedRecord(
  reader: ByteReader,
  header: ReceivedRecordHeader,
  maxBytes: number,
): ReceivedRecord {
  const length = reader.readVarint();
  if (length > maxBytes) throw new CodecError(`block of ${length} bytes, at most ${maxBytes}`);
  if (length > reader.remainingBytes)
    throw new CodecError(`${length} bytes wanted, ${reader.remainingBytes} left`);

  const { dot, flags, sealBytes, signedStatement } = header;
  // The message holds the body only from the timestamp onwards. The earlier fields come from `header`.
  const bodyBytes = RECORD_TIMESTAMP_OFFSET + length;
  const storedForm = allocateBuffer(STORED_RECORD_OFFSET + bodyBytes + sealBytes);
  writeHeader(header, storedForm);
  // `peekInto` copies the bytes into the stored form, without advancing the reader.
  reader.peekInto(length, storedForm, STORED_RECORD_OFFSET + RECORD_TIMESTAMP_OFFSET);

  // The same bytes are then parsed and validated.
  const expectedRemainingBytes = reader.remainingBytes - length;
  const { key, value, expiresAt, context, stamp } = readFieldsAfterDot(reader, dot, flags);
  if (reader.remainingBytes !== expectedRemainingBytes) {
    throw new CodecError(`record that does not fill its ${length} bytes`);
  }

  writeKeyPath(key, storedForm, STORED_PATH_OFFSET);
  writeRecordId(storedForm, STORED_RECORD_OFFSET, bodyBytes, storedForm, STORED_ID_OFFSET);
  const id = storedForm.toString(
    'hex',
    STORED_ID_OFFSET,
    STORED_ID_OFFSET + DIGEST_BYTES,
  ) as SignedRecord['id'];
  // `bytes` is a view of the canonical encoding within the stored form, and not a copy.
  const bytes = new Uint8Array(
    storedForm.buffer,
    storedForm.byteOffset + STORED_RECORD_OFFSET,
    bodyBytes + sealBytes,
  );
  return { key, value, expiresAt, dot, context, stamp, id, bytes, signedStatement, storedForm };
}

function allocateBuffer(length: number): Buffer {
  return length > MAX_POOLED_BYTES ? Buffer.allocUnsafeSlow(length) : Buffer.allocUnsafe(length);
}

/** Writes the first fields of the canonical encoding: the version, flags, author and sequence number. */
function writeHeader({ author, dot, flags }: ReceivedRecordHeader, storedForm: Buffer): void {
  storedForm[STORED_RECORD_OFFSET] = RECORD_VERSION;
  storedForm[STORED_RECORD_OFFSET + RECORD_FLAGS_OFFSET] = flags;
  storedForm.set(author, STORED_RECORD_OFFSET + RECORD_AUTHOR_OFFSET);

  const highWord = Math.floor(dot.sequence / 2 ** 32);
  const lowWord = dot.sequence % 2 ** 32;
  storedForm.writeUInt32BE(highWord, STORED_RECORD_OFFSET + SEQUENCE_OFFSET);
  storedForm.writeUInt32BE(lowWord, STORED_RECORD_OFFSET + SEQUENCE_OFFSET + 4);
}

/**
 * Returns whether the record was decoded from a message. Its bytes may then be part of a pool buffer of 64 KiB, which a
 * cache would keep alive by holding the record.
 */
export function mayUsePooledMemory(record: SignedRecord): boolean {
  return record.storedForm !== undefined;
}

/** Returns an equal record whose bytes are not part of a pool buffer. The bytes are copied if necessary. */
export function detachFromPool(record: SignedRecord): SignedRecord {
  if (!mayUsePooledMemory(record)) return record;

  const { key, value, expiresAt, dot, context, stamp, id, bytes } = record;
  return { key, value, expiresAt, dot, context, stamp, id, bytes: new Uint8Array(bytes) };
}
