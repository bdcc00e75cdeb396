/** The tombstone of an expired record (ADR 59). The counter of its stamp is 65535, which no clock gives out. */
import { COUNTER_MAX, type Stamp } from './clock.ts';
import type { LatticeRecord } from './record.ts';

const EXPIRY_COUNTER = COUNTER_MAX + 1;

/** The stamp of the tombstone that ends a record with this stamp. It does not depend on who writes it, or when. */
export function expiryStampAfter({ wallMs, counter }: Stamp): Stamp {
  return { wallMs: counter === EXPIRY_COUNTER ? wallMs + 1 : wallMs, counter: EXPIRY_COUNTER };
}

/** Whether this is the tombstone of a record that expired. It loses against all other records of its key. */
export function isExpiry({ value, stamp }: Pick<LatticeRecord, 'value' | 'stamp'>): boolean {
  return stamp.counter === EXPIRY_COUNTER && value === null;
}
