/**
 * Extends the file of the LMDB database with zeros before a transaction, by at least as much as the transaction may
 * need. lmdb-writer.ts does this for two reasons:
 *
 * - Safety. LMDB 3.5 does not survive a disk that fills up during a transaction. After 10 to 200 such failures, its
 *   heap is corrupt and the process dies with `malloc(): invalid size`. With preallocation, a transaction that does not
 *   fit is refused before it reaches LMDB.
 * - Speed. Flushing a file that has grown also writes the file system's journal, and flushing within the existing size
 *   does not. A transaction of 32 records takes 0.69 ms instead of 0.93 ms. (These are medians of alternating runs on
 *   the project's reference machine.)
 *
 * Zeros are written only beyond the end of the file and only between transactions, so they never overwrite a page of
 * LMDB. LMDB ignores pages that its tree does not refer to. On a copy-on-write file system, such as btrfs or ZFS, the
 * disk can still fill up during a transaction.
 */
import { open, type FileHandle } from 'node:fs/promises';
import { ENTRIES_PER_LOG_PAGE } from '../protocol/state/log/log-page.ts';
import { STORAGE_OPTIONS } from './options.ts';

/**
 * The zeros for one step of growth. The buffer is only read, so the operating system gives it no physical memory.
 * Allocating a new buffer for each use would trigger full garbage collections.
 */
const ZEROS = Buffer.alloc(STORAGE_OPTIONS.preallocationStepBytes);

/**
 * The space that an entry of the database takes besides its value, rounded up. It covers the entry's header, key and
 * offset. It also covers a page header, because a large value is stored on pages of its own, called overflow pages.
 */
const ENTRY_OVERHEAD_BYTES = 48;
/**
 * The commit log (stored-log.ts) groups its entries into "log pages". A log page is one value in the database, and is
 * not a database page. Writing it may change seven database pages: two overflow pages for its bytes, two leaf pages and
 * three branch pages.
 */
const DATABASE_PAGES_PER_LOG_PAGE = 7;
/** The maximum depth of LMDB's B-tree. A deeper tree would not fit on any disk. */
const MAX_TREE_DEPTH = 8;
/** The estimate assumes at least this many leaf pages for each branch (inner) page. */
const MIN_LEAVES_PER_BRANCH = 16;
/** The size of one page number in LMDB's lists of free pages. */
const FREE_LIST_ENTRY_BYTES = 8;

/** The space that a transaction needs in the file. */
export interface RequiredSpace {
  /** The offset at which the pages in use end. */
  readonly usedBytes: number;
  /** The number of bytes that the transaction may write after that offset. */
  readonly needBytes: number;
}

/** Keeps LMDB's file long enough for the next transaction. */
export class FilePreallocator {
  readonly #file: string;
  #handle: FileHandle | null = null;
  /** The length of the file when it was last measured or extended. */
  #fileBytes = 0;

  constructor(file: string) {
    this.#file = file;
  }

  /** Returns whether the file is already long enough, so that `extendIfNeeded` would do nothing. */
  hasSpace(requiredSpace: RequiredSpace): boolean {
    return this.#fileBytes >= computeTargetFileBytes(requiredSpace);
  }

  /**
   * Extends the file if it is too short. No transaction may be running during the call.
   *
   * @throws the operating system's error, such as ENOSPC or EIO, if the transaction does not fit
   */
  async extendIfNeeded(requiredSpace: RequiredSpace): Promise<void> {
    if (this.hasSpace(requiredSpace)) return;

    const targetFileBytes = computeTargetFileBytes(requiredSpace);
    this.#handle ??= await open(this.#file, 'r+');
    const stats = await this.#handle.stat();
    this.#fileBytes = stats.size;

    try {
      while (this.#fileBytes < targetFileBytes) {
        const { bytesWritten } = await this.#handle.write(ZEROS, 0, ZEROS.length, this.#fileBytes);
        this.#fileBytes += bytesWritten;
      }
    } catch (error) {
      // The target includes a margin, so the error does not matter if the transaction itself fits.
      const isEnoughForTransaction = this.#fileBytes >= requiredSpace.usedBytes + requiredSpace.needBytes;
      if (!isEnoughForTransaction) throw error;
    }
  }

  async close(): Promise<void> {
    await this.#handle?.close();
  }
}

