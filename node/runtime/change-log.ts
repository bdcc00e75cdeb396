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
import { isExpiry } from '../protocol/state/expiry.ts';
import { versionOf } from '../protocol/state/key-view.ts';
import { isReserved } from '../protocol/state/reserved.ts';
import type { Group } from './group-commit.ts';
import type { Seen } from './durable-view.ts';
import { entryOf } from './entry.ts';
import { bytesOf } from './page.ts';

/** How much the log keeps, and for how long. */
export interface ChangeLogOptions {
  /** The size limit of the log. Each change counts with its key, its values and `CHANGE_OVERHEAD_BYTES`. */
  readonly bytesMax: number;
  /** How long the log is maintained after the last watcher has disconnected, so that the watcher can resume. */
  readonly lingerMs: number;
}

/**
 * Both defaults are guesses. 8 MiB hold about ten seconds of changes at 3,000 small writes a second, and a client whose
 * connection breaks usually reconnects within seconds.
 */
export const CHANGE_LOG_DEFAULTS: ChangeLogOptions = { bytesMax: 8_388_608, lingerMs: 60_000 };

/** The memory that a change takes besides its key and values, estimated from V8's object sizes. */
const CHANGE_OVERHEAD_BYTES = 250;
const LOG_ID_BYTES = 9;

/** The new visible state of a key after a flush. */
export interface Change {
  readonly key: string;
  /** The new entry, or null if the key no longer has a value. */
  readonly entry: ReadEntry | null;
  /** Whether the value was removed because it expired. */
  readonly isExpired: boolean;
}

export interface ChangeLogModules {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Returns the state of a key on disk. */
  readonly durable: (key: string) => Seen;
}

/** A bounded log of durable changes. Changes have consecutive positions, by which watchers read them. */
export class ChangeLog {
  readonly #dependencies: ChangeLogModules;
  readonly #options: ChangeLogOptions;
  readonly #listeners = new Set<() => void>();
  /** The monotonic time at which the last watcher disconnected, or null if no watcher is expected to return. */
  #lastWatcherLeftAtMs: number | null = null;
  #id = createLogId();
  /** The changes, oldest first. The first `#evictedCount` elements are null, and are cut off in bulk later. */
  #changes: (Change | null)[] = [];
  #evictedCount = 0;
  /** The position of `#changes[0]`. */
  #basePosition = 0;
  #totalBytes = 0;

  constructor(dependencies: ChangeLogModules, options: ChangeLogOptions = CHANGE_LOG_DEFAULTS) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** A random id, which changes whenever the log is reset. A position is valid only together with this id. */
  get life(): string {
    return this.#id;
  }

  /** The position that the next change will get. */
  get end(): number {
    return this.#basePosition + this.#changes.length;
  }

  get isWatched(): boolean {
    return this.#listeners.size > 0;
  }

  /** Returns whether the log has all changes from this position on. */
  has(logId: string, position: number): boolean {
    const oldestPosition = this.#basePosition + this.#evictedCount;
    return logId === this.#id && position >= oldestPosition && position <= this.end;
  }

  /** Returns the change at this position, or null if the log has none there. */
  at(position: number): Change | null {
    return this.#changes[position - this.#basePosition] ?? null;
  }

  /**
   * Registers a watcher.
   *
   * @param listener is called after each flush that changed something
   * @returns a function that unsubscribes
   */
  join(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => {
      const wasSubscribed = this.#listeners.delete(listener);
      if (wasSubscribed && this.#listeners.size === 0) {
        this.#lastWatcherLeftAtMs = this.#dependencies.clock.monotonicMs();
      }
    };
  }

  /**
   * Records the changes of a flush. Call this method as soon as the flush has ended, before the state changes again.
   */
  onDurable(group: Pick<Group, 'before' | 'changedKeys'>): void {
    if (!this.isWatched) {
      if (this.#lastWatcherLeftAtMs === null) return;

      const unwatchedMs = this.#dependencies.clock.monotonicMs() - this.#lastWatcherLeftAtMs;
      if (unwatchedMs > this.#options.lingerMs) {
        this.#reset();
        this.#lastWatcherLeftAtMs = null;
        return;
      }
    }

    const previousEnd = this.end;
    this.#appendChanges(group);
    if (this.end === previousEnd) return;

    for (const listener of this.#listeners) listener();
  }

  #appendChanges(group: Pick<Group, 'before' | 'changedKeys'>): void {
    try {
      for (const key of group.changedKeys()) {
        // Reserved keys hold the cluster's own data, which watchers do not see.
        if (!isReserved(key)) this.#appendIfChanged(key, group.before(key) ?? []);
      }
    } catch (error) {
      if (!(error instanceof NodeHealingError)) throw error;
      // The store has lost a changed value, so the log would be incomplete. Watchers start over with a snapshot.
      this.#reset();
    }
  }

  #appendIfChanged(key: string, previousRecords: Parameters<typeof versionOf>[0]): void {
    const snapshot = this.#dependencies.durable(key);
    const previousVersion = versionOf(previousRecords);
    // mutation point: is-unchanged
    if (snapshot.version === previousVersion) return;

    const isExpired = snapshot.view !== null && isExpiry(snapshot.view.winner);
    const entry = snapshot.version === null ? null : entryOf(snapshot);
    const change: Change = { key, entry, isExpired };
    this.#changes.push(change);
    this.#totalBytes += estimateChangeBytes(change);

    while (this.#totalBytes > this.#options.bytesMax) this.#evictOldest();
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
    this.#basePosition = this.end + 1;
    this.#changes = [];
    this.#evictedCount = 0;
    this.#totalBytes = 0;
    this.#id = createLogId();
  }
}

function createLogId(): string {
  return randomBytes(LOG_ID_BYTES).toString('base64url');
}

function estimateChangeBytes({ key, entry }: Change): number {
  const contentBytes = entry === null ? Buffer.byteLength(key) : bytesOf(entry);
  return CHANGE_OVERHEAD_BYTES + contentBytes;
}
