/**
 * Encodes when a record expires, and marks the tombstone of an expired record (ADR 59). Both fit into version 1 of a
 * record, so members running the previous version verify, store and pass them on.
 *
 *     value      JSON text, then 56 blanks: the bits of `u8 0x45, u48 ms since the epoch`; a space is 0, a tab is 1
 *     tombstone  the counter of its stamp is 65535, which no clock gives out
 */
import { COUNTER_MAX, type Stamp } from './clock.ts';
import type { LatticeRecord } from './record.ts';

const MARK = ' \t   \t \t';
const TIME_BITS = 48;
/** Bytes that the expiry time adds to a value. */
export const EXPIRY_BYTES = MARK.length + TIME_BITS;
const SUFFIX = new RegExp(`^${MARK}[ \\t]{${TIME_BITS}}$`);
const EXPIRY_COUNTER = COUNTER_MAX + 1;

/** @param json without blanks at its end @param expiresAt ms since the epoch, a whole number below 2^48 */
export function withExpiry(json: string, expiresAt: number): string {
  const bits = expiresAt.toString(2).padStart(TIME_BITS, '0');
  return json + MARK + bits.replaceAll('0', ' ').replaceAll('1', '\t');
}

/** @param value of a record @returns ms since the epoch; null: it does not expire */
export function expiryOf(value: string | null): number | null {
  if (value === null || !isBlank(value.charCodeAt(value.length - 1))) return null;
  const suffix = value.slice(-EXPIRY_BYTES);
  if (!SUFFIX.test(suffix)) return null;
  return Number.parseInt(suffix.slice(MARK.length).replaceAll(' ', '0').replaceAll('\t', '1'), 2);
}

/**
 * Like `expiryOf`, for the value that ends at `end`. Creates no string for ordinary values, which end without blanks.
 */
export function expiryIn(bytes: Buffer, end: number): number | null {
  return isBlank(bytes[end - 1] ?? 0) ? expiryOf(bytes.toString('latin1', end - EXPIRY_BYTES, end)) : null;
}

/** The value as clients see it. */
export function withoutExpiry(value: string | null): string | null {
  return value === null || expiryOf(value) === null ? value : value.slice(0, -EXPIRY_BYTES);
}

/** The stamp of the tombstone that ends a record with this stamp. It does not depend on who writes it, or when. */
export function expiryStampAfter({ wallMs, counter }: Stamp): Stamp {
  return { wallMs: counter === EXPIRY_COUNTER ? wallMs + 1 : wallMs, counter: EXPIRY_COUNTER };
}

/** Whether this is the tombstone of a record that expired. It loses against all other records of its key. */
export function isExpiry({ value, stamp }: Pick<LatticeRecord, 'value' | 'stamp'>): boolean {
  return stamp.counter === EXPIRY_COUNTER && value === null;
}

function isBlank(code: number): boolean {
  return code === 0x20 || code === 0x09;
}
