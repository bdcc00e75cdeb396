/**
 * Stops an anti-entropy session (one comparison and repair of two nodes' states) from sending the whole state to a peer
 * that has no space for it. Once the peer has refused many records of one category, the session sends no more records
 * of that category. The next session tries again.
 *
 * Each author has two categories: its new keys and its large overwrites. The unacceptable records of a malicious author
 * therefore do not block the records of other authors, and new keys do not block overwrites, which often fit.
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
 * Whether a record may be skipped if the peer lacks space. Deletes and small overwrites are always sent, because they
 * may free space. So are the records of the reserved keys, which the cluster itself needs.
 *
 * @param record Any record, with or without its value loaded.
 */
export function needsSpace(record: FormerRecord): boolean {
  const { key, value, context } = record;
  // A record's context lists the records that it replaces. The unsealed length is the length without the signature.
  const isSmallOverwrite = context.length > 0 && getUnsealedLength(record) <= SMALL_OVERWRITE_BYTES;
  return value !== null && !isReserved(key) && !isSmallOverwrite;
}

/** Returns the key of the record's category. The record's `dot` consists of its author and its sequence number. */
function getCategory({ dot, context }: SignedRecord): string {
  const isNewKey = context.length === 0;
  // The suffix "again" marks the author's overwrites.
  return isNewKey ? dot.author : `${dot.author} again`;
}
