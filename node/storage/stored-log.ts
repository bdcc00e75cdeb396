/**
 * Stores the commit log in the LMDB database (see ADR 30). A commit is a group of records that this node has signed
 * together, and the log lists those commits in order. lmdb-writer.ts appends to the log in the same transaction that
 * stores a commit's records.
 *
 * The log is divided into numbered pages. The newest page has a key of its own. Older pages are kept in a ring buffer
 * of keys, where each new page replaces the oldest page.
 *
 * Every page carries the numeric id of its log, `logName`. If the newest page is damaged, the log ends. The next commit
 * then begins a new log with a new name.
 */
import type { Logger } from '../ports.ts';
import { CommitLog } from '../protocol/state/log/commit-log.ts';
import {
  appendLogEntries,
  decodePage,
  encodePage,
  type LogEntry,
  type LogPage,
} from '../protocol/state/log/log-page.ts';
import { STORAGE_OPTIONS } from './options.ts';
import { NEWEST_LOG_PAGE_KEY, LOG_RING_START_KEY, type Database } from './lmdb-environment.ts';
import { prependChecksum, getVerifiedContent } from './checksum.ts';

/**
 * Returns the values, by database key, that a transaction must write in order to append the entries to the log. Each
 * entry stands for one commit.
 */
export function computeLogUpdates(db: Database, entries: readonly LogEntry[]): ReadonlyMap<number, Buffer> {
  const valuesByKey = new Map<number, Buffer>();
  if (entries.length === 0) return valuesByKey;

  const changedPages = appendLogEntries(readPage(db, NEWEST_LOG_PAGE_KEY), entries);
  for (const [index, page] of changedPages.entries()) {
    const isNewestPage = index === changedPages.length - 1;
    const key = isNewestPage ? NEWEST_LOG_PAGE_KEY : getRingKey(page.number);
    valuesByKey.set(key, prependChecksum(key, encodePage(page)));
  }
  return valuesByKey;
}

/** Reads the commit log, and reports each damaged page once. */
export class StoredCommitLog {
  readonly #db: Database;
  readonly #logger: Logger | null;
  /** The number of entries that were appended since the last periodic check of the newest page. */
  #entriesSinceCheck = 0;
  /**
   * The log name that the newest page had when it was last read. It is `damaged` if that page could not be read, and
   * null if there was no page.
   */
  #lastLogName: number | 'damaged' | null = null;
  /** The older pages whose damage has been reported, each as `<log name>/<page number>`. */
  readonly #reportedPages = new Set<string>();

  constructor(db: Database, logger: Logger | null) {
    this.#db = db;
    this.#logger = logger;
    this.#readAndCheckNewestPage();
  }

  /**
   * Ends the log durably, so that the next commit begins a log with a new name. Call this method only before the first
   * commit after the store was opened.
   */
  endLog(): void {
    this.#db.transactionSync(() => this.#db.removeSync(NEWEST_LOG_PAGE_KEY));
    this.#lastLogName = null;
    this.#reportEndOfLog('the store may have lost commits');
  }

  /** Counts entries that have become durable, and checks the newest page for damage at regular intervals. */
  handleAppendedEntries(entries: readonly LogEntry[]): void {
    this.#entriesSinceCheck += entries.length;
    if (this.#entriesSinceCheck < STORAGE_OPTIONS.commitsPerLogCheck) return;

    this.#entriesSinceCheck = 0;
    try {
      this.#readAndCheckNewestPage();
    } catch {
      // The entries are already durable, so their write must not fail. If LMDB is broken, the next write reports that.
    }
  }

  /**
   * Returns the log as it is in the database now, or null if the log has no commits. The result is valid only in this
   * turn of the event loop.
   */
  read(): CommitLog | null {
    const newestPage = this.#readAndCheckNewestPage();
    if (newestPage === null) return null;

    const readOlderPage = (pageNumber: number): LogPage | null => {
      const page = readPage(this.#db, getRingKey(pageNumber));
      const isExpectedPage =
        page !== null && page.logName === newestPage.logName && page.number === pageNumber;
      if (isExpectedPage) return page;

      this.#reportDamagedPage(newestPage.logName, pageNumber);
      return null;
    };
    const oldestPageNumber = Math.max(0, newestPage.number - STORAGE_OPTIONS.maxLogPages);
    return new CommitLog({ newestPage, oldestPageNumber, readOlderPage });
  }

  /**
   * Reads the newest page, and reports if the log has ended since the last read. A write silently replaces a damaged
   * page with the first page of a new log, so a changed log name may be the only sign of the damage.
   *
   * @returns null if the page is missing or damaged
   */
  #readAndCheckNewestPage(): LogPage | null {
    const page = readPage(this.#db, NEWEST_LOG_PAGE_KEY);
    const isDamaged = page === null && this.#db.doesExist(NEWEST_LOG_PAGE_KEY);
    const logName = isDamaged ? 'damaged' : (page?.logName ?? null);

    // The log has ended if an intact log has been replaced or lost, or if its newest page has just become unreadable.
    const hasNameChanged = logName !== this.#lastLogName;
    const hadIntactLog = typeof this.#lastLogName === 'number';
    if (hasNameChanged && (hadIntactLog || isDamaged)) this.#reportEndOfLog('its newest page is damaged');

    this.#lastLogName = logName;
    return page;
  }

  #reportEndOfLog(reason: string): void {
    this.#logger?.error('the log of commits ends here; the next commit begins one with a new name', {
      reason,
    });
  }

  #reportDamagedPage(logName: number, pageNumber: number): void {
    const pageId = `${logName}/${pageNumber}`;
    if (this.#reportedPages.has(pageId)) return;

    this.#reportedPages.add(pageId);
    this.#logger?.error('a page of the log of commits is damaged', { log: logName, page: pageNumber });
  }
}

/** Reads the log page under the key, or returns null if the page is missing or damaged. */
function readPage(db: Database, key: number): LogPage | null {
  const storedValue = db.get(key);
  if (storedValue === undefined) return null;

  const content = getVerifiedContent(key, storedValue);
  return content === null ? null : decodePage(Buffer.from(content));
}

function getRingKey(pageNumber: number): number {
  return LOG_RING_START_KEY + (pageNumber % STORAGE_OPTIONS.maxLogPages);
}
