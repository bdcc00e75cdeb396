/**
 * Gathers the changes to the records during one step of the protocol core, so that they can be written to disk together
 * when the step ends. live-records.ts reports the changes. Records are identified by their serial number, under which
 * the store on disk keeps them.
 */
import type { FormerRecord } from './former-record.ts';
import type { StoredRecord } from './write.ts';

/** A key that has changed, and its records before the change, with the winning record first. */
export type PreviousKeyState = readonly [key: string, live: readonly FormerRecord[]];

export interface RecordChanges {
  /** The records to write to the store. */
  readonly put: readonly StoredRecord[];
  /** The serial numbers of the records to remove from the store. */
  readonly remove: readonly number[];
  /**
   * The previous records of the changed keys. Readers see these records until the changes are on disk. The list has one
   * entry for each change, oldest first.
   */
  readonly before: readonly PreviousKeyState[];
}

export class PendingChanges {
  #putsBySerial = new Map<number, StoredRecord>();
  #removedSerials = new Set<number>();
  #previousStates: PreviousKeyState[] = [];

  get isEmpty(): boolean {
    return this.#putsBySerial.size === 0 && this.#removedSerials.size === 0;
  }

  put(storedRecord: StoredRecord): void {
    this.#putsBySerial.set(storedRecord.serial, storedRecord);
  }

  /** Queues the removal of a record. A record that has not reached the disk yet is simply not written. */
  remove(serial: number): void {
    const pendingPut = this.#putsBySerial.get(serial);
    this.#putsBySerial.delete(serial);

    // A record with a pending put is normally not on disk yet. The exception is a repair, which overwrites a damaged
    // copy.
    const isOnDisk = pendingPut === undefined || pendingPut.isRepair === true;
    // mutation point: remove-from-disk
    if (isOnDisk) this.#removedSerials.add(serial);
  }

  /** Saves the records of a key that is about to change. */
  savePreviousState(key: string, records: readonly FormerRecord[]): void {
    this.#previousStates.push([key, records]);
  }

  /** Returns the changes since the last call. */
  drain(): RecordChanges {
    const changes: RecordChanges = {
      put: [...this.#putsBySerial.values()],
      remove: [...this.#removedSerials],
      before: this.#previousStates,
    };

    // Create new collections, because `clear()` can leak memory in V8. It replaces the collection's internal hash
    // table, and links the old table to the new one. Repeated calls thus build a chain of tables, and one old table
    // that has not been collected keeps the rest of the chain alive.
    this.#putsBySerial = new Map();
    if (this.#removedSerials.size > 0) this.#removedSerials = new Set();
    this.#previousStates = [];
    return changes;
  }

  /** Discards what `savePreviousState` has saved. Call this when the new records are already on disk. */
  discardPreviousStates(): void {
    this.#previousStates = [];
  }
}
