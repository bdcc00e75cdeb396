/** Sets of whole numbers, stored as ranges. */
import { always, sometimes } from '../assertions.ts';

/** Sorted, disjoint, not adjacent: from, to, from, to, …, both inclusive. */
export type Ranges = number[];

/** Must stay empty. */
export const NONE: Ranges = [];

/** @param ranges not empty @returns by how many the ranges have grown; negative if holes were closed */
export function insert(ranges: Ranges, from: number, to: number): number {
  always(from <= to && ranges.length > 0, 'no range and no list of ranges is empty');
  const last = ranges.length - 1;
  // The usual case: the author's next sequence.
  if (from === (ranges[last] ?? 0) + 1) {
    ranges[last] = to;
    return 0;
  }
  // The ranges that touch [from, to], adjacent ones included, become one with it.
  const first = firstTouching(ranges, from);
  let end = first;
  let low = from;
  let high = to;
  while (end < ranges.length && (ranges[end] ?? 0) <= to + 1) {
    low = Math.min(low, ranges[end] ?? low);
    high = Math.max(high, ranges[end + 1] ?? high);
    end += 2;
  }
  ranges.splice(first, end - first, low, high);
  always(
    (ranges[first - 1] ?? -Infinity) < low - 1 && high + 1 < (ranges[first + 2] ?? Infinity),
    'ranges are sorted, with a hole between any two',
  );
  sometimes(end - first > 2, 'a hole in a version vector closes');
  return 1 - (end - first) / 2;
}

/** The `max` longest ranges, in their order. Among equally long ones, the earliest are kept. */
export function longestOf(ranges: Ranges, max: number): Ranges {
  if (ranges.length <= 2 * max) return ranges;
  const spanAt = (i: number): number => (ranges[i + 1] ?? 0) - (ranges[i] ?? 0);
  const spans = new Float64Array(ranges.length / 2).map((_, n) => spanAt(2 * n));
  const longest = spans.sort().subarray(spans.length - max);
  const least = longest[0] ?? Infinity;
  let ties = longest.lastIndexOf(least) + 1;
  const kept: Ranges = [];
  for (let i = 0; i < ranges.length; i += 2) {
    const isTie = ties > 0 && spanAt(i) === least;
    if (isTie) ties -= 1;
    if (isTie || spanAt(i) > least) kept.push(ranges[i] ?? 0, ranges[i + 1] ?? 0);
  }
  return kept;
}

/** Whether one range covers all of `from` to `to`. */
export function holds(ranges: Ranges, from: number, to: number): boolean {
  const at = firstTouching(ranges, to + 1);
  return at < ranges.length && (ranges[at] ?? 0) <= from;
}

/** @returns the even index of the first range that ends at `from - 1` or later */
export function firstTouching(ranges: Ranges, from: number): number {
  let low = 0;
  let high = ranges.length / 2;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ranges[2 * middle + 1] ?? 0) < from - 1) low = middle + 1;
    else high = middle;
  }
  return 2 * low;
}

/** @returns the parts of the ranges that the others do not cover */
export function cutOut(ranges: Ranges, others: Ranges): Ranges {
  const left: Ranges = [];
  let at = 0;
  for (let i = 0; i < ranges.length; i += 2) {
    let from = ranges[i] ?? 0;
    const to = ranges[i + 1] ?? 0;
    while (at < others.length && (others[at + 1] ?? 0) < from) at += 2;
    for (let j = at; from <= to && j < others.length && (others[j] ?? 0) <= to; j += 2) {
      if ((others[j] ?? 0) > from) left.push(from, (others[j] ?? 0) - 1);
      from = (others[j + 1] ?? 0) + 1;
    }
    if (from <= to) left.push(from, to);
  }
  return left;
}
