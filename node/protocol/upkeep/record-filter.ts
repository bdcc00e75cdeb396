/**
 * Processes the records that arrive from other nodes. Each record is either merged into the local state, or refused for
 * now. Refused records are remembered (see refusals.ts), so that this node does not request them again at once.
 *
 * This folder contains the node's housekeeping. Its other files check the clock (own-clock.ts), expire values
 * (expiries.ts), garbage-collect the records of deletes (tombstones.ts), resolve oversized conflicts
 * (sibling-limiter.ts), and find and repair damaged values (scrub.ts and repair.ts).
 */
import { sometimes } from '../assertions.ts';
import type { LungName } from '../events.ts';
import type { NodeId } from '../ids.ts';
import { listCompetingRecords } from '../state/key-view.ts';
import type { SignedRecord, VerifiedRecord } from '../state/record.ts';
import { isAuthorAllowed } from '../state/reserved.ts';
import type { Replica } from '../state/replica.ts';
import type { Step } from '../step.ts';
import type { SiblingLimiter } from './sibling-limiter.ts';
import { MAX_TRACKED_AUTHORS, REFUSAL_RETRY_INTERVAL_MS } from './options.ts';
import type { Refusals } from './refusals.ts';

export interface RecordFilterResult {
  /** The records that have just become part of the local state. */
  readonly newRecords: readonly SignedRecord[];
  /** How many records were refused for now. */
  readonly refused: number;
  /** The positions in the input, in ascending order, of the records that newer records had already replaced. */
  readonly covered: readonly number[];
}

export interface RecordFilterDependencies {
  /** Whether this node is in contact with the given node, or counts it as a member. */
  readonly isKnownNode: (id: NodeId) => boolean;
  /**
   * Called when a peer has sent a value that was deleted, after this node had garbage-collected the tombstone (the
   * record of the delete). The peer still needs that tombstone.
   */
  readonly onPeerLacksTombstone: (id: NodeId) => void;
  /** Whether this node may write, and the other members accept its records. */
  readonly canWrite: () => boolean;
}

/**
 * A conflict is reported each time it grows, until it has this many records. A larger conflict is reported only when
 * its size is a power of two.
 */
const MAX_ALWAYS_REPORTED_CONFLICT_SIZE = 4;
/** An event about values that were deleted again names at most this many keys. */
const MAX_REPORTED_KEYS = 10;

/** Merges the records that peers send, and remembers the records that it refuses. */
export class RecordFilter {
  /** The current step of the protocol's state machine. It provides the time, and collects the emitted events. */
  readonly #step: Step;
  readonly #replica: Replica;
  readonly #refusals: Refusals;
  readonly siblingLimiter: SiblingLimiter;
  readonly #dependencies: RecordFilterDependencies;
  /**
   * Since when refused records have been blocking the garbage collection of tombstones, in milliseconds on the
   * monotonic clock. Null if they are not blocking it.
   */
  #collectionBlockedSince: number | null = null;

  constructor(
    step: Step,
    replica: Replica,
    refusals: Refusals,
    siblingLimiter: SiblingLimiter,
    dependencies: RecordFilterDependencies,
  ) {
    this.#dependencies = dependencies;
    this.#step = step;
    this.siblingLimiter = siblingLimiter;
    this.#replica = replica;
    this.#refusals = refusals;
  }

