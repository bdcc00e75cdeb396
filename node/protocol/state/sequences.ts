/**
 * Stores the set of sequence numbers that a node has seen from one author. A version vector (version-vector.ts) has one
 * such set for each author.
 *
 * The set is a list of ranges (ranges.ts), which can be long. A node that joins a cluster in which many records were
 * overwritten can have up to one range for each record. Every flush to disk clones the version vector, and compares the
 * clone with the previous clone. To make that cheap, a long list is split in two: all copies share the old ranges, and
 * only the recent ranges are copied and compared.
 */
import { subtractRanges, findFirstTouchingIndex, containsRange, NO_RANGES, type Ranges } from './ranges.ts';

/**
 * A plain list of ranges (an array), or a list that has been split in two (an object).
 *
 * A list of ranges holds inclusive bounds: `[1, 3, 7, 7]` is the set {1, 2, 3, 7}. The fallback `?? 0` after an index
 * in this file only satisfies the type checker.
 */
export type SequenceSet = Ranges | SplitRanges;

/** Neither part is empty, and there is a gap between the last old range and the first recent range. */
interface SplitRanges {
  /** This list is shared between copies, so it must never be modified. */
  readonly old: Ranges;
  readonly recent: Ranges;
}

/**
 * A copy of a set has at most this many recent ranges. If there are more, the newest 32 stay recent, and the rest
 * become old. The value is an estimate.
 */
const MAX_RECENT_RANGES = 64;

/** Returns a copy whose recent ranges may be modified without affecting the original. */
export function copySequences(sequences: SequenceSet): SequenceSet {
  const oldRanges = getOldRanges(sequences);
  const recentRanges = getRecentRanges(sequences);

  // Each range takes two elements of its list.
  const recentRangeCount = recentRanges.length / 2;
  if (recentRangeCount > MAX_RECENT_RANGES) {
    const remainingRangeCount = MAX_RECENT_RANGES / 2;
    const splitIndex = recentRanges.length - 2 * remainingRangeCount;
    return {
      old: oldRanges.concat(recentRanges.slice(0, splitIndex)),
      recent: recentRanges.slice(splitIndex),
    };
  }
  return oldRanges === NO_RANGES ? [...recentRanges] : { old: oldRanges, recent: [...recentRanges] };
}

/** Returns the recent ranges without copying them. In a set that is not split, all ranges are recent. */
export function getRecentRanges(sequences: SequenceSet): Ranges {
  return Array.isArray(sequences) ? sequences : sequences.recent;
}

/** Returns all ranges in one list, which is a new list only if the set is split. */
export function getAllRanges(sequences: SequenceSet): Ranges {
  return Array.isArray(sequences) ? sequences : sequences.old.concat(sequences.recent);
}

/** Returns whether the sequence number lies before the end of the old ranges, or directly after it. */
export function touchesOldRanges(sequences: SequenceSet, sequence: number): boolean {
  if (Array.isArray(sequences)) return false;

  const lastOldSequence = sequences.old.at(-1) ?? 0;
  return sequence <= lastOldSequence + 1;
}

/** Returns whether the set contains all sequence numbers from `from` to `to`. */
export function containsSequences(sequences: SequenceSet, from: number, to: number): boolean {
  if (Array.isArray(sequences)) return containsRange(sequences, from, to);

  const ranges = touchesOldRanges(sequences, from) ? sequences.old : sequences.recent;
  return containsRange(ranges, from, to);
}

/** Returns the start of the range that contains the sequence number, or the number itself if no range contains it. */
export function findRangeStart(sequences: SequenceSet, sequence: number): number {
  const ranges = touchesOldRanges(sequences, sequence) ? getOldRanges(sequences) : getRecentRanges(sequences);

  // This finds the first range that ends at `sequence` or later. The `+ 1` is needed because the search also accepts a
  // range that ends just before its argument.
  const index = findFirstTouchingIndex(ranges, sequence + 1);
  // If `sequence` is in a gap, the range starts after it, so `sequence` is the smaller number.
  return Math.min(ranges[index] ?? sequence, sequence);
}

export function countRanges(sequences: SequenceSet): number {
  const boundCount = getOldRanges(sequences).length + getRecentRanges(sequences).length;
  return boundCount / 2;
}

/** Counts the sequence numbers in the set that are at least `minSequence`. */
export function countSequencesFrom(sequences: SequenceSet, minSequence: number): number {
  if (!Array.isArray(sequences)) {
    return countSequencesFrom(sequences.old, minSequence) + countSequencesFrom(sequences.recent, minSequence);
  }

  let count = 0;
  for (let index = 0; index < sequences.length; index += 2) {
    const from = Math.max(minSequence, sequences[index] ?? 0);
    const to = sequences[index + 1] ?? 0;
    if (from <= to) count += to - from + 1;
  }
  return count;
}

/** Returns the numbers that are in `sequences` but not in `excluded`. The result is a new list unless it is empty. */
export function subtractSequences(sequences: SequenceSet, excluded: SequenceSet): Ranges {
  if (sequences === excluded) return NO_RANGES;

  // The old ranges are examined one by one only if a quick check cannot show that all of them are excluded.
  const oldRanges = getOldRanges(sequences);
  const recentRanges = getRecentRanges(sequences);
  const areOldRangesExcluded = oldRanges === getOldRanges(excluded) || isSpanContained(oldRanges, excluded);
  if (areOldRangesExcluded && isSpanContained(recentRanges, excluded)) return NO_RANGES;

  const ranges = areOldRangesExcluded ? recentRanges : getAllRanges(sequences);
  // Likewise, the old ranges of `excluded` matter only if the numbers in `ranges` begin early enough to meet them.
  const firstSequence = ranges[0] ?? 0;
  const excludedRanges = touchesOldRanges(excluded, firstSequence)
    ? getAllRanges(excluded)
    : getRecentRanges(excluded);
  return subtractRanges(ranges, excludedRanges);
}

export function areSequencesEqual(a: SequenceSet, b: SequenceSet): boolean {
  if (countRanges(a) !== countRanges(b)) return false;

  const areOldRangesShared = getOldRanges(a) === getOldRanges(b);
  const boundsOfA = areOldRangesShared ? getRecentRanges(a) : getAllRanges(a);
  const boundsOfB = areOldRangesShared ? getRecentRanges(b) : getAllRanges(b);
  // Both lists have the same length, because the numbers of ranges are equal.
  return boundsOfA.every((bound, index) => bound === boundsOfB[index]);
}

/** Returns whether the set contains all of the ranges, and also the gaps between them. */
function isSpanContained(ranges: Ranges, sequences: SequenceSet): boolean {
  return ranges.length === 0 || containsSequences(sequences, ranges[0] ?? 0, ranges.at(-1) ?? 0);
}

function getOldRanges(sequences: SequenceSet): Ranges {
  return Array.isArray(sequences) ? NO_RANGES : sequences.old;
}
