/**
 * Determines the stable serial for one peer. A serial is a record's position in the local store. The peer has every
 * record up to the stable serial. Tombstones (the records of deletes) may be garbage-collected up to the lowest stable
 * serial of all members (ADR 36).
 *
 * A serial becomes stable in two steps:
 *
 * - Step 1: The peer has seen everything that this node had at that serial.
 * - Step 2: This node has seen everything that the peer had by then. Otherwise an old value could arrive after its
 *   tombstone was collected, and the deleted key would come back.
 *
 * There are three ways to show that both steps are complete:
 *
 * - The two nodes have equal Merkle roots. This does not happen while clients keep writing.
 * - The version vectors (the sets of writes that the nodes have seen) show it. This fails if a vector is too long to
 *   send.
 * - The nodes compare all their records three times in a row. In a comparison, the peer first lists the ids of its
 *   records, and then sends those that this node lacks. The first two comparisons are the two steps. A record that is
 *   listed in the second may never arrive, so a third is needed. If the peer then no longer lists that record, the
 *   record had been replaced, and nothing is missing.
 *
 * @see Baquero, Almeida, Shoker, "Pure Operation-Based Replicated Data Types", 2017: causal stability
 */
import { always, sometimes } from '../assertions.ts';
import type { RecordId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import type { VersionVector } from '../state/version-vector.ts';
import type { ExchangedDots } from './delta.ts';
import { STABILITY_OVERDUE_MS } from './options.ts';

/** A serial that becomes stable once both steps are complete. */
interface Checkpoint {
  readonly serial: number;
  /** This node's version vector at that serial. */
  readonly localVector: VersionVector;
  /** The peer's version vector when the first step was completed, or null before that. */
  peerVector: VersionVector | null;
  /** When the checkpoint was taken or the last sync session with the peer ended, in ms on the monotonic clock. */
  waitingSince: number;
}

/** The result of a full comparison in which neither node has refused a record. */
export interface ComparisonResult {
  /** This node's last serial when the comparison began. */
  readonly serial: number;
  /** The records that the peer listed but did not send. */
  readonly undeliveredIds: ReadonlySet<RecordId>;
}

interface ConsecutiveComparison extends ComparisonResult {
  /** The serial of the preceding comparison in the same series, or 0 if this comparison is the first. */
  readonly previousSerial: number;
}

/** Tracks how much of the local store one peer certainly has. */
export class StabilityTracker {
  #stableSerial = 0;
  #checkpoint: Checkpoint | null = null;
  #lastComparison: ConsecutiveComparison | null = null;

  /** The serial up to which the peer has all records, or 0 if nothing is known. */
  get stableSerial(): number {
    return this.#stableSerial;
  }

  /**
   * Whether the checkpoint has waited for so long that a sync session with the peer is needed. Normally the version
   * vectors in the heartbeats complete both steps without a session.
   */
  isOverdue(now: number): boolean {
    return this.#checkpoint !== null && now - this.#checkpoint.waitingSince >= STABILITY_OVERDUE_MS;
  }

  /** Restarts the wait that `isOverdue` measures. */
  onSessionEnd(now: number): void {
    if (this.#checkpoint !== null) this.#checkpoint.waitingSince = now;
  }

  /** @param comparison The result, or null if the comparison has skipped records, which ends the series. */
  onComparison(comparison: ComparisonResult | null): void {
    if (comparison === null) {
      this.#lastComparison = null;
      return;
    }

    const previous = this.#lastComparison;
    // A record that the peer has listed twice without sending it was withheld rather than replaced. That ends a series.
    const previouslyUndeliveredIds = [...(previous?.undeliveredIds ?? [])];
    const isRecordWithheld = previouslyUndeliveredIds.some((id) => comparison.undeliveredIds.has(id));
    const continuesSeries = previous !== null && !isRecordWithheld;

    if (continuesSeries) {
      // If this comparison is the third, `previous` is the second, and remembers the serial of the first (otherwise 0).
      const firstComparisonSerial = previous.previousSerial;
      this.#stableSerial = Math.max(this.#stableSerial, firstComparisonSerial);
    }
    this.#lastComparison = { ...comparison, previousSerial: continuesSeries ? previous.serial : 0 };
  }

  /** Makes everything up to this node's latest serial stable, because the peer has the same Merkle root. */
  onEqualRoots(lastSerial: number): void {
    always(lastSerial >= this.#stableSerial, "a peer's stable serial never exceeds this node's last serial");
    this.#stableSerial = lastSerial;
    this.#lastComparison = null;
    this.#checkpoint = null;
  }

  /**
   * Takes a checkpoint if there is none, and checks whether the version vectors complete both steps.
   *
   * @param exchangedDots What this node knows about the peer's records. A dot is the id of one write, and consists of
   *   the author and a sequence number.
   */
  onDifferentRoots(
    replica: Pick<Replica, 'lastSerial' | 'vector' | 'iterateLiveDots'>,
    exchangedDots: ExchangedDots,
    now: number,
  ): void {
    const { lastSerial, vector } = replica;
    this.#checkpoint ??= {
      serial: lastSerial,
      localVector: vector.clone(),
      peerVector: null,
      waitingSince: now,
    };
    const checkpoint = this.#checkpoint;

    // Step 1: the peer must have everything that this node had at the checkpoint.
    const peerVector = exchangedDots.peerVector;
    if (peerVector === null || exchangedDots.computeMissingOnPeer(checkpoint.localVector).dotCount > 0)
      return;

    // `computeMissingOnPeer` subtracts both the peer's vector and the records that this node has pushed to the peer.
    // But the peer may have lost the pushed records by restoring a backup. So every live record (one that has not been
    // replaced) of the checkpoint must also be in the peer's vector alone.
    const [firstUnseenLiveDot] = replica.iterateLiveDots(checkpoint.localVector.subtract(peerVector), null);
    if (firstUnseenLiveDot !== undefined) return;

    // Step 2: this node must have everything that the peer had by then. If the peer's vector has shrunk, the peer has
    // lost records in a crash or a restore. Those records will never arrive, so the step starts again.
    if (checkpoint.peerVector === null || !checkpoint.peerVector.isSubsetOf(peerVector))
      checkpoint.peerVector = peerVector.clone();
    if (exchangedDots.computeUnreceived(checkpoint.peerVector, vector).rangeCount > 0) return;

    // `sometimes` only marks a case that the tests should reach.
    sometimes(true, 'tombstones become stable although the roots differ');
    this.#stableSerial = Math.max(this.#stableSerial, checkpoint.serial);
    this.#checkpoint = null;
  }
}
