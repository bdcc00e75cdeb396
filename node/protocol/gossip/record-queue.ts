/**
 * A first-in, first-out queue of records that are waiting to be sent, for gossip (gossip-batcher.ts) and for direct
 * pushes (pushes.ts).
 *
 * The queue limits both the number of records and their total size, because one record may be two hundred times as
 * large as another. When a limit is exceeded, the oldest records are dropped. Anti-entropy, in which two nodes compare
 * their states and repair the difference, delivers those records later.
 */
import { always, sometimes } from '../assertions.ts';
import type { SignedRecord } from '../state/record.ts';
import { countRecordsThatFit } from './batch.ts';

export interface RecordQueueLimits {
  readonly maxQueuedRecords: number;
  readonly maxQueuedBytes: number;
}

/** A bounded queue that drops its oldest records when it is full. */
export class RecordQueue {
  readonly #limits: RecordQueueLimits;
  #records: SignedRecord[] = [];
  #totalBytes = 0;

  constructor(limits: RecordQueueLimits) {
    this.#limits = limits;
  }

  get length(): number {
    return this.#records.length;
  }

  push(records: readonly SignedRecord[]): void {
    for (const record of records) {
      this.#records.push(record);
      this.#totalBytes += record.bytes.length;
    }
    this.#dropOldestBeyondLimits();
  }

  /** Takes as many of the oldest records as fit into `maxBytes`. It takes at least one, unless the queue is empty. */
  dequeue(maxBytes: number): readonly SignedRecord[] {
    const recordCount = countRecordsThatFit(this.#records, maxBytes);
    const dequeuedRecords = this.#records.splice(0, recordCount);
    for (const { bytes } of dequeuedRecords) this.#totalBytes -= bytes.length;
    return dequeuedRecords;
  }

  clear(): void {
    this.#records = [];
    this.#totalBytes = 0;
  }

  #dropOldestBeyondLimits(): void {
    const { maxQueuedRecords, maxQueuedBytes } = this.#limits;

    let dropCount = 0;
    for (const record of this.#records) {
      const remainingCount = this.#records.length - dropCount;
      const isWithinLimits = remainingCount <= maxQueuedRecords && this.#totalBytes <= maxQueuedBytes;
      if (isWithinLimits) break;

      this.#totalBytes -= record.bytes.length;
      dropCount += 1;
    }
    if (dropCount > 0) this.#records.splice(0, dropCount);

    // `always` asserts an invariant. `sometimes` only marks a rare case for the coverage report.
    always(this.#records.length <= maxQueuedRecords, 'a queue of records stays within its limit');
    sometimes(dropCount > 0, 'a full queue drops records');
  }
}
