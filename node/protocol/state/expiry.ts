/**
 * Defines how to recognise the tombstone of an expired value (ADR 59). A tombstone is the record of a delete.
 *
 * A timestamp consists of a wall time and a counter. The tombstone of an expired value has the counter 65535, which is
 * one more than the clock ever produces.
 */
import { MAX_CLOCK_COUNTER, type Timestamp } from './clock.ts';
import type { LatticeRecord } from './record.ts';

const EXPIRY_COUNTER = MAX_CLOCK_COUNTER + 1;

/**
 * Returns the timestamp for the tombstone of an expired record, given that record's timestamp. The result is later than
 * the record's timestamp, and every node computes the same result.
 */
export function computeExpiryTimestamp({ wallMs, counter }: Timestamp): Timestamp {
  // A record that was not stamped by the clock may already have this counter. The wall time must then advance.
  const hasHighestCounter = counter === EXPIRY_COUNTER;
  return { wallMs: hasHighestCounter ? wallMs + 1 : wallMs, counter: EXPIRY_COUNTER };
}

/** Returns whether the record is the tombstone of an expired value. In a conflict, it loses to any other record. */
export function isExpiryTombstone(record: Pick<LatticeRecord, 'value' | 'stamp'>): boolean {
  return record.stamp.counter === EXPIRY_COUNTER && record.value === null;
}
