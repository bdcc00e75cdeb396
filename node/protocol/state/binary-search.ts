/** Provides a binary search over a range of indexes, for the sorted lists in this folder. */

/**
 * Returns the first index from `start` to `end - 1` for which the predicate is true, or `end` if there is none.
 *
 * @param predicate Must be false up to some index, and true from that index on.
 */
export function findFirstIndex(start: number, end: number, predicate: (index: number) => boolean): number {
  let low = start;
  let high = end;
  while (low < high) {
    // The shift divides by two, and rounds down.
    const middle = (low + high) >>> 1;
    if (predicate(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
