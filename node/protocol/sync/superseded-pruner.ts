/**
 * Removes the local records that a peer reports as superseded after the two nodes have compared their states. A value
 * is removed only if a signed record proves that it was replaced (ADR 36, see ../state/replacement-checker.ts).
 *
 * A peer also reports the tombstones (records of deletes) that it has garbage-collected. After a mass delete, there can
 * be very many of them. The pruner removes tombstones in batches, because each removal takes about 4 KiB of memory
 * until it has been written to disk.
 */
import type { RecordId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import type { DisputedRecord } from './disputes.ts';
import { MAX_PRUNED_PER_STEP } from './options.ts';

/** Removes superseded records, with a limit on the number of tombstones per call. */
export class SupersededPruner {
  readonly #replica: Replica;
  readonly #queuedTombstones = new Set<RecordId>();

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /**
   * Removes the given records. Tombstones beyond the limit are queued for `pruneNextBatch`.
   *
   * @returns The records that are kept because there is no proof that they were replaced.
   */
  prune(ids: Iterable<RecordId>): readonly DisputedRecord[] {
    const disputedRecords: DisputedRecord[] = [];
    let tombstoneCount = 0;
    for (const id of ids) {
      const record = this.#replica.findRecord(id);
      if (record === null) continue;

      const isTombstone = record.value === null;
      if (isTombstone) tombstoneCount += 1;
      if (isTombstone && tombstoneCount > MAX_PRUNED_PER_STEP) {
        this.#queuedTombstones.add(id);
        continue;
      }

      const wasRemoved = this.#replica.replacementChecker.handleReplacementClaim(id);
      if (!wasRemoved) disputedRecords.push({ id, key: record.key });
    }
    return disputedRecords;
  }

  /** Removes the next batch of queued tombstones. Returns whether more tombstones are queued. */
  pruneNextBatch(): boolean {
    let processedCount = 0;
    for (const id of this.#queuedTombstones) {
      if (processedCount === MAX_PRUNED_PER_STEP) return true;

      this.#queuedTombstones.delete(id);
      this.#replica.replacementChecker.handleReplacementClaim(id);
      processedCount += 1;
    }
    return false;
  }
}
