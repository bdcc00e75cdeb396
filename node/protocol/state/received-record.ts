/**
 * Reads a record out of a message into the form in which the store keeps it, with the path of its key and its id in
 * front (kept-record.ts). So both are hashed once, and nobody copies the record again before it is stored.
 */
import { CodecError, type ByteReader } from '../codec.ts';
import { DIGEST_BYTES, ID_AT, PATH_AT, RECORD_AT } from './kept-record.ts';
import { writePath } from './merkle.ts';
import {
  AUTHOR_AT,
  readFrom,
  RECORD_VERSION,
  STAMP_AT,
  writeId,
  type Dot,
  type Signed,
  type SignedRecord,
} from './record.ts';

/** Larger records have memory of their own, so that one that is kept does not keep a shared buffer alive. */
const SHARED_BYTES_MAX = 1_024;

/** The fields of a record that a message carries outside its body. */
export interface Received {
  /** 32 bytes */
  readonly author: Uint8Array;
  readonly dot: Dot;
  readonly flags: number;
  /** room for the seal, which is written later */
  readonly sealBytes: number;
  /** what its author must have signed; the message may still be missing */
  readonly signed: Signed;
}

export type ReceivedRecord = SignedRecord & { readonly kept: Buffer };

/**
 * @param reader positioned at the length, which the body follows from the stamp on
 * @throws CodecError on anything but a legal record
 */
export function receiveRecord(reader: ByteReader, received: Received, bytesMax: number): ReceivedRecord {
  const length = reader.varint();
  if (length > bytesMax) throw new CodecError(`block of ${length} bytes, at most ${bytesMax}`);
  if (length > reader.remaining) throw new CodecError(`${length} bytes wanted, ${reader.remaining} left`);
  const { author, dot, flags, sealBytes, signed } = received;
  const bodyBytes = STAMP_AT + length;
  const bytes = RECORD_AT + bodyBytes + sealBytes;
  const kept = bytes > SHARED_BYTES_MAX ? Buffer.allocUnsafeSlow(bytes) : Buffer.allocUnsafe(bytes);
  kept[RECORD_AT] = RECORD_VERSION;
  kept[RECORD_AT + 1] = flags;
  kept.set(author, RECORD_AT + AUTHOR_AT);
  kept.writeUInt32BE(Math.floor(dot.sequence / 2 ** 32), RECORD_AT + STAMP_AT - 8);
  kept.writeUInt32BE(dot.sequence % 2 ** 32, RECORD_AT + STAMP_AT - 4);
  reader.copyAhead(length, kept, RECORD_AT + STAMP_AT);

  const left = reader.remaining - length;
  const { key, value, expiresAt, context, stamp } = readFrom(reader, dot, flags);
  if (reader.remaining !== left) throw new CodecError(`record that does not fill its ${length} bytes`);
  writePath(key, kept, PATH_AT);
  writeId(kept, RECORD_AT, bodyBytes, kept, ID_AT);
  return {
    key,
    value,
    expiresAt,
    dot,
    context,
    stamp,
    id: kept.toString('hex', ID_AT, ID_AT + DIGEST_BYTES) as SignedRecord['id'],
    bytes: new Uint8Array(kept.buffer, kept.byteOffset + RECORD_AT, bodyBytes + sealBytes),
    signed,
    kept,
  };
}

/** Whether the record came in a message. It may then share 64 KiB with others, and a cache would keep that alive. */
export function isShared({ kept }: SignedRecord): boolean {
  return kept !== undefined;
}

/** The same record in memory of its own. */
export function unshared(record: SignedRecord): SignedRecord {
  if (!isShared(record)) return record;
  const { key, value, expiresAt, dot, context, stamp, id, bytes } = record;
  return { key, value, expiresAt, dot, context, stamp, id, bytes: new Uint8Array(bytes) };
}
