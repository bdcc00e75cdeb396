/**
 * The scrub slowly reads all large values from the store, over and over, in order to find damage in values that no
 * client reads. Otherwise every member could lose its copy of such a value without noticing. One round through all
 * values is called a pass.
 *
 * `RecordBodies` marks each damaged value as lost, and repair.ts then fetches the value from another member.
 */
import type { RecordBodies } from '../state/memory/record-bodies.ts';
import type { Replica } from '../state/replica.ts';
import type { Step } from '../step.ts';
import { SCRUB_KEY_COST_BYTES, MIN_SCRUB_VALUE_COST_BYTES, type UpkeepOptions } from './options.ts';

export interface ScrubDependencies {
  /** Provides the current monotonic time, and emits events. */
  readonly step: Step;
  /** Iterates over the keys of the store and their large records. */
  readonly records: Replica['largeRecords'];
  /** Checks the bytes of large records on disk, and tracks which of them are lost. */
  readonly bodies: Pick<RecordBodies, 'checkCopyOnDisk' | 'lostCount' | 'drainDamagedCount'>;
}

type ScrubOptions = Pick<UpkeepOptions, 'scrubBytesPerSecond' | 'maxScrubBytesPerTick' | 'scrubPauseMs'>;

/** A rate-limited background check of the large values in the store. */
export class Scrub {
  readonly #dependencies: ScrubDependencies;
  readonly #options: ScrubOptions;
  #passNumber = 0;
  /** The position in the store's keys at which the current pass continues. */
  #cursor = 0;
  /** How many bytes may be read now. The budget is negative after a key has cost more than remained. */
  #budgetBytes = 0;
  /**
   * The monotonic time from which the budget grows. During the pause between two passes, this time is in the future. It
   * is null until the scrub first finds large values in the store.
   */
  #budgetGrowsFrom: number | null = null;

  constructor(dependencies: ScrubDependencies, options: ScrubOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /**
   * Checks the next values, and reports all damage that the scrub or other reads have found. Call this in every tick,
   * which is the node's periodic step for background work.
   */
  advance(): void {
    const { step, records, bodies } = this.#dependencies;
    if (records.hasLargeRecords) this.#checkNextValues();

    const newlyDamagedCount = bodies.drainDamagedCount();
    if (newlyDamagedCount > 0)
      step.emit({ type: 'damaged', values: newlyDamagedCount, unrepaired: bodies.lostCount });
  }

  #checkNextValues(): void {
    const { step, records, bodies } = this.#dependencies;
    const { scrubBytesPerSecond, maxScrubBytesPerTick } = this.#options;
    const elapsedMs = step.now - (this.#budgetGrowsFrom ?? step.now);
    const isPaused = elapsedMs < 0;
    if (isPaused) return;

    const earnedBytes = (elapsedMs * scrubBytesPerSecond) / 1_000;
    this.#budgetBytes = Math.min(maxScrubBytesPerTick, this.#budgetBytes + earnedBytes);
    this.#budgetGrowsFrom = step.now;

    while (this.#budgetBytes > 0) {
      const keyEntry = records.scanLargeRecords(this.#cursor);
      if (keyEntry === null) {
        this.#endPass();
        return;
      }

      this.#cursor = keyEntry.nextCursor;
      this.#budgetBytes -= SCRUB_KEY_COST_BYTES;
      for (const { serial, id, bodyBytes } of keyEntry.largeRecords) {
        bodies.checkCopyOnDisk(serial, id, this.#passNumber);
        this.#budgetBytes -= Math.max(bodyBytes, MIN_SCRUB_VALUE_COST_BYTES);
      }
    }
  }

  #endPass(): void {
    this.#passNumber += 1;
    this.#cursor = 0;
    this.#budgetBytes = 0;
    this.#budgetGrowsFrom = this.#dependencies.step.now + this.#options.scrubPauseMs;
  }
}
