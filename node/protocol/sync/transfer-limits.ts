/**
 * What may go in an exchange with one member over one lung, right now. A session checks before each request, because
 * sizes change and records become acceptable while it runs.
 */
import type { RecordId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { VersionVector } from '../state/version-vector.ts';
import { PULL_BYTES_MAX, PUSH_BYTES_MAX } from './messages.ts';

export interface TransferLimits {
  /** bytes of records to ask for */
  readonly pull: number;
  /** bytes of records to send, one record at least */
  readonly push: number;
  /** whether this record of ours may be sent: it would arrive, and be accepted */
  readonly mayPush: (record: SignedRecord) => boolean;
  /** dots of records that would be refused here */
  readonly unwanted: VersionVector;
  readonly isUnwanted: (id: RecordId) => boolean;
}

/** Records that are refused here for now: asking for them would be a waste. */
export interface Unwanted {
  readonly dots: VersionVector;
  has(id: RecordId): boolean;
}

/** No limits beyond those of a lung. */
export const NO_TRANSFER_LIMITS: TransferLimits = {
  pull: PULL_BYTES_MAX,
  push: PUSH_BYTES_MAX,
  mayPush: () => true,
  unwanted: new VersionVector(),
  isUnwanted: () => false,
};
