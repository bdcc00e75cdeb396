/** Tracks whether this node has fetched all records that one member had at some moment since this node started. */
import type { Replica } from '../state/replica.ts';
import type { VersionVector } from '../state/version-vector.ts';
import type { Exchanged } from './delta.ts';
import type { PeerSyncState } from './peer-state.ts';

/** The progress with one member. */
export class FetchProgress {
  /** The member's live records when the tracking began. */
  readonly records: number;
  readonly #replica: Replica;
  #target: VersionVector | null = null;
  /** The fewest values that this node has had since it reached the target. */
  #ownValues = Infinity;

  constructor(replica: Replica, records: number) {
    this.#replica = replica;
    this.records = records;
  }

  /** Returns a version vector that covers the member's state if this node has that state now, and otherwise null. */
  findFetchedVector({ root, exchanged }: PeerSyncState): VersionVector | null {
    // The target is the member's first vector, because its latest vector is never reached under steady writes.
    if (exchanged.isCurrent(root)) this.#target ??= exchanged.seen?.clone() ?? null;

    if (root === this.#replica.root()) return this.#replica.vector;
    return this.#hasReachedTarget(exchanged) ? this.#target : null;
  }

  #hasReachedTarget(exchanged: Exchanged): boolean {
    const replica = this.#replica;
    const target = this.#target;
    if (target === null || exchanged.outstanding(target, replica.vector).size > 0) return false;
    if (target.isWithin(replica.vector)) return true;

    // Dots that never came were overwritten, or were collected tombstones. In that case we have too many values.
    this.#ownValues = Math.min(this.#ownValues, replica.recordCount() - replica.tombstoneCount);
    return this.#ownValues <= this.records + replica.vector.without(target).count;
  }
}
