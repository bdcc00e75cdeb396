/**
 * Resolves conflicts that have too many siblings. If a key has several concurrent records, one of them wins, and the
 * others are its siblings. Each merge examines all siblings of its key, so a few thousand siblings would stall every
 * node. Only a malicious member, or a cluster that was split into dozens of parts, creates too many.
 *
 * To resolve such a conflict, one node writes the winning value again, in a record that replaces all the others. That
 * record is an ordinary write, so all nodes agree on the result, whatever the order in which the records arrive.
 *
 * Every node sees the conflict at about the same time. Each node therefore waits for a random delay, after which most
 * nodes find that another node has already resolved the conflict.
 */
import { MAX_SIBLINGS } from '../state/merge.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import type { Step } from '../step.ts';
import { MAX_RESOLUTION_DELAY_MS, MAX_PENDING_RESOLUTIONS, MAX_RESOLUTIONS_PER_TICK } from './options.ts';

export interface SiblingLimiterDependencies {
  /** Provides the current time: `now` on the monotonic clock, and `wallMs` since the epoch. */
  readonly step: Step;
  readonly replica: Pick<Replica, 'resolveConflict'>;
  readonly rng: () => number;
  /** Whether this node currently accepts writes. */
  readonly canWrite: () => boolean;
}

/** Rewrites the winning value of each key with too many siblings, after a random delay. */
export class SiblingLimiter {
  readonly #dependencies: SiblingLimiterDependencies;
  /** When the conflict of each key is to be resolved, in milliseconds on the monotonic clock. */
  readonly #dueTimeByKey = new Map<string, number>();

  constructor(dependencies: SiblingLimiterDependencies) {
    this.#dependencies = dependencies;
  }

  /** Schedules the resolution of the key's conflict if the key has too many concurrent records. */
  track(key: string, recordCount: number): void {
    if (recordCount <= MAX_SIBLINGS) return;
    if (this.#dueTimeByKey.has(key) || this.#dueTimeByKey.size >= MAX_PENDING_RESOLUTIONS) return;

    const { step, rng } = this.#dependencies;
    const delayMs = rng() * MAX_RESOLUTION_DELAY_MS;
    this.#dueTimeByKey.set(key, step.now + delayMs);
  }

  /**
   * Resolves a limited number of the conflicts whose delay has passed. Call this in every tick of the node's timer.
   *
   * @returns The new records, which the caller must replicate like other writes.
   */
  resolveDueConflicts(): readonly SignedRecord[] {
    const { step, replica, canWrite } = this.#dependencies;
    if (this.#dueTimeByKey.size === 0 || !canWrite()) return [];

    const newRecords: SignedRecord[] = [];
    for (const [key, dueAt] of this.#dueTimeByKey) {
      if (newRecords.length >= MAX_RESOLUTIONS_PER_TICK) break;
      if (step.now < dueAt) continue;

      this.#dueTimeByKey.delete(key);
      // The result is null if nothing is written, for example because another node has resolved the conflict meanwhile.
      const record = replica.resolveConflict(key, step.wallMs);
      if (record !== null) newRecords.push(record);
    }
    return newRecords;
  }
}
