/**
 * A tombstone is the record of a delete. This file defines how to recognise the tombstone of an expired value (ADR 59).
 * A timestamp consists of a wall time and a counter. In the tombstone of an expired value, the counter is 65535, which
 * the clock never produces (clock.ts).
 */
import { MAX_CLOCK_COUNTER, type Timestamp } from './clock.ts';
import type { LatticeRecord } from './record.ts';

const EXPIRY_COUNTER = MAX_CLOCK_COUNTER + 1;

/**
 * Returns the timestamp for the tombstone that expires a record with the given timestamp. The result is later than the
 * given timestamp, and does not depend on which node writes the tombstone, or when.
 */
export function computeExpiryTimestamp({ wallMs, counter }: Timestamp): Timestamp {
  // If the record already has this counter, only a later wall time makes the result later.
  const hasHighestCounter = counter === EXPIRY_COUNTER;
  return { wallMs: hasHighestCounter ? wallMs + 1 : wallMs, counter: EXPIRY_COUNTER };
}

/** Returns whether the record is the tombstone of an expired value. In a conflict, it loses to any other record. */
export function isExpiryTombstone(record: Pick<LatticeRecord, 'value' | 'stamp'>): boolean {
  return record.stamp.counter === EXPIRY_COUNTER && record.value === null;
}
