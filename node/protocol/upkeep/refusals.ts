/**
 * Remembers the records that this node has refused, because their timestamps are too far ahead of its clock, because
 * their author may not write their key, or because there is no space. record-filter.ts adds the records.
 *
 * Anti-entropy, which compares the states of two nodes and repairs the difference, does not request these records again
 * until they can be accepted. Otherwise a member with a wrong clock or with more space would send the same megabytes in
 * every session.
 *
 * Refused records can block the garbage collection of tombstones (the records of deletes). In that case,
 * record-filter.ts periodically forces a retry, by calling `expire` with the time `Number.MAX_SAFE_INTEGER`.
 *
 * A dot is a record's author and sequence number, and a `VersionVector` is a set of dots.
 */
import type { NodeId, RecordId } from '../ids.ts';
import type { Dot, SignedRecord } from '../state/record.ts';
import { VersionVector } from '../state/version-vector.ts';
import { MAX_REFUSED_AUTHORS, MAX_REFUSED_RECORDS } from './options.ts';

interface Refusal {
  readonly dot: Dot;
  /** When the record becomes acceptable, in milliseconds since the epoch, or one of the two special values below. */
  readonly acceptableAtMs: number;
}

/** The record never becomes acceptable. Only the time that a forced retry passes to `expire` reaches this value. */
const ONLY_ON_FORCED_RETRY = Number.MAX_SAFE_INTEGER;
/** The record becomes acceptable when there is space. No time reaches this value, not even that of a forced retry. */
const WHEN_SPACE_IS_FREE = Infinity;

/** A bounded set of refused records, each with the condition on which it is requested again. */
export class Refusals {
  readonly #maxSkewMs: number;
  readonly #refusalsById = new Map<RecordId, Refusal>();
  #refusedDots = new VersionVector();
  /** The dots that were refused for lack of space, including those of records that did not fit into `#refusalsById`. */
  #noSpaceDots = new VersionVector();
  /** The peers that are known to have none of the records that were refused for lack of space. */
  readonly #peersWithoutRefusedRecords = new Set<NodeId>();
  /** The earliest time at which a refused record becomes acceptable. */
  #nextAcceptableAtMs = Infinity;

  /** @param maxSkewMs How far the timestamp of an acceptable record may be ahead of the local clock. */
  constructor(maxSkewMs: number) {
    this.#maxSkewMs = maxSkewMs;
  }

  /** The dots of all records that are currently refused. */
  get dots(): VersionVector {
    return this.#refusedDots;
  }

  has(id: RecordId): boolean {
    return this.#refusalsById.has(id);
  }

  /** Adds a record whose timestamp is too far ahead. Returns whether the refusal is new. */
  addFutureRecord(record: SignedRecord): boolean {
    return this.#remember(record, record.stamp.wallMs - this.#maxSkewMs);
  }

  /** Adds a record whose author is not allowed to write its key. Returns whether the refusal is new. */
  addForbiddenRecord(record: SignedRecord): boolean {
    return this.#remember(record, ONLY_ON_FORCED_RETRY);
  }

  /** Adds a record for which there is no space. Returns whether the refusal is new. */
  addRecordWithoutSpace(record: SignedRecord): boolean {
    // Any peer may have this record, so no peer is known to be free of refused records any longer.
    this.#peersWithoutRefusedRecords.clear();
    const isNewRefusal = !this.#noSpaceDots.has(record.dot);

    const { authorCount, rangeCount } = this.#noSpaceDots;
    // Once the limit is reached, only authors that already have a dot in the vector (a sequence above 0) are tracked.
    const canTrackAuthor =
      authorCount < MAX_REFUSED_AUTHORS || this.#noSpaceDots.getLastSequence(record.dot.author) > 0;
    if (canTrackAuthor && rangeCount < MAX_REFUSED_RECORDS) {
      this.#noSpaceDots.add(record.dot);
      this.#refusedDots.add(record.dot);
    }

    this.#remember(record, WHEN_SPACE_IS_FREE);
    return isNewRefusal;
  }

  /** True if this node lacks records because it had no space for them. */
  get lacksSpace(): boolean {
    return this.#noSpaceDots.dotCount > 0;
  }

  /**
   * Records that a comparison of all records has found no refused record on this peer. The mark lasts until the next
   * record is refused for lack of space.
   */
  markPeerFreeOfRefusedRecords(id: NodeId): void {
    if (this.lacksSpace) this.#peersWithoutRefusedRecords.add(id);
  }

  isPeerFreeOfRefusedRecords(id: NodeId): boolean {
    return this.#peersWithoutRefusedRecords.has(id);
  }

  /** Forgets the refusals for lack of space. Call this when there is space again, or no peer has those records. */
  forgetSpaceRefusals(): void {
    if (!this.lacksSpace) return;

    const releasedDots = this.#noSpaceDots;
    this.#noSpaceDots = new VersionVector();
    this.#forgetMatching((acceptableAtMs) => acceptableAtMs === WHEN_SPACE_IS_FREE, releasedDots);
  }

  /**
   * Remembers a refusal unless `#refusalsById` is full. Returns whether the refusal is new, even if it does not fit.
   */
  #remember({ id, dot }: SignedRecord, acceptableAtMs: number): boolean {
    if (this.#refusalsById.has(id)) return false;
    if (this.#refusalsById.size >= MAX_REFUSED_RECORDS) return true;

    this.#refusalsById.set(id, { dot, acceptableAtMs });
    this.#refusedDots.add(dot);
    this.#nextAcceptableAtMs = Math.min(this.#nextAcceptableAtMs, acceptableAtMs);
    return true;
  }

  /** Forgets the refusals of the records that are acceptable at this time. Returns whether there were any. */
  expire(wallMs: number): boolean {
    if (wallMs < this.#nextAcceptableAtMs) return false;

    this.#forgetMatching((acceptableAtMs) => wallMs >= acceptableAtMs, new VersionVector());
    return true;
  }

  /**
   * Forgets the matching refusals. Their dots are subtracted from `#refusedDots`. Rebuilding that vector would be
   * simpler, but takes seconds for `MAX_REFUSED_RECORDS` scattered dots, and a malicious member could cause that in
   * every tick.
   *
   * @param releasedDots Further dots to release. This method adds the dots of the matching refusals to that vector.
   */
  #forgetMatching(shouldForget: (acceptableAtMs: number) => boolean, releasedDots: VersionVector): void {
    const forgottenDots: Dot[] = [];
    for (const [id, { dot, acceptableAtMs }] of this.#refusalsById) {
      if (!shouldForget(acceptableAtMs)) continue;
      this.#refusalsById.delete(id);
      forgottenDots.push(dot);
    }

    // Adding dots to a vector is fastest in ascending order.
    forgottenDots.sort((a, b) => a.sequence - b.sequence);
    for (const dot of forgottenDots) releasedDots.add(dot);
    // A dot that is still refused for lack of space stays refused.
    const removableDots = releasedDots.subtract(this.#noSpaceDots);
    this.#refusedDots = this.#refusedDots.subtract(removableDots);

    this.#nextAcceptableAtMs = Infinity;
    for (const { dot, acceptableAtMs } of this.#refusalsById.values()) {
      // Two records may have the same dot, so a released dot may still belong to a remaining refusal.
      if (releasedDots.has(dot)) this.#refusedDots.add(dot);
      this.#nextAcceptableAtMs = Math.min(this.#nextAcceptableAtMs, acceptableAtMs);
    }
  }
}
