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
import { SIBLINGS_MAX } from '../state/merge.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import type { Step } from '../step.ts';
import { RESOLVE_WAIT_MAX_MS, CROWDED_KEYS_MAX, RESOLVED_MAX } from './options.ts';

export interface SiblingLimiterModules {
  readonly step: Step;
  readonly replica: Pick<Replica, 'resolveConflict'>;
  readonly rng: () => number;
  /** Whether this node currently accepts writes. */
  readonly mayWrite: () => boolean;
}

/** Rewrites the winning value of each key with too many siblings, after a random delay. */
export class SiblingLimiter {
  readonly #dependencies: SiblingLimiterModules;
  /** When the conflict of each key is to be resolved, in milliseconds on the monotonic clock. */
  readonly #dueTimeByKey = new Map<string, number>();

  constructor(dependencies: SiblingLimiterModules) {
    this.#dependencies = dependencies;
  }

  /** Schedules the resolution of the key's conflict if the key has too many concurrent records. */
  track(key: string, recordCount: number): void {
    if (recordCount <= SIBLINGS_MAX) return;
    if (this.#dueTimeByKey.has(key) || this.#dueTimeByKey.size >= CROWDED_KEYS_MAX) return;

    const { step, rng } = this.#dependencies;
    const delayMs = rng() * RESOLVE_WAIT_MAX_MS;
    this.#dueTimeByKey.set(key, step.now + delayMs);
  }

  /**
   * Resolves a limited number of the conflicts whose delay has passed. Call this in every tick.
   *
   * @returns The new records, which the caller must replicate like other writes.
   */
  resolveDue(): readonly SignedRecord[] {
    const { step, replica, mayWrite } = this.#dependencies;
    if (this.#dueTimeByKey.size === 0 || !mayWrite()) return [];

    const newRecords: SignedRecord[] = [];
    for (const [key, dueAt] of this.#dueTimeByKey) {
      if (newRecords.length >= RESOLVED_MAX) break;
      if (step.now < dueAt) continue;

      this.#dueTimeByKey.delete(key);
      const record = replica.resolveConflict(key, step.wallMs);
      if (record !== null) newRecords.push(record);
    }
    return newRecords;
  }
}
