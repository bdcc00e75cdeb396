/**
 * Defines stubs, which stand in for large records without holding their body (the encoded fields, including the value)
 * in memory.
 *
 * Until a change is on disk, readers must still see the records as they were before the change. One small request can
 * replace thousands of large values, so these former records are remembered as stubs. The store on disk still has their
 * bodies until the change is durable.
 *
 * Code that does not need values also uses stubs of current records, because reading a large body may require disk
 * access.
 */
import type { RecordBodies } from './memory/record-bodies.ts';
import { copyRecordWithBody } from './memory/packed-record.ts';
import { computeBodyLength, type SignedRecord } from './record.ts';

/** A record that may be a stub. Despite the type's name, it may be a current record as well as a former one. */
export interface FormerRecord extends SignedRecord {
  /**
   * Reads the body from the store, and returns null if the store no longer has it. Only a stub has this function. Until
   * its body is restored, a stub has empty `bytes`, like a record whose bytes were lost (see `isBodyAvailable` in
   * memory/record-bodies.ts).
   */
  readonly readBody?: () => Uint8Array | null;
  /** The length of the body in bytes. Only the stub of a current record has this field. */
  readonly bodyBytes?: number;
}

/** Selects whether a large record is returned with its body or as a stub. Small records always have their body. */
export type RecordForm = 'whole' | 'stub';

/**
 * Creates the stub of a large record that is about to be replaced.
 *
 * @param serial The number under which the store keeps the record.
 */
export function createRecordStub(record: SignedRecord, serial: number, bodies: RecordBodies): FormerRecord {
  const recordWithoutBody = copyRecordWithBody(record, null);
  return { ...recordWithoutBody, readBody: bodies.createDeferredReader(serial, record.id) };
}

/**
 * Returns the complete record, and reads its body from the store if it is a stub. Once the change that removed the
 * record is on disk, the store no longer has the body, and the result still lacks it.
 */
export function restoreRecordBody(record: FormerRecord): SignedRecord {
  if (record.readBody === undefined) return record;
  return copyRecordWithBody(record, record.readBody());
}

/**
 * Returns the length of a record in bytes without its seal (the signature and proof that follow the body). The result
 * is the same before the record is signed, after it is signed, and for its stub.
 */
export function getUnsealedLength({ bytes, bodyBytes }: FormerRecord): number {
  return bodyBytes ?? computeBodyLength(bytes);
}
