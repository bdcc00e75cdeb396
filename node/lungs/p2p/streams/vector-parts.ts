/**
 * Sends version vectors that are too long for one heartbeat. A stream loses nothing, so each beat carries only dots
 * that the earlier ones lacked. Once the receiver has caught up, that is one range for each author who writes.
 *
 * A sender and a receiver belong to one stream.
 */
import { FrameError } from '../../../errors.ts';
import { VersionVector } from '../../../protocol/state/version-vector.ts';
import { BEACON_AUTHORS_MAX, BEACON_RANGES_MAX, BEACON_WRITERS_MAX } from '../../../protocol/sync/options.ts';

/** A vector with up to this many ranges is sent whole. */
const WHOLE_RANGES_MAX = 64;
/** With `BEACON_WRITERS_MAX` authors, a part takes 3,713 bytes at most. */
const PART_RANGES_MAX = 96;
/** The sum of the parts may still have holes that the vector has closed. */
const SUM_RANGES_MAX = 2 * BEACON_RANGES_MAX;
/** A member sends four a second by default. One may take 0.4 ms, which no share of ADR 43 counts. */
const ADDITIONS_PER_SECOND_MAX = 100;

export interface VectorPart {
  readonly dots: VersionVector;
  /** it adds to the earlier parts; otherwise it replaces them */
  readonly isAddition: boolean;
  /** the sum is not the sender's vector yet */
  readonly hasMore: boolean;
}

/** Remembers what one stream has carried, and chooses the next part. */
export class VectorSender {
  #sent: VersionVector | null = null;

  /** The result must reach the receiver, unless the stream ends. */
  next(vector: VersionVector): VectorPart {
    const before = this.#sent;
    const isAddition =
      before !== null &&
      vector.size > WHOLE_RANGES_MAX &&
      before.size + PART_RANGES_MAX <= SUM_RANGES_MAX &&
      before.isWithin(vector);
    const lacking = isAddition ? vector.without(before) : vector;
    const rangesMax = lacking.authorCount > BEACON_WRITERS_MAX ? BEACON_WRITERS_MAX : PART_RANGES_MAX;
    const hasMore = lacking.size > rangesMax;
    const dots = hasMore ? lacking.firstRanges(rangesMax) : lacking;
    this.#sent = hasMore ? vector.without(lacking.without(dots)) : vector.clone();
    return { dots, isAddition, hasMore };
  }
}

/** Sums the parts of one stream. */
export class VectorReceiver {
  #sum = new VersionVector();

  /**
   * @returns the sender's vector; null while parts are missing
   * @throws FrameError when a part or the sum exceeds the limits
   */
  receive({ dots, isAddition, hasMore }: VectorPart): VersionVector | null {
    if (dots.size > PART_RANGES_MAX) throw new FrameError(`beat with ${dots.size} ranges`);
    if (isAddition) this.#sum.join(dots);
    else this.#sum = dots.clone();
    const { size, authorCount } = this.#sum;
    if (size > SUM_RANGES_MAX || authorCount > BEACON_AUTHORS_MAX)
      throw new FrameError(`beats with ${size} ranges of ${authorCount} authors`);
    return hasMore ? null : this.#sum.clone();
  }
}

/** Limits one peer's additions on all its streams, because each costs time by the size of the sum. */
export class AdditionRate {
  #sinceMs = -Infinity;
  #count = 0;

  /** @throws FrameError when there are too many. An honest sender then starts again on a new stream */
  charge(nowMs: number): void {
    if (nowMs - this.#sinceMs >= 1_000) {
      this.#sinceMs = nowMs;
      this.#count = 0;
    }
    this.#count += 1;
    if (this.#count > ADDITIONS_PER_SECOND_MAX) throw new FrameError('too many beats that add to a vector');
  }
}
