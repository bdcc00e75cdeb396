/**
 * Tracks whether this node has fetched all records that one peer had at a certain moment after this node's start.
 * initial-sync.ts and recovery.ts use the result to decide when the node has caught up.
 *
 * The decision is based on version vectors. A version vector is the set of writes that a node has seen. Each write in
 * it is identified by a *dot*, which is the write's author and sequence number.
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
   * Checks whether this node has fetched the peer's state. The argument has the Merkle root that the peer last
   * reported, and the record of what the two nodes have exchanged.
   *
   * @returns A version vector that describes the fetched state, or null if this node has not fetched that state yet.
   */
  findFetchedVector({ root, exchangedDots }: PeerSyncState): VersionVector | null {
    // The first up-to-date vector that the peer reports becomes the target, and stays the target. While clients keep
    // writing, this node would never reach the peer's latest vector.
    if (exchangedDots.isPeerVectorCurrent(root))
      this.#targetVector ??= exchangedDots.peerVector?.clone() ?? null;

    // Equal roots mean that the two nodes have the same records.
    if (root === this.#replica.getRoot()) return this.#replica.vector;
    return this.#hasReachedTarget(exchangedDots) ? this.#targetVector : null;
  }

  #hasReachedTarget(exchangedDots: ExchangedDots): boolean {
    const replica = this.#replica;
    const target = this.#targetVector;
    if (target === null) return false;

    const isAnythingUnreceived = exchangedDots.computeUnreceived(target, replica.vector).rangeCount > 0;
    if (isAnythingUnreceived) return false;
    if (target.isSubsetOf(replica.vector)) return true;

    // The peer has sent everything that it has, yet some writes in the target came without a record. There are two
    // possible reasons:
    //
    // - The writes were overwritten, which is harmless.
    // - The writes were deletes, and the peer has garbage-collected their records (tombstones). This node then still
    //   has the deleted values, and has not caught up.
    //
    // The second case shows in the number of values. This node then has more values than the peer's records and the
    // later writes can account for.
    const localValueCount = replica.countRecords() - replica.tombstoneCount;
    this.#minLocalValueCount = Math.min(this.#minLocalValueCount, localValueCount);
    const laterWriteCount = replica.vector.subtract(target).dotCount;
    return this.#minLocalValueCount <= this.peerRecordCount + laterWriteCount;
  }
}
