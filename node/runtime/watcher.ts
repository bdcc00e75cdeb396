/**
 * One reader of the changes under a prefix (ADR 48). All that it keeps is its cursor:
 *
 *   position   the next change to send
 *   last       in a snapshot, the last key that was sent; the changes of later keys are left to later pages
 *
 * So a reader gets each key in order, its memory does not depend on its speed, and it can resume from any cursor.
 */
import { hash } from 'node:crypto';
import type { Watch, Watched } from '../ports.ts';
import { inBoth, keysBehind, keysWithPrefix } from '../protocol/state/key-range.ts';
import type { ChangeLog } from './change-log.ts';
import type { Listing } from './listing.ts';
import { bytesOf, compareBytes } from './page.ts';

export interface WatcherModules {
  readonly changes: ChangeLog;
  readonly listing: Pick<Listing, 'durableEntriesOrLater'>;
  /** see `PageLimits` */
  readonly isLenient?: boolean;
}

/** Entries of one page of a snapshot. */
const PAGE_ENTRIES = 1_000;

/** The `Watch` of one client: a snapshot if needed, then changes from the log. */
export class Watcher implements Watch {
  readonly #modules: WatcherModules;
  readonly #prefix: string;
  readonly #wake: () => void;
  readonly #leave: () => void;
  #life = '';
  /** a hash of `#life` and the prefix */
  #mark = '';
  #position = 0;
  /** null: the snapshot is complete */
  #last: string | null = null;

  /**
   * @param cursor of an earlier watcher, or `now`; null: begin with a snapshot
   * @param wake called when there may be more events
   */
  constructor(modules: WatcherModules, prefix: string, cursor: string | null, wake: () => void) {
    const { changes } = modules;
    this.#modules = modules;
    this.#prefix = prefix;
    this.#wake = wake;
    this.#leave = changes.join(wake);
    const known = cursor === null ? null : read(cursor);
    if (cursor === 'now') this.#begin(changes.end, null);
    else if (known !== null && known.mark === markOf(changes.life, prefix))
      // mutation point: resume-watch
      this.#begin(known.position, known.last);
  }

  /** Where another watcher of this prefix would resume. */
  get cursor(): string {
    const place = `w1.${this.#mark}.${this.#position}`;
    return this.#last === null ? place : `${place}.${Buffer.from(this.#last).toString('base64url')}`;
  }

  next(bytesMax: number): readonly Watched[] {
    const { changes } = this.#modules;
    const told: Watched[] = [];
    if (!changes.has(this.#life, this.#position)) {
      this.#begin(changes.end, '');
      told.push({ type: 'snapshot', cursor: this.cursor });
    }
    const left = this.#appendChanges(told, bytesMax);
    if (this.#last !== null && left > 0) this.#appendPage(told, this.#last, left);
    return told;
  }

  close(): void {
    this.#leave();
  }

  #begin(position: number, last: string | null): void {
    this.#life = this.#modules.changes.life;
    this.#mark = markOf(this.#life, this.#prefix);
    this.#position = position;
    this.#last = last;
  }

  /** @returns how many bytes are left; 0: there may be more changes */
  #appendChanges(told: Watched[], bytesMax: number): number {
    const { changes } = this.#modules;
    let left = bytesMax;
    while (this.#position < changes.end) {
      if (left <= 0) return 0;
      const change = changes.at(this.#position);
      this.#position += 1;
      if (change === null || !change.key.startsWith(this.#prefix)) continue;
      const { key, entry, isExpired } = change;
      if (this.#last !== null && compareBytes(key, this.#last) > 0) continue;
      left -= entry === null ? key.length : bytesOf(entry);
      const { cursor } = this;
      if (entry !== null) told.push({ type: 'put', entry, cursor });
      else told.push({ type: 'delete', key, cursor, ...(isExpired && { isExpired }) });
    }
    return Math.max(left, 0);
  }

  /** All changes so far have been sent, so the page shows the state after them. */
  #appendPage(told: Watched[], last: string, bytesMax: number): void {
    const range = inBoth(keysWithPrefix(this.#prefix), keysBehind(last));
    const limits = { limit: PAGE_ENTRIES, bytesMax, isLenient: this.#modules.isLenient ?? false };
    const page = this.#modules.listing.durableEntriesOrLater(range, limits, this.#wake);
    if (page === null) return;
    for (const key of page.unreadable ?? []) told.push({ type: 'unreadable', key, cursor: this.cursor });
    for (const entry of page.entries) {
      this.#last = entry.key;
      told.push({ type: 'put', entry, cursor: this.cursor });
    }
    this.#last = page.next;
    if (page.next !== null) return;
    told.push({ type: 'live', cursor: this.cursor });
  }
}

/** Binds a cursor to a log and a prefix: with another prefix, it would skip changes that were never sent. */
function markOf(life: string, prefix: string): string {
  return hash('sha256', `${life}\0${prefix}`, 'base64url').slice(0, 16);
}

interface Place {
  readonly mark: string;
  readonly position: number;
  readonly last: string | null;
}

/** @returns null for a cursor that no node made */
function read(cursor: string): Place | null {
  const found = /^w1\.([\w-]{16})\.(\d{1,15})(?:\.([\w-]*))?$/.exec(cursor);
  if (found === null) return null;
  const [, mark = '', position = '', last] = found;
  return {
    mark,
    position: Number(position),
    last: last === undefined ? null : Buffer.from(last, 'base64url').toString(),
  };
}
