/**
 * Produces the events for one client that watches the keys under a prefix (see ADR 48). api.ts creates the watcher, and
 * the HTTP route pulls events from it. A watcher first sends a snapshot of the existing entries, page by page, and then
 * the changes from the change log (change-log.ts). A client that resumes from a valid cursor needs no snapshot.
 *
 * A watcher buffers nothing. Its whole state is its cursor, which has two parts:
 *
 * - The position in the change log of the next change to send.
 * - During a snapshot, the last key that was sent. Changes of keys up to this key are sent from the log. Changes of
 *   later keys are skipped, because later pages of the snapshot will include them.
 *
 * The client therefore receives the changes of each key in order, a slow client takes no extra memory, and a client can
 * resume from any cursor.
 */
import { hash } from 'node:crypto';
import type { KeyWatch, KeyWatchEvent } from '../ports.ts';
import { intersectKeyRanges, createRangeAfterKey, createPrefixRange } from '../protocol/state/key-range.ts';
import type { ChangeLog } from './change-log.ts';
import type { RangeReader } from './range-reader.ts';
import { computeEntryBytes, compareUtf8Bytes } from './page.ts';

export interface WatcherDependencies {
  readonly changeLog: ChangeLog;
  readonly rangeReader: Pick<RangeReader, 'tryListDurableEntries'>;
  /**
   * If true, the snapshot reports the key of a damaged value as `unreadable`. If false, the snapshot fails at such a
   * value.
   */
  readonly isLenient?: boolean;
}

const MAX_ENTRIES_PER_SNAPSHOT_PAGE = 1_000;
const SCOPE_HASH_LENGTH = 16;

/**
 * Matches a cursor: `w1.<scope hash>.<position>`, where `w1` is a fixed prefix. During a snapshot, `.<last key in
 * base64url>` follows.
 */
const CURSOR_PATTERN = /^w1\.([\w-]{16})\.(\d{1,15})(?:\.([\w-]*))?$/;

/** The parts of a cursor. The fields of the same names in `Watcher` describe them. */
interface ParsedCursor {
  readonly scopeHash: string;
  readonly position: number;
  readonly lastSnapshotKey: string | null;
}

/** The `KeyWatch` of one client, which yields a snapshot if one is needed, and then the changes from the log. */
export class Watcher implements KeyWatch {
  readonly #dependencies: WatcherDependencies;
  readonly #prefix: string;
  readonly #onEventsAvailable: () => void;
  readonly #unsubscribe: () => void;
  /**
   * The id of the change log that `#position` refers to. No log has the empty id, so a watcher without a valid cursor
   * begins with a snapshot.
   */
  #logId = '';
  /** A hash of the log's id and the prefix, which ties a cursor to both. */
  #scopeHash = '';
  /** The position in the change log of the next change to send. */
  #position = 0;
  /** The last key that the snapshot has sent. It is empty at the start of a snapshot, and null outside a snapshot. */
  #lastSnapshotKey: string | null = null;

  /**
   * @param cursor the cursor of an earlier watcher to resume from, `now` to receive only future changes, or null to
   *   begin with a snapshot. An invalid or outdated cursor has the same effect as null.
   * @param onEventsAvailable is called when there may be more events
   */
  constructor(
    dependencies: WatcherDependencies,
    prefix: string,
    cursor: string | null,
    onEventsAvailable: () => void,
  ) {
    const { changeLog } = dependencies;
    this.#dependencies = dependencies;
    this.#prefix = prefix;
    this.#onEventsAvailable = onEventsAvailable;
    this.#unsubscribe = changeLog.subscribe(onEventsAvailable);

    const endOfLog = changeLog.endPosition;
    const resumePoint = cursor === null ? null : parseCursor(cursor);
    if (cursor === 'now') {
      this.#moveTo(endOfLog, null);
    } else if (resumePoint !== null && resumePoint.scopeHash === computeScopeHash(changeLog.id, prefix)) {
      // mutation point: resume-watch
      this.#moveTo(resumePoint.position, resumePoint.lastSnapshotKey);
    }
  }

