/**
 * Tracks whether this node has fetched all records that one peer had at some moment since this node started.
 * initial-sync.ts and recovery.ts use the result to decide when the node has caught up.
 *
 * The decision is based on version vectors. A version vector is the set of writes that a node has seen.
 */
import type { Replica } from '../state/replica.ts';
import type { VersionVector } from '../state/version-vector.ts';
import type { ExchangedDots } from './delta.ts';
import type { PeerSyncState } from './peer-state.ts';

/** The progress of fetching one peer's records. */
export class FetchProgress {
  /** How many records the peer had when the tracking began. */
  readonly peerRecordCount: number;
  readonly #replica: Replica;
  /** The writes that this node has to fetch, or null until the peer has reported an up-to-date version vector. */
  #targetVector: VersionVector | null = null;
  /** The lowest number of values that this node has had since it received everything in the target. */
  #minLocalValueCount = Infinity;

  constructor(replica: Replica, peerRecordCount: number) {
    this.#replica = replica;
    this.peerRecordCount = peerRecordCount;
  }

  /**
   * Returns a version vector that describes the peer's state if this node has fetched that state, and otherwise null.
   */
  findFetchedVector({ root, exchangedDots }: PeerSyncState): VersionVector | null {
    // The target is the peer's first vector, because this node never reaches the latest vector while clients write.
    if (exchangedDots.isPeerVectorCurrent(root))
      this.#targetVector ??= exchangedDots.peerVector?.clone() ?? null;

    if (root === this.#replica.getRoot()) return this.#replica.vector;
    return this.#hasReachedTarget(exchangedDots) ? this.#targetVector : null;
  }

  #hasReachedTarget(exchangedDots: ExchangedDots): boolean {
    const replica = this.#replica;
    const target = this.#targetVector;
    if (target === null || exchangedDots.computeUnreceived(target, replica.vector).rangeCount > 0)
      return false;
    if (target.isSubsetOf(replica.vector)) return true;

    // The peer has sent no records for some writes in the target. Those writes were either overwritten, which is
    // harmless, or were deletes whose tombstones the peer has garbage-collected. In the second case this node still has
    // the deleted values, and so has more values than the peer's records and the later writes can account for.
    const localValueCount = replica.countRecords() - replica.tombstoneCount;
    this.#minLocalValueCount = Math.min(this.#minLocalValueCount, localValueCount);
    const laterWriteCount = replica.vector.subtract(target).dotCount;
    return this.#minLocalValueCount <= this.peerRecordCount + laterWriteCount;
  }
}
