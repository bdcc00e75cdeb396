/**
 * Judges our clock against the peers that reported theirs lately. The median of all clocks, ours included, counts as
 * the true time. Of two middle values the lower one counts, so that the node that is ahead is at fault: a fast clock
 * can win every write of a key, a slow one cannot.
 *
 * @see Lamport, Melliar-Smith 1985: with fewer than half of the clocks bad the median is between good ones
 */
export interface ClockVerdict {
  readonly isSane: boolean;
  /** ours minus the median, ms */
  readonly offsetMs: number;
}

/**
 * @param peerOffsetsMs each peer's clock minus ours
 * @param limitMs a clock further from the median than this is bad
 */
export function judgeClock(peerOffsetsMs: readonly number[], limitMs: number): ClockVerdict {
  const clocks = [0, ...peerOffsetsMs].toSorted((a, b) => a - b);
  const median = clocks[Math.floor((clocks.length - 1) / 2)] ?? 0;
  return { isSane: Math.abs(median) <= limitMs, offsetMs: median === 0 ? 0 : -median };
}
