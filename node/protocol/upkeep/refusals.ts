/**
 * Remembers the records that this node has refused. A record is refused if its timestamp is too far ahead of the node's
 * clock, if its author may not write its key, or if there is no space. record-filter.ts adds the records.
 *
 * When the node synchronises with a peer, it does not request these records again until it can accept them. Otherwise a
 * peer with a wrong clock, for example, would send the same megabytes every time.
 *
 * Refused records can block the garbage collection of deleted keys. record-filter.ts then forces a retry, by calling
 * `expire(Number.MAX_SAFE_INTEGER)`.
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

/** The `acceptableAtMs` of a record that is requested again only on a forced retry. */
const ONLY_ON_FORCED_RETRY = Number.MAX_SAFE_INTEGER;
/** The `acceptableAtMs` of a record that waits for free space. It never expires, not even on a forced retry. */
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
    // Any peer may have this record, so all peers must be checked again.
    this.#peersWithoutRefusedRecords.clear();
    const isNewRefusal = !this.#noSpaceDots.has(record.dot);

    const { authorCount, rangeCount } = this.#noSpaceDots;

    // The size of the vector is limited. A known author (one with a sequence above 0) takes no additional author slot.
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
   * Notes that this peer has none of the records that were refused for lack of space. The next such refusal clears the
   * note.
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
   * Forgets the matching refusals, and subtracts their dots from `#refusedDots`. Do not rebuild that vector instead. A
   * rebuild can take seconds, and a malicious member could trigger it again and again.
   *
   * @param releasedDots Further dots to remove from `#refusedDots`. This method modifies that vector.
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
