/**
 * Defines the pages in which a node stores its commit log, and appends entries to them. The commit log is an
 * append-only Merkle tree with one entry for each commit (signed group of records) of this node. See commit-log.ts and
 * ADR 30.
 *
 * A page holds up to 64 entries. It also holds the roots of the subtrees that together cover all earlier pages.
 * Appending therefore needs only the newest page, and old pages can be dropped without changing any root.
 *
 * A page is encoded as follows:
 *
 *     u64             the name of the log, which is the first sequence number of its first commit
 *     u64             the page number, starting at 0
 *     32 bytes each   the roots of the preceding subtrees, largest first, one for each set bit of the page number
 *     42 bytes each   the entries, each with a u64 first sequence number, a u16 record count and a 32-byte hash
 */
import { ByteReader, ByteWriter, CodecError } from '../../codec.ts';
import { HASH_BYTES } from './commit-tree.ts';
import { hashChildPair, computeRootFromLeaves, type LogSubtree } from './log-proofs.ts';

/** This must be a power of two. With 64 entries, an encoded page fits into one page of the LMDB database. */
export const ENTRIES_PER_LOG_PAGE = 64;

const U64_BYTES = 8;
const U16_BYTES = 2;
const PAGE_HEADER_BYTES = 2 * U64_BYTES;
const ENTRY_BYTES = U64_BYTES + U16_BYTES + HASH_BYTES;
/**
 * Sequence numbers have 53 bits, and a page holds 2^6 entries, so a page number has at most 47 bits. A page has one
 * preceding root for each set bit.
 */
const MAX_PRECEDING_ROOTS = 47;
const MAX_PAGE_BYTES =
  PAGE_HEADER_BYTES + MAX_PRECEDING_ROOTS * HASH_BYTES + ENTRIES_PER_LOG_PAGE * ENTRY_BYTES;

/** Describes one commit in its author's log. */
export interface LogEntry {
  /** The sequence number of the commit's first record. */
  readonly firstSequence: number;
  /** The number of records in the commit. */
  readonly recordCount: number;
  /** The commit's 32-byte leaf hash in the log, as computed by `hashCommitStatement`. */
  readonly hash: Uint8Array;
}

/** A decoded page. It contains everything that is needed to compute the root of the log up to the end of the page. */
export interface LogPage {
  /** Identifies the log to which the page belongs. It is the first sequence number of the log's first commit. */
  readonly logName: number;
  readonly number: number;
  /** The roots of the subtrees that `listPrecedingSubtrees` returns for this page. */
  readonly precedingRoots: readonly Uint8Array[];
  /** Between 1 and 64 consecutive commits, sorted by sequence number. */
  readonly entries: readonly LogEntry[];
}

/**
 * Lists the complete subtrees that together cover all entries before a page, largest first. There is one subtree for
 * each set bit of the page number. For example, page 5 (binary 101) is preceded by subtrees of 4 pages and of 1 page.
 */
export function listPrecedingSubtrees(pageNumber: number): readonly LogSubtree[] {
  const subtrees: LogSubtree[] = [];
  let subtreeEnd = pageNumber * ENTRIES_PER_LOG_PAGE;
  let subtreeSize = ENTRIES_PER_LOG_PAGE;

  // The bits are read from the lowest up, so the list is built backwards, from the smallest subtree. The loop divides
  // instead of shifting, because JavaScript's bit operators keep only 32 bits.
  for (let remainingBits = pageNumber; remainingBits > 0; remainingBits = Math.floor(remainingBits / 2)) {
    const isBitSet = remainingBits % 2 !== 0;
    if (isBitSet) {
      subtrees.unshift({ from: subtreeEnd - subtreeSize, to: subtreeEnd });
      subtreeEnd -= subtreeSize;
    }
    subtreeSize *= 2;
  }
  return subtrees;
}

/**
 * Appends entries to a log, without changing the given page. Entries that the log already has are skipped, because the
 * store may receive the same batch twice.
 *
 * @param newestPage The log's newest page, or null to begin a new log.
 * @returns The pages to store, which are the updated newest page and any new pages after it. The list is empty if the
 *   log is still empty.
 */
