/**
 * Builds one page of a listing from a sequence of keys, for range-reader.ts. Keys are ordered by their UTF-8 bytes.
 * Values are read one at a time, so a page never takes much more memory than it is allowed to return.
 */
import { NodeHealingError } from '../errors.ts';
import type { KeyPage, ReadEntry } from '../ports.ts';

/** One page of entries. */
export interface EntryPage {
  readonly entries: readonly ReadEntry[];
  /** The keys whose values are damaged. The field is omitted if there are none. See `PageLimits.isLenient`. */
  readonly unreadable?: readonly string[];
  /** The last key of the page if more keys follow, and otherwise null. */
  readonly next: string | null;
}

export interface PageLimits {
  /** The maximum number of keys on the page. */
  readonly limit: number;
  /** The maximum total size of the page's entries (see `computeEntryBytes`). The first entry may exceed it. */
  readonly maxBytes: number;
  /** If true, the key of a damaged value is listed in `unreadable`. If false, a damaged value fails the whole page. */
  readonly isLenient?: boolean;
}

/**
 * Collects the entries of the keys that have a value, until the page is full.
 *
 * @param readEntry returns the entry of a key, or null if the key has no value. It throws a `NodeHealingError` if the
 *   value is damaged.
 */
export function collectEntryPage(
  keys: Iterable<string>,
  { limit, maxBytes, isLenient = false }: PageLimits,
  readEntry: (key: string) => ReadEntry | null,
): EntryPage {
  const entries: ReadEntry[] = [];
  const unreadableKeys: string[] = [];
  const finishPage = (next: string | null): EntryPage =>
    unreadableKeys.length > 0 ? { entries, next, unreadable: unreadableKeys } : { entries, next };

  let totalBytes = 0;
  let lastKey: string | null = null;
  for (const key of keys) {
    // Keys without a value are skipped. After the `try`, a null entry therefore means that the value is damaged.
    let entry: ReadEntry | null = null;
    try {
      entry = readEntry(key);
      const hasValue = entry !== null && entry.value !== null;
      if (!hasValue) continue;
    } catch (error) {
      const isToleratedDamage = isLenient && error instanceof NodeHealingError;
      if (!isToleratedDamage) throw error;
    }

    totalBytes += entry === null ? Buffer.byteLength(key) : computeEntryBytes(entry);
    const exceedsLimits = entries.length + unreadableKeys.length >= limit || totalBytes > maxBytes;
    const isFirstKey = lastKey === null;
    if (exceedsLimits && !isFirstKey) return finishPage(lastKey);

    if (entry === null) unreadableKeys.push(key);
    else entries.push(entry);
    lastKey = key;
  }
  return finishPage(null);
}

/** Collects the first `limit` keys that have a value. */
export function collectKeyPage(
  keys: Iterable<string>,
  limit: number,
  hasValue: (key: string) => boolean,
): KeyPage {
  const pageKeys: string[] = [];
  for (const key of keys) {
    if (!hasValue(key)) continue;
    if (pageKeys.length >= limit) return { keys: pageKeys, next: pageKeys.at(-1) ?? null };
    pageKeys.push(key);
  }
  return { keys: pageKeys, next: null };
}

/** Returns the size of an entry's key and values, including the siblings (the values of conflicting writes). */
export function computeEntryBytes({ key, value, siblings }: ReadEntry): number {
  let bytes = Buffer.byteLength(key) + Buffer.byteLength(value ?? '');
  for (const sibling of siblings) bytes += Buffer.byteLength(sibling.value ?? '');
  return bytes;
}

/** Merges two sequences of keys that are both sorted by `compare`. A key that is in both is yielded once. */
export function* mergeSortedKeys(
  mainKeys: Iterable<string>,
  extraKeys: readonly string[],
  compare: (a: string, b: string) => number = compareUtf8Bytes,
): Generator<string, void, undefined> {
  let extraIndex = 0;
  for (const mainKey of mainKeys) {
    // First yield the extra keys that sort before the main key, and skip an extra key that equals it.
    let extraKey = extraKeys[extraIndex];
    while (extraKey !== undefined) {
      const order = compare(extraKey, mainKey);
      if (order > 0) break;
      if (order < 0) yield extraKey;

      extraIndex += 1;
      extraKey = extraKeys[extraIndex];
    }
    yield mainKey;
  }
  yield* extraKeys.slice(extraIndex);
}

/**
 * Compares two strings by their UTF-8 bytes. For well-formed strings, this is the order of their code points. It
 * differs from JavaScript's default order, which compares UTF-16 code units.
 */
export function compareUtf8Bytes(a: string, b: string): number {
  const sharedLength = Math.min(a.length, b.length);
  let index = 0;
  while (index < sharedLength && a.charCodeAt(index) === b.charCodeAt(index)) index += 1;

  // A string that has ended counts as -1, so a prefix sorts first.
  const codePointA = a.codePointAt(index) ?? -1;
  const codePointB = b.codePointAt(index) ?? -1;
  return codePointA - codePointB;
}
