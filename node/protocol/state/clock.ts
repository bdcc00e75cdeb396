/**
 * Hybrid logical clock: stamps stay close to wall time, and each is greater than every stamp its author had seen.
 *
 * Only writes carry stamps. Hearing a stamp raises the clock but does not count as an event, so a node that learns a
 * hundred thousand records within one millisecond does not move its clock ahead.
 *
 * @see Kulkarni, Demirbas, Madappa, Avva, Leone: Logical Physical Clocks and Consistent Snapshots in Globally
 *   Distributed Databases, 2014, figure 5
 */
export interface Stamp {
  /** ms since the epoch, below 2^48 */
  readonly wallMs: number;
  /** orders stamps of one millisecond, 0 to 65535 */
  readonly counter: number;
}

/** The greatest counter that a clock gives out. The one above it marks an expiry (expiry.ts). */
export const COUNTER_MAX = 0xfffe;
export const STAMP_ZERO: Stamp = { wallMs: 0, counter: 0 };

/** Orders by wall time, then by counter. Negative if `a` is earlier. */
export function compareStamps(a: Stamp, b: Stamp): number {
  return a.wallMs - b.wallMs || a.counter - b.counter;
}

/** The stamp of a local write: greater than `last`, and not below the wall clock. */
export function tick(last: Stamp, wallMs: number): Stamp {
  // mutation point: tick-with-wall-clock
  if (wallMs > last.wallMs) return { wallMs, counter: 0 };
  if (last.counter < COUNTER_MAX) return { wallMs: last.wallMs, counter: last.counter + 1 };
  return { wallMs: last.wallMs + 1, counter: 0 };
}

/** The clock after a stamp was heard: the greatest of the own clock, the stamp and the wall clock. */
export function observe(last: Stamp, remote: Stamp, wallMs: number): Stamp {
  const greatest = compareStamps(remote, last) > 0 ? remote : last;
  return wallMs > greatest.wallMs ? { wallMs, counter: 0 } : greatest;
}

/**
 * Whether a stamp is refused: it would win against every later write of its key until the clocks have caught up.
 *
 * @param wallMs the receiver's wall clock
 */
export function isTooFarAhead(stamp: Stamp, wallMs: number, aheadMaxMs: number): boolean {
  // mutation point: is-too-far-ahead
  return stamp.wallMs > wallMs + aheadMaxMs;
}

/**
 * The stamp of a local write that replaces these records. After a correction, the clock may be below their stamps, and
 * a write with a lower stamp would lose against them. Stamps that are too far ahead are no longer compared.
 */
export function tickAfter(
  last: Stamp,
  replaced: readonly { readonly stamp: Stamp }[],
  wallMs: number,
  aheadMaxMs: number,
): Stamp {
  let clock = last;
  for (const { stamp } of replaced)
    if (!isTooFarAhead(stamp, wallMs, aheadMaxMs)) clock = observe(clock, stamp, 0);
  return tick(clock, wallMs);
}