/** Returns the length that the file should have. For a small transaction, it includes a margin. */
function computeTargetFileBytes({ usedBytes, needBytes }: RequiredSpace): number {
  return usedBytes + Math.max(needBytes, STORAGE_OPTIONS.minPreallocatedBytes);
}

/** The sizes of the changes in a transaction. */
export interface TransactionSize {
  /** The size of each value whose key is greater than all existing keys. */
  readonly appendedValueSizes: readonly number[];
  /** The size of each value whose key lies among the existing keys. A removed key has the size 0. */
  readonly updatedValueSizes: readonly number[];
  /** The size of the store's header. */
  readonly headerBytes: number;
  /** The number of entries that are appended to the commit log (see stored-log.ts). */
  readonly logEntryCount: number;
}

/**
 * Returns an upper bound for the bytes that a transaction writes after the pages in use. LMDB copies every page that it
 * changes, and the bound assumes that no free page can be reused for a copy.
 *
 * @see `mdb_page_touch`, `mdb_page_split`, `mdb_rebalance` and `mdb_freelist_save` in the lmdb package's file
 *   dependencies/lmdb/libraries/liblmdb/mdb.c
 */
export function estimateMaxTransactionBytes(
  { appendedValueSizes, updatedValueSizes, headerBytes, logEntryCount }: TransactionSize,
  { usedBytes, pageBytes }: { readonly usedBytes: number; readonly pageBytes: number },
): number {
  const usedPages = Math.ceil(usedBytes / pageBytes);

  // The new values need pages. In addition, updating an existing key may copy two pages: its leaf and a neighbouring
  // leaf. No more pages can be copied than exist.
  const valuePages =
    countPagesForValues(appendedValueSizes, pageBytes) + countPagesForValues(updatedValueSizes, pageBytes);
  const copiedLeafPages = Math.min(2 * updatedValueSizes.length, usedPages);
  const leafPages = valuePages + copiedLeafPages;

  // The leaf pages need branch pages above them. Updating an existing key may also copy three branch pages. One path
  // from the root to a leaf is always copied.
  const newBranchPages = Math.ceil(leafPages / MIN_LEAVES_PER_BRANCH);
  const maxExistingBranchPages = Math.ceil(usedPages / MIN_LEAVES_PER_BRANCH);
  const copiedBranchPages = Math.min(3 * updatedValueSizes.length, maxExistingBranchPages);
  const branchPages = newBranchPages + copiedBranchPages + MAX_TREE_DEPTH;

  // The header needs pages for its bytes, and may copy a leaf page and its neighbour.
  const headerPages = Math.ceil((headerBytes + ENTRY_OVERHEAD_BYTES) / pageBytes) + 2;

  // The extra 1 is the last existing log page, which the new entries fill up first.
  const changedLogPages = logEntryCount === 0 ? 0 : Math.ceil(logEntryCount / ENTRIES_PER_LOG_PAGE) + 1;
  const pagesForLog = changedLogPages * DATABASE_PAGES_PER_LOG_PAGE;

  // The lists of free pages may be rewritten completely. They are kept in a B-tree of their own.
  const maxFreePages = usedPages + leafPages + branchPages + pagesForLog;
  const freeListPages = Math.ceil((FREE_LIST_ENTRY_BYTES * maxFreePages) / pageBytes) + 2 * MAX_TREE_DEPTH;

  return (leafPages + branchPages + headerPages + pagesForLog + freeListPages) * pageBytes;
}

/** Returns an upper bound for the number of pages that hold values of the given sizes. */
function countPagesForValues(valueSizes: readonly number[], pageBytes: number): number {
  let bytesInLeaves = 0;
  let overflowPages = 0;
  for (const valueBytes of valueSizes) {
    const entryBytes = valueBytes + ENTRY_OVERHEAD_BYTES;
    // An entry that is larger than half a page gets overflow pages of its own, and its leaf holds only a reference.
    if (entryBytes > pageBytes / 2) {
      overflowPages += Math.ceil(entryBytes / pageBytes);
      bytesInLeaves += ENTRY_OVERHEAD_BYTES;
    } else {
      bytesInLeaves += entryBytes;
    }
  }

  // Leaf pages split in half, so they may be only half full. One more page covers the leaf that already exists.
  const leafPages = Math.ceil((2 * bytesInLeaves) / pageBytes) + 1;
  return overflowPages + leafPages;
}
