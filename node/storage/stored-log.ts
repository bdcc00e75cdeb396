/**
 * The log of the node's own commits in LMDB (ADR 30). The newest page has a key of its own. Older ones lie in a ring of
 * keys, where a new page replaces the oldest. They are written in the same transaction as the commits' records.
 */
import type { Logger } from '../ports.ts';
import { CommitLog } from '../protocol/state/log/commit-log.ts';
import {
  appended,
  decodePage,
  encodePage,
  type LogEntry,
  type LogPage,
} from '../protocol/state/log/log-page.ts';
import { STORAGE_OPTIONS } from './options.ts';
import { LOG_KEY, LOG_RING_KEY, type Database } from './lmdb-environment.ts';
import { withChecksum, checkedContent } from './checksum.ts';

const { logPages, logCheckEntries } = STORAGE_OPTIONS;

/** The values by key that append these entries to the log. */
export function logChanges(db: Database, entries: readonly LogEntry[]): ReadonlyMap<number, Buffer> {
  const pages = entries.length === 0 ? [] : appended(readPage(db, LOG_KEY), entries);
  return new Map(
    pages.map((page, i) => {
      const key = i === pages.length - 1 ? LOG_KEY : ringKey(page.number);
      return [key, withChecksum(key, encodePage(page))];
    }),
  );
}

/** Reads the log, and reports each damaged page once. */
export class StoredLog {
  readonly #db: Database;
  readonly #logger: Logger | null;
  /** entries since `add` last checked the newest page */
  #unchecked = 0;
  /** the name of the newest page in LMDB when it was last read; null: there was none */
  #name: number | 'damaged' | null = null;
  /** older pages that were reported, as name/number */
  readonly #reported = new Set<string>();

  constructor(db: Database, logger: Logger | null) {
    this.#db = db;
    this.#logger = logger;
    this.#newest();
  }

  /** Ends the log durably: the next commit begins one with a new name. To be called before the first commit. */
  end(): void {
    this.#db.transactionSync(() => this.#db.removeSync(LOG_KEY));
    this.#name = null;
    this.#reportEnd('the store may have lost commits');
  }

  /** To be called when these entries have become durable. */
  add(entries: readonly LogEntry[]): void {
    this.#unchecked += entries.length;
    if (this.#unchecked < logCheckEntries) return;
    this.#unchecked = 0;
    try {
      this.#newest();
    } catch {
      // The entries are durable, so their write must not fail. The next write reports a broken LMDB.
    }
  }

  /** The log as LMDB has it now, valid in this turn of the event loop; null: it has no commit. */
  read(): CommitLog | null {
    const newest = this.#newest();
    if (newest === null) return null;
    const at = (number: number): LogPage | null => {
      const page = readPage(this.#db, ringKey(number));
      if (page?.name === newest.name && page.number === number) return page;
      this.#reportPage(newest.name, number);
      return null;
    };
    return new CommitLog({ newest, oldest: Math.max(0, newest.number - logPages), at });
  }

  /** The writer replaces a damaged page silently. Then only the new name shows the damage. */
  #newest(): LogPage | null {
    const page = readPage(this.#db, LOG_KEY);
    const name = page?.name ?? (this.#db.doesExist(LOG_KEY) ? 'damaged' : null);
    const hasEnded = typeof this.#name === 'number' || name === 'damaged';
    if (name !== this.#name && hasEnded) this.#reportEnd('its newest page is damaged');
    this.#name = name;
    return page;
  }

  #reportEnd(reason: string): void {
    this.#logger?.error('the log of commits ends here; the next commit begins one with a new name', {
      reason,
    });
  }

  #reportPage(log: number, page: number): void {
    if (this.#reported.has(`${log}/${page}`)) return;
    this.#reported.add(`${log}/${page}`);
    this.#logger?.error('a page of the log of commits is damaged', { log, page });
  }
}

/** @returns null when there is none, or it is damaged */
function readPage(db: Database, key: number): LogPage | null {
  const stored = db.get(key);
  const bytes = stored === undefined ? null : checkedContent(key, stored);
  return bytes === null ? null : decodePage(Buffer.from(bytes));
}

function ringKey(page: number): number {
  return LOG_RING_KEY + (page % logPages);
}
