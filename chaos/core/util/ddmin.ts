/**
 * Delta debugging: which parts of a failing list can be left out? Each candidate that it yields is the list without one
 * group of items; if the candidate still fails, keep it and answer `true`. Groups start with half the list and end with
 * single items.
 *
 * @param items returns the current list, without the items removed so far
 * @see Zeller, Hildebrandt: Simplifying and Isolating Failure-Inducing Input, IEEE TSE 2002
 */
export function* ddmin<T>(items: () => readonly T[]): Generator<readonly T[], void, boolean> {
  for (let size = Math.ceil(items().length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let at = 0; at < items().length;) {
      const isKept = yield [...items().slice(0, at), ...items().slice(at + size)];
      if (!isKept) at += size;
    }
  }
}
