/**
 * When this node fetches missing records from a peer, it announces them, which means that it gossips them to the other
 * members. This file delays those announcements. gossip.ts uses it.
 *
 * After a network partition heals, several members fetch the same records at the same time. To avoid duplicates, each
 * member waits for a random time, and omits the records that another member has gossiped in the meantime.
 */
import type { RecordId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import type { AnnouncementQueueOptions } from './options.ts';

/** A bounded set of records that are gossiped after a random delay. Points in time are on the monotonic clock. */
export class AnnouncementQueue {
  readonly #options: AnnouncementQueueOptions;
  readonly #rng: () => number;
  readonly #queuedRecords = new Map<RecordId, SignedRecord>();
  /** The size of all records that were added since the queue was last empty, including any that were removed again. */
  #addedBytes = 0;
  #dueAt = Infinity;

  constructor(options: AnnouncementQueueOptions, rng: () => number) {
    this.#options = options;
    this.#rng = rng;
  }

  /** Queues the records. If they would exceed a limit, none of them is queued. */
  enqueue(records: readonly SignedRecord[], now: number): void {
    const { maxQueuedRecords, maxQueuedBytes, maxDelayMs } = this.#options;
    const wasEmpty = this.#queuedRecords.size === 0;
    if (wasEmpty) this.#addedBytes = 0;
    if (records.length === 0) return;

    const newBytes = records.reduce((sum, record) => sum + record.bytes.length, 0);
    const exceedsCountLimit = this.#queuedRecords.size + records.length > maxQueuedRecords;
    const exceedsByteLimit = this.#addedBytes + newBytes > maxQueuedBytes;
    if (exceedsCountLimit || exceedsByteLimit) return;

    this.#addedBytes += newBytes;
    if (wasEmpty) this.#dueAt = now + this.#rng() * maxDelayMs;
    for (const record of records) this.#queuedRecords.set(record.id, record);
  }

  /** Removes records that have arrived by gossip, because the same gossip also reaches the other members. */
  removeGossipedRecords(records: readonly SignedRecord[]): void {
    if (this.#queuedRecords.size === 0) return;
    for (const { id } of records) this.#queuedRecords.delete(id);
  }

  /** Returns the time until the queued records must be announced, or Infinity if the queue is empty. */
  getTimeUntilDueMs(now: number): number {
    if (this.#queuedRecords.size === 0) return Infinity;
    return Math.max(0, this.#dueAt - now);
  }

  /** Removes and returns all queued records. */
  drain(): readonly SignedRecord[] {
    const records = [...this.#queuedRecords.values()];
    this.#queuedRecords.clear();
    return records;
  }
}
