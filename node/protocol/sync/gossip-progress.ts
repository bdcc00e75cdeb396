/**
 * Decides whether gossip is keeping this node and one peer up to date. If so, the node can skip an anti-entropy session
 * with that peer, in which the two would compare and repair their states.
 *
 * A dot is the id of a write, and a version vector is the set of dots that a node has seen.
 *
 * While clients write, the Merkle roots of the two nodes always differ, even though gossip delivers every record. A
 * session would only send those records again. So this module takes a checkpoint of both nodes' version vectors.
 * Different roots are ignored as long as each node soon receives everything that the other node had at the checkpoint.
 */
import { VersionVector } from '../state/version-vector.ts';
import type { ExchangedDots } from './delta.ts';
import {
  MAX_POLL_VECTOR_AUTHORS,
  MAX_POLL_VECTOR_RANGES,
  BEACON_WAIT_FACTOR,
  STALE_CHECKPOINT_FACTOR,
} from './options.ts';

/** All times are in milliseconds, and points in time are on the monotonic clock. */
export interface ProgressTimes {
  readonly now: number;
  /** When the Merkle roots of the two nodes began to differ. */
  readonly rootsDifferSince: number;
  /** When the peer last reported its state in a beacon, which is part of each heartbeat and poll. */
  readonly beaconAt: number;
  /** How long the delivery of a record may take. */
  readonly deliveryMs: number;
}

/** What the two nodes had seen at one moment. */
interface Checkpoint {
  readonly createdAt: number;
  readonly localVector: VersionVector;
  /** Null if the peer had reported no vector. */
  readonly peerVector: VersionVector | null;
  /** The dots that were already overdue, but that sessions with other peers were delivering. */
  readonly overdueDots: VersionVector;
  /** True if the previous checkpoint was very old, for example because this process had been frozen. */
  readonly isAfterLongPause: boolean;
}

const NO_DOTS = new VersionVector();

/** Decides from version vectors whether gossip keeps this node and one peer up to date. */
export class GossipProgress {
  #checkpoint: Checkpoint | null = null;

  /**
   * True if this node may lack many records although `checkIsKeepingUp` returns true. A full comparison should then be
   * postponed, because it would fetch all those records from this peer too.
   */
  get mayBeBehind(): boolean {
    if (this.#checkpoint === null) return false;
    return this.#checkpoint.isAfterLongPause || this.#checkpoint.overdueDots.rangeCount > 0;
  }

  /**
   * Checks the progress since the checkpoint, and takes a new checkpoint once both nodes have reached the old one.
   *
   * @param getDotsFromOtherPeers Returns the dots that sessions with other peers are delivering fast enough (see
   *   donor-selector.ts).
   * @returns False if there is evidence that gossip and those sessions do not keep both nodes up to date.
   */
  checkIsKeepingUp(
    times: ProgressTimes,
    localVector: VersionVector,
    exchangedDots: ExchangedDots,
    getDotsFromOtherPeers: () => VersionVector = () => NO_DOTS,
  ): boolean {
    const { now, rootsDifferSince, deliveryMs } = times;
    const peerVector = exchangedDots.peerVector;
    const checkpoint = this.#findCheckpointSince(rootsDifferSince);
    const hasDeadlinePassed = checkpoint !== null && now - checkpoint.createdAt >= deliveryMs;

    // First check that this node has received the peer's records. After the deadline, it must have everything that the
    // peer had at the checkpoint. Before the deadline, only the dots that were already overdue at the checkpoint count.
    const expectedDots = hasDeadlinePassed ? checkpoint.peerVector : checkpoint?.overdueDots;
    let overdueDots = NO_DOTS;
    // A `rangeCount` above 0 means that a vector is not empty. `computeUnreceived` ignores the dots that a session has
    // already dealt with, because a record that was replaced in transit never arrives.
    if (expectedDots && expectedDots.rangeCount > 0)
      overdueDots = exchangedDots.computeUnreceived(expectedDots, localVector);
    if (overdueDots.rangeCount > 0 && !overdueDots.isSubsetOf(getDotsFromOtherPeers())) return false;

    // Then check that the peer has received this node's records.
    if (checkpoint !== null) {
      if (!hasDeadlinePassed) return true;
      if (peerVector === null) return false;

      // If neither vector has changed, new writes do not explain why the roots differ.
      const hasAnyVectorChanged =
        !checkpoint.localVector.equals(localVector) || checkpoint.peerVector?.equals(peerVector) === false;
      const isKeepingUp =
        hasAnyVectorChanged && exchangedDots.computeMissingOnPeer(checkpoint.localVector).rangeCount === 0;
      if (!isKeepingUp) return isWaitingForNewerBeacon(checkpoint, times);
    }

    // There is no current checkpoint, or both nodes have reached it, so a new checkpoint is taken.
    const isAfterLongPause =
      checkpoint !== null && now - checkpoint.createdAt >= STALE_CHECKPOINT_FACTOR * deliveryMs;
    this.#checkpoint = {
      createdAt: now,
      localVector: localVector.clone(),
      peerVector: peerVector?.clone() ?? null,
      overdueDots,
      isAfterLongPause,
    };
    return true;
  }

  /** Returns the checkpoint, or null if there is none or if it was taken before the given time. */
  #findCheckpointSince(earliestTime: number): Checkpoint | null {
    const checkpoint = this.#checkpoint;
    return checkpoint !== null && checkpoint.createdAt >= earliestTime ? checkpoint : null;
  }
}

/**
 * A beacon from before the delivery deadline may not reflect records that were still in transit. In that case this node
 * waits a limited time for a newer beacon.
 */
function isWaitingForNewerBeacon(
  checkpoint: Checkpoint,
  { now, beaconAt, deliveryMs }: ProgressTimes,
): boolean {
  const isBeaconTooEarly = beaconAt - checkpoint.createdAt < deliveryMs;
  return isBeaconTooEarly && now - checkpoint.createdAt < BEACON_WAIT_FACTOR * deliveryMs;
}

/** Returns a copy of the vector for the response to an HTTP poll, or null if the vector is too long for that. */
export function copyVectorForPoll(vector: VersionVector): VersionVector | null {
  const fitsInResponse =
    vector.authorCount <= MAX_POLL_VECTOR_AUTHORS && vector.rangeCount <= MAX_POLL_VECTOR_RANGES;
  return fitsInResponse ? vector.clone() : null;
}
