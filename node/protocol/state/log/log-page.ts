/**
 * The stored form of a node's log of its own commits (ADR 30). A page has up to 64 entries, and the roots of all that
 * came before it. So appending needs only the newest page, and old pages can be dropped without changing any root.
 *
 *     u64 name      of the log: the first sequence of its first commit
 *     u64 number    of the page, from 0
 *     32 × n        one root for each bit that is set in `number`, the greatest subtree first
 *     entries       u64 first, u16 leaves, 32 hash
 */
import { ByteReader, ByteWriter, CodecError } from '../../codec.ts';
import { HASH_BYTES } from './commit-tree.ts';
import { joined, rootOver, type Subtree } from './log-proofs.ts';

/** A power of two. With 64, a page fits into one page of LMDB. */
export const PAGE_ENTRIES = 64;
const ENTRY_BYTES = 8 + 2 + HASH_BYTES;
/** A page number has 47 bits at most. */
const PAGE_BYTES_MAX = 16 + 47 * HASH_BYTES + PAGE_ENTRIES * ENTRY_BYTES;

/** One commit in its author's log. */
export interface LogEntry {
  /** sequence of its first record */
  readonly first: number;
  /** number of its records */
  readonly leaves: number;
  /** its leaf hash, 32 bytes; see `hashOfStatement` */
  readonly hash: Uint8Array;
}

/** Up to 64 consecutive commits, decoded. With `before`, one page gives the root of the log up to its end. */
export interface LogPage {
  readonly name: number;
  readonly number: number;
  /** the roots of `subtreesBefore(number)` */
  readonly before: readonly Uint8Array[];
  /** 1 to 64, in the order of their sequences */
  readonly entries: readonly LogEntry[];
}

/** The full subtrees that hold all entries before a page, the greatest first. */
export function subtreesBefore(page: number): readonly Subtree[] {
  const subtrees: Subtree[] = [];
  let to = page * PAGE_ENTRIES;
  for (let [bits, width] = [page, PAGE_ENTRIES]; bits > 0; bits = Math.floor(bits / 2), width *= 2) {
    if (bits % 2 === 0) continue;
    subtrees.unshift({ from: to - width, to });
    to -= width;
  }
  return subtrees;
}

/** The entries that a log with this newest page does not have yet. Sequences only grow, so they tell. */
function newerThan(newest: LogPage | null, entries: readonly LogEntry[]): readonly LogEntry[] {
  let last = newest?.entries.at(-1)?.first ?? 0;
  return entries.filter(({ first }) => {
    const isNew = first > last;
    if (isNew) last = first;
    return isNew;
  });
}

/**
 * Appends entries, and skips those that the log has: a store may be given a batch twice.
 *
 * @param newest null: the first entry begins a log
 * @returns `newest` with its new entries, then the pages that follow it; none if the log is still empty
 */
export function appended(newest: LogPage | null, entries: readonly LogEntry[]): readonly LogPage[] {
  const fresh = newerThan(newest, entries);
  if (fresh[0] === undefined) return newest === null ? [] : [newest];
  const pages: LogPage[] = [];
  let page = newest ?? { name: fresh[0].first, number: 0, before: [], entries: [] };
  for (let from = 0; ; page = following(page)) {
    const to = from + PAGE_ENTRIES - page.entries.length;
    page = { ...page, entries: [...page.entries, ...fresh.slice(from, to)] };
    pages.push(page);
    if (to >= fresh.length) return pages;
    from = to;
  }
}

/** The empty page after a full one. */
function following({ name, number, before, entries }: LogPage): LogPage {
  const kept = [...before];
  let root = rootOver(entries.map(({ hash }) => hash));
  for (let bits = number; bits % 2 === 1; bits = (bits - 1) / 2)
    root = joined(kept.pop() as Uint8Array, root);
  return { name, number: number + 1, before: [...kept, root], entries: [] };
}

/** The stored form of a page, as described at the top of this file. */
export function encodePage({ name, number, before, entries }: LogPage): Uint8Array {
  const writer = new ByteWriter(PAGE_BYTES_MAX).u64(name).u64(number);
  for (const root of before) writer.bytes(root);
  for (const { first, leaves, hash } of entries) writer.u64(first).u16(leaves).bytes(hash);
  return writer.finish();
}

/** The page refers to `bytes`. @throws CodecError */
export function decodePage(bytes: Uint8Array): LogPage {
  const reader = new ByteReader(bytes);
  const name = reader.u64();
  const number = reader.u64();
  const before = subtreesBefore(number).map(() => reader.bytes(HASH_BYTES));
  const length = reader.remaining / ENTRY_BYTES;
  if (!Number.isInteger(length) || length < 1 || length > PAGE_ENTRIES)
    throw new CodecError(`log page of ${bytes.length} bytes`);
  const entries = Array.from({ length }, () => ({
    first: reader.u64(),
    leaves: reader.u16(),
    hash: reader.bytes(HASH_BYTES),
  }));
  return { name, number, before, entries };
}
