/**
 * The header of a store, kept beside its records: the caller's meta, and the control total of all records.
 *
 *   length of the text (uint32 big-endian) ++ JSON text ++ the caller's metadata, opaque
 */
import type { BatchMeta, StoreMeta } from '../ports.ts';
import type { ControlTotal } from './control-total.ts';

/** What a store keeps beside its records. */
export interface StoreHeader {
  readonly meta: StoreMeta;
  readonly total: ControlTotal;
}

interface Text {
  readonly sequence: number;
  readonly wallMs: number;
  readonly counter: number;
  readonly records: number;
  readonly sum: number;
  /** false: there is none, which differs from metadata of no bytes */
  readonly hasKnowledge: boolean;
}

/** The meta of a store after a batch. An addendum without stored metadata to extend is unreadable, and is dropped. */
export function metaAfter(before: StoreMeta | null, { follows, ...meta }: BatchMeta): StoreMeta {
  if (follows === undefined) return meta;
  const stored = before?.metadata ?? null;
  return { ...meta, metadata: stored && Buffer.concat([stored, meta.metadata ?? new Uint8Array(0)]) };
}

export function encodeHeader({ meta, total }: StoreHeader): Buffer {
  const { sequence, wallMs, counter, metadata } = meta;
  const text: Text = { sequence, wallMs, counter, ...total, hasKnowledge: metadata !== null };
  const bytes = Buffer.from(JSON.stringify(text));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.length);
  return Buffer.concat([length, bytes, metadata ?? new Uint8Array(0)]);
}

/** @param bytes as encoded; their checksum was verified */
export function decodeHeader(bytes: Uint8Array): StoreHeader {
  const all = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const end = 4 + all.readUInt32BE(0);
  const text = JSON.parse(all.toString('utf8', 4, end)) as Text;
  const { sequence, wallMs, counter, records, sum, hasKnowledge } = text;
  const metadata = hasKnowledge ? Uint8Array.from(all.subarray(end)) : null;
  return { meta: { sequence, wallMs, counter, metadata }, total: { records, sum } };
}
