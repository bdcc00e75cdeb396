/**
 * Decides which records of a key are live: those that no other one replaces. Several live records are a conflict, and
 * all replicas show the same winner.
 *
 * A context says, per author, up to which of the author's writes of this key a record replaces. Contexts are
 * transitively closed: whatever replaces a record also replaces everything that the record had replaced. So the live
 * set does not depend on the order in which records arrive, nor on how often.
 *
 * A context has room for a limited number of authors. When more have written a key, a write replaces everything up to
 * the winner of that moment instead, whoever wrote it (ADR 38). So a key can always be written, whatever others claim.
 *
 * @see Preguiça, Baquero, Almeida, Fonte, Gonçalves: Dotted Version Vectors, 2010, arXiv:1011.5808
 */
import { nodeIdOf, PUBLIC_KEY_BYTES } from '../ids.ts';
import { compareStamps } from './clock.ts';
import { isExpiry } from './expiry.ts';
import { RECORD_LIMITS, type Dot, type SignedRecord } from './record.ts';

/**
 * Stands for all authors in a context. Its sequence is a time, in ms since the epoch: records of the key with stamps up
 * to it are replaced. No signature of this author exists, because zeros are a key of small order.
 */
export const ANYBODY = nodeIdOf(new Uint8Array(PUBLIC_KEY_BYTES));

/**
 * Live records of one key beyond which a node settles the conflict (`upkeep/crowds.ts`): each merge compares a record
 * with all live records of its key. Honest nodes create one per side of a partition.
 */
export const SIBLINGS_MAX = 16;
/** From this number on, further siblings are refused until the conflict is settled. */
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
  // seam: is-incoming-covered
  if (live.some((record) => isCovered(incoming, record))) return { outcome: 'covered', live, removed: [] };
  // seam: find-replaced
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
  const { context } = by;
  const { author, sequence } = record.dot;
  // The time in a context may be that of its own record.
  if (replacedUntil(context) >= record.stamp.wallMs) return by.id !== record.id;
  const entry = entryOf(context, author);
  // seam: context-covers
  return entry !== null && entry.sequence >= sequence;
}

/** Whether `by` replaces a record, and also claims to replace everything that the record had replaced. */
export function covers(by: SignedRecord, record: SignedRecord): boolean {
  if (!isCovered(record, by)) return false;
  if (replacedUntil(by.context) >= record.stamp.wallMs) return true;
  return record.context.every(
    ({ author, sequence }) => (entryOf(by.context, author)?.sequence ?? 0) >= sequence,
  );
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
  return (entryOf(context, dot.author)?.sequence ?? 0) < dot.sequence;
}

/** @param context sorted by author */
function entryOf(context: readonly Dot[], author: Dot['author']): Dot | null {
  let low = 0;
  let high = context.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((context[middle]?.author ?? '') < author) low = middle + 1;
    else high = middle;
  }
  const entry = context[low];
  return entry?.author === author ? entry : null;
}

/** Up to when it replaces everything, ms since the epoch; -1: it does not. `ANYBODY` sorts before all authors. */
function replacedUntil([first]: readonly Dot[]): number {
  return first?.author === ANYBODY ? first.sequence : -1;
}

/** The record that every replica shows: the greatest by stamp, then author, then id. Null when there is none. */
export function winnerOf(live: readonly SignedRecord[]): SignedRecord | null {
  let winner: SignedRecord | null = null;
  for (const record of live) if (winner === null || compareRecords(record, winner) > 0) winner = record;
  return winner;
}

/** What a context takes from a record. */
export type Replaced = Pick<SignedRecord, 'context' | 'dot' | 'stamp'>;

/**
 * The context of a write that replaces these records: their contexts and dots joined, sorted by author. Where that is
 * too long, one entry says the same: everything up to the greatest stamp among them.
 *
 * @param authorsMax of a legal record
 */
export function contextOf(live: readonly Replaced[], authorsMax = RECORD_LIMITS.contextMax): readonly Dot[] {
  if (live.length === 0) return [];
  const greatest = new Map<Dot['author'], Dot>();
  for (const { context, dot, stamp } of live) {
    for (const entry of [...context, dot]) {
      const known = greatest.get(entry.author);
      // A record cannot replace a newer one, whatever it claims.
      const { author } = entry;
      const sequence =
        author === ANYBODY ? Math.min(entry.sequence, Math.max(1, stamp.wallMs)) : entry.sequence;
      if (known === undefined || known.sequence < sequence) greatest.set(author, { author, sequence });
    }
  }
  // seam: shorten-context
  if (greatest.size > authorsMax)
    return [{ author: ANYBODY, sequence: Math.max(1, ...live.map(({ stamp }) => stamp.wallMs)) }];
  return [...greatest.values()].sort((a, b) => compareTexts(a.author, b.author));
}

/**
 * What the tombstone of an expiry replaces: its record, and all that the other known records of the key have replaced.
 * The tombstone's dot also stands for its author's earlier writes of the key, so its context needs the second part to
 * stay transitively closed.
 */
export function replacedByExpiry(
  { dot, stamp }: SignedRecord,
  known: readonly SignedRecord[],
): readonly Replaced[] {
  return known.map(({ context }) => ({ context, dot, stamp }));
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
