/**
 * Creates forged records, with which the simulator tests that a node rejects every record that its author did not sign.
 *
 * An author signs a group of records at once, which is called a commit. Each encoded record ends with a seal, which
 * proves that the record is part of a signed commit (node/protocol/state/log/commit.ts). There is one kind of forgery
 * for each part of a record or seal that an attacker could change.
 */
import { encodeBatch } from '../node/protocol/gossip/batch.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import { AuthorLog } from '../node/protocol/state/log/author-log.ts';
import { computeBodyLength, createDraftRecord, type DraftRecord } from '../node/protocol/state/record.ts';
import type { ForgeryKind } from './schedule.ts';

// A seal consists of these fields, in this order. They are followed by the record's Merkle path, which is the list of
// hashes that links the record to the signed commit.
const RECORD_COUNT_BYTES = 2;
const RECORD_INDEX_BYTES = 2;
const PREVIOUS_COMMIT_HASH_BYTES = 32;
const SIGNATURE_BYTES = 64;

export interface ForgedRecordOptions {
  /** The node that the record names as its author. */
  readonly author: NodeId;
  /** Signs with the attacker's key. */
  readonly sign: (bytes: Uint8Array) => Uint8Array;
  readonly key: string;
  /** The record's timestamp, in ms since the epoch. */
  readonly wallMs: number;
}

/** Signs a commit of three records, forges the second record, and encodes that record as a gossip message. */
export function createForgedBatch(
  kind: ForgeryKind,
  { author, sign, key, wallMs }: ForgedRecordOptions,
): Uint8Array {
  // The sequence numbers are derived from the time, so that forgeries at different times use different numbers.
  const firstSequence = 1 + Math.floor(wallMs);
  const drafts = [0, 1, 2].map((index) =>
    createDraftRecord({
      key,
      value: `"${index}"`,
      // A dot identifies a record by its author and sequence number.
      dot: { author, sequence: firstSequence + index },
      // The record replaces no other record.
      context: [],
      stamp: { wallMs, counter: 0 },
    }),
  );
  // This signs the three records as one commit, and writes a seal into each of them.
  new AuthorLog(author, sign).seal(drafts);

  const [, secondRecord] = drafts as [DraftRecord, DraftRecord, DraftRecord];
  forgeRecord(kind, secondRecord);

  const batch = encodeBatch([secondRecord]);
  return kind === 'cut-short' ? batch.subarray(0, -1) : batch;
}

/**
 * Forges a record in place, by incrementing the one byte that corresponds to the kind of forgery.
 *
 * @param record the second record of a signed commit of three records
 */
export function forgeRecord(kind: ForgeryKind, record: DraftRecord): void {
  const { bytes } = record;
  const offset = findOffsetToChange(kind, computeBodyLength(bytes));
  if (offset !== null) bytes[offset] = (bytes[offset] ?? 0) + 1;
}

/** Returns the offset of the byte that a kind of forgery changes, or null if that kind changes no byte. */
function findOffsetToChange(kind: ForgeryKind, sealOffset: number): number | null {
  const previousHashOffset = sealOffset + RECORD_COUNT_BYTES + RECORD_INDEX_BYTES;
  const signatureOffset = previousHashOffset + PREVIOUS_COMMIT_HASH_BYTES;

  switch (kind) {
    // The value directly precedes the seal, and ends with a digit and a closing quotation mark. The digit changes.
    case 'value':
      return sealOffset - 2;
    // The low byte of the commit's record count changes from three to four.
    case 'count':
      return sealOffset + 1;
    // The hash that links the commit to the author's previous commit changes.
    case 'chain':
      return previousHashOffset;
    case 'signature':
      return signatureOffset;
    case 'path':
      return signatureOffset + SIGNATURE_BYTES;
    // For `author`, the caller signs with a key that is not the author's. For `cut-short`, the message is truncated.
    case 'author':
    case 'cut-short':
      return null;
  }
}
