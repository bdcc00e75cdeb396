/**
 * Remembers records that were refused, because their stamps are too far ahead of our clock or because there is no room.
 * They are not requested again until they can be accepted. Otherwise a member with a wrong clock, or with more room,
 * would send the same megabytes in every session. Waiting tombstones cause an earlier request (`REFUSED_RETRY_MS`).
 */
import type { NodeId, RecordId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { VersionVector } from '../state/version-vector.ts';
import { REFUSED_AUTHORS_MAX, REFUSED_MAX } from './options.ts';

interface Refused {
  readonly record: Pick<SignedRecord, 'dot'>;
  /** wall clock, ms, from which it may be taken; Infinity: when there is room */
  readonly from: number;
}

/** A bounded set of refused records, each with the condition on which it is requested again. */
export class Refusals {
  readonly #aheadMaxMs: number;
  readonly #refused = new Map<RecordId, Refused>();
  #dots = new VersionVector();
  /** dots for which there was no room, including records that are not remembered */
  #noSpace = new VersionVector();
  /** members that have none of those records any more */
  readonly #cleared = new Set<NodeId>();
  /** when the first refused record becomes acceptable */
  #nextFrom = Infinity;

  /** @param aheadMaxMs how far a stamp may be ahead */
  constructor(aheadMaxMs: number) {
    this.#aheadMaxMs = aheadMaxMs;
  }

  /** Dots of all records that are refused for now. */
  get dots(): VersionVector {
    return this.#dots;
  }

  has(id: RecordId): boolean {
    return this.#refused.has(id);
  }

  /** Notes a record whose stamp is too far ahead. @returns whether it is new */
  add(record: SignedRecord): boolean {
    return this.#record(record, record.stamp.wallMs - this.#aheadMaxMs);
  }

  /** Notes a record whose author may never write its key. @returns whether it is new */
  addOutOfPlace(record: SignedRecord): boolean {
    return this.#record(record, Number.MAX_SAFE_INTEGER);
  }

  /** Notes a record that there is no room for. @returns whether it is new */
  addNoSpace(record: SignedRecord): boolean {
    this.#cleared.clear();
    const isNew = !this.#noSpace.has(record.dot);
    const { authorCount, size } = this.#noSpace;
    const isAuthorKept = authorCount < REFUSED_AUTHORS_MAX || this.#noSpace.last(record.dot.author) > 0;
    if (isAuthorKept && size < REFUSED_MAX) {
      this.#noSpace.add(record.dot);
      this.#dots.add(record.dot);
    }
    this.#record(record, Infinity);
    return isNew;
  }

  /** Something is missing here because there was no room. */
  get lacksSpace(): boolean {
    return this.#noSpace.count > 0;
  }

  /** A full comparison found no refused record at this member. That holds until the next one is refused. */
  markCleared(id: NodeId): void {
    if (this.lacksSpace) this.#cleared.add(id);
  }

  isCleared(id: NodeId): boolean {
    return this.#cleared.has(id);
  }

  /** There is room again, or nothing is missing any more. */
  forgetNoSpace(): void {
    if (!this.lacksSpace) return;
    const freed = this.#noSpace;
    this.#noSpace = new VersionVector();
    this.#forget((from) => from === Infinity, freed);
  }

  #record({ id, dot }: SignedRecord, from: number): boolean {
    if (this.#refused.has(id)) return false;
    if (this.#refused.size >= REFUSED_MAX) return true;
    this.#refused.set(id, { record: { dot }, from });
    this.#dots.add(dot);
    this.#nextFrom = Math.min(this.#nextFrom, from);
    return true;
  }

  /** @returns whether something may be taken now that could not before */
  expire(wallMs: number): boolean {
    if (wallMs < this.#nextFrom) return false;
    this.#forget((from) => wallMs >= from, new VersionVector());
    return true;
  }

  /**
   * Removes what is over, and rebuilds nothing. A liar can make one record due in every tick, and building a vector of
   * `REFUSED_MAX` scattered dots takes seconds.
   *
   * @param freed more dots to remove; the method adds to it
   */
  #forget(isOver: (from: number) => boolean, freed: VersionVector): void {
    const over: Refused[] = [];
    for (const [id, refused] of this.#refused)
      if (isOver(refused.from) && this.#refused.delete(id)) over.push(refused);
    // A vector grows fastest in ascending order.
    for (const { record } of over.sort((a, b) => a.record.dot.sequence - b.record.dot.sequence))
      freed.add(record.dot);
    this.#dots = this.#dots.without(freed.without(this.#noSpace));
    this.#nextFrom = Infinity;
    for (const { record, from } of this.#refused.values()) {
      // Two records may share a dot.
      if (freed.has(record.dot)) this.#dots.add(record.dot);
      this.#nextFrom = Math.min(this.#nextFrom, from);
    }
  }
}
