/**
 * One page of a listing, in the order of the keys' UTF-8 bytes. Values are read one by one, so that a page never takes
 * more memory than it may show.
 */
import { NodeHealingError } from '../errors.ts';
import type { KeyPage, ReadEntry } from '../ports.ts';

export interface Page {
  readonly entries: readonly ReadEntry[];
  /** keys of this page whose values the store cannot read; only with `isLenient` */
  readonly unreadable?: readonly string[];
  /** the last key of the page when more keys follow, else null */
  readonly next: string | null;
}

export interface PageLimits {
  readonly limit: number;
  /** of keys and values, siblings included; the first entry may be larger */
  readonly bytesMax: number;
  /** a damaged value is named, and does not fail the page */
  readonly isLenient?: boolean;
}

/** @param entryOf returns null when the key has no value */
export function pageOf(
  keys: Iterable<string>,
  { limit, bytesMax, isLenient = false }: PageLimits,
  entryOf: (key: string) => ReadEntry | null,
): Page {
  const entries: ReadEntry[] = [];
  const unreadable: string[] = [];
  const endingAt = (next: string | null): Page => ({
    entries,
    next,
    ...(unreadable.length > 0 && { unreadable }),
  });
  let bytes = 0;
  let last: string | null = null;
  for (const key of keys) {
    let entry: ReadEntry | null | undefined;
    try {
      entry = entryOf(key);
    } catch (error) {
      if (!isLenient || !(error instanceof NodeHealingError)) throw error;
    }
    if (entry === null || entry?.value === null) continue;
    bytes += entry === undefined ? Buffer.byteLength(key) : bytesOf(entry);
    if (last !== null && (entries.length + unreadable.length >= limit || bytes > bytesMax))
      return endingAt(last);
    if (entry === undefined) unreadable.push(key);
    else entries.push(entry);
    last = key;
  }
  return endingAt(null);
}

/** The first `limit` keys that have a value. */
export function keyPageOf(
  keys: Iterable<string>,
  limit: number,
  hasValue: (key: string) => boolean,
): KeyPage {
  const shown: string[] = [];
  for (const key of keys) {
    if (!hasValue(key)) continue;
    if (shown.length >= limit) return { keys: shown, next: shown.at(-1) ?? null };
    shown.push(key);
  }
  return { keys: shown, next: null };
}

/** The size of the key and its values, siblings included. */
export function bytesOf({ key, value, siblings }: ReadEntry): number {
  let bytes = Buffer.byteLength(key) + Buffer.byteLength(value ?? '');
  for (const sibling of siblings) bytes += Buffer.byteLength(sibling.value ?? '');
  return bytes;
}

/** Merges two sequences of keys that are sorted in the same order. */
export function* mergedKeys(
  some: Iterable<string>,
  others: readonly string[],
  compare: (a: string, b: string) => number = compareBytes,
): Generator<string, void, undefined> {
  let at = 0;
  for (const key of some) {
    for (let other = others[at]; other !== undefined; other = others[at]) {
      const order = compare(other, key);
      if (order > 0) break;
      at += 1;
      if (order < 0) yield other;
    }
    yield key;
  }
  yield* others.slice(at);
}

/** Orders well-formed strings by their UTF-8 bytes, which is the order of their code points. */
export function compareBytes(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  let at = 0;
  while (at < length && a.charCodeAt(at) === b.charCodeAt(at)) at += 1;
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1);
}