  /**
   * Merges or refuses each record, and emits an event the first time that a record is refused.
   *
   * @param lung The transport over which the records arrived, which the events include.
   */
  merge(records: readonly VerifiedRecord[], sender: NodeId, lung: LungName): RecordFilterResult {
    const newRecords: SignedRecord[] = [];
    const replacedPositions: number[] = [];
    let refusedCount = 0;

    // mutation point: admit-each
    for (const [position, record] of records.entries()) {
      const isAuthorAllowedToWriteKey = isAuthorAllowed(record);
      if (!isAuthorAllowedToWriteKey) {
        refusedCount += 1;
        const isNewRefusal = this.#refusals.addForbiddenRecord(record);
        if (isNewRefusal) this.#emitRefusal(sender, lung, 'reserved_key');
        continue;
      }

      const exceedsAuthorLimit = this.#wouldExceedAuthorLimit(record.dot.author);
      const outcome = exceedsAuthorLimit ? 'full' : this.#replica.merge(record, this.#step.wallMs);
      // `sometimes` marks a rare case for the coverage report, and does nothing at run time.
      sometimes(outcome === 'ahead', 'a record from the future is refused');
      sometimes(outcome === 'full', 'a record is refused for lack of room');
      sometimes(outcome === 'crowded', 'a record is refused because its key has too many siblings');

      switch (outcome) {
        case 'fresh':
          newRecords.push(record);
          this.#checkForConflict(record.key);
          break;
        case 'ahead': {
          refusedCount += 1;
          const isNewRefusal = this.#refusals.addFutureRecord(record);
          if (isNewRefusal) this.#emitRefusal(sender, lung, 'stamp_too_far_ahead');
          break;
        }
        case 'full':
        case 'crowded':
          refusedCount += 1;
          this.#refuseForLackOfSpace(record, outcome, sender, lung);
          break;
        // A newer record has already replaced this record.
        case 'covered':
          replacedPositions.push(position);
          break;
        // This node already has the record.
        case 'known':
          break;
      }
    }

    // If the sender has sent a deleted value, it still needs the tombstone. `Replica.merge` therefore restores
    // (revives) such a tombstone if it was already garbage-collected.
    const revivedTombstones = this.#replica.replacementChecker.drainRevived();
    if (revivedTombstones.length > 0) this.#dependencies.onPeerLacksTombstone(sender);
    newRecords.push(...revivedTombstones, ...this.#deleteUnprovenValues(sender));

    return { newRecords, refused: refusedCount, covered: replacedPositions };
  }

  /**
   * Writes new tombstones for the values that the sender has offered although they were deleted so long ago that their
   * tombstones are forgotten. The sender then has signed proof, and drops the values.
   *
   * A node that cannot write now skips the values. The next comparison with the sender brings them up again.
   */
  #deleteUnprovenValues(sender: NodeId): readonly SignedRecord[] {
    const replica = this.#replica;
    const values = replica.replacementChecker.drainUnprovenValues();
    if (values.length === 0 || !this.#dependencies.canWrite()) return [];

    const tombstones: SignedRecord[] = [];
    for (const value of values) {
      if (replica.quotas.hasRoomForTombstone())
        tombstones.push(replica.deleteRecord(value, this.#step.wallMs));
    }
    if (tombstones.length === 0) return [];
    replica.seal();

    sometimes(true, 'a value whose tombstone is forgotten is deleted again');
    const keys = tombstones.slice(0, MAX_REPORTED_KEYS).map(({ key }) => key);
    this.#step.emit({ type: 'deleted_again', peer: sender, records: tombstones.length, keys });
    return tombstones;
  }

  /**
   * Forgets the refusals whose reason no longer applies. Call this in every tick.
   *
   * @returns Whether previously refused records should be requested again.
   */
  expireRefusals(): boolean {
    const hasSpaceAgain = this.#refusals.lacksSpace && this.#replica.quotas.hasHeadroom();
    if (hasSpaceAgain) this.#refusals.forgetSpaceRefusals();

    // To retry all refused records at once, pretend that it is the far future, when their refusals have expired.
    // Refusals for lack of space do not expire with time, and are handled above.
    const expiryTimeMs = this.#advanceRetryTimer() ? Number.MAX_SAFE_INTEGER : this.#step.wallMs;
    const hasExpiredRefusals = this.#refusals.expire(expiryTimeMs);
    return hasExpiredRefusals || hasSpaceAgain;
  }

  /**
   * Returns whether it is time to request the refused records again.
   *
   * Tombstones cannot be garbage-collected while there are refused records. A new request may show that those records
   * no longer exist, so a retry is due once per interval while the collection is blocked.
   */
  #advanceRetryTimer(): boolean {
    const { now } = this.#step;
    const hasRefusedRecords = this.#refusals.dots.rangeCount > 0;
    const isCollectionBlocked = this.#replica.tombstoneCount > 0 && hasRefusedRecords;
    if (!isCollectionBlocked) {
      this.#collectionBlockedSince = null;
      return false;
    }

    this.#collectionBlockedSince ??= now;
    const isRetryDue = now - this.#collectionBlockedSince >= REFUSAL_RETRY_INTERVAL_MS;
    if (isRetryDue) this.#collectionBlockedSince = null;
    return isRetryDue;
  }

  /**
   * Emits the problems that merges have found since the last call: authors that have signed two records with the same
   * sequence number, and keys with too many concurrent records.
   */
  emitIncidents(): void {
    for (const incident of this.#replica.drainIncidents()) this.#step.emit(incident);
  }

  /** An author is remembered forever, so the number of authors is limited. Known nodes are exempt from the limit. */
  #wouldExceedAuthorLimit(author: NodeId): boolean {
    const { vector } = this.#replica;
    if (vector.authorCount < MAX_TRACKED_AUTHORS) return false;

    const isNewAuthor = vector.getLastSequence(author) === 0;
    return isNewAuthor && !this.#dependencies.isKnownNode(author);
  }

  /** @param cause `full` if the node has no space, or `crowded` if the key has too many concurrent records. */
  #refuseForLackOfSpace(
    record: SignedRecord,
    cause: 'full' | 'crowded',
    sender: NodeId,
    lung: LungName,
  ): void {
    if (cause === 'crowded') {
      // The sibling limiter resolves oversized conflicts. It does not know about a conflict from before this node's
      // start. The mode `stub` leaves large values on disk, because only the number of records is needed.
      const liveRecords = this.#replica.getLiveRecords(record.key, 'stub');
      this.siblingLimiter.track(record.key, liveRecords.length);
    }

    const isNewRefusal = this.#refusals.addRecordWithoutSpace(record);
    if (isNewRefusal) this.#emitRefusal(sender, lung, cause === 'full' ? 'state_full' : 'too_many_siblings');
  }

  /** If the key has several concurrent records, reports the conflict and informs the sibling limiter. */
  #checkForConflict(key: string): void {
    const liveRecords = this.#replica.getLiveRecords(key, 'stub');
    if (liveRecords.length < 2) return;

    // Live records are the records that nothing has replaced. Some of them, such as the tombstone of an expired value,
    // do not count towards a conflict.
    const conflictSize = listCompetingRecords(liveRecords).length;
    const isPowerOfTwo = Number.isInteger(Math.log2(conflictSize));
    const isReportedSize = conflictSize <= MAX_ALWAYS_REPORTED_CONFLICT_SIZE || isPowerOfTwo;
    if (conflictSize >= 2 && isReportedSize)
      this.#step.emit({ type: 'conflict', key, siblings: conflictSize - 1 });

    this.siblingLimiter.track(key, liveRecords.length);
  }

  #emitRefusal(peer: NodeId, lung: LungName, reason: string): void {
    this.#step.emit({ type: 'refused', peer, lung, what: 'record', reason });
  }
}
