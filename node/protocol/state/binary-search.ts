/**
 * The first index from `low` to `high - 1` for which `isReached` holds, or `high`.
 *
 * @param isReached false up to some index, and true from there on
 */
export function firstIndex(low: number, high: number, isReached: (index: number) => boolean): number {
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isReached(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
