/**
 * Drops the records that a member has replaced, if there is signed proof (ADR 36).
 *
 * After a mass delete, one session may find that the member has collected all tombstones. They go in several steps,
 * because each takes about 4 KiB of memory until its step is durable.
 */
import type { RecordId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import type { Disputed } from './disputes.ts';
import { PRUNED_MAX } from './options.ts';

/** Removes superseded records after a descent, a limited number per step. */
export class SupersededPruner {
  readonly #replica: Replica;
  /** tombstones that wait for a later step */
  readonly #waiting = new Set<RecordId>();

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** @returns the records that stay for lack of proof */
  concede(ids: Iterable<RecordId>): readonly Disputed[] {
    const disputed: Disputed[] = [];
    let tombstones = 0;
    for (const id of ids) {
      const record = this.#replica.record(id);
      if (record === null) continue;
      if (record.value === null && ++tombstones > PRUNED_MAX) this.#waiting.add(id);
      else if (!this.#replica.evidence.concede(id)) disputed.push({ id, key: record.key });
    }
    return disputed;
  }

  /** Drops the next tombstones that wait. @returns whether more are waiting */
  resume(): boolean {
    let left = PRUNED_MAX;
    for (const id of this.#waiting) {
      if (left-- === 0) return true;
      this.#waiting.delete(id);
      this.#replica.evidence.concede(id);
    }
    return false;
  }
}
