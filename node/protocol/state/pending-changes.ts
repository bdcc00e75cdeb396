/** What the store does not know yet. It is gathered until the end of a step and becomes durable together. */
import type { FormerRecord } from './former-record.ts';
import type { StoredRecord } from './write.ts';

/** A key that changes, and its live records until then, greatest first. */
export type Before = readonly [key: string, live: readonly FormerRecord[]];

export interface RecordChanges {
  readonly put: readonly StoredRecord[];
  readonly remove: readonly number[];
  /** one entry for each change of a key, oldest first. Not a map, because few batches are ever asked for a key */
  readonly before: readonly Before[];
}

/** The puts and removals of the current step. */
export class PendingChanges {
  #put = new Map<number, StoredRecord>();
  #removed = new Set<number>();
  #before: Before[] = [];

  get isEmpty(): boolean {
    return this.#put.size === 0 && this.#removed.size === 0;
  }

  put(stored: StoredRecord): void {
    this.#put.set(stored.serial, stored);
  }

  /** A record that comes and goes between two calls of `drain` is in neither list, unless it was a repair. */
  remove(serial: number): void {
    const pending = this.#put.get(serial);
    this.#put.delete(serial);
    // mutation point: remove-from-disk
    if (pending === undefined || pending.isRepair) this.#removed.add(serial);
  }

  /** Notes a key's live records before a change. */
  recordBefore(key: string, live: readonly FormerRecord[]): void {
    this.#before.push([key, live]);
  }

  drain(): RecordChanges {
    const changes: RecordChanges = {
      put: [...this.#put.values()],
      remove: [...this.#removed],
      before: this.#before,
    };
    // New maps: V8 links the outgrown tables of a map that is filled and emptied for ever, and a table in the old
    // generation keeps all later ones alive.
    this.#put = new Map();
    if (this.#removed.size > 0) this.#removed = new Set();
    this.#before = [];
    return changes;
  }

  /** All that was noted is durable already. */
  forgetBefore(): void {
    this.#before = [];
  }
}
