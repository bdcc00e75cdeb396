/**
 * Represents a set of integers as a list of ranges, and implements operations on such sets. The version vector uses
 * them to store which sequence numbers a node has received (version-vector.ts, sequences.ts).
 */
import { always, sometimes } from '../assertions.ts';

/**
 * A flat list of inclusive bounds: `[from, to, from, to, …]`. Each range therefore begins at an even index. The ranges
 * are sorted, and there is a gap between any two of them. For example, `[1, 3, 7, 7]` is the set {1, 2, 3, 7}.
 *
 * The `?? 0` in expressions such as `ranges[index] ?? 0` only satisfies the type checker.
 */
export type Ranges = number[];

/** The shared empty list. It must never be modified. */
export const NO_RANGES: Ranges = [];

/**
 * Adds the numbers from `from` to `to` to the list, in place.
 *
 * @param ranges A list that is not empty.
 * @returns The change in the number of ranges, which is negative if gaps were closed.
 */
export function insertRange(ranges: Ranges, from: number, to: number): number {
  // `always` asserts a condition.
  always(from <= to && ranges.length > 0, 'no range and no list of ranges is empty');

  // In the usual case, the new numbers directly follow the last range.
  const lastIndex = ranges.length - 1;
  if (from === (ranges[lastIndex] ?? 0) + 1) {
    ranges[lastIndex] = to;
    return 0;
  }

  // All ranges that overlap or adjoin the new range are merged with it.
  const startIndex = findFirstTouchingIndex(ranges, from);
  let endIndex = startIndex;
  let mergedFrom = from;
  let mergedTo = to;
  while (endIndex < ranges.length && (ranges[endIndex] ?? 0) <= to + 1) {
    mergedFrom = Math.min(mergedFrom, ranges[endIndex] ?? mergedFrom);
    mergedTo = Math.max(mergedTo, ranges[endIndex + 1] ?? mergedTo);
    endIndex += 2;
  }
  ranges.splice(startIndex, endIndex - startIndex, mergedFrom, mergedTo);

  // Check that the merged range touches neither neighbour. A missing neighbour counts as infinitely far away.
  const hasGapBefore = (ranges[startIndex - 1] ?? -Infinity) < mergedFrom - 1;
  const hasGapAfter = mergedTo + 1 < (ranges[startIndex + 2] ?? Infinity);
  always(hasGapBefore && hasGapAfter, 'ranges are sorted, with a hole between any two');

  const replacedRangeCount = (endIndex - startIndex) / 2;
  // `sometimes` only marks a rare case that the tests should reach.
  sometimes(replacedRangeCount > 1, 'a hole in a version vector closes');
  return 1 - replacedRangeCount;
}

/** Returns the `maxCount` longest ranges in their original order. Among equally long ranges, the earliest are kept. */
export function selectLongestRanges(ranges: Ranges, maxCount: number): Ranges {
  const rangeCount = ranges.length / 2;
  if (rangeCount <= maxCount) return ranges;

  const getSpan = (index: number): number => (ranges[index + 1] ?? 0) - (ranges[index] ?? 0);
  const spans = new Float64Array(rangeCount).map((_, rangeNumber) => getSpan(2 * rangeNumber));
  // A typed array sorts numerically, so the longest spans end up at the end.
  const longestSpans = spans.sort().subarray(rangeCount - maxCount);

  // Every range that is longer than the cutoff is selected, but only some of the ranges that are exactly as long.
  const cutoffSpan = longestSpans[0] ?? Infinity;
  // Count how many ranges of exactly that length to select. They are at the start of `longestSpans`.
  let remainingTies = longestSpans.lastIndexOf(cutoffSpan) + 1;

  const selectedRanges: Ranges = [];
  for (let index = 0; index < ranges.length; index += 2) {
    const span = getSpan(index);
    const isSelectedTie = remainingTies > 0 && span === cutoffSpan;
    if (isSelectedTie) remainingTies -= 1;
    if (isSelectedTie || span > cutoffSpan) selectedRanges.push(ranges[index] ?? 0, ranges[index + 1] ?? 0);
  }
  return selectedRanges;
}

/** Returns whether the set contains all numbers from `from` to `to`. */
export function containsRange(ranges: Ranges, from: number, to: number): boolean {
  // Only one range can contain all of the numbers: the first range that ends at `to` or later. That is the first range
  // that could contain or adjoin `to + 1`.
  const index = findFirstTouchingIndex(ranges, to + 1);
  return index < ranges.length && (ranges[index] ?? 0) <= from;
}

/**
 * Finds the first range that ends at `value - 1` or later, which is the first range that could contain or adjoin the
 * value. Returns the index of that range's lower bound, or the length of the list if there is no such range.
 */
export function findFirstTouchingIndex(ranges: Ranges, value: number): number {
  // A binary search. `low`, `middle` and `high` count whole ranges, so range `n` has its bounds at `2n` and `2n + 1`.
  let low = 0;
  let high = ranges.length / 2;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const middleTo = ranges[2 * middle + 1] ?? 0;
    if (middleTo < value - 1) low = middle + 1;
    else high = middle;
  }
  return 2 * low;
}

/** Returns a new list with the numbers that are in `ranges` but not in `excludedRanges`. */
export function subtractRanges(ranges: Ranges, excludedRanges: Ranges): Ranges {
  const difference: Ranges = [];
  let firstExcludedIndex = 0;

  for (let index = 0; index < ranges.length; index += 2) {
    let from = ranges[index] ?? 0;
    const to = ranges[index + 1] ?? 0;

    // An excluded range that ends before this range cannot affect this range or any later range.
    while (
      firstExcludedIndex < excludedRanges.length &&
      (excludedRanges[firstExcludedIndex + 1] ?? 0) < from
    ) {
      firstExcludedIndex += 2;
    }

    // The part before each overlapping excluded range is kept, and `from` moves past that excluded range.
    for (let excludedIndex = firstExcludedIndex; excludedIndex < excludedRanges.length; excludedIndex += 2) {
      const excludedFrom = excludedRanges[excludedIndex] ?? 0;
      const excludedTo = excludedRanges[excludedIndex + 1] ?? 0;
      if (from > to || excludedFrom > to) break;

      if (excludedFrom > from) difference.push(from, excludedFrom - 1);
      from = excludedTo + 1;
    }

    if (from <= to) difference.push(from, to);
  }
  return difference;
}
