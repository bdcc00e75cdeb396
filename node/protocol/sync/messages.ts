/**
 * The one exchange of anti-entropy, carried alike by a libp2p stream and by HTTP. The asker keeps the session; the
 * answerer is stateless: every request is answered from the state of that moment. One request and one reply for each
 * strategy, and a transfer for what a descent found.
 *
 *     delta    → missing       what you have seen and I have not, and the other way round (version vectors)
 *     compare  → differences   what differs below these subtrees
 *     transfer → transferred   these records, please; here are yours
 */
import type { Digest, RecordId } from '../ids.ts';
import type { Dot, SignedRecord } from '../state/record.ts';
import type { VersionVector } from '../state/version-vector.ts';

/** One message, in bytes; every lung carries this much. 4 MiB: 10,000 records in one round trip. */
export const EXCHANGE_BYTES_MAX = 4_194_304;

/**
 * Bytes of records in one reply, which leaves room for a long vector in one message: some 12,000 records of 300 bytes.
 */
export const PULL_BYTES_MAX = 3_670_016;
/** The same for one request: some 2,000 records, which the peer verifies before it answers. */
export const PUSH_BYTES_MAX = 524_288;

/** A subtree: its path in hex nibbles from the root ('' is the whole state) and its digest. */
export interface Subtree {
  readonly prefix: string;
  readonly digest: Digest;
}

/**
 * What the answerer has below a differing prefix: sixteen child digests or, if there are few records, the record ids
 * themselves.
 */
export type Difference =
  | { readonly kind: 'children'; readonly prefix: string; readonly digests: readonly Digest[] }
  | { readonly kind: 'entries'; readonly prefix: string; readonly ids: readonly RecordId[] };

/** `R`: whether the records inside were verified. Lungs deliver SignedRecord; the core accepts VerifiedRecord only. */
export type SyncRequest<R extends SignedRecord = SignedRecord> =
  /** here is what I have seen: send me the live records beyond it, and take those that you seem to lack */
  | {
      readonly type: 'delta';
      readonly root: Digest;
      readonly vector: VersionVector;
      /** where the last reply stopped; null from the start */
      readonly after: Dot | null;
      /** bytes of records that the reply may hold; it may hold fewer */
      readonly bytesMax: number;
      readonly records: readonly R[];
    }
  /** which of these subtrees differ from yours? */
  | { readonly type: 'compare'; readonly root: Digest; readonly subtrees: readonly Subtree[] }
  /** here are records that you lack, send me those that I lack; with nothing wanted it is a push of fresh records */
  | {
      readonly type: 'transfer';
      readonly root: Digest;
      readonly want: readonly RecordId[];
      readonly records: readonly R[];
    };

export type SyncReply<R extends SignedRecord = SignedRecord> =
  | {
      readonly type: 'missing';
      readonly root: Digest;
      /**
       * What the answerer has seen, the offered records included. It is left empty if the answerer's store accepts no
       * writes, or if the vector is too long.
       */
      readonly vector: VersionVector;
      /** continue after this dot; null on the last page */
      readonly after: Dot | null;
      /** dots after `after` that the asker has not seen, live or replaced */
      readonly left: number;
      readonly records: readonly R[];
    }
  /**
   * `answered`: how many of the subtrees asked about, from the first, this reply covers; those without a difference are
   * alike
   */
  | {
      readonly type: 'differences';
      readonly root: Digest;
      readonly answered: number;
      readonly differences: readonly Difference[];
    }
  /**
   * `answered`: how many of the wanted records, from the first, this reply covers; those without a record are gone here
   * `refused`: how many of the offered records are not taken here; the others are durable
   * `covered`: which of them, counted from 0, had been replaced here before
   * `acknowledgement`: of the records that a push brought, see state/acknowledgement.ts; empty: not all were taken
   */
  | {
      readonly type: 'transferred';
      readonly root: Digest;
      readonly answered: number;
      readonly refused: number;
      readonly covered: readonly number[];
      readonly acknowledgement: Uint8Array;
      readonly records: readonly R[];
    }
  | { readonly type: 'refused'; readonly reason: string };

/** What became of the records that came with a request; the rest was taken, or known. */
export interface Offered {
  readonly refused: number;
  /** positions, ascending */
  readonly covered: readonly number[];
}

/** The records that a message carries. */
export function recordsOf<R extends SignedRecord>(message: SyncRequest<R> | SyncReply<R>): readonly R[] {
  return 'records' in message ? message.records : [];
}

/** A transfer that requests nothing is a push of fresh records. */
export function isPush(message: SyncRequest): boolean {
  return message.type === 'transfer' && message.want.length === 0;
}
