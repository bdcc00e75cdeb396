/**
 * Defines the rules by which the replica (replica.ts) merges the records of one key. A record is *live* until another
 * record replaces (*covers*) it. Concurrent writes leave a key with several live records, called siblings. All replicas
 * rank siblings in the same order, and show the highest-ranking record as the winner.
 *
 * Each record has a dot (its author and sequence number) and a context, which lists the dots of the records that it
 * replaces (context.ts). Contexts are transitively closed: a record that replaces another record also replaces
 * everything that the other record replaced. The set of live records therefore does not depend on the order in which
 * records arrive, or on how often they arrive.
 *
 * @see Preguiça, Baquero, Almeida, Fonte, Gonçalves: Dotted Version Vectors, 2010, arXiv:1011.5808
 */
import { compareTimestamps } from './clock.ts';
import { isRangeInContext, getWildcardEndMs } from './context.ts';
import { isExpiryTombstone } from './expiry.ts';
import type { SignedRecord } from './record.ts';

/**
 * If a key has more live records than this, a node resolves the conflict by itself (`upkeep/sibling-limiter.ts`). The
 * number is limited because each merge compares the new record with all live records of its key. Honest nodes create
 * only one sibling for each side of a network partition.
 */
export const MAX_SIBLINGS = 16;
/** Once a key has this many live records, further siblings are refused until the conflict is resolved. */
export const SIBLING_REFUSAL_THRESHOLD = 20;

export interface KeyMergeResult {
  /**
   * What happened to the incoming record.
   *
   * - `fresh`: The record has become live.
   * - `known`: The record was already live.
   * - `covered`: A live record replaces the record.
   */
  readonly outcome: 'fresh' | 'known' | 'covered';
  /** The live records after the merge. If the outcome is `fresh`, they are in rank order, with the winner first. */
  readonly live: readonly SignedRecord[];
  /** The formerly live records that the incoming record replaces. */
  readonly removed: readonly SignedRecord[];
}

/**
 * Computes the result of merging a record into its key, without changing the arguments.
 *
 * @param liveRecords The live records of the incoming record's key, in any order.
 */
export function mergeKey(liveRecords: readonly SignedRecord[], incoming: SignedRecord): KeyMergeResult {
  // `liveRecords` is empty here, so reusing it for `removed` saves an allocation.
  if (liveRecords.length === 0) return { outcome: 'fresh', live: [incoming], removed: liveRecords };

  const isAlreadyLive = liveRecords.some((record) => record.id === incoming.id);
  if (isAlreadyLive) return { outcome: 'known', live: liveRecords, removed: [] };

  const isIncomingCovered = liveRecords.some((record) => isCovered(incoming, record));
  // mutation point: is-incoming-covered
  if (isIncomingCovered) return { outcome: 'covered', live: liveRecords, removed: [] };

  // mutation point: find-replaced
  const removed = liveRecords.filter((record) => isCovered(record, incoming));
  if (removed.length === liveRecords.length) return { outcome: 'fresh', live: [incoming], removed };

  const siblings = liveRecords.filter((record) => !removed.includes(record));
  const rankedRecords = [...siblings, incoming].sort(compareWinnerFirst);
  return { outcome: 'fresh', live: rankedRecords, removed };
}

/** Returns whether the key has reached `SIBLING_REFUSAL_THRESHOLD`, and the incoming record would add a sibling. */
export function isExcessSibling(liveRecords: readonly SignedRecord[], incoming: SignedRecord): boolean {
  if (liveRecords.length < SIBLING_REFUSAL_THRESHOLD) return false;
  return mergeKey(liveRecords, incoming).live.length > liveRecords.length;
}

/**
 * Returns whether `record` is replaced by `successor`, which must claim to replace it and have a greater timestamp.
 *
 * An honest author's timestamp is greater than every timestamp that the author had seen, so the second condition
 * changes nothing among honest nodes. It keeps a forged context from replacing writes that its author could not have
 * seen, and keeps two records from replacing each other.
 */
export function isCovered(record: SignedRecord, successor: SignedRecord): boolean {
  return claimsToReplace(successor, record) && compareTimestamps(successor.stamp, record.stamp) > 0;
}

