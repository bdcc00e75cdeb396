/**
 * Computes and queries the context of a record. The context states which earlier records of the same key the record
 * replaces. merge.ts uses contexts to decide which records of a key survive.
 *
 * A record is identified by its dot, which is its author and sequence number. A context is a sorted list of ranges of
 * dots. For example, `{ author, after: 4, sequence: 7 }` covers that author's numbers 5, 6 and 7. `after` defaults to
 * 0.
 *
 * A context uses ranges because an author may be restored from an old backup, and thereby lose some of its own writes.
 * Its new writes must not replace those unseen writes. A node's sequence numbers jump ahead at every start, so the lost
 * writes lie in a gap between two ranges (ADR 3).
 *
 * @see https://github.com/basho/riak_kv/pull/1070 (per-key actor epochs)
 */
import { toNodeId, PUBLIC_KEY_BYTES, type NodeId } from '../ids.ts';
import { findFirstIndex } from './binary-search.ts';
import { createDotRange, RECORD_LIMITS, type DotRange, type SignedRecord } from './record.ts';

/**
 * A wildcard that stands for all authors in a context. In a range with this author, `sequence` holds a time in ms since
 * the epoch. The range covers all records of the key with a timestamp up to that time.
 *
 * No real author can have this id. It encodes the all-zero Ed25519 key, for which no signature is accepted.
 */
export const ALL_AUTHORS = toNodeId(new Uint8Array(PUBLIC_KEY_BYTES));

/**
 * The fields of a record that are needed to compute the context of a write that replaces it. `stamp` is the record's
 * timestamp.
 */
export type ReplacedRecord = Pick<SignedRecord, 'context' | 'dot' | 'stamp'>;

/**
 * Computes the context of a write that replaces these records, which is the union of their contexts and their dots. If
 * the union has more than `maxRanges` ranges, the result is a single `ALL_AUTHORS` range that extends to the greatest
 * timestamp among the records (ADR 3).
 *
 * @param hasSeenAll Returns whether the writer has seen all of an author's sequence numbers from `from` to `to`. If so,
 *   the ranges on both sides of these numbers are joined.
 */
export function computeContext(
  replacedRecords: readonly ReplacedRecord[],
  hasSeenAll: (author: NodeId, from: number, to: number) => boolean = () => false,
  maxRanges = RECORD_LIMITS.maxContextRanges,
): readonly DotRange[] {
  const sortedRanges = replacedRecords.flatMap(listReplacedRanges).sort(compareByAuthorAndStart);

  const union: DotRange[] = [];
  for (const range of sortedRanges) {
    const { author, after = 0 } = range;
    const previous = union.at(-1);
    const hasSameAuthor = previous?.author === author;
    // mutation point: join-ranges
    const canJoin =
      hasSameAuthor && (after <= previous.sequence || hasSeenAll(author, previous.sequence, after));
    if (canJoin) {
      union[union.length - 1] = { ...previous, sequence: Math.max(previous.sequence, range.sequence) };
    } else {
      union.push(range);
    }
  }

  // mutation point: shorten-context
  if (union.length > maxRanges) return createWildcardContext(replacedRecords);
  return union;
}

/** Creates a context that replaces every record of the key that is not newer than the newest of these records. */
function createWildcardContext(replacedRecords: readonly ReplacedRecord[]): readonly DotRange[] {
  const timesMs = replacedRecords.map((record) => record.stamp.wallMs);
  // A range starts after 0 and must not be empty, so it ends at 1 or later.
  return [{ author: ALL_AUTHORS, sequence: Math.max(1, ...timesMs) }];
}

/** Lists the ranges that a write takes over from one record that it replaces: the record's context, and its dot. */
function listReplacedRanges(record: ReplacedRecord): readonly DotRange[] {
  // A record cannot replace a newer record, so a wildcard range is cut off at the record's own time.
  const maxWildcardMs = Math.max(1, record.stamp.wallMs);
  const cappedContext = record.context.map((range) => {
    if (range.author !== ALL_AUTHORS) return range;
    return { author: ALL_AUTHORS, sequence: Math.min(range.sequence, maxWildcardMs) };
  });

  // This range contains only the record's own dot.
  const ownDotRange = createDotRange(record.dot, record.dot.sequence - 1);
  return [...cappedContext, ownDotRange];
}

function compareByAuthorAndStart(a: DotRange, b: DotRange): number {
  if (a.author === b.author) return (a.after ?? 0) - (b.after ?? 0);
  return a.author < b.author ? -1 : 1;
}

/**
 * Joins the oldest ranges of one author into a single range, which then includes the gaps between them.
 *
 * @param maxRanges The number of ranges that the author may have afterwards. It must be at least 1.
 */
export function compactAuthorRanges(
  context: readonly DotRange[],
  author: NodeId,
  maxRanges: number,
): readonly DotRange[] {
  const firstAuthorIndex = context.findIndex((range) => range.author === author);
  const lastAuthorIndex = context.findLastIndex((range) => range.author === author);
  // The last `maxRanges - 1` ranges of the author stay as they are, and all earlier ones become one range.
  const lastJoinedIndex = lastAuthorIndex + 1 - maxRanges;
  if (lastJoinedIndex <= firstAuthorIndex) return context;

  const lastJoinedRange = context[lastJoinedIndex];
  if (lastJoinedRange === undefined) return context;

  const joinedRange = createDotRange(lastJoinedRange, context[firstAuthorIndex]?.after ?? 0);
  const joinedCount = lastJoinedIndex - firstAuthorIndex + 1;
  return context.toSpliced(firstAuthorIndex, joinedCount, joinedRange);
}

/**
 * Returns whether a single range of the context contains all sequence numbers of `lastDot.author` that are greater
 * than `after` and at most `lastDot.sequence`.
 */
export function isRangeInContext(context: readonly DotRange[], lastDot: DotRange, after: number): boolean {
  const { author, sequence } = lastDot;
  const endsAtOrAfterLastDot = (index: number): boolean => {
    const range = context[index];
    if (range === undefined || range.author > author) return true;
    return range.author === author && range.sequence >= sequence;
  };

  // The ranges are sorted and do not overlap, so only the first one that reaches `lastDot` can contain the numbers.
  const candidateIndex = findFirstIndex(0, context.length, endsAtOrAfterLastDot);
  const candidate = context[candidateIndex];
  return candidate?.author === author && (candidate.after ?? 0) <= after;
}

/**
 * Returns the time up to which the context replaces the records of all authors, in ms since the epoch. Returns -1 if
 * the context has no `ALL_AUTHORS` range.
 */
export function getWildcardEndMs(context: readonly DotRange[]): number {
  // The wildcard sorts before all real authors, so only the first range needs to be checked.
  const [firstRange] = context;
  return firstRange?.author === ALL_AUTHORS ? firstRange.sequence : -1;
}
