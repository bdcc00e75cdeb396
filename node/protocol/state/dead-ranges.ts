/**
 * Limits the size of the replica's version vector (replica.ts), which stores the sequence numbers that this node has
 * seen from each author as a list of ranges.
 *
 * There are gaps between the ranges, because a record is often replaced before other nodes receive it. Each range takes
 * 16 bytes, and a malicious member that skipped every other sequence number could create any number of ranges.
 *
 * A range is *dead* if all of its records have been replaced, and a dead range may be forgotten. The only cost is that
 * a member may send one of those records again, and must then be notified again that the record was replaced. A deleted
 * value could come back only if the record of its deletion was forgotten too (replacement-checker.ts).
 */
import { MAX_DEAD_RANGES, FORGET_FRACTION } from './options.ts';
import type { LiveDots } from './memory/live-dots.ts';
import type { VersionVector } from './version-vector.ts';

/**
 * Removes old dead ranges from the vector if it has more than `maxDeadRanges` of them. The number of dead ranges is
 * estimated from below, so nothing is removed unless the limit is certainly exceeded.
 *
 * @param liveRecords The records that have not been replaced: their number, and an index of their dots (their authors
 *   and sequence numbers).
 */
export function forgetDeadRanges(
  vector: VersionVector,
  liveRecords: {
    readonly count: number;
    readonly liveDots: Pick<LiveDots, 'countByAuthor' | 'findFirstSequence'>;
  },
  maxDeadRanges: number = MAX_DEAD_RANGES,
): void {
  // Each live record keeps at most one range alive, so this difference is a lower bound for the number of dead ranges.
  const deadRangeCount = vector.rangeCount - liveRecords.count;
  if (deadRangeCount <= maxDeadRanges) return;

  const liveDots = liveRecords.liveDots;
  const authors = vector.listAuthors().map((author) => ({
    author,
    deadCount: vector.countAuthorRanges(author) - liveDots.countByAuthor(author),
  }));
  const authorsByMostDead = authors.toSorted((a, b) => b.deadCount - a.deadCount);

  // The target is somewhat below the limit, so that the next new range does not exceed the limit again.
  const targetDeadCount = Math.floor(maxDeadRanges * (1 - FORGET_FRACTION));
  let remainingToForget = deadRangeCount - targetDeadCount;
  for (const { author, deadCount } of authorsByMostDead) {
    if (remainingToForget <= 0 || deadCount <= 0) return;

    // The search for the first live sequence number returns a negative number if the range contains none.
    const isDead = (from: number, to: number): boolean => liveDots.findFirstSequence(author, from, to) < 0;
    // An author loses at most half of its dead ranges each time that this function runs.
    const maxToForget = Math.min(remainingToForget, Math.ceil(deadCount / 2));
    remainingToForget -= vector.forgetOldestRanges(author, maxToForget, isDead);
  }
}
