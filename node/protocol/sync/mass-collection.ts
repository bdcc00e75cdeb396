/**
 * Notices that this node or a member is collecting many tombstones. Each does so at its own speed, and their roots
 * differ until both are done. A descent would list and send the tombstones that are about to go, so
 * sessions use only version vectors meanwhile.
 */
import type { Replica } from '../state/replica.ts';
import { SHRINK_HOLD_MAX_MS, SHRINK_HOLD_MS, SHRINK_RECORDS_MIN } from './options.ts';

type Counts = Pick<Replica, 'recordCount' | 'tombstoneCount'>;

/** Times are ms, monotonic. */
export class MassCollection {
  #own = 0;
  #theirs = 0;
  #firstAt = -Infinity;
  #lastAt = -Infinity;

  /** @param records live on the member */
  onRecordCount(records: number, replica: Counts, now: number): void {
    this.#observeOwn(replica, now);
    // If we had no such tombstones, the member has lost records, and needs them at once.
    const hadTombstones = replica.tombstoneCount >= SHRINK_RECORDS_MIN || now - this.#lastAt < SHRINK_HOLD_MS;
    if (hadTombstones) this.#onShrunk(this.#theirs - records, now);
    this.#theirs = records;
  }

  isUnderWay(replica: Counts, now: number): boolean {
    this.#observeOwn(replica, now);
    return now - this.#lastAt < SHRINK_HOLD_MS && now - this.#firstAt < SHRINK_HOLD_MAX_MS;
  }

  #observeOwn(replica: Counts, now: number): void {
    this.#onShrunk(this.#own - replica.recordCount(), now);
    this.#own = replica.recordCount();
  }

  #onShrunk(gone: number, now: number): void {
    if (gone < SHRINK_RECORDS_MIN) return;
    // A new wait needs a pause after the last one, long enough for a session.
    if (now - this.#lastAt >= 3 * SHRINK_HOLD_MS) this.#firstAt = now;
    this.#lastAt = now;
  }
}
