/**
 * A record as it was before a change, for readers of what is durable. One small request can replace thousands of large
 * values, so a large record is remembered without its body. The store has that body until the change is durable.
 *
 * Such a record is a stub. Stubs also serve all code that needs no values, because reading a body may take the disk.
 */
import type { Bodies } from './memory/bodies.ts';
import { withBody } from './memory/packed-record.ts';
import { bodyBytesOf, type SignedRecord } from './record.ts';

/** A record that may lack its large body. `body` reads it from the store, and returns null if it is lost. */
export interface FormerRecord extends SignedRecord {
  /** Present if the body was left out. The record then looks like a lost one, see `isWhole`. */
  readonly body?: () => Uint8Array | null;
  /** Present in a stub of a live record: its length without the seal. */
  readonly bodyBytes?: number;
}

/** How a large record is returned. Small ones are always whole. */
export type Form = 'whole' | 'stub';

/** @param serial where the store keeps this live record */
export function withoutBody(record: SignedRecord, serial: number, bodies: Bodies): FormerRecord {
  return { ...withBody(record, null), body: bodies.readerOf(serial, record.id) };
}

/** Reads the body if it was left out. The result is not whole if the store has just flushed the change. */
export function recalled(record: FormerRecord): SignedRecord {
  return record.body === undefined ? record : withBody(record, record.body());
}

/** The length of a record without its seal, which is the same for its draft and its stub. */
export function unsealedBytes({ bytes, bodyBytes }: FormerRecord): number {
  return bodyBytes ?? bodyBytesOf(bytes);
}
