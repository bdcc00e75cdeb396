/**
 * Implements the hybrid logical clock from which records get their timestamps. Timestamps stay close to the wall clock,
 * and each is greater than every timestamp that its author had seen. The state of the clock is just a timestamp, which
 * the replica (replica.ts) holds.
 *
 * Only writes count as events. Receiving a timestamp raises the clock to that timestamp, but does not increment the
 * counter. A node that receives a hundred thousand records within one millisecond therefore does not push its clock
 * into the future.
 *
 * @see Kulkarni, Demirbas, Madappa, Avva, Leone: Logical Physical Clocks and Consistent Snapshots in Globally
 *   Distributed Databases, 2014, figure 5
 */

export interface Timestamp {
  /** Milliseconds since the epoch. The value is below 2^48. */
  readonly wallMs: number;
  /** Orders the timestamps within one millisecond. The value is from 0 to 65535. */
  readonly counter: number;
}

/**
 * The greatest counter that a clock produces. The counter 0xffff is reserved for deletes of expired values (expiry.ts).
 */
export const MAX_CLOCK_COUNTER = 0xfffe;
export const ZERO_TIMESTAMP: Timestamp = { wallMs: 0, counter: 0 };

/** Compares by wall time, and then by counter. The result is negative if `a` is earlier than `b`. */
export function compareTimestamps(a: Timestamp, b: Timestamp): number {
  if (a.wallMs !== b.wallMs) return a.wallMs - b.wallMs;
  return a.counter - b.counter;
}

/** Returns the timestamp for a local write. It is greater than `clock`, and not earlier than `wallMs`. */
export function computeNextTimestamp(clock: Timestamp, wallMs: number): Timestamp {
  // mutation point: tick-with-wall-clock
  if (wallMs > clock.wallMs) return { wallMs, counter: 0 };
  if (clock.counter < MAX_CLOCK_COUNTER) return { wallMs: clock.wallMs, counter: clock.counter + 1 };
  return { wallMs: clock.wallMs + 1, counter: 0 };
}

/**
 * Returns the new state of the clock after a timestamp was seen, which is the greatest of the three arguments.
 *
 * @param wallMs The wall clock. Pass 0 to leave the wall clock out of the comparison.
 */
export function advanceClock(clock: Timestamp, seenTimestamp: Timestamp, wallMs: number): Timestamp {
  const greatest = compareTimestamps(seenTimestamp, clock) > 0 ? seenTimestamp : clock;
  return wallMs > greatest.wallMs ? { wallMs, counter: 0 } : greatest;
}

/**
 * Returns whether a timestamp lies so far in the future that its record must be refused. Such a record would win
 * against every later write of its key until the clocks had caught up.
 *
 * @param wallMs The wall clock of the receiving node.
 * @param maxLeadMs How far a timestamp may be ahead of that clock.
 */
export function isTooFarAhead(timestamp: Timestamp, wallMs: number, maxLeadMs: number): boolean {
  // mutation point: is-too-far-ahead
  return timestamp.wallMs > wallMs + maxLeadMs;
}

/**
 * Returns the timestamp for a local write that replaces the given records. The result is greater than their timestamps,
 * because the write would otherwise lose against them. The clock alone does not ensure that, because it may have been
 * reset. Timestamps that are too far ahead are ignored.
 */
export function computeTimestampAfter(
  clock: Timestamp,
  replacedRecords: readonly { readonly stamp: Timestamp }[],
  wallMs: number,
  maxLeadMs: number,
): Timestamp {
  let advancedClock = clock;
  for (const { stamp: timestamp } of replacedRecords) {
    if (!isTooFarAhead(timestamp, wallMs, maxLeadMs))
      advancedClock = advanceClock(advancedClock, timestamp, 0);
  }
  return computeNextTimestamp(advancedClock, wallMs);
}