/**
 * Returns whether the context of `successor` includes `record`, either by its dot or by a wildcard. A wildcard stands
 * for the records of all authors up to a certain time.
 */
export function claimsToReplace(successor: SignedRecord, record: SignedRecord): boolean {
  // A wildcard can extend to the successor's own timestamp, but a record never replaces itself.
  if (isCoveredByWildcard(record, successor)) return successor.id !== record.id;
  // mutation point: context-covers
  return isDotInContext(record, successor);
}

/** Returns whether `successor` replaces `record`, and also claims to replace everything that `record` replaced. */
export function replacesRecordAndContext(successor: SignedRecord, record: SignedRecord): boolean {
  if (!isCovered(record, successor)) return false;
  if (isCoveredByWildcard(record, successor)) return true;
  // A context consists of ranges. A range covers one author's sequence numbers from `after` (exclusive) to `sequence`
  // (inclusive). The last argument is the start of the range to look for.
  return record.context.every((range) => isRangeInContext(successor.context, range, range.after ?? 0));
}

/**
 * Returns whether the record is a tombstone (the record of a delete) that hides a live value without replacing it. Such
 * a value would become visible again if the tombstone were removed. There are two cases:
 *
 * - The tombstone outranks the value in a conflict.
 * - The tombstone claims to replace the value, but lacks a greater timestamp.
 */
export function hidesValue(record: SignedRecord, liveRecords: readonly SignedRecord[]): boolean {
  if (record.value !== null) return false;

  return liveRecords.some((liveRecord) => {
    if (liveRecord.value === null) return false;
    const takesPrecedence = compareRecords(record, liveRecord) > 0 || claimsToReplace(record, liveRecord);
    return takesPrecedence && !isCovered(liveRecord, record);
  });
}

/**
 * Given that `successor` replaces `record`, returns whether it does so only by a wildcard. In that case the successor's
 * author may never have seen the record.
 */
export function isBlindReplacement(successor: SignedRecord, record: SignedRecord): boolean {
  return !isDotInContext(record, successor);
}

function isDotInContext({ dot }: SignedRecord, successor: SignedRecord): boolean {
  // The last argument is the exclusive start of a range that ends at the dot, so the range contains only this dot.
  return isRangeInContext(successor.context, dot, dot.sequence - 1);
}

/** Returns whether the context of `successor` has a wildcard that extends to the time of `record`. */
function isCoveredByWildcard(record: SignedRecord, successor: SignedRecord): boolean {
  return getWildcardEndMs(successor.context) >= record.stamp.wallMs;
}

/** Returns the highest-ranking record, which every replica shows for the key. Returns null if the list is empty. */
export function findWinningRecord(liveRecords: readonly SignedRecord[]): SignedRecord | null {
  let winner: SignedRecord | null = null;
  for (const record of liveRecords) {
    if (winner === null || compareRecords(record, winner) > 0) winner = record;
  }
  return winner;
}

/**
 * Compares the rank of two conflicting records by timestamp, then by author, and then by id. The result is positive if
 * `a` wins. The tombstone of an expired value ranks below all other records, so that it never hides a concurrent write.
 */
export function compareRecords(a: RankedRecord, b: RankedRecord): number {
  if (isExpiryTombstone(a) !== isExpiryTombstone(b)) return isExpiryTombstone(a) ? -1 : 1;

  const timestampOrder = compareTimestamps(a.stamp, b.stamp);
  if (timestampOrder !== 0) return timestampOrder;

  const authorOrder = compareStrings(a.dot.author, b.dot.author);
  if (authorOrder !== 0) return authorOrder;

  return compareStrings(a.id, b.id);
}

/** The fields that determine a record's rank. The value matters only in whether it is null. */
export type RankedRecord = Pick<SignedRecord, 'value' | 'dot' | 'stamp' | 'id'>;

/** Sorts the live records of a key into their usual order, in which the winner comes first. */
export function compareWinnerFirst(a: SignedRecord, b: SignedRecord): number {
  return compareRecords(b, a);
}

function compareStrings(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
