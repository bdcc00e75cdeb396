/**
 * Splits version vectors that are too long for one heartbeat into parts, and reassembles them. heartbeats.ts uses one
 * `VectorSender` or `VectorReceiver` for each stream.
 *
 * A version vector is the set of dots that a node has seen, where a dot is a record's author and sequence number. The
 * vector is stored as ranges of sequence numbers for each author.
 *
 * A stream never loses data, so each heartbeat needs to carry only the dots that the earlier heartbeats lacked. Such a
 * part is called an addition.
 *
 * Three limits are imported. Their names refer to the beacon, which is the summary of a node's state in a heartbeat.
 *
 * - `MAX_BEACON_WRITERS` limits the authors in one part.
 * - `MAX_BEACON_AUTHORS` limits the authors in the whole vector.
 * - `MAX_BEACON_RANGES` limits the ranges in the whole vector.
 */
import { FrameError } from '../../../errors.ts';
import { VersionVector } from '../../../protocol/state/version-vector.ts';
import { MAX_BEACON_AUTHORS, MAX_BEACON_RANGES, MAX_BEACON_WRITERS } from '../../../protocol/sync/options.ts';

/** A vector with at most this many ranges is always sent whole. */
const MAX_WHOLE_VECTOR_RANGES = 64;

/** The maximum number of ranges in one part. It keeps a part within 3,713 bytes. */
const MAX_PART_RANGES = 96;

/**
 * The maximum number of ranges in the receiver's merged vector. The receiver may have more ranges than the sender. For
 * example, it has 1-3 and 5-9 until the addition with 4 arrives, while the sender already has 1-9.
 */
const MAX_MERGED_RANGES = 2 * MAX_BEACON_RANGES;

/**
 * Merging an addition may take 0.4 ms, so a peer could overload this node with additions. The node's scheduler (ADR 43)
 * does not limit this work. By default, an honest member sends four additions per second.
 */
const MAX_ADDITIONS_PER_SECOND = 100;
const RATE_WINDOW_MS = 1_000;

export interface VectorPart {
  readonly dots: VersionVector;
  /** If true, this part adds to the earlier parts. If false, it replaces them. */
  readonly isAddition: boolean;
  /** Whether further parts are needed before the receiver has the sender's whole vector. */
  readonly hasMore: boolean;
}

/** Remembers which dots one stream has carried, and chooses the next part to send. */
export class VectorSender {
  /** The dots that the receiver has, or null before the first part. */
  #sentDots: VersionVector | null = null;

  /**
   * Returns the next part of the vector, and records that part as sent. The caller must either send the part or stop
   * using the stream.
   */
  takeNextPart(vector: VersionVector): VectorPart {
    const sentDots = this.#sentDots;
    const isAddition = sentDots !== null && shouldSendAddition(sentDots, vector);
    const unsentDots = isAddition ? vector.subtract(sentDots) : vector;

    // A part may have at most `MAX_BEACON_WRITERS` authors. If there are more, that number is used as the limit for the
    // ranges. This works because every author has at least one range.
    const maxRanges = unsentDots.authorCount > MAX_BEACON_WRITERS ? MAX_BEACON_WRITERS : MAX_PART_RANGES;
    if (unsentDots.rangeCount <= maxRanges) {
      this.#sentDots = vector.clone();
      return { dots: unsentDots, isAddition, hasMore: false };
    }

    const dots = unsentDots.takeFirstRanges(maxRanges);
    const postponedDots = unsentDots.subtract(dots);
    this.#sentDots = vector.subtract(postponedDots);
    return { dots, isAddition, hasMore: true };
  }
}

/** Returns whether to send only the new dots of the vector, instead of starting again with the whole vector. */
function shouldSendAddition(sentDots: VersionVector, vector: VersionVector): boolean {
  const isTooLargeToSendWhole = vector.rangeCount > MAX_WHOLE_VECTOR_RANGES;
  const hasRoomAtReceiver = sentDots.rangeCount + MAX_PART_RANGES <= MAX_MERGED_RANGES;
  // An addition cannot remove dots, so the vector must still contain everything that was sent.
  return isTooLargeToSendWhole && hasRoomAtReceiver && sentDots.isSubsetOf(vector);
}

/** Merges the parts that arrive on one stream. */
export class VectorReceiver {
  #mergedDots = new VersionVector();

  /**
   * Processes the next part.
   *
   * @returns the sender's whole vector, or null if parts are still missing
   * @throws FrameError if the part or the merged vector exceeds the limits
   */
  receive({ dots, isAddition, hasMore }: VectorPart): VersionVector | null {
    if (dots.rangeCount > MAX_PART_RANGES) throw new FrameError(`beat with ${dots.rangeCount} ranges`);

    if (isAddition) this.#mergedDots.join(dots);
    else this.#mergedDots = dots.clone();

    const { rangeCount, authorCount } = this.#mergedDots;
    if (rangeCount > MAX_MERGED_RANGES || authorCount > MAX_BEACON_AUTHORS) {
      throw new FrameError(`beats with ${rangeCount} ranges of ${authorCount} authors`);
    }
    return hasMore ? null : this.#mergedDots.clone();
  }
}

/**
 * Limits how many additions one peer may send per second, across all its streams. Each addition costs time in
 * proportion to the size of the merged vector.
 */
export class AdditionRateLimiter {
  #windowStartMs = -Infinity;
  #count = 0;

  /**
   * Counts one addition.
   *
   * @throws FrameError if the peer exceeds the limit. An honest sender then starts again on a new stream.
   */
  countAddition(nowMs: number): void {
    if (nowMs - this.#windowStartMs >= RATE_WINDOW_MS) {
      this.#windowStartMs = nowMs;
      this.#count = 0;
    }

    this.#count += 1;
    if (this.#count > MAX_ADDITIONS_PER_SECOND) throw new FrameError('too many beats that add to a vector');
  }
}
