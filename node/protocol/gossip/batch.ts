/**
 * Bytes of one gossip message, and of a member's answer to it:
 *
 *     batch             u8 version = 4, u8 whether somebody waits for acknowledgements, if so: 32 who, varint number of
 *                       the batch; records (record-list.ts)
 *     acknowledgement   varint number, 64 signature (state/acknowledgement.ts) over all records of the batch
 *     relayed ones      32 who waits, varint number, u8 n, n × (32 member, 64 signature); longer than a single one
 *
 * The same records in the same order give the same bytes, unless somebody waits for them. So gossip's duplicate filter
 * (by hash of the message) also recognises a batch that several members announce.
 */
import { ByteReader, ByteWriter, CodecError } from '../codec.ts';
import { nodeIdOf, PUBLIC_KEY_BYTES, publicKeyOf, type NodeId } from '../ids.ts';
import { runToEnd, type CooperativeTask } from '../cooperative-task.ts';
import { ListBytes, readingRecords, writeRecords, WRITTEN_MAX } from '../record-list.ts';
import type { SignedRecord } from '../state/record.ts';
import { SIGNATURE_BYTES } from '../state/signature.ts';

const BYTES_MAX = 1_048_576;
const VERSION = 4;

/** Who waits for acknowledgements of a batch, and the number that identifies the batch in them. */
export interface Awaited {
  readonly by: NodeId;
  readonly number: number;
}

/** The sender's acknowledgement of all records of a batch. */
export interface BatchAcknowledgement {
  /** of the batch */
  readonly number: number;
  readonly signature: Uint8Array;
}

export interface SignedBy {
  readonly member: NodeId;
  readonly signature: Uint8Array;
}

/** Acknowledgements of one batch by members that have no link to its author. */
export interface Relayed extends Awaited {
  /** 1 to `RELAYED_MAX` */
  readonly signatures: readonly SignedBy[];
}

/** @returns how many records, from the first, fit into one message of at most this many bytes; the first always does */
export function countThatFits(records: Iterable<SignedRecord>, bytesMax: number): number {
  const list = new ListBytes();
  let bytes = 0;
  let count = 0;
  for (const record of records) {
    bytes += list.add(record);
    if (count > 0 && bytes > bytesMax) break;
    count += 1;
  }
  return count;
}

/** @throws CodecError when the batch is larger than a lung carries */
export function encodeBatch(records: readonly SignedRecord[], awaited: Awaited | null = null): Uint8Array {
  const writer = new ByteWriter(BYTES_MAX).u8(VERSION).u8(awaited === null ? 0 : 1);
  if (awaited !== null) writer.bytes(publicKeyOf(awaited.by)).varint(awaited.number);
  writeRecords(writer, records);
  return writer.finish();
}

export interface Batch {
  readonly records: readonly SignedRecord[];
  readonly awaited: Awaited | null;
}

/** @throws CodecError on anything but one whole batch */
export function decodeBatch(bytes: Uint8Array): Batch {
  return runToEnd(decodingBatch(bytes));
}

/** As `decodeBatch`. */
export function* decodingBatch(bytes: Uint8Array): CooperativeTask<Batch> {
  if (bytes.length > BYTES_MAX) throw new CodecError(`batch of ${bytes.length} bytes, at most ${BYTES_MAX}`);
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  if (version !== VERSION) throw new CodecError(`version ${version} of gossip, not ${VERSION}`);
  const flags = reader.u8();
  if (flags > 1) throw new CodecError(`gossip with the flags ${flags}`);
  const awaited =
    flags === 0 ? null : { by: nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES)), number: reader.varint() };
  const records = yield* readingRecords(reader, BYTES_MAX, WRITTEN_MAX);
  reader.end();
  return { records, awaited };
}

/** Size of the longest acknowledgement. */
export const ACKNOWLEDGEMENT_BYTES_MAX = 8 + SIGNATURE_BYTES;

/** At most `ACKNOWLEDGEMENT_BYTES_MAX` bytes. */
export function encodeAcknowledgement({ number, signature }: BatchAcknowledgement): Uint8Array {
  return new ByteWriter(ACKNOWLEDGEMENT_BYTES_MAX).varint(number).bytes(signature).finish();
}

/** @throws CodecError on anything else */
export function decodeAcknowledgement(bytes: Uint8Array): BatchAcknowledgement {
  const reader = new ByteReader(bytes);
  const acknowledgement = { number: reader.varint(), signature: reader.bytes(SIGNATURE_BYTES) };
  reader.end();
  return acknowledgement;
}

/** Acknowledgements in one message. The author verifies them in about 4 ms. */
export const RELAYED_MAX = 64;
export const RELAYED_BYTES_MAX = PUBLIC_KEY_BYTES + 9 + RELAYED_MAX * (PUBLIC_KEY_BYTES + SIGNATURE_BYTES);

/** At most `RELAYED_BYTES_MAX` bytes, for up to `RELAYED_MAX` signatures. */
export function encodeRelayed({ by, number, signatures }: Relayed): Uint8Array {
  const writer = new ByteWriter(RELAYED_BYTES_MAX)
    .bytes(publicKeyOf(by))
    .varint(number)
    .u8(signatures.length);
  for (const { member, signature } of signatures) writer.bytes(publicKeyOf(member)).bytes(signature);
  return writer.finish();
}

/** @throws CodecError on anything else */
export function decodeRelayed(bytes: Uint8Array): Relayed {
  const reader = new ByteReader(bytes);
  const awaited = { by: nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES)), number: reader.varint() };
  const length = reader.u8();
  if (length < 1 || length > RELAYED_MAX) throw new CodecError(`${length} relayed acknowledgements`);
  const signatures = Array.from({ length }, () => ({
    member: nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES)),
    // A copy, so that a signature that waits does not keep the lung's buffer alive.
    signature: Uint8Array.from(reader.bytes(SIGNATURE_BYTES)),
  }));
  reader.end();
  return { ...awaited, signatures };
}
