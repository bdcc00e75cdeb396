/**
 * Defines how the tombstone (the record of a delete) of an expired value differs from the tombstone of a client's
 * delete (ADR 59). The counter in its timestamp is 65535, a value that the clock never produces (clock.ts).
 */
import { MAX_CLOCK_COUNTER, type Timestamp } from './clock.ts';
import type { LatticeRecord } from './record.ts';

const EXPIRY_COUNTER = MAX_CLOCK_COUNTER + 1;

/**
 * Returns the timestamp for the tombstone that expires a record with the given timestamp. The result is later than the
 * given timestamp, and does not depend on which node writes the tombstone, or when.
 */
export function computeExpiryTimestamp({ wallMs, counter }: Timestamp): Timestamp {
  const hasHighestCounter = counter === EXPIRY_COUNTER;
  return { wallMs: hasHighestCounter ? wallMs + 1 : wallMs, counter: EXPIRY_COUNTER };
}

/** Returns whether the record is the tombstone of an expired value. In a conflict, it loses to any other record. */
export function isExpiryTombstone(record: Pick<LatticeRecord, 'value' | 'stamp'>): boolean {
  return record.stamp.counter === EXPIRY_COUNTER && record.value === null;
}
