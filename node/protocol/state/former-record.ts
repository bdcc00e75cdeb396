/**
 * Defines stubs. A stub is a large record without its body, which is the encoded fields including the value. Stubs have
 * two uses:
 *
 * - They save memory for former records, which a change has replaced. Readers must still see these until the change is
 *   on disk, and one small request can replace thousands of large values. Until then, the store on disk still has their
 *   bodies.
 * - They save disk reads for current records, when the caller does not need the values.
 */
import type { RecordBodies } from './memory/record-bodies.ts';
import { copyRecordWithBody } from './memory/packed-record.ts';
import { computeBodyLength, type SignedRecord } from './record.ts';

/** A record that may be a stub. Despite the type's name, it may be a current record as well as a former one. */
export interface FormerRecord extends SignedRecord {
  /**
   * Reads the body from the store, and returns null if the store no longer has it. Only a stub has this function. The
   * `bytes` of a stub are empty.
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
 * Returns the record with its body. For a stub, the body is read from the store. If the store has already deleted the
 * body, the result has empty `bytes`.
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
