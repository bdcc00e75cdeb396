/**
 * Limits the size of a node's version vector. The vector tracks which records (signed writes) the node has seen. For
 * each author, it stores the records' sequence numbers as a list of ranges, such as 1-5 and 8-9.
 *
 * The gaps arise because a record is often replaced by a newer record before this node receives it. Each range takes 16
 * bytes, and a malicious author could create any number of ranges by skipping every other sequence number.
 *
 * A range is *dead* if all of its records have been replaced. A dead range may be forgotten. If one of its records then
 * arrives again, the newer record still replaces it. A deleted value could come back only if the node has also
 * forgotten the record of the deletion (see replacement-checker.ts).
 */
import { MAX_DEAD_RANGES, FORGET_FRACTION } from './options.ts';
import type { LiveDots } from './memory/live-dots.ts';
import type { VersionVector } from './version-vector.ts';

/**
 * Removes the oldest dead ranges from the vector if it certainly has more than `maxDeadRanges` of them.
 *
 * @param liveRecords The records that have not been replaced. `liveDots` indexes them by author and sequence number.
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
  const minDeadRangeCount = vector.rangeCount - liveRecords.count;
  if (minDeadRangeCount <= maxDeadRanges) return;

  const liveDots = liveRecords.liveDots;
  const authors = vector.listAuthors().map((author) => ({
    author,
    deadCount: vector.countAuthorRanges(author) - liveDots.countByAuthor(author),
  }));
  const authorsByMostDead = authors.toSorted((a, b) => b.deadCount - a.deadCount);

  // The target is below the limit by `FORGET_FRACTION`, so that the next new range does not exceed the limit again.
  const targetDeadCount = Math.floor(maxDeadRanges * (1 - FORGET_FRACTION));
  let remainingToForget = minDeadRangeCount - targetDeadCount;
  for (const { author, deadCount } of authorsByMostDead) {
    if (remainingToForget <= 0 || deadCount <= 0) return;

    // The search for the first live sequence number returns a negative number if the range contains none.
    const isDead = (from: number, to: number): boolean => liveDots.findFirstSequence(author, from, to) < 0;
    // An author loses at most half of its dead ranges each time that this function runs.
    const maxToForget = Math.min(remainingToForget, Math.ceil(deadCount / 2));
    remainingToForget -= vector.forgetOldestRanges(author, maxToForget, isDead);
  }
}
