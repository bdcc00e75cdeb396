/**
 * Defines the store's control total: the number of records that the store should hold, and the sum of their checksums.
 * lmdb-writer.ts updates the total in the same transactions as the records, and lmdb-storage.ts compares it with the
 * records that a load finds. A missing record is thus detected even when no trace of it is left, and outdated records
 * are not mistaken for those that were written last.
 */

export interface ControlTotal {
  /** The number of records. A negative number means that the total is lost (see `LOST_CONTROL_TOTAL`). */
  readonly records: number;
  /** The sum of the records' 32-bit checksums, modulo 2^48. */
  readonly sum: number;
}

const SUM_MODULUS = 2 ** 48;

export const EMPTY_CONTROL_TOTAL: ControlTotal = { records: 0, sum: 0 };

/**
 * Marks a store whose control total is itself lost. The record count is so far below zero that it never matches the
 * records that are found, however many records are written later.
 */
export const LOST_CONTROL_TOTAL: ControlTotal = { records: -(2 ** 40), sum: 0 };

/** Returns the total after a record with this checksum is added. */
export function addToTotal({ records, sum }: ControlTotal, checksum: number): ControlTotal {
  return { records: records + 1, sum: (sum + checksum) % SUM_MODULUS };
}

/** Returns the total after a record with this checksum is removed. */
export function subtractFromTotal({ records, sum }: ControlTotal, checksum: number): ControlTotal {
  return { records: records - 1, sum: (sum - checksum + SUM_MODULUS) % SUM_MODULUS };
}

/**
 * A mutable control total. Unlike `addToTotal`, it allocates no object for each of the millions of records in a load.
 */
export class RunningTotal implements ControlTotal {
  records = 0;
  sum = 0;

  add(checksum: number): void {
    this.records += 1;
    this.sum = (this.sum + checksum) % SUM_MODULUS;
  }
}

/**
 * Compares the stored control total with the records that a load has found.
 *
 * @param expectedTotal the total from the store's header
 * @param intactTotal the total of the intact records that were found
 * @param damagedCount the number of damaged records that were found. If there are any, the sums are not compared,
 *   because the checksums of those records are unreliable.
 * @returns a description of the mismatch, or null if there is none
 */
export function findTotalMismatch(
  expectedTotal: ControlTotal,
  intactTotal: ControlTotal,
  damagedCount: number,
): string | null {
  if (expectedTotal.records < 0) return 'the expected number of records is lost';

  const foundCount = intactTotal.records + damagedCount;
  if (foundCount !== expectedTotal.records)
    return `expected ${expectedTotal.records} records, found ${foundCount}`;

  if (damagedCount === 0 && expectedTotal.sum !== intactTotal.sum) {
    return 'the records differ from those that were written last';
  }
  return null;
}