  /** The cursor from which a new watcher of the same prefix would continue where this watcher is now. */
  get cursor(): string {
    const logCursor = `w1.${this.#scopeHash}.${this.#position}`;
    if (this.#lastSnapshotKey === null) return logCursor;

    const encodedKey = Buffer.from(this.#lastSnapshotKey).toString('base64url');
    return `${logCursor}.${encodedKey}`;
  }

  takeEvents(maxBytes: number): readonly KeyWatchEvent[] {
    const { changeLog } = this.#dependencies;
    const events: KeyWatchEvent[] = [];

    // The log lacks the position if the watcher has no valid cursor, or if the log no longer goes back that far.
    const needsSnapshot = !changeLog.hasPosition(this.#logId, this.#position);
    if (needsSnapshot) {
      // The empty key marks the start of a snapshot.
      this.#moveTo(changeLog.endPosition, '');
      events.push({ type: 'snapshot', cursor: this.cursor });
    }

    const remainingBytes = this.#appendChanges(events, maxBytes);
    if (this.#lastSnapshotKey !== null && remainingBytes > 0) {
      this.#appendSnapshotPage(events, this.#lastSnapshotKey, remainingBytes);
    }
    return events;
  }

  close(): void {
    this.#unsubscribe();
  }

  /** Sets the cursor to a position in the current change log. */
  #moveTo(position: number, lastSnapshotKey: string | null): void {
    this.#logId = this.#dependencies.changeLog.id;
    this.#scopeHash = computeScopeHash(this.#logId, this.#prefix);
    this.#position = position;
    this.#lastSnapshotKey = lastSnapshotKey;
  }

  /**
   * Appends the changes from the log to `events`, up to about `maxBytes`.
   *
   * @returns the unused part of `maxBytes`. If the result is 0, the log may have more changes.
   */
  #appendChanges(events: KeyWatchEvent[], maxBytes: number): number {
    const { changeLog } = this.#dependencies;
    let remainingBytes = maxBytes;

    while (this.#position < changeLog.endPosition) {
      if (remainingBytes <= 0) return 0;

      const change = changeLog.findChange(this.#position);
      this.#position += 1;
      if (change === null || !change.key.startsWith(this.#prefix)) continue;

      const { key, entry, isExpired } = change;
      const isInLaterSnapshotPage =
        this.#lastSnapshotKey !== null && compareUtf8Bytes(key, this.#lastSnapshotKey) > 0;
      if (isInLaterSnapshotPage) continue;

      remainingBytes -= entry === null ? key.length : computeEntryBytes(entry);
      const { cursor } = this;
      if (entry !== null) events.push({ type: 'put', entry, cursor });
      else if (isExpired) events.push({ type: 'delete', key, cursor, isExpired });
      else events.push({ type: 'delete', key, cursor });
    }
    return Math.max(remainingBytes, 0);
  }

  /**
   * Appends the next page of the snapshot to `events`. The last page is followed by a `live` event, which notifies the
   * client that only changes will follow. The caller must have appended all changes from the log first, because the
   * page shows the state after those changes.
   */
  #appendSnapshotPage(events: KeyWatchEvent[], lastKey: string, maxBytes: number): void {
    const { rangeReader, isLenient = false } = this.#dependencies;
    const remainingRange = intersectKeyRanges(createPrefixRange(this.#prefix), createRangeAfterKey(lastKey));
    const limits = { limit: MAX_ENTRIES_PER_SNAPSHOT_PAGE, maxBytes, isLenient };
    const page = rangeReader.tryListDurableEntries(remainingRange, limits, this.#onEventsAvailable);
    // The page is null while a flush to disk is running. `#onEventsAvailable` is called when the flush has ended.
    if (page === null) return;

    for (const key of page.unreadable ?? []) events.push({ type: 'unreadable', key, cursor: this.cursor });
    for (const entry of page.entries) {
      this.#lastSnapshotKey = entry.key;
      events.push({ type: 'put', entry, cursor: this.cursor });
    }

    // `page.next` is the key after which the next page begins, or null if this page is the last one.
    this.#lastSnapshotKey = page.next;
    const isSnapshotComplete = page.next === null;
    if (isSnapshotComplete) events.push({ type: 'live', cursor: this.cursor });
  }
}

/**
 * Returns the hash that ties a cursor to one change log and one prefix. With a different prefix, the cursor would skip
 * changes that were never sent.
 */
function computeScopeHash(logId: string, prefix: string): string {
  return hash('sha256', `${logId}\0${prefix}`, 'base64url').slice(0, SCOPE_HASH_LENGTH);
}

/** Splits a cursor into its parts, or returns null if the text is not a well-formed cursor. */
function parseCursor(cursor: string): ParsedCursor | null {
  const match = CURSOR_PATTERN.exec(cursor);
  if (match === null) return null;

  const [, scopeHash = '', position = '', encodedKey] = match;
  return {
    scopeHash,
    position: Number(position),
    lastSnapshotKey: encodedKey === undefined ? null : Buffer.from(encodedKey, 'base64url').toString(),
  };
}
