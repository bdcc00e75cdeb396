/**
 * Collects new records into batches, which gossip.ts publishes to all members. The literature calls this way of
 * spreading updates "rumor mongering".
 *
 * Every node must process every batch of every author. The pause between two batches therefore depends on the write
 * rate of the whole cluster. In a quiet cluster, each record is sent at once, whereas a busy cluster sends few large
 * messages. A node that is short of processor time also pauses for longer.
 */
import type { SignedRecord } from '../state/record.ts';
import { computeSendPauseMs } from './send-pause.ts';
import { GOSSIP_RATE_WINDOW_MS, SATURATION, type GossipBatcherOptions } from './options.ts';
import { SlidingWindowCounter } from './sliding-window-counter.ts';
import { RecordQueue } from './record-queue.ts';

interface BatchResult {
  /** The records to publish now, or null if no batch is due. */
  readonly batch: readonly SignedRecord[] | null;
  /** The time until the next batch is due, or null if no records remain in the queue. */
  readonly timeUntilNextBatchMs: number | null;
}

/** Queues records for gossip, and decides when the next batch is due. Points in time are on the monotonic clock. */
export class GossipBatcher {
  readonly #options: GossipBatcherOptions;
  readonly #queue: RecordQueue;
  /** Counts the recent records that any member has gossiped, including this node. */
  readonly #recentClusterRecords = new SlidingWindowCounter(GOSSIP_RATE_WINDOW_MS);
  /** Counts the recent records that this node has queued for gossip. */
  readonly #recentLocalRecords = new SlidingWindowCounter(GOSSIP_RATE_WINDOW_MS);
  /** Counts the recent pauses that have reached the upper limit. */
  readonly #recentMaxPauses = new SlidingWindowCounter(SATURATION.windowMs);
  #lastBatchAt = Number.NEGATIVE_INFINITY;
  /** The pause between the latest batch and the next. */
  #pauseMs = 0;

  constructor(options: GossipBatcherOptions) {
    this.#options = options;
    this.#queue = new RecordQueue(options);
  }

  enqueue(records: readonly SignedRecord[], now: number): void {
    this.#queue.push(records);
    this.#recentLocalRecords.add(records.length, now);
    this.#recentClusterRecords.add(records.length, now);
  }

  /** Adds records that other members have gossiped to the measured write rate. */
  addToWriteRate(recordCount: number, now: number): void {
    this.#recentClusterRecords.add(recordCount, now);
  }

  /** The pause after the latest batch. It is 0 in a quiet cluster. */
  get pauseMs(): number {
    return this.#pauseMs;
  }

  /**
   * Returns whether the cluster is so busy that the pause is at its upper limit, or has repeatedly been there. The
   * current pause alone is not enough: on a saturated machine, records arrive in bursts, and the pause drops in
   * between.
   */
  isSaturated(now: number): boolean {
    const isAtMaxPause = this.#pauseMs >= this.#options.maxPauseMs;
    return isAtMaxPause || this.#recentMaxPauses.estimateCount(now) >= SATURATION.minMaxPauses;
  }

  /** Ends the current pause, so that the next batch is due at once. */
  skipPause(): void {
    this.#pauseMs = 0;
  }

  /**
   * Takes the next batch from the queue, if the pause after the previous batch has ended.
   *
   * @param healthMultiplier The measure of this node's overload, from 1 (none) to 9. See local-health.ts.
   */
  takeDueBatch(now: number, healthMultiplier = 1): BatchResult {
    if (this.#queue.length === 0) return { batch: null, timeUntilNextBatchMs: null };

    const remainingPauseMs = this.#lastBatchAt + this.#pauseMs - now;
    if (remainingPauseMs > 0) return { batch: null, timeUntilNextBatchMs: remainingPauseMs };

    const batch = this.#queue.dequeue(this.#options.maxBatchBytes);
    // Records remain in the queue only if they did not fit into the batch.
    const isBatchFull = this.#queue.length > 0;
    this.#lastBatchAt = now;
    this.#pauseMs = isBatchFull
      ? this.#options.pauseAfterFullBatchMs
      : this.#computePauseMs(now, healthMultiplier);
    if (this.#pauseMs >= this.#options.maxPauseMs) this.#recentMaxPauses.add(1, now);
    return { batch, timeUntilNextBatchMs: isBatchFull ? this.#pauseMs : null };
  }

  /** Drops the queued records. This is called when gossip is unusable. The periodic sync delivers the records later. */
  clear(): void {
    this.#queue.clear();
  }

  #computePauseMs(now: number, healthMultiplier: number): number {
    const clusterRecordCount = this.#recentClusterRecords.estimateCount(now);
    if (clusterRecordCount <= this.#options.maxRecordsWithoutPause) return 0;

    // The more authors are writing, the longer each must pause under overload. For example, if four authors write
    // equally much, `overloadWeight` is 4, and each pauses four times as long as a single author would.
    const localRecordCount = Math.max(1, this.#recentLocalRecords.estimateCount(now));
    const overloadWeight = clusterRecordCount / localRecordCount;
    return computeSendPauseMs(this.#options, clusterRecordCount, healthMultiplier, overloadWeight);
  }
}
