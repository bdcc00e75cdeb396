/**
 * Extends LMDB's file with zeros before a transaction, by at least as much as the transaction may need. Two reasons:
 *
 *   safety   LMDB 3.5 does not survive a disk that fills up during a transaction: after 10 to 200 such failures its
 *            heap is corrupt and the process dies (`malloc(): invalid size`). Without enough space, the transaction is
 *            refused before it reaches LMDB.
 *   speed    Flushing a file that grew also writes the file system's journal; flushing within the file does not. A
 *            transaction of 32 records takes 0.69 instead of 0.93 ms (median, reference machine, in turns).
 *
 * Zeros are only written behind the end of the file, and only between transactions, so they never hit a page of LMDB.
 * LMDB ignores pages that its tree does not name. A copy-on-write file system (btrfs, ZFS) can still fill up during a
 * transaction.
 */
import { open, type FileHandle } from 'node:fs/promises';
import { PAGE_ENTRIES } from '../protocol/state/log/log-page.ts';
import { STORAGE_OPTIONS } from './options.ts';

const { preallocatedBytes: GROWTH_BYTES, preallocatedBytesMin: LEFT_BYTES_MIN } = STORAGE_OPTIONS;
/** Never written, so it takes no memory. A new buffer for each use would trigger full garbage collections. */
const ZEROS = Buffer.alloc(GROWTH_BYTES);

/** What a transaction asks of the file. */
export interface SpaceNeeded {
  /** end of the pages in use */
  readonly usedBytes: number;
  /** what the transaction may write behind them */
  readonly needBytes: number;
}

/** Keeps LMDB's file long enough for the next transaction. */
export class Preallocation {
  readonly #file: string;
  #handle: FileHandle | null = null;
  /** length of the file at the last check */
  #endsAt = 0;

  constructor(file: string) {
    this.#file = file;
  }

  /** Whether the file is long enough already. See `extend`. */
  has(room: SpaceNeeded): boolean {
    return this.#endsAt >= wantedEnd(room);
  }

  /**
   * Extends the file if necessary. No transaction may be under way.
   *
   * @throws the system's error (ENOSPC, EIO, …) when there is not enough space
   */
  async extend(room: SpaceNeeded): Promise<void> {
    if (this.has(room)) return;
    const wanted = wantedEnd(room);
    this.#handle ??= await open(this.#file, 'r+');
    this.#endsAt = (await this.#handle.stat()).size;
    try {
      while (this.#endsAt < wanted) {
        const { bytesWritten } = await this.#handle.write(ZEROS, 0, GROWTH_BYTES, this.#endsAt);
        this.#endsAt += bytesWritten;
      }
    } catch (error) {
      if (this.#endsAt < room.usedBytes + room.needBytes) throw error;
    }
  }

  async close(): Promise<void> {
    await this.#handle?.close();
  }
}

function wantedEnd({ usedBytes, needBytes }: SpaceNeeded): number {
  return usedBytes + Math.max(needBytes, LEFT_BYTES_MIN);
}

/** What a transaction will change. */
export interface TransactionSize {
  /** bytes of each value under a new greatest key */
  readonly appended: readonly number[];
  /** bytes of each value under an existing key; 0 for a key that is removed */
  readonly scattered: readonly number[];
  /** bytes of the store's header */
  readonly metaBytes: number;
  /** entries that are appended to the log of own transactions */
  readonly logEntries: number;
}

/**
 * The most bytes that a transaction may write behind the pages in use. LMDB copies every page that it changes, and has
 * free pages only sometimes. The bound counts leaves, which split in half; for each existing key one leaf and a
 * neighbour; the branches above them; and the lists of free pages, all of which may be rewritten.
 *
 * @see lmdb dependencies/lmdb/libraries/liblmdb/mdb.c, mdb_page_touch, mdb_page_split, mdb_rebalance, mdb_freelist_save
 */
export function transactionBytesMax(
  { appended, scattered, metaBytes, logEntries }: TransactionSize,
  { usedBytes, pageBytes }: { readonly usedBytes: number; readonly pageBytes: number },
): number {
  const usedPages = Math.ceil(usedBytes / pageBytes);
  const pagesOf = (sizes: readonly number[]): number => {
    let inLeaves = 0;
    let own = 0;
    for (const size of sizes) {
      if (size + NODE_BYTES > pageBytes / 2) own += Math.ceil((size + NODE_BYTES) / pageBytes);
      inLeaves += NODE_BYTES + (size + NODE_BYTES > pageBytes / 2 ? 0 : size);
    }
    return own + Math.ceil((2 * inLeaves) / pageBytes) + 1;
  };
  const leaves = pagesOf(appended) + pagesOf(scattered) + Math.min(2 * scattered.length, usedPages);
  const branches =
    Math.ceil(leaves / 16) + Math.min(3 * scattered.length, Math.ceil(usedPages / 16)) + DEPTH_MAX;
  const meta = Math.ceil((metaBytes + NODE_BYTES) / pageBytes) + 2;
  const log = logEntries === 0 ? 0 : (Math.ceil(logEntries / PAGE_ENTRIES) + 1) * PAGES_PER_LOG_PAGE;
  const lists = Math.ceil((8 * (usedPages + leaves + branches + log)) / pageBytes) + 2 * DEPTH_MAX;
  return (leaves + branches + meta + log + lists) * pageBytes;
}

/** header, key and offset of an entry, with the header of a page of its own; rounded up */
const NODE_BYTES = 48;
/** a page of the log: two pages for its bytes, a leaf and its neighbour, and three branches */
const PAGES_PER_LOG_PAGE = 7;
/** a deeper tree would exceed any disk */
const DEPTH_MAX = 8;
