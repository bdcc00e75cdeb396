/**
 * Encodes and decodes the store's header, a database entry that is rewritten with every batch of records.
 *
 *     header = length of the JSON text (uint32, big-endian), JSON text, metadata
 *
 * The JSON text holds the node's counters, and the *control total*, which is the count and checksum of all records. The
 * *metadata* is a block of bytes that the store keeps for the protocol without interpreting it. In memory, the counters
 * and the metadata together form a `StoreMeta`.
 */
import type { BatchMeta, StoreMeta } from '../ports.ts';
import type { ControlTotal } from './control-total.ts';

const JSON_LENGTH_BYTES = 4;

/** What a store keeps besides its records. */
export interface StoreHeader {
  readonly meta: StoreMeta;
  readonly total: ControlTotal;
}

/** The JSON part of the header. It has the numeric fields of `StoreMeta` and of `ControlTotal`. */
interface HeaderJson {
  /** The last sequence number that this node has used for a record of its own. */
  readonly sequence: number;
  /** `wallMs` and `counter` are the two parts of the greatest timestamp that this node has seen. */
  readonly wallMs: number;
  readonly counter: number;
  /** `records` and `sum` are the count and the checksum of the control total. */
  readonly records: number;
  readonly sum: number;
  /**
   * Whether the header has metadata, which may have a length of zero. "Knowledge" is an older name for the metadata,
   * and remains because the field is stored on disk.
   */
  readonly hasKnowledge: boolean;
}

/**
 * Returns the `StoreMeta` that a store has after a batch. Normally, the batch's values replace the stored values. If
 * `appendOffset` is set, the batch's `metadata` is only an addendum, and is appended to the stored `metadata`.
 */
export function applyBatchMeta(previousMeta: StoreMeta | null, batchMeta: BatchMeta): StoreMeta {
  const { appendOffset, ...meta } = batchMeta;
  const isAddendum = appendOffset !== undefined;
  if (!isAddendum) return meta;

  // An addendum cannot be decoded without the metadata that it extends, so it is dropped if there is none.
  const previousMetadata = previousMeta?.metadata ?? null;
  if (previousMetadata === null) return { ...meta, metadata: null };

  const addendum = meta.metadata ?? new Uint8Array(0);
  return { ...meta, metadata: Buffer.concat([previousMetadata, addendum]) };
}

export function encodeHeader({ meta, total }: StoreHeader): Buffer {
  const { sequence, wallMs, counter, metadata } = meta;
  const json: HeaderJson = { sequence, wallMs, counter, ...total, hasKnowledge: metadata !== null };
  const jsonBytes = Buffer.from(JSON.stringify(json));

  const lengthPrefix = Buffer.alloc(JSON_LENGTH_BYTES);
  lengthPrefix.writeUInt32BE(jsonBytes.length);
  return Buffer.concat([lengthPrefix, jsonBytes, metadata ?? new Uint8Array(0)]);
}

/**
 * Decodes the result of `encodeHeader`. The bytes are not validated, so the caller must verify their checksum first.
 */
export function decodeHeader(bytes: Uint8Array): StoreHeader {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const jsonEnd = JSON_LENGTH_BYTES + buffer.readUInt32BE(0);
  const json = JSON.parse(buffer.toString('utf8', JSON_LENGTH_BYTES, jsonEnd)) as HeaderJson;
  const { sequence, wallMs, counter, records, sum, hasKnowledge: hasMetadata } = json;

  // The metadata is copied, because the database reuses the memory of `bytes` for its next read.
  const metadata = hasMetadata ? Uint8Array.from(buffer.subarray(jsonEnd)) : null;
  return { meta: { sequence, wallMs, counter, metadata }, total: { records, sum } };
}
