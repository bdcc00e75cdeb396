/**
 * Ranges of keys, by the order of their UTF-8 bytes. Bounds are bytes, because what follows a key or a prefix need not
 * be valid text.
 */
export interface KeyRange {
  /** the first key, whether or not it exists; null: no bound */
  readonly from: Uint8Array | null;
  /** the range ends before this key; null: no bound */
  readonly to: Uint8Array | null;
}

/** How to go through a range. */
export interface Walk {
  /** the last key first; default false */
  readonly isReverse?: boolean;
  /** the keys of the cluster itself instead of those of its clients; default false */
  readonly areReserved?: boolean;
  /** leaves out keys that have only tombstones, without unpacking them; default false */
  readonly skipsDeleted?: boolean;
}

export const ALL_KEYS: KeyRange = { from: null, to: null };

/** Everything after this key. */
export function keysBehind(key: string): KeyRange {
  return { from: Buffer.from(`${key}\0`), to: null };
}

/** The range of all keys that begin with this text. */
export function keysWithPrefix(prefix: string): KeyRange {
  if (prefix === '') return ALL_KEYS;
  const from = Buffer.from(prefix);
  const to = Buffer.from(from);
  // No byte of UTF-8 is 0xff.
  to[to.length - 1] = (to.at(-1) ?? 0) + 1;
  return { from, to };
}

/** The keys that are in both. */
export function inBoth(one: KeyRange, other: KeyRange): KeyRange {
  return { from: greater(one.from, other.from), to: lesser(one.to, other.to) };
}

/** Whether the key lies in the range, by its UTF-8 bytes. */
export function isWithin(key: string, { from, to }: KeyRange): boolean {
  const bytes = Buffer.from(key);
  return (
    (from === null || Buffer.compare(bytes, from) >= 0) && (to === null || Buffer.compare(bytes, to) < 0)
  );
}

function greater(a: Uint8Array | null, b: Uint8Array | null): Uint8Array | null {
  if (a === null || b === null) return a ?? b;
  return Buffer.compare(a, b) >= 0 ? a : b;
}

function lesser(a: Uint8Array | null, b: Uint8Array | null): Uint8Array | null {
  if (a === null || b === null) return a ?? b;
  return Buffer.compare(a, b) <= 0 ? a : b;
}
