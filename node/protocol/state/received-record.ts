/**
 * Decodes a record from a member's message directly into its stored form, which is the record's canonical encoding
 * (record.ts) with the hash of its key and its id in front (stored-form.ts). Both hashes are therefore computed only
 * once, and the record is not copied again before it is stored. The decoder for lists of records (../record-list.ts)
 * calls this file.
 */
import { CodecError, type ByteReader } from '../codec.ts';
import { DIGEST_BYTES, ID_AT, PATH_AT, RECORD_AT } from './kept-record.ts';
import { writePath } from './merkle.ts';
import {
  AUTHOR_AT,
  FLAGS_AT,
  readFrom,
  RECORD_VERSION,
  STAMP_AT,
  writeId,
  type Dot,
  type Signed,
  type SignedRecord,
} from './record.ts';

/**
 * Smaller records are allocated from Node's shared pool of buffers. Larger records get their own memory, so that a
 * long-lived record does not keep a whole pool buffer alive.
 */
const MAX_POOLED_BYTES = 1_024;

/** The sequence number is a u64 that directly precedes the timestamp in the canonical encoding. */
const SEQUENCE_OFFSET = STAMP_AT - 8;

/** The fields of a record that a message does not repeat in each record, and that the caller has already read. */
export interface Received {
  /** The author's public key, as 32 bytes. */
  readonly author: Uint8Array;
  /** The author's id and the record's sequence number. */
  readonly dot: Dot;
  readonly flags: number;
  /** The space to leave for the seal (the signature and its proof), which the caller writes later. */
  readonly sealBytes: number;
  /** The statement that the author must have signed. The caller may fill in its `message` later. */
  readonly signed: Signed;
}

export type ReceivedRecord = SignedRecord & { readonly kept: Buffer };

/**
 * Reads one record from a message.
 *
 * @param reader Must be positioned at a length prefix, which is followed by the part of the record's canonical encoding
 *   that begins with the timestamp.
 * @param maxBytes The greatest length that is accepted.
 * @throws CodecError if the bytes are not a valid record.
 */
export function receiveRecord(reader: ByteReader, header: Received, maxBytes: number): ReceivedRecord {
  const length = reader.varint();
  if (length > maxBytes) throw new CodecError(`block of ${length} bytes, at most ${maxBytes}`);
  if (length > reader.remaining) throw new CodecError(`${length} bytes wanted, ${reader.remaining} left`);

  // The bytes are first copied into the stored form, without advancing the reader.
  const { dot, flags, sealBytes, signed } = header;
  const bodyBytes = STAMP_AT + length;
  const kept = allocateBuffer(RECORD_AT + bodyBytes + sealBytes);
  writeHeader(header, kept);
  reader.copyAhead(length, kept, RECORD_AT + STAMP_AT);

  // The same bytes are then parsed and validated.
  const expectedRemainingBytes = reader.remaining - length;
  const { key, value, expiresAt, context, stamp } = readFrom(reader, dot, flags);
  if (reader.remaining !== expectedRemainingBytes) {
    throw new CodecError(`record that does not fill its ${length} bytes`);
  }

  writePath(key, kept, PATH_AT);
  writeId(kept, RECORD_AT, bodyBytes, kept, ID_AT);
  const id = kept.toString('hex', ID_AT, ID_AT + DIGEST_BYTES) as SignedRecord['id'];
  const bytes = new Uint8Array(kept.buffer, kept.byteOffset + RECORD_AT, bodyBytes + sealBytes);
  return { key, value, expiresAt, dot, context, stamp, id, bytes, signed, kept };
}

function allocateBuffer(length: number): Buffer {
  return length > MAX_POOLED_BYTES ? Buffer.allocUnsafeSlow(length) : Buffer.allocUnsafe(length);
}

/** Writes the first fields of the canonical encoding: the version, flags, author and sequence number. */
function writeHeader({ author, dot, flags }: Received, storedForm: Buffer): void {
  storedForm[RECORD_AT] = RECORD_VERSION;
  storedForm[RECORD_AT + FLAGS_AT] = flags;
  storedForm.set(author, RECORD_AT + AUTHOR_AT);

  const highWord = Math.floor(dot.sequence / 2 ** 32);
  const lowWord = dot.sequence % 2 ** 32;
  storedForm.writeUInt32BE(highWord, RECORD_AT + SEQUENCE_OFFSET);
  storedForm.writeUInt32BE(lowWord, RECORD_AT + SEQUENCE_OFFSET + 4);
}

/**
 * Returns whether the record was decoded from a message. Its bytes may then be part of a pool buffer of 64 KiB, which a
 * cache would keep alive by holding the record.
 */
export function isShared(record: SignedRecord): boolean {
  return record.kept !== undefined;
}

/** Returns an equal record whose bytes are not part of a pool buffer. The bytes are copied if necessary. */
export function unshared(record: SignedRecord): SignedRecord {
  if (!isShared(record)) return record;

  const { key, value, expiresAt, dot, context, stamp, id, bytes } = record;
  return { key, value, expiresAt, dot, context, stamp, id, bytes: new Uint8Array(bytes) };
}
