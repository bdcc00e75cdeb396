/**
 * Keeps the recent changes of keys in memory for watchers, the clients that follow changes as they happen (see
 * watcher.ts and ADR 48). The log is filled after each flush to disk, so it holds only durable changes.
 *
 * A change is the difference in a key's visible value before and after a flush. Several writes to one key that become
 * durable together are therefore one change.
 *
 * The log has a memory limit. It is maintained while there are watchers, and for a while after the last watcher has
 * disconnected. Without watchers, the log costs each flush only one comparison.
 */
import { randomBytes } from 'node:crypto';
import { NodeHealingError } from '../errors.ts';
import type { Clock, ReadEntry } from '../ports.ts';
import { isExpiryTombstone } from '../protocol/state/expiry.ts';
import { computeKeyVersion } from '../protocol/state/key-view.ts';
import { isReserved } from '../protocol/state/reserved.ts';
import type { FlushGroup } from './group-commit.ts';
import type { KeySnapshot } from './durable-view.ts';
import { toReadEntry } from './entry.ts';
import { computeEntryBytes } from './page.ts';

/** How much the log keeps, and for how long. */
export interface ChangeLogOptions {
  /** The size limit of the log. Each change counts with its key, its values and `CHANGE_OVERHEAD_BYTES`. */
  readonly maxBytes: number;
  /** How long the log is maintained after the last watcher has disconnected, so that the watcher can resume. */
  readonly retentionMs: number;
}

/**
 * Both defaults are guesses. At 3,000 small writes a second, 8 MiB hold about ten seconds of changes. That is enough,
 * because a client whose connection breaks usually reconnects within seconds.
 */
export const CHANGE_LOG_DEFAULTS: ChangeLogOptions = { maxBytes: 8_388_608, retentionMs: 60_000 };

/** The memory that a change takes besides its key and values, estimated from V8's object sizes. */
const CHANGE_OVERHEAD_BYTES = 250;
const LOG_ID_BYTES = 9;

/** The new visible state of a key after a flush. */
export interface KeyChange {
  readonly key: string;
  /** The new entry, or null if the key no longer has a value. */
  readonly entry: ReadEntry | null;
  /** Whether the value was removed because it expired. */
  readonly isExpired: boolean;
}

export interface ChangeLogDependencies {
  readonly clock: Pick<Clock, 'getMonotonicMs'>;
  /** Returns the state of a key on disk. */
  readonly readDurableKey: (key: string) => KeySnapshot;
}

/** A bounded log of durable changes. Changes have consecutive positions, by which watchers read them. */
export class ChangeLog {
  readonly #dependencies: ChangeLogDependencies;
  readonly #options: ChangeLogOptions;
  readonly #listeners = new Set<() => void>();
  /** The monotonic time at which the last watcher disconnected, or null if no watcher is expected to return. */
  #lastWatcherLeftAtMs: number | null = null;
  #id = createLogId();
  /** The changes, oldest first. The first `#evictedCount` elements are null, and are cut off in bulk later. */
  #changes: (KeyChange | null)[] = [];
  #evictedCount = 0;
  /** The position of `#changes[0]`. */
  #basePosition = 0;
  #totalBytes = 0;

  constructor(dependencies: ChangeLogDependencies, options: ChangeLogOptions = CHANGE_LOG_DEFAULTS) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** A random id, which changes whenever the log is reset. A position is valid only together with this id. */
  get id(): string {
    return this.#id;
  }

  /** The position that the next change will get. */
  get endPosition(): number {
    return this.#basePosition + this.#changes.length;
  }

  get hasWatchers(): boolean {
    return this.#listeners.size > 0;
  }

  /** Returns whether the log has all changes from this position on. */
  hasPosition(logId: string, position: number): boolean {
    const oldestPosition = this.#basePosition + this.#evictedCount;
    return logId === this.#id && position >= oldestPosition && position <= this.endPosition;
  }

  /** Returns the change at this position, or null if the log has none there. */
  findChange(position: number): KeyChange | null {
    return this.#changes[position - this.#basePosition] ?? null;
  }

