/**
 * The number of records that a store should hold, and the sum of their checksums. Both are written in the same
 * transactions as the records. So a missing record is noticed even when nothing of it is left, and an old copy of the
 * store is not mistaken for the newest.
 */
export interface ControlTotal {
  readonly records: number;
  /** of 32-bit checksums, modulo 2^48 */
  readonly sum: number;
}

const MODULUS = 2 ** 48;

export const TOTAL_ZERO: ControlTotal = { records: 0, sum: 0 };

/** The control total itself is lost: it differs from whatever is found, however much is written. */
export const TOTAL_LOST: ControlTotal = { records: -(2 ** 40), sum: 0 };

export function withRecord({ records, sum }: ControlTotal, checksum: number): ControlTotal {
  return { records: records + 1, sum: (sum + checksum) % MODULUS };
}

export function withoutRecord({ records, sum }: ControlTotal, checksum: number): ControlTotal {
  return { records: records - 1, sum: (sum - checksum + MODULUS) % MODULUS };
}

/** As `withRecord`, without an object for each of a million records. */
export class RunningTotal implements ControlTotal {
  records = 0;
  sum = 0;

  add(checksum: number): void {
    this.records += 1;
    this.sum = (this.sum + checksum) % MODULUS;
  }
}

/**
 * What is wrong with a store that should hold `claimed` and holds `found`, as a sentence; null when nothing is.
 *
 * @param damaged records that were found damaged: their checksums prove nothing
 */
export function faultOfTotal(claimed: ControlTotal, found: ControlTotal, damaged: number): string | null {
  if (claimed.records < 0) return 'the expected number of records is lost';
  const missing = claimed.records - found.records - damaged;
  if (missing !== 0) return `expected ${claimed.records} records, found ${found.records + damaged}`;
  if (damaged === 0 && claimed.sum !== found.sum)
    return 'the records differ from those that were written last';
  return null;
}
