/**
 * Stores the set of sequence numbers that a node has seen from one author. A version vector (version-vector.ts) has one
 * such set for each author.
 *
 * The set is a list of ranges (ranges.ts), which can be long. A node that joins a cluster in which many records were
 * overwritten can have up to one range for each record. Every flush to disk clones the version vector, and compares the
 * clone with the previous clone. To make that cheap, a long list is split in two: all copies share the old ranges, and
 * only the recent ranges are copied and compared.
 */
import { cutOut, firstTouching, holds, NONE, type Ranges } from './ranges.ts';

export type Sequences = Ranges | SplitRanges;

/** Neither part is empty, and there is a gap between the last old range and the first recent range. */
interface SplitRanges {
  /** This list is shared between copies, so it must never be modified. */
  readonly old: Ranges;
  readonly recent: Ranges;
}

/**
 * If a set has more recent ranges than this, its copy keeps only half this many as recent ranges, and the rest become
 * old ranges. The value is an estimate.
 */
const MAX_RECENT_RANGES = 64;

/** Returns a copy whose recent ranges may be modified without affecting the original. */
export function copyOf(sequences: Sequences): Sequences {
  const oldRanges = getOldRanges(sequences);
  const recentRanges = recentOf(sequences);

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
  return oldRanges === NONE ? [...recentRanges] : { old: oldRanges, recent: [...recentRanges] };
}

/** Returns the recent ranges without copying them. In a set that is not split, all ranges are recent. */
export function recentOf(sequences: Sequences): Ranges {
  return Array.isArray(sequences) ? sequences : sequences.recent;
}

/** Returns all ranges in one list, which is a new list only if the set is split. */
export function allOf(sequences: Sequences): Ranges {
  return Array.isArray(sequences) ? sequences : sequences.old.concat(sequences.recent);
}

/** Returns whether the sequence number lies before the end of the old ranges, or directly after it. */
export function touchesOld(sequences: Sequences, sequence: number): boolean {
  if (Array.isArray(sequences)) return false;

  const lastOldSequence = sequences.old.at(-1) ?? 0;
  return sequence <= lastOldSequence + 1;
}

/** Returns whether the set contains all sequence numbers from `from` to `to`. */
export function covers(sequences: Sequences, from: number, to: number): boolean {
  if (Array.isArray(sequences)) return holds(sequences, from, to);

  const ranges = touchesOld(sequences, from) ? sequences.old : sequences.recent;
  return holds(ranges, from, to);
}

/** Returns the start of the range that contains the sequence number, or the number itself if no range contains it. */
export function startOf(sequences: Sequences, sequence: number): number {
  const ranges = touchesOld(sequences, sequence) ? getOldRanges(sequences) : recentOf(sequences);

  // This finds the first range that ends at the number or later. If the number is in a gap, that range starts later.
  const index = firstTouching(ranges, sequence + 1);
  return Math.min(ranges[index] ?? sequence, sequence);
}

export function sizeOf(sequences: Sequences): number {
  const boundCount = getOldRanges(sequences).length + recentOf(sequences).length;
  return boundCount / 2;
}

/** Counts the sequence numbers in the set that are at least `minSequence`. */
export function countFrom(sequences: Sequences, minSequence: number): number {
  if (!Array.isArray(sequences)) {
    return countFrom(sequences.old, minSequence) + countFrom(sequences.recent, minSequence);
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
export function differenceOf(sequences: Sequences, excluded: Sequences): Ranges {
  if (sequences === excluded) return NONE;

  // The old ranges are examined one by one only if a quick check cannot show that all of them are excluded.
  const oldRanges = getOldRanges(sequences);
  const recentRanges = recentOf(sequences);
  const areOldRangesExcluded = oldRanges === getOldRanges(excluded) || isSpanContained(oldRanges, excluded);
  if (areOldRangesExcluded && isSpanContained(recentRanges, excluded)) return NONE;

  const ranges = areOldRangesExcluded ? recentRanges : allOf(sequences);
  const firstSequence = ranges[0] ?? 0;
  const excludedRanges = touchesOld(excluded, firstSequence) ? allOf(excluded) : recentOf(excluded);
  return cutOut(ranges, excludedRanges);
}

export function areEqual(a: Sequences, b: Sequences): boolean {
  if (sizeOf(a) !== sizeOf(b)) return false;

  const areOldRangesShared = getOldRanges(a) === getOldRanges(b);
  const boundsOfA = areOldRangesShared ? recentOf(a) : allOf(a);
  const boundsOfB = areOldRangesShared ? recentOf(b) : allOf(b);
  return boundsOfA.every((bound, index) => bound === boundsOfB[index]);
}

/** Returns whether the set contains all of the ranges, and also the gaps between them. */
function isSpanContained(ranges: Ranges, sequences: Sequences): boolean {
  return ranges.length === 0 || covers(sequences, ranges[0] ?? 0, ranges.at(-1) ?? 0);
}

function getOldRanges(sequences: Sequences): Ranges {
  return Array.isArray(sequences) ? NONE : sequences.old;
}