export function appendLogEntries(
  newestPage: LogPage | null,
  entries: readonly LogEntry[],
): readonly LogPage[] {
  const newEntries = filterNewEntries(newestPage, entries);
  const [firstNewEntry] = newEntries;
  if (firstNewEntry === undefined) return newestPage === null ? [] : [newestPage];

  const pages: LogPage[] = [];
  let page = newestPage ?? {
    logName: firstNewEntry.firstSequence,
    number: 0,
    precedingRoots: [],
    entries: [],
  };
  let appendedCount = 0;
  for (;;) {
    const freeEntryCount = ENTRIES_PER_LOG_PAGE - page.entries.length;
    const entriesForPage = newEntries.slice(appendedCount, appendedCount + freeEntryCount);
    const updatedPage = { ...page, entries: [...page.entries, ...entriesForPage] };
    pages.push(updatedPage);

    appendedCount += entriesForPage.length;
    if (appendedCount === newEntries.length) return pages;
    page = createNextPage(updatedPage);
  }
}

export function encodePage(page: LogPage): Uint8Array {
  const writer = new ByteWriter(MAX_PAGE_BYTES);
  writer.writeU64(page.logName);
  writer.writeU64(page.number);
  for (const root of page.precedingRoots) writer.writeBytes(root);
  for (const entry of page.entries) {
    writer.writeU64(entry.firstSequence);
    writer.writeU16(entry.recordCount);
    writer.writeBytes(entry.hash);
  }
  return writer.finish();
}

/**
 * Decodes a page. The hashes in the result are views of `bytes`, and not copies.
 *
 * @throws CodecError if the bytes are not a valid page.
 */
export function decodePage(bytes: Uint8Array): LogPage {
  const reader = new ByteReader(bytes);
  const logName = reader.readU64();
  const pageNumber = reader.readU64();
  const precedingRoots = listPrecedingSubtrees(pageNumber).map(() => reader.readBytes(HASH_BYTES));

  const entryCount = reader.remainingBytes / ENTRY_BYTES;
  const isValidCount = Number.isInteger(entryCount) && entryCount >= 1 && entryCount <= ENTRIES_PER_LOG_PAGE;
  if (!isValidCount) throw new CodecError(`log page of ${bytes.length} bytes`);

  const entries = Array.from({ length: entryCount }, () => readEntry(reader));
  return { logName, number: pageNumber, precedingRoots, entries };
}

function readEntry(reader: ByteReader): LogEntry {
  return {
    firstSequence: reader.readU64(),
    recordCount: reader.readU16(),
    hash: reader.readBytes(HASH_BYTES),
  };
}

/**
 * Returns the entries that the log does not have yet. Sequence numbers only increase, so an entry is new if it starts
 * after the last entry of the log.
 */
function filterNewEntries(newestPage: LogPage | null, entries: readonly LogEntry[]): readonly LogEntry[] {
  const newEntries: LogEntry[] = [];
  // Sequence numbers start at 1, so every entry is new for an empty log.
  let lastEntryStart = newestPage?.entries.at(-1)?.firstSequence ?? 0;

  for (const entry of entries) {
    if (entry.firstSequence > lastEntryStart) {
      newEntries.push(entry);
      lastEntryStart = entry.firstSequence;
    }
  }
  return newEntries;
}

/** Creates the empty page that follows a full page. */
function createNextPage(fullPage: LogPage): LogPage {
  const precedingRoots = [...fullPage.precedingRoots];
  let newRoot = computeRootFromLeaves(fullPage.entries.map((entry) => entry.hash));

  // Two subtrees of the same size merge into one, like a carry in binary addition. This happens once for each trailing
  // 1 bit of the full page's number.
  for (
    let remainingBits = fullPage.number;
    remainingBits % 2 === 1;
    remainingBits = (remainingBits - 1) / 2
  ) {
    const leftRoot = precedingRoots.pop() as Uint8Array;
    newRoot = hashChildPair(leftRoot, newRoot);
  }
  precedingRoots.push(newRoot);

  return { logName: fullPage.logName, number: fullPage.number + 1, precedingRoots, entries: [] };
}
