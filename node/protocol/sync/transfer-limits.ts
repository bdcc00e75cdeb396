/**
 * The limits on what an anti-entropy session may exchange with one peer over one transport. exchanges.ts provides the
 * limits. A session reads them again before each request, because page sizes change and refused records become
 * acceptable while the session runs.
 */
import type { RecordId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { VersionVector } from '../state/version-vector.ts';
import { PULL_BYTES_MAX, PUSH_BYTES_MAX } from './messages.ts';

export interface TransferLimits {
  /** How many bytes of records to request in one message. */
  readonly pull: number;
  /** How many bytes of records to send in one message. A message may always contain at least one record. */
  readonly push: number;
  /** Whether a local record may be sent, which requires that it would arrive and that the peer would accept it. */
  readonly mayPush: (record: SignedRecord) => boolean;
  /** The dots (author and sequence number) of the records that this node would refuse. */
  readonly unwanted: VersionVector;
  /** Whether this node would refuse the record with this id. */
  readonly isUnwanted: (id: RecordId) => boolean;
}

/** The records that this node refuses for now, so that requesting them would be wasteful. */
export interface Unwanted {
  readonly dots: VersionVector;
  has(id: RecordId): boolean;
}

/** No limits except the maximum size of a message. */
export const NO_TRANSFER_LIMITS: TransferLimits = {
  pull: PULL_BYTES_MAX,
  push: PUSH_BYTES_MAX,
  mayPush: () => true,
  unwanted: new VersionVector(),
  isUnwanted: () => false,
};
