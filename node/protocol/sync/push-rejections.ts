/**
 * Stops an anti-entropy session (one comparison and repair of two nodes' states) from sending the whole state to a peer
 * that has no space for it. Once the peer has refused many records of one category, the session sends no more records
 * of that category. The next session tries again.
 *
 * Each author has two categories: records that create a key, and large records that overwrite a key. Authors are
 * counted separately, so that a malicious author cannot block the records of others. Overwrites are counted separately,
 * because they often fit when new keys do not.
 */
import { getUnsealedLength, type FormerRecord } from '../state/former-record.ts';
import type { SignedRecord } from '../state/record.ts';
import { isReserved } from '../state/reserved.ts';
import { MAX_REJECTED_BYTES, SMALL_OVERWRITE_BYTES } from './options.ts';

/** Counts the bytes that a peer has refused in one session, by category of record. */
export class PushRejections {
  readonly #refusedBytesByCategory = new Map<string, number>();

  get isEmpty(): boolean {
    return this.#refusedBytesByCategory.size === 0;
  }

  /** Counts records that this node has sent and the peer has refused. */
  add(refusedRecords: readonly SignedRecord[]): void {
    for (const record of refusedRecords.filter(needsSpace)) {
      const totalBytes = this.#getRefusedBytesInCategory(record) + record.bytes.length;
      this.#refusedBytesByCategory.set(getCategory(record), totalBytes);
    }
  }

  /** Whether the rest of the session should skip this record. The record's value need not be loaded. */
  shouldSkip(record: SignedRecord): boolean {
    return (
      !this.isEmpty && needsSpace(record) && this.#getRefusedBytesInCategory(record) >= MAX_REJECTED_BYTES
    );
  }

  #getRefusedBytesInCategory(record: SignedRecord): number {
    return this.#refusedBytesByCategory.get(getCategory(record)) ?? 0;
  }
}

/**
 * Returns whether a record counts as needing space on the peer. Only such records may be skipped. Deletes and small
 * overwrites are always sent, because they may free space. Reserved keys are always sent, because the cluster itself
 * needs them.
 *
 * @param record Any record. The type `FormerRecord` also allows a record whose value is not loaded.
 */
export function needsSpace(record: FormerRecord): boolean {
  const { key, value, context } = record;
  // A record's context lists the records that it replaces. The unsealed length is the length without the signature.
  const isSmallOverwrite = context.length > 0 && getUnsealedLength(record) <= SMALL_OVERWRITE_BYTES;
  return value !== null && !isReserved(key) && !isSmallOverwrite;
}

/** Returns the name of the record's category. A record's `dot` holds its author and its sequence number. */
function getCategory({ dot, context }: SignedRecord): string {
  const isNewKey = context.length === 0;
  // The suffix "again" marks the author's overwrites.
  return isNewKey ? dot.author : `${dot.author} again`;
}
