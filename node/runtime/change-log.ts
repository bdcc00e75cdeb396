/**
 * What the last flushes changed, for watchers (ADR 48). The log is kept while there are watchers and for a while after
 * the last one leaves, up to a memory limit. Without watchers, a flush costs one comparison.
 *
 * A change is the difference in a key's visible value from before a flush to after it. Writes to one key that become
 * durable together are one change.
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
  /** counts keys and values, plus CHANGE_BYTES for each change */
  readonly bytesMax: number;
  /** how long changes are still kept after the last watcher has gone, so that it can come back, ms */
  readonly lingerMs: number;
}

/**
 * Guesses: 8 MiB are some ten seconds of 3,000 small writes a second. Connections that break are back within seconds.
 */
export const CHANGE_LOG_DEFAULTS: ChangeLogOptions = { bytesMax: 8_388_608, lingerMs: 60_000 };

/** Overhead of a change besides key and value, estimated from V8's object sizes. */
const CHANGE_BYTES = 250;

/** The new visible state of a key after a flush. */
export interface Change {
  readonly key: string;
  /** null: the key has no value any more */
  readonly entry: ReadEntry | null;
  /** the value was removed because it expired */
  readonly isExpired: boolean;
}

/** What the log reads. */
export interface ChangeLogModules {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** a key as the disk has it */
  readonly durable: (key: string) => Seen;
}

/** A bounded log of durable changes, which watchers read by position. */
export class ChangeLog {
  readonly #modules: ChangeLogModules;
  readonly #options: ChangeLogOptions;
  readonly #wakes = new Set<() => void>();
  /** when the last watcher went; null: there never was one since the log began */
  #leftAt: number | null = null;
  #life = newLife();
  /** valid from index `#dropped` on; earlier entries were dropped and are cut off later */
  #changes: (Change | null)[] = [];
  #dropped = 0;
  /** the position of `#changes[0]` */
  #first = 0;
  #bytes = 0;

  constructor(modules: ChangeLogModules, options: ChangeLogOptions = CHANGE_LOG_DEFAULTS) {
    this.#modules = modules;
    this.#options = options;
  }

  /** Identifies this log. Positions are only valid within one log. */
  get life(): string {
    return this.#life;
  }

  /** The position of the next change. */
  get end(): number {
    return this.#first + this.#changes.length;
  }

  get isWatched(): boolean {
    return this.#wakes.size > 0;
  }

  has(life: string, position: number): boolean {
    return life === this.#life && position >= this.#first + this.#dropped && position <= this.end;
  }

  /** @param position see `has` */
  at(position: number): Change | null {
    return this.#changes[position - this.#first] ?? null;
  }

  /** @param wake called after each flush that changed something. @returns a function that unsubscribes */
  join(wake: () => void): () => void {
    this.#wakes.add(wake);
    return () => {
      if (this.#wakes.delete(wake) && this.#wakes.size === 0)
        this.#leftAt = this.#modules.clock.monotonicMs();
    };
  }

  /** Call it when a flush is on disk, before anything else changes. */
  onDurable(group: Pick<Group, 'before' | 'changedKeys'>): void {
    if (!this.isWatched && !this.#isAwaited()) return;
    const end = this.end;
    try {
      for (const key of group.changedKeys())
        if (!isReserved(key)) this.#compare(key, group.before(key) ?? []);
    } catch (error) {
      if (!(error instanceof NodeHealingError)) throw error;
      // The store lost a value of this change. Watchers start over with a snapshot.
      this.#forget();
    }
    if (this.end !== end) for (const wake of this.#wakes) wake();
  }

  /** Whether a watcher that has left may still come back. */
  #isAwaited(): boolean {
    if (this.#leftAt === null) return false;
    if (this.#modules.clock.monotonicMs() - this.#leftAt <= this.#options.lingerMs) return true;
    this.#forget();
    this.#leftAt = null;
    return false;
  }

  #compare(key: string, before: Parameters<typeof versionOf>[0]): void {
    const seen = this.#modules.durable(key);
    // mutation point: is-unchanged
    if (seen.version === versionOf(before)) return;
    const isExpired = seen.view !== null && isExpiry(seen.view.winner);
    const change: Change = { key, entry: seen.version === null ? null : entryOf(seen), isExpired };
    this.#changes.push(change);
    this.#bytes += sizeOf(change);
    while (this.#bytes > this.#options.bytesMax) this.#dropOldest();
  }

  #dropOldest(): void {
    const oldest = this.#changes[this.#dropped];
    if (oldest === undefined || oldest === null)
      throw new Error('the change log is empty, but its byte count is not zero');
    this.#bytes -= sizeOf(oldest);
    this.#changes[this.#dropped] = null;
    this.#dropped += 1;
    if (this.#dropped * 2 < this.#changes.length) return;
    this.#changes = this.#changes.slice(this.#dropped);
    this.#first += this.#dropped;
    this.#dropped = 0;
  }

  #forget(): void {
    // The end moves on, so that watchers are woken.
    this.#first = this.end + 1;
    this.#changes = [];
    this.#dropped = 0;
    this.#bytes = 0;
    this.#life = newLife();
  }
}

function newLife(): string {
  return randomBytes(9).toString('base64url');
}

function sizeOf({ key, entry }: Change): number {
  return CHANGE_BYTES + (entry === null ? Buffer.byteLength(key) : bytesOf(entry));
}
