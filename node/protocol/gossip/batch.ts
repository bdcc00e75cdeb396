/**
 * Encodes and decodes the three messages of gossip, for the P2P transport.
 *
 * A batch carries new records to all members:
 *
 *   u8         format version, which is 4
 *   u8         1 if the sender waits for acknowledgements, otherwise 0
 *   32 bytes   public key of the waiting node (only if the flag is 1)
 *   varint     batch number (only if the flag is 1)
 *   ...        list of records (record-list.ts)
 *
 * An acknowledgement is a member's signed statement that all records of a batch are on its disk:
 *
 *   varint     batch number
 *   64 bytes   signature (state/acknowledgement.ts)
 *
 * A relay message forwards the acknowledgements of several members. It is always longer than a single acknowledgement:
 *
 *   32 bytes   public key of the waiting node
 *   varint     batch number
 *   u8         number of acknowledgements
 *   for each acknowledgement:
 *     32 bytes   public key of the member
 *     64 bytes   signature
 *
 * If no node waits for acknowledgements, the same records in the same order always produce the same bytes. The
 * duplicate filter of gossip compares hashes of messages, so it also recognises a batch that several members publish
 * independently.
 */
import { ByteReader, ByteWriter, CodecError } from '../codec.ts';
import { nodeIdOf, PUBLIC_KEY_BYTES, publicKeyOf, type NodeId } from '../ids.ts';
import { runToEnd, type CooperativeTask } from '../cooperative-task.ts';
import { ListBytes, readingRecords, writeRecords, WRITTEN_MAX } from '../record-list.ts';
import type { SignedRecord } from '../state/record.ts';
import { SIGNATURE_BYTES } from '../state/signature.ts';

/** The size limit of a message (1 MiB). */
const MAX_BATCH_BYTES = 1_048_576;
const FORMAT_VERSION = 4;

// These are the two valid values of the second byte of a batch.
const NO_ACKS_WANTED = 0;
const ACKS_WANTED = 1;

/** A batch number is a safe integer, which needs at most this many bytes as a varint. */
const MAX_BATCH_NUMBER_BYTES = 8;
/** The size of the number of acknowledgements in a relay message. */
const ACK_COUNT_BYTES = 1;

/** Identifies a batch whose author waits for acknowledgements. */
export interface Awaited {
  /** The node that waits. */
  readonly by: NodeId;
  /** The batch number, which the acknowledgements refer to. */
  readonly number: number;
}

/** The sender's acknowledgement of all records of a batch. */
export interface BatchAcknowledgement {
  /** The batch number. */
  readonly number: number;
  readonly signature: Uint8Array;
}

export interface SignedBy {
  readonly member: NodeId;
  readonly signature: Uint8Array;
}

/** Acknowledgements of one batch that are forwarded, because their signers have no link to the batch's author. */
export interface Relayed extends Awaited {
  /** The list has at least one entry, and at most `MAX_RELAYED_ACKS`. */
  readonly signatures: readonly SignedBy[];
}

export interface Batch {
  readonly records: readonly SignedRecord[];
  /** Identifies the batch if its author waits for acknowledgements, and is null otherwise. */
  readonly awaited: Awaited | null;
}

/** Counts how many of the first records fit into `maxBytes`. The first record is counted even if it is too large. */
export function countThatFits(records: Iterable<SignedRecord>, maxBytes: number): number {
  const sizeEstimator = new ListBytes();
  let totalBytes = 0;
  let recordCount = 0;
  for (const record of records) {
    totalBytes += sizeEstimator.add(record);
    if (recordCount > 0 && totalBytes > maxBytes) break;
    recordCount += 1;
  }
  return recordCount;
}

/** @throws CodecError if the batch exceeds the size limit of a message. */
export function encodeBatch(records: readonly SignedRecord[], awaited: Awaited | null = null): Uint8Array {
  const writer = new ByteWriter(MAX_BATCH_BYTES);
  writer.u8(FORMAT_VERSION);

  if (awaited === null) {
    writer.u8(NO_ACKS_WANTED);
  } else {
    writer.u8(ACKS_WANTED);
    writeAwaitedBatch(writer, awaited);
  }

  writeRecords(writer, records);
  return writer.finish();
}

