/**
 * Tracks whether this node has caught up with one peer after a start. The target is the peer's state at a fixed moment,
 * so that later writes cannot keep moving it.
 *
 * The target is a version vector, which is the set of writes that a node has seen. Each write is identified by a *dot*,
 * which is its author and sequence number.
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
  /** The lowest number of values that this node has held since the peer finished sending. */
  #minLocalValueCount = Infinity;

  constructor(replica: Replica, peerRecordCount: number) {
    this.#replica = replica;
    this.peerRecordCount = peerRecordCount;
  }

  /**
   * Checks whether this node has fetched the peer's state. `root` is the Merkle root that the peer last reported.
   * `exchangedDots` tracks the peer's version vector, and which writes the two nodes have sent each other.
   *
   * @returns A version vector that describes the fetched state, or null if this node has not fetched that state yet.
   */
  findFetchedVector({ root, exchangedDots }: PeerSyncState): VersionVector | null {
    // The first vector that is up to date with the peer's root becomes the target. It is never updated, because this
    // node would not reach a moving target while clients keep writing.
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

    // The peer has sent all its records, but this node still lacks some writes of the target. Either those writes were
    // overwritten, which is harmless. Or they were deletes whose records (tombstones) the peer has garbage-collected.
    // Then this node still holds the deleted values, and has not caught up.
    //
    // Counting tells the cases apart. Without leftover values, this node holds at most one value for each of the peer's
    // records, plus one for each later write.
    const localValueCount = replica.countRecords() - replica.tombstoneCount;
    this.#minLocalValueCount = Math.min(this.#minLocalValueCount, localValueCount);
    const laterWriteCount = replica.vector.subtract(target).dotCount;
    return this.#minLocalValueCount <= this.peerRecordCount + laterWriteCount;
  }
}
