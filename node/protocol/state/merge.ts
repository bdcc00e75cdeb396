/**
 * Decides which records of a key are live: those that no other one replaces. Several live records are a conflict, and
 * all replicas show the same winner.
 *
 * A record's context names what it replaces (context.ts). Contexts are transitively closed: whatever replaces a record
 * also replaces everything that the record had replaced. So the live set does not depend on the order in which records
 * arrive, nor on how often.
 *
 * @see Preguiça, Baquero, Almeida, Fonte, Gonçalves: Dotted Version Vectors, 2010, arXiv:1011.5808
 */
import { compareStamps } from './clock.ts';
import { includes, replacedUntil } from './context.ts';
import { isExpiry } from './expiry.ts';
import type { SignedRecord } from './record.ts';

/**
 * Live records of one key beyond which a node resolves the conflict (`upkeep/sibling-limiter.ts`): each merge compares
 * a record with all live records of its key. Honest nodes create one per side of a partition.
 */
export const SIBLINGS_MAX = 16;
/** From this number on, further siblings are refused until the conflict is resolved. */
export const SIBLINGS_FULL = 20;

export interface Merged {
  /** `known`: it lives here already; `covered`: something here replaces it */
  readonly outcome: 'fresh' | 'known' | 'covered';
  /** greatest first, so the winner is the first */
  readonly live: readonly SignedRecord[];
  readonly removed: readonly SignedRecord[];
}

/** @param live the live records of the incoming record's key, in any order */
export function mergeKey(live: readonly SignedRecord[], incoming: SignedRecord): Merged {
  if (live.length === 0) return { outcome: 'fresh', live: [incoming], removed: live };
  if (live.some((record) => record.id === incoming.id)) return { outcome: 'known', live, removed: [] };
  // mutation point: is-incoming-covered
  if (live.some((record) => isCovered(incoming, record))) return { outcome: 'covered', live, removed: [] };
  // mutation point: find-replaced
  const removed = live.filter((record) => isCovered(record, incoming));
  if (removed.length === live.length) return { outcome: 'fresh', live: [incoming], removed };
  const kept = live.filter((record) => !removed.includes(record));
  return { outcome: 'fresh', live: [...kept, incoming].sort(greatestFirst), removed };
}

/** Whether the record would be a sibling beyond `SIBLINGS_FULL`. */
export function isOneTooMany(live: readonly SignedRecord[], incoming: SignedRecord): boolean {
  return live.length >= SIBLINGS_FULL && mergeKey(live, incoming).live.length > live.length;
}

/**
 * Whether `by` replaces `record`. An honest author's stamp is greater than all it had seen, so the comparison of stamps
 * changes nothing among honest nodes. It stops a forged context from replacing writes that its author could not know,
 * and two records from replacing each other.
 */
export function isCovered(record: SignedRecord, by: SignedRecord): boolean {
  return knows(by, record) && compareStamps(by.stamp, record.stamp) > 0;
}

/** Whether the first record claims to replace the second one. */
export function knows(by: SignedRecord, record: SignedRecord): boolean {
  // The time in a context may be that of its own record.
  if (replacedUntil(by.context) >= record.stamp.wallMs) return by.id !== record.id;
  // mutation point: context-covers
  return !isBlind(by, record);
}

/** Whether `by` replaces a record, and also claims to replace everything that the record had replaced. */
export function covers(by: SignedRecord, record: SignedRecord): boolean {
  if (!isCovered(record, by)) return false;
  if (replacedUntil(by.context) >= record.stamp.wallMs) return true;
  return record.context.every((range) => includes(by.context, range, range.after ?? 0));
}

/**
 * Whether this is a tombstone that wins a conflict with a live value, or that replaces one despite a lower stamp.
 * Without it, the value would stay.
 */
export function hidesValue(record: SignedRecord, live: readonly SignedRecord[]): boolean {
  if (record.value !== null) return false;
  return live.some(
    (one) =>
      one.value !== null &&
      (compareRecords(record, one) > 0 || knows(record, one)) &&
      !isCovered(one, record),
  );
}

/** Whether `by`, which replaces `record`, may not have seen it: it replaces all that is older. */
export function isBlind({ context }: SignedRecord, { dot }: SignedRecord): boolean {
  return !includes(context, dot, dot.sequence - 1);
}

/** The record that every replica shows: the greatest by stamp, then author, then id. Null when there is none. */
export function winnerOf(live: readonly SignedRecord[]): SignedRecord | null {
  let winner: SignedRecord | null = null;
  for (const record of live) if (winner === null || compareRecords(record, winner) > 0) winner = record;
  return winner;
}

/** The tombstone of an expiry is less than every other record, so it hides no write that it does not replace. */
export function compareRecords(a: Ranked, b: Ranked): number {
  return (
    Number(isExpiry(b)) - Number(isExpiry(a)) ||
    compareStamps(a.stamp, b.stamp) ||
    compareTexts(a.dot.author, b.dot.author) ||
    compareTexts(a.id, b.id)
  );
}

/** What decides a conflict. Of the value, it only matters whether it is null. */
export type Ranked = Pick<SignedRecord, 'value' | 'dot' | 'stamp' | 'id'>;

/** The order of a key's live records. */
export function greatestFirst(a: SignedRecord, b: SignedRecord): number {
  return compareRecords(b, a);
}

function compareTexts(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
