/**
 * Implements delta debugging (the "ddmin" algorithm), which finds the items that can be removed from a list while the
 * list still causes a failure. The lab and the simulator use it to shrink the steps of a failed run.
 *
 * @see Zeller, Hildebrandt: Simplifying and Isolating Failure-Inducing Input, IEEE TSE 2002
 */

/**
 * Yields candidates, each of which is the current list without one chunk of items. In the first pass over the list, a
 * chunk is half of the list. Each further pass halves the chunks, until they are single items.
 *
 * The caller tests each candidate. If the candidate still fails, the caller makes it the current list and passes `true`
 * to the generator's method `next`. Otherwise, the caller passes `false`.
 *
 * @param getItems returns the current list
 */
export function* generateShrinkCandidates<T>(
  getItems: () => readonly T[],
): Generator<readonly T[], void, boolean> {
  let chunkSize = Math.ceil(getItems().length / 2);
  while (chunkSize >= 1) {
    let chunkStart = 0;
    while (chunkStart < getItems().length) {
      const itemsBefore = getItems().slice(0, chunkStart);
      const itemsAfter = getItems().slice(chunkStart + chunkSize);
      const wasChunkRemoved = yield [...itemsBefore, ...itemsAfter];
      // After a removal, the next chunk has moved up to the same position.
      if (!wasChunkRemoved) chunkStart += chunkSize;
    }

    if (chunkSize === 1) return;
    chunkSize = Math.ceil(chunkSize / 2);
  }
}
