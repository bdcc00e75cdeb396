/**
 * A context says which records of its key a record replaces, as ranges of their authors' sequences.
 *
 * A plain version vector would say "all of this author up to here". That is false for an author that was restored from
 * an old copy: it would replace writes that it has forgotten. Every start leaves a gap in the author's sequences
 * (own-sequence.ts), and forgotten writes lie in such gaps. So a range ends at a gap, and each run of an author counts
 * as an actor of its own (ADR 3).
 *
 * @see https://github.com/basho/riak_kv/pull/1070 (per-key actor epochs)
 */
import { nodeIdOf, PUBLIC_KEY_BYTES, type NodeId } from '../ids.ts';
import { firstIndex } from './binary-search.ts';
import { dotRange, RECORD_LIMITS, type DotRange, type SignedRecord } from './record.ts';

/**
 * Stands for all authors in a context. Its sequence is a time, in ms since the epoch: records of the key with stamps up
 * to it are replaced. No signature of this author exists, because zeros are a key of small order.
 */
export const ANYBODY = nodeIdOf(new Uint8Array(PUBLIC_KEY_BYTES));

/** What a context takes from a record. */
export type Replaced = Pick<SignedRecord, 'context' | 'dot' | 'stamp'>;

/**
 * The context of a write that replaces these records: the union of their contexts and dots. Where that is too long,
 * one entry names everything up to the greatest stamp among them (ADR 3).
 *
 * @param hasSeen whether the writer has seen all these sequences; then one range may span them
 */
export function contextOf(
  replaced: readonly Replaced[],
  hasSeen: (author: NodeId, from: number, to: number) => boolean = () => false,
  rangesMax = RECORD_LIMITS.contextMax,
): readonly DotRange[] {
  const union: DotRange[] = [];
  for (const range of replaced.flatMap(rangesOf).sort(byAuthorAndStart)) {
    const { author, after = 0 } = range;
    const last = union.at(-1);
    // mutation point: join-ranges
    const joins =
      last?.author === author && (after <= last.sequence || hasSeen(author, last.sequence, after));
    if (joins) union[union.length - 1] = { ...last, sequence: Math.max(last.sequence, range.sequence) };
    else union.push(range);
  }
  // mutation point: shorten-context
  if (union.length > rangesMax)
    return [{ author: ANYBODY, sequence: Math.max(1, ...replaced.map(({ stamp }) => stamp.wallMs)) }];
  return union;
}

function rangesOf({ context, dot: { author, sequence }, stamp }: Replaced): readonly DotRange[] {
  // A record cannot replace a newer one, whatever it claims.
  const capped = context.map((range) =>
    range.author === ANYBODY
      ? { author: ANYBODY, sequence: Math.min(range.sequence, Math.max(1, stamp.wallMs)) }
      : range,
  );
  return [...capped, dotRange({ author, sequence }, sequence - 1)];
}

function byAuthorAndStart(a: DotRange, b: DotRange): number {
  if (a.author === b.author) return (a.after ?? 0) - (b.after ?? 0);
  return a.author < b.author ? -1 : 1;
}

/** Joins the oldest ranges of this author, with the gaps between them, so that at most `max` ≥ 1 are left. */
export function compact(context: readonly DotRange[], author: NodeId, max: number): readonly DotRange[] {
  const first = context.findIndex((range) => range.author === author);
  const last = context.findLastIndex((range) => range.author === author) + 1 - max;
  const end = last > first ? context[last] : undefined;
  if (end === undefined) return context;
  return context.toSpliced(first, last - first + 1, dotRange(end, context[first]?.after ?? 0));
}

/** Whether one range of the context holds the author's sequences above `after`, up to `sequence`. */
export function includes(
  context: readonly DotRange[],
  { author, sequence }: DotRange,
  after: number,
): boolean {
  const isReached = (range?: DotRange): boolean =>
    range === undefined || range.author > author || (range.author === author && range.sequence >= sequence);
  const range = context[firstIndex(0, context.length, (at) => isReached(context[at]))];
  return range?.author === author && (range.after ?? 0) <= after;
}

/** Up to when it replaces everything, ms since the epoch; -1: it does not. `ANYBODY` sorts before all authors. */
export function replacedUntil([first]: readonly DotRange[]): number {
  return first?.author === ANYBODY ? first.sequence : -1;
}
