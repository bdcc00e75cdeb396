/**
 * Rumor mongering: fresh records leave in batches. Every batch of every author costs every node, so the gap between
 * two batches depends on the write rate of the whole cluster. In a quiet cluster each record leaves at once, and a busy
 * one sends few messages. A node that is short of processor time also waits longer.
 */
import type { SignedRecord } from '../state/record.ts';
import { gapMs } from './gap.ts';
import { RECENT_MS, type RumorsOptions } from './options.ts';
import { RecentCount } from './recent-count.ts';
import { WaitingRecords } from './waiting.ts';

/** Batches fresh records for gossip, with a gap that grows with the load. */
export class Rumors {
  readonly #options: RumorsOptions;
  readonly #waiting: WaitingRecords;
  /** records that all members wrote, as far as gossip brings them */
  readonly #recent = new RecentCount(RECENT_MS);
  /** those of them that leave from here */
  readonly #offered = new RecentCount(RECENT_MS);
  #lastAt = Number.NEGATIVE_INFINITY;
  #gapMs = 0;

  constructor(options: RumorsOptions) {
    this.#options = options;
    this.#waiting = new WaitingRecords(options);
  }

  /** @param now ms, monotonic, here and below */
  offer(records: readonly SignedRecord[], now: number): void {
    this.#waiting.push(records);
    this.#offered.add(records.length, now);
    this.#recent.add(records.length, now);
  }

  /** Counts records that arrived through other members' gossip. */
  heard(records: number, now: number): void {
    this.#recent.add(records, now);
  }

  /** The next batch need not wait for the gap. */
  hurry(): void {
    this.#gapMs = 0;
  }

  /**
   * @param multiplier of local health
   * @returns the batch to publish now (null: none), and in how many ms to come back (null: nothing waits)
   */
  due(
    now: number,
    multiplier = 1,
  ): { readonly batch: readonly SignedRecord[] | null; readonly againMs: number | null } {
    if (this.#waiting.length === 0) return { batch: null, againMs: null };
    const waitMs = this.#lastAt + this.#gapMs - now;
    if (waitMs > 0) return { batch: null, againMs: waitMs };
    const batch = this.#waiting.dequeue(this.#options.batchBytesMax);
    const isFull = this.#waiting.length > 0;
    this.#lastAt = now;
    this.#gapMs = isFull ? this.#options.fullGapMs : this.#gapAt(now, multiplier);
    return { batch, againMs: isFull ? this.#gapMs : null };
  }

  /** ms. A busy machine limits the batches of all authors, so each of four equal ones waits four times as long. */
  #gapAt(now: number, multiplier: number): number {
    const records = this.#recent.at(now);
    if (records <= this.#options.calmRecords) return 0;
    return gapMs(this.#options, records, multiplier, records / Math.max(1, this.#offered.at(now)));
  }

  /** Drops the waiting records when gossip is unusable; anti-entropy will carry them. */
  clear(): void {
    this.#waiting.clear();
  }
}