/** @throws CodecError unless the bytes are exactly one valid batch. */
export function decodeBatch(bytes: Uint8Array): Batch {
  return runToEnd(decodingBatch(bytes));
}

/** Does the same as `decodeBatch`, but yields regularly so that the caller can do other work. */
export function* decodingBatch(bytes: Uint8Array): CooperativeTask<Batch> {
  if (bytes.length > MAX_BATCH_BYTES) {
    throw new CodecError(`batch of ${bytes.length} bytes, at most ${MAX_BATCH_BYTES}`);
  }
  const reader = new ByteReader(bytes);

  const version = reader.u8();
  if (version !== FORMAT_VERSION) throw new CodecError(`version ${version} of gossip, not ${FORMAT_VERSION}`);

  const flags = reader.u8();
  if (flags !== NO_ACKS_WANTED && flags !== ACKS_WANTED)
    throw new CodecError(`gossip with the flags ${flags}`);
  const awaited = flags === ACKS_WANTED ? readAwaitedBatch(reader) : null;

  const records = yield* readingRecords(reader, MAX_BATCH_BYTES, WRITTEN_MAX);
  reader.end();
  return { records, awaited };
}

/** The maximum size of an encoded acknowledgement. */
export const ACKNOWLEDGEMENT_BYTES_MAX = MAX_BATCH_NUMBER_BYTES + SIGNATURE_BYTES;

export function encodeAcknowledgement({ number: batchNumber, signature }: BatchAcknowledgement): Uint8Array {
  const writer = new ByteWriter(ACKNOWLEDGEMENT_BYTES_MAX);
  writer.varint(batchNumber);
  writer.bytes(signature);
  return writer.finish();
}

/** @throws CodecError unless the bytes are exactly one acknowledgement. */
export function decodeAcknowledgement(bytes: Uint8Array): BatchAcknowledgement {
  const reader = new ByteReader(bytes);
  const batchNumber = reader.varint();
  const signature = reader.bytes(SIGNATURE_BYTES);
  reader.end();
  return { number: batchNumber, signature };
}

/** The maximum number of acknowledgements in one relay message. The author needs about 4 ms to verify this many. */
export const RELAYED_MAX = 64;

const MAX_RELAY_HEADER_BYTES = PUBLIC_KEY_BYTES + MAX_BATCH_NUMBER_BYTES + ACK_COUNT_BYTES;

/** The maximum size of an encoded relay message. */
export const RELAYED_BYTES_MAX = MAX_RELAY_HEADER_BYTES + RELAYED_MAX * (PUBLIC_KEY_BYTES + SIGNATURE_BYTES);

/** Encodes a relay message. */
export function encodeRelayed(message: Relayed): Uint8Array {
  const writer = new ByteWriter(RELAYED_BYTES_MAX);
  writeAwaitedBatch(writer, message);
  writer.u8(message.signatures.length);

  for (const { member, signature } of message.signatures) {
    writer.bytes(publicKeyOf(member));
    writer.bytes(signature);
  }
  return writer.finish();
}

/** @throws CodecError unless the bytes are exactly one relay message. */
export function decodeRelayed(bytes: Uint8Array): Relayed {
  const reader = new ByteReader(bytes);
  const awaited = readAwaitedBatch(reader);

  const ackCount = reader.u8();
  if (ackCount < 1 || ackCount > RELAYED_MAX) throw new CodecError(`${ackCount} relayed acknowledgements`);

  const signatures = Array.from({ length: ackCount }, () => readMemberSignature(reader));
  reader.end();
  return { ...awaited, signatures };
}

function writeAwaitedBatch(writer: ByteWriter, awaited: Awaited): void {
  writer.bytes(publicKeyOf(awaited.by));
  writer.varint(awaited.number);
}

function readAwaitedBatch(reader: ByteReader): Awaited {
  const waitingNode = nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES));
  const batchNumber = reader.varint();
  return { by: waitingNode, number: batchNumber };
}

function readMemberSignature(reader: ByteReader): SignedBy {
  const member = nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES));
  // The signature is copied, so that it does not keep the transport's whole buffer in memory while it is queued.
  const signature = Uint8Array.from(reader.bytes(SIGNATURE_BYTES));
  return { member, signature };
}
