/**
 * Derives what readers and writers see of a key from the key's live records, which are the records that nothing has
 * replaced. Concurrent writes leave a key with several live records, which is a conflict. One of them is then the
 * winner, and the others are its siblings. Any of them may be a tombstone, which is the record of a delete.
 *
 * All functions in this file expect the live records of one key in their rank order (merge.ts), with the winner first.
 */
import { hash } from 'node:crypto';
import { isExpiryTombstone } from './expiry.ts';
import { restoreRecordBody } from './former-record.ts';
import { MAX_REPORTED_VALUE_CHARS } from './options.ts';
import type { SignedRecord } from './record.ts';
import type { RecordSummary } from './write.ts';

export interface KeyView {
  readonly key: string;
  /** The winner may be a tombstone. */
  readonly winner: SignedRecord;
  /** The concurrent records that lost to the winner, highest rank first. */
  readonly siblings: readonly SignedRecord[];
}

const NO_RECORDS: readonly SignedRecord[] = [];

/** Returns null if the key has no live records. */
export function toKeyView(key: string, liveRecords: readonly SignedRecord[]): KeyView | null {
  const [winner] = liveRecords;
  if (winner === undefined) return null;

  // Most keys have no siblings, and the shared empty list saves an allocation for them.
  const siblings = liveRecords.length === 1 ? NO_RECORDS : liveRecords.slice(1);
  return { key, winner, siblings };
}

/**
 * Returns the live records that stem from writes. The key is in conflict if there is more than one. The tombstone of an
 * expired value is left out, because no client wrote it.
 */
export function listCompetingRecords(liveRecords: readonly SignedRecord[]): readonly SignedRecord[] {
  if (!liveRecords.some(isExpiryTombstone)) return liveRecords;
  return liveRecords.filter((record) => !isExpiryTombstone(record));
}

/**
 * Returns the version of a key, or null if the key has no value. The version is normally the id of the key's record. In
 * a conflict, it is a hash of the ids of all conflicting records, so that the version changes when a sibling arrives.
 */
export function computeKeyVersion(liveRecords: readonly SignedRecord[]): string | null {
  // A tombstone has the value null.
  const [winner] = liveRecords;
  if (winner === undefined || winner.value === null) return null;

  const competingRecords = listCompetingRecords(liveRecords);
  if (competingRecords.length === 1) return winner.id;

  const sortedIds = competingRecords.map((record) => record.id).sort();
  return hash('sha256', `aethel/version/v1\0${sortedIds.join('')}`, 'hex');
}

/** Returns whether the key has a winner that is not a tombstone. */
export function hasValue(liveRecords: readonly SignedRecord[]): boolean {
  const [winner] = liveRecords;
  return winner !== undefined && winner.value !== null;
}

/**
 * Summarises a record for the response to a write. A record's `dot` is its author and sequence number, and its `stamp`
 * is its timestamp.
 */
export function toRecordSummary(record: SignedRecord): RecordSummary {
  return {
    version: record.id,
    author: record.dot.author,
    timestamp: record.stamp.wallMs,
    value: record.value,
  };
}

const NO_SUMMARIES: readonly RecordSummary[] = [];

/**
 * Summarises the conflicting records that one write replaces, for the response to that write. Once the values of all of
 * the write's keys together exceed `MAX_REPORTED_VALUE_CHARS`, further values are reported as empty strings.
 */
export class ConflictSummarizer {
  #totalValueChars = 0;

  /** Returns a summary of each conflicting record, or an empty list if the key is not in conflict. */
  summarize(liveRecords: readonly SignedRecord[]): readonly RecordSummary[] {
    const competingRecords = listCompetingRecords(liveRecords);
    if (competingRecords.length <= 1) return NO_SUMMARIES;
    return competingRecords.map((record) => this.#summarizeWithinLimit(record));
  }

  /** @param recordOrStub A record, or a stub whose large value is still on disk (former-record.ts). */
  #summarizeWithinLimit(recordOrStub: SignedRecord): RecordSummary {
    // A value that cannot be reported anyway is not read from disk.
    const wasLimitExceeded = this.#totalValueChars > MAX_REPORTED_VALUE_CHARS;
    const record = wasLimitExceeded ? recordOrStub : restoreRecordBody(recordOrStub);
    this.#totalValueChars += record.value?.length ?? 0;

    const summary = toRecordSummary(record);
    const canIncludeValue = record.value === null || this.#totalValueChars <= MAX_REPORTED_VALUE_CHARS;
    return canIncludeValue ? summary : { ...summary, value: '' };
  }
}
