/**
 * The limits on what an anti-entropy session may exchange with one peer over one transport. Such a session compares the
 * states of two nodes and repairs the difference. exchanges.ts provides the limits.
 *
 * A session reads the limits again before each request, because they can change while it runs. The allowed size of a
 * message is adjusted, and refused records may become acceptable.
 */
import type { RecordId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { VersionVector } from '../state/version-vector.ts';
import { MAX_PULL_BYTES, MAX_PUSH_BYTES } from './messages.ts';

export interface TransferLimits {
  /** How many bytes of records to request in one message. */
  readonly maxPullBytes: number;
  /** How many bytes of records to send in one message. A message may always contain at least one record. */
  readonly maxPushBytes: number;
  /**
   * Whether a local record is worth sending. It is not if it could not reach the peer, or if the peer would refuse it.
   */
  readonly canPush: (record: SignedRecord) => boolean;
  /** The dots (author and sequence number) of the records that this node would refuse. */
  readonly unwantedDots: VersionVector;
  /** Whether this node would refuse the record with this id. */
  readonly isUnwanted: (id: RecordId) => boolean;
}

/**
 * The records that this node refuses for now, so that requesting them would be wasteful. They are the source of
 * `unwantedDots` and `isUnwanted` above.
 */
export interface UnwantedRecords {
  readonly dots: VersionVector;
  has(id: RecordId): boolean;
}

/** No limits except the maximum size of a message. */
export const NO_TRANSFER_LIMITS: TransferLimits = {
  maxPullBytes: MAX_PULL_BYTES,
  maxPushBytes: MAX_PUSH_BYTES,
  canPush: () => true,
  unwantedDots: new VersionVector(),
  isUnwanted: () => false,
};
