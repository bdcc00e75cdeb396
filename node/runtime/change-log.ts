/**
 * What the last commits changed, for watchers (ADR 48). It is kept from the first watcher until some time after the
 * last one has gone, up to a limit of memory. Without watchers, a commit costs one comparison.
 *
 * A commit changes what a key showed before it to what the key shows after it. Writes to one key that become durable
 * together are one change.
 */
import { randomBytes } from 'node:crypto';
import { NodeHealingError } from '../errors.ts';
import type { Clock, ReadEntry } from '../ports.ts';
import { isExpiry } from '../protocol/state/expiry.ts';
import { versionOf } from '../protocol/state/key-view.ts';
import { isReserved } from '../protocol/state/reserved.ts';
import type { CommitGroup } from './commit-group.ts';
import type { Seen } from './durable-view.ts';
import { entryOf } from './entry.ts';
import { bytesOf } from './page.ts';

export interface ChangeLogOptions {
  /** of keys and values, and CHANGE_BYTES for each change */
  readonly bytesMax: number;
  /** how long changes are still kept after the last watcher has gone, so that it can come back, ms */
  readonly lingerMs: number;
}

/**
 * Guesses: 8 MiB are some ten seconds of 3,000 small writes a second. Connections that break are back within seconds.
 */
const CHANGE_LOG_DEFAULTS: ChangeLogOptions = { bytesMax: 8_388_608, lingerMs: 60_000 };

/** What a change takes beside key and value: about, from V8's object sizes. */
const CHANGE_BYTES = 250;

export interface Change {
  readonly key: string;
  /** null: the key has no value any more */
  readonly entry: ReadEntry | null;
  /** because its time has come */
  readonly isExpired: boolean;
}

export interface ChangeLogModules {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** a key as the disk has it */
  readonly durable: (key: string) => Seen;
}

export class ChangeLog {
  readonly #modules: ChangeLogModules;
  readonly #options: ChangeLogOptions;
  readonly #wakes = new Set<() => void>();
  /** when the last watcher went; null: there never was one since the log began */
  #leftAt: number | null = null;
  #life = newLife();
  /** from `#dropped` on; what is before was dropped and waits to be cut off */
  #changes: (Change | null)[] = [];
  #dropped = 0;
  /** the position of `#changes[0]` */
  #first = 0;
  #bytes = 0;

  constructor(modules: ChangeLogModules, options: ChangeLogOptions = CHANGE_LOG_DEFAULTS) {
    this.#modules = modules;
    this.#options = options;
  }

  /** Names this log. A position means nothing in another one. */
  get life(): string {
    return this.#life;
  }

  /** The position of the next change. */
  get end(): number {
    return this.#first + this.#changes.length;
  }

  has(life: string, position: number): boolean {
    return life === this.#life && position >= this.#first + this.#dropped && position <= this.end;
  }

  /** @param position see `has` */
  at(position: number): Change | null {
    return this.#changes[position - this.#first] ?? null;
  }

  /** @param wake called after each commit that changed something. @returns a function that ends it */
  join(wake: () => void): () => void {
    this.#wakes.add(wake);
    return () => {
      if (this.#wakes.delete(wake) && this.#wakes.size === 0)
        this.#leftAt = this.#modules.clock.monotonicMs();
    };
  }

  /** A commit is on disk. To be called before anything else changes. */
  kept(group: Pick<CommitGroup, 'before' | 'changedKeys'>): void {
    if (this.#wakes.size === 0 && !this.#isAwaited()) return;
    const end = this.end;
    try {
      for (const key of group.changedKeys())
        if (!isReserved(key)) this.#compare(key, group.before(key) ?? []);
    } catch (error) {
      if (!(error instanceof NodeHealingError)) throw error;
      // A value that this change shows is lost. Watchers begin anew, and are told so.
      this.#forget();
    }
    if (this.end !== end) for (const wake of this.#wakes) wake();
  }

  /** Whether somebody who has gone may still come back. */
  #isAwaited(): boolean {
    if (this.#leftAt === null) return false;
    if (this.#modules.clock.monotonicMs() - this.#leftAt <= this.#options.lingerMs) return true;
    this.#forget();
    this.#leftAt = null;
    return false;
  }

  #compare(key: string, before: Parameters<typeof versionOf>[0]): void {
    const seen = this.#modules.durable(key);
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
      throw new Error('the log of changes counts bytes that it has not');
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