  /**
   * Registers a watcher.
   *
   * @param listener is called after each flush that changed something
   * @returns a function that unsubscribes
   */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => {
      const wasSubscribed = this.#listeners.delete(listener);
      if (wasSubscribed && this.#listeners.size === 0) {
        this.#lastWatcherLeftAtMs = this.#dependencies.clock.getMonotonicMs();
      }
    };
  }

  /**
   * Records the changes of a flush. Call this method as soon as the flush has ended, before the state changes again.
   */
  onDurable(group: Pick<FlushGroup, 'findPreviousRecords' | 'listChangedKeys'>): void {
    // Without watchers, changes are recorded only for as long as the last watcher may still return.
    if (!this.hasWatchers) {
      if (this.#lastWatcherLeftAtMs === null) return;

      const unwatchedMs = this.#dependencies.clock.getMonotonicMs() - this.#lastWatcherLeftAtMs;
      if (unwatchedMs > this.#options.retentionMs) {
        this.#reset();
        this.#lastWatcherLeftAtMs = null;
        return;
      }
    }

    const previousEnd = this.endPosition;
    this.#appendChanges(group);
    if (this.endPosition === previousEnd) return;

    for (const listener of this.#listeners) listener();
  }

  #appendChanges(group: Pick<FlushGroup, 'findPreviousRecords' | 'listChangedKeys'>): void {
    try {
      for (const key of group.listChangedKeys()) {
        // Reserved keys hold the cluster's own data, which watchers do not see.
        if (!isReserved(key)) this.#appendIfChanged(key, group.findPreviousRecords(key) ?? []);
      }
    } catch (error) {
      if (!(error instanceof NodeHealingError)) throw error;
      // The store has lost a changed value, so the log would be incomplete. Watchers start over with a snapshot.
      this.#reset();
    }
  }

  #appendIfChanged(key: string, previousRecords: Parameters<typeof computeKeyVersion>[0]): void {
    const snapshot = this.#dependencies.readDurableKey(key);
    const previousVersion = computeKeyVersion(previousRecords);
    // mutation point: is-unchanged
    if (snapshot.version === previousVersion) return;

    // `view.winner` is the key's current record. When a value expires, a special delete record (tombstone) replaces it.
    const isExpired = snapshot.view !== null && isExpiryTombstone(snapshot.view.winner);
    const entry = snapshot.version === null ? null : toReadEntry(snapshot);
    const change: KeyChange = { key, entry, isExpired };
    this.#changes.push(change);
    this.#totalBytes += estimateChangeBytes(change);

    while (this.#totalBytes > this.#options.maxBytes) this.#evictOldest();
  }

  #evictOldest(): void {
    const oldestChange = this.#changes[this.#evictedCount];
    if (oldestChange === undefined || oldestChange === null) {
      throw new Error('the change log is empty, but its byte count is not zero');
    }
    this.#totalBytes -= estimateChangeBytes(oldestChange);
    this.#changes[this.#evictedCount] = null;
    this.#evictedCount += 1;

    // The array is compacted only when half of it is unused, so that an eviction takes constant time on average.
    if (this.#evictedCount * 2 < this.#changes.length) return;
    this.#changes = this.#changes.slice(this.#evictedCount);
    this.#basePosition += this.#evictedCount;
    this.#evictedCount = 0;
  }

  /** Discards all changes and invalidates the positions of all watchers. */
  #reset(): void {
    // The end position advances by one, so that `onDurable` notices a difference and notifies the watchers.
    this.#basePosition = this.endPosition + 1;
    this.#changes = [];
    this.#evictedCount = 0;
    this.#totalBytes = 0;
    this.#id = createLogId();
  }
}

function createLogId(): string {
  return randomBytes(LOG_ID_BYTES).toString('base64url');
}

function estimateChangeBytes({ key, entry }: KeyChange): number {
  const contentBytes = entry === null ? Buffer.byteLength(key) : computeEntryBytes(entry);
  return CHANGE_OVERHEAD_BYTES + contentBytes;
}
