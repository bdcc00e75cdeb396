/**
 * Defines ranges of keys, which are used to list keys. Keys are ordered by their UTF-8 bytes. The bounds of a range are
 * bytes and not strings, because the bound that follows a key or a prefix is not always valid text.
 */

export interface KeyRange {
  /** The inclusive lower bound, or null if there is none. */
  readonly from: Uint8Array | null;
  /** The exclusive upper bound, or null if there is none. */
  readonly to: Uint8Array | null;
}

/** Options for iterating over a range of keys. All of them default to false. */
export interface KeyScanOptions {
  /** Whether to begin with the last key. */
  readonly isReverse?: boolean;
  /** Whether to list the cluster's own keys (reserved.ts) instead of the clients' keys. */
  readonly selectsReservedKeys?: boolean;
  /** Whether to skip keys that have only tombstones (records of deletes). Skipping them avoids decoding the records. */
  readonly skipsDeleted?: boolean;
}

export const ALL_KEYS: KeyRange = { from: null, to: null };

/** Returns the range of all keys that sort after this key. */
export function createRangeAfterKey(key: string): KeyRange {
  // Appending a zero byte gives the smallest key that is greater.
  return { from: Buffer.from(`${key}\0`), to: null };
}

/** Returns the range of all keys that begin with the prefix. */
export function createPrefixRange(prefix: string): KeyRange {
  if (prefix === '') return ALL_KEYS;

  const from = Buffer.from(prefix);
  // The upper bound is the prefix with its last byte incremented. That cannot overflow, because UTF-8 never uses 0xff.
  // `Buffer.from` copies the bytes, so the lower bound stays unchanged.
  const to = Buffer.from(from);
  to[to.length - 1] = (to.at(-1) ?? 0) + 1;
  return { from, to };
}

/** Returns the range of the keys that are in both ranges. */
export function intersectKeyRanges(a: KeyRange, b: KeyRange): KeyRange {
  return { from: getTighterLowerBound(a.from, b.from), to: getTighterUpperBound(a.to, b.to) };
}

export function isKeyInRange(key: string, { from, to }: KeyRange): boolean {
  const keyBytes = Buffer.from(key);
  if (from !== null && Buffer.compare(keyBytes, from) < 0) return false;
  return to === null || Buffer.compare(keyBytes, to) < 0;
}

function getTighterLowerBound(a: Uint8Array | null, b: Uint8Array | null): Uint8Array | null {
  if (a === null || b === null) return a ?? b;
  return Buffer.compare(a, b) >= 0 ? a : b;
}

function getTighterUpperBound(a: Uint8Array | null, b: Uint8Array | null): Uint8Array | null {
  if (a === null || b === null) return a ?? b;
  return Buffer.compare(a, b) <= 0 ? a : b;
}
