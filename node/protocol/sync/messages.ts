/**
 * The messages of anti-entropy, the process by which two nodes compare their states and repair the difference. The
 * messages are the same on both of the node's transports, libp2p and HTTP. codec.ts encodes them.
 *
 * The requester keeps all state of a session (session.ts). The responder is stateless, and computes each response from
 * its current records (responder.ts). There are three kinds of exchange:
 *
 *     request    response      purpose
 *     delta      missing       exchanges the records that the two version vectors show to be missing
 *     compare    differences   finds out what differs below some subtrees of the Merkle trie
 *     transfer   transferred   requests records by id, and delivers records that the responder lacks
 *
 * The exchange `vote` uses the same transport, but serves to decide conditional writes (../votes.ts).
 *
 * A dot identifies a write by its author and sequence number, and a version vector is the set of dots that a node has
 * seen. The `root` in a message is the Merkle root of the sender's state.
 */
import type { Digest, RecordId } from '../ids.ts';
import type { Dot, SignedRecord } from '../state/record.ts';
import type { VersionVector } from '../state/version-vector.ts';
import type { VoteRequest, VoteResponse } from '../votes.ts';

/** Maximum size of a message on either transport. 4 MiB is enough for 10,000 records in one round trip. */
export const MAX_EXCHANGE_BYTES = 4_194_304;

/**
 * Maximum total size of the records in a response. 3.5 MiB holds about 12,000 records of 300 bytes, and leaves room in
 * the message for a long version vector.
 */
export const MAX_PULL_BYTES = 3_670_016;

/**
 * Maximum total size of the records in a request. 512 KiB holds about 2,000 records, all of which the responder
 * verifies before it responds.
 */
export const MAX_PUSH_BYTES = 524_288;

/** The reason for refusing a session's request while the responder is slowly uploading records to the requester. */
export const LINE_BUSY_REASON = 'line_busy';

/** A subtree of the Merkle trie. */
export interface Subtree {
  /** The path from the root to the subtree, in hex digits. The empty string stands for the whole trie. */
  readonly prefix: string;
  readonly digest: Digest;
}

/**
 * The responder's content of a subtree that differs between the two nodes: the digests of its 16 children or, if the
 * subtree is small, the ids of its records.
 */
export type SubtreeDifference =
  | { readonly kind: 'children'; readonly prefix: string; readonly digests: readonly Digest[] }
  | { readonly kind: 'entries'; readonly prefix: string; readonly ids: readonly RecordId[] };

/**
 * An anti-entropy request. The type parameter shows whether the signatures of its records have been verified. The
 * transports deliver `SignedRecord`, whereas the protocol core accepts only `VerifiedRecord`.
 */
export type SyncRequest<R extends SignedRecord = SignedRecord> =
  /** Requests one page of the records whose dots are not in `vector`. */
  | {
      readonly type: 'delta';
      readonly root: Digest;
      /** The dots that the requester has seen or does not need. */
      readonly vector: VersionVector;
      /** The dot at which the previous page ended, or null to request the first page. */
      readonly after: Dot | null;
      /** Maximum total size of the records in the response. */
      readonly bytesMax: number;
      /** Records that the responder seems to lack. */
      readonly records: readonly R[];
    }
  /** Requests the content of each listed subtree that has a different digest on the responder. */
  | { readonly type: 'compare'; readonly root: Digest; readonly subtrees: readonly Subtree[] }
  /** Requests records by id, and delivers records. A request that only delivers records is called a push. */
  | {
      readonly type: 'transfer';
      readonly root: Digest;
      /** The ids of the records that the requester lacks. */
      readonly want: readonly RecordId[];
      /** Records that the responder lacks. */
      readonly records: readonly R[];
    }
  | VoteRequest<R>;

/** An anti-entropy response. The type parameter has the same meaning as in `SyncRequest`. */
export type SyncResponse<R extends SignedRecord = SignedRecord> =
  /** The response to `delta`, with one page of the records that the requester lacks. */
  | {
      readonly type: 'missing';
      readonly root: Digest;
      /**
       * The dots that the responder has seen, including the dots of the records in the request. The vector is empty if
       * the responder's store accepts no writes, or if the vector is too long to send.
       */
      readonly vector: VersionVector;
      /** The dot after which the next page starts, or null if this is the last page. */
      readonly after: Dot | null;
      /**
       * How many dots the requester still lacks beyond this page. The count includes writes that newer records have
       * replaced.
       */
      readonly left: number;
      readonly records: readonly R[];
    }
  /** The response to `compare`. */
  | {
      readonly type: 'differences';
      readonly root: Digest;
      /**
       * How many of the requested subtrees, counted from the first, the responder has compared. A compared subtree that
       * is not in `differences` is equal on both nodes.
       */
      readonly answered: number;
      readonly differences: readonly SubtreeDifference[];
    }
  /** The response to `transfer`. */
  | {
      readonly type: 'transferred';
      readonly root: Digest;
      /**
       * How many of the requested ids, counted from the first, the responder has looked up. If such an id has no record
       * in `records`, the responder no longer has that record.
       */
      readonly answered: number;
      /** How many of the request's records the responder has refused. It has stored the other records durably. */
      readonly refused: number;
      /**
       * Identifies the request's records that were outdated, because the responder had newer records that replace them.
       * Each number is an index into the request's `records`.
       */
      readonly covered: readonly number[];
      /**
       * The responder's signed statement that it has stored the records of a push (see ../state/acknowledgement.ts). It
       * is empty if the responder did not accept all of the records.
       */
      readonly acknowledgement: Uint8Array;
      readonly records: readonly R[];
    }
  | VoteResponse<R>
  /** The response to any request that the responder does not serve, for example because of its rate limit. */
  | { readonly type: 'refused'; readonly reason: string };

/**
 * The result of merging the records that came with a request. Records that are neither refused nor replaced were
 * accepted, or were already known.
 */
export interface OfferedRecordsOutcome {
  /** How many records were refused. */
  readonly refused: number;
  /** The indexes of the outdated records, which newer records had already replaced. They are in ascending order. */
  readonly covered: readonly number[];
}

/** Returns the records in a message, or an empty list if this type of message has none. */
export function getMessageRecords<R extends SignedRecord>(
  message: SyncRequest<R> | SyncResponse<R>,
): readonly R[] {
  return 'records' in message ? message.records : [];
}

/** Whether the request only delivers new records, which is the case for a `transfer` that requests nothing. */
export function isPush(message: SyncRequest): boolean {
  return message.type === 'transfer' && message.want.length === 0;
}
