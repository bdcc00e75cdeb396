/**
 * Adapts the page size, which is how many bytes of records one message may carry. The push size limits the records in a
 * request to a peer. The pull size limits the records in the peer's response. A request and its response form an
 * exchange.
 *
 * A slow link and a proxy that limits the size of bodies have the same symptom: large messages do not arrive. The sizes
 * therefore shrink until messages arrive, and then grow again. Some failures also freeze both sizes, which stops them
 * from growing. The first freeze lasts a minute, and each further freeze lasts twice as long.
 *
 * - A request is refused as too large (HTTP 413): the push size is halved, and a freeze begins.
 * - An exchange is cut off: both sizes drop to a quarter. If the previous exchange succeeded, a freeze begins.
 * - An exchange times out: both sizes drop to a quarter, but not below the safe size, `MIN_LINK_CAPACITY_BYTES`. Even a
 *   slow link delivers that much in time.
 * - An exchange times out at the safe size, although the previous one succeeded: other traffic is sharing the link.
 *   Both sizes drop below the safe size, and a freeze begins.
 * - A message arrives that is at least half full: the size for its direction doubles, except during a freeze.
 *
 * If even a message with a single record does not get through, records of that size are skipped during the freeze, so
 * that the other records still arrive.
 */
import { always } from '../assertions.ts';
import {
  MAX_PAGE_SIZE_FREEZE_MS,
  MIN_PAGE_SIZE_FREEZE_MS,
  MIN_LINK_CAPACITY_BYTES,
  MIN_PAGE_BYTES,
  MIN_SHARED_LINK_CAPACITY_BYTES,
  MIN_SINGLE_RECORD_CUTOFFS,
  MIN_SINGLE_RECORD_CUTOFF_SPAN_MS,
} from './options.ts';
import { MAX_PULL_BYTES, MAX_PUSH_BYTES } from './messages.ts';

/** The total size and the number of the records in one message. */
export interface PayloadSize {
  readonly bytes: number;
  readonly recordCount: number;
}

/**
 * What a failed exchange reveals about the size of its messages:
 *
 * - `refused`: A proxy has rejected the request as too large.
 * - `cut`: The exchange was cut off, possibly because of its size.
 * - null: The cause is unknown, as after a timeout.
 */
export type SizeFailure = 'refused' | 'cut' | null;

/** A report for the operator that messages of some size do not reach the peer. */
export interface SizeLimitReport {
  /** The total size of the records in the failed message. */
  readonly bytes: number;
  /** True if the message contained a single record, which is now being skipped. */
  readonly isRecord: boolean;
}

const GROWTH_FACTOR = 2;
const SHRINK_DIVISOR_AFTER_REFUSAL = 2;
const SHRINK_DIVISOR_AFTER_OTHER_FAILURE = 4;

/**
 * The page sizes for one peer on one lung. A lung is one of the node's two transports, libp2p or HTTP. Times are
 * milliseconds on the monotonic clock.
 */
export class AdaptivePageSize {
  #maxPullBytes = MAX_PULL_BYTES;
  #maxPushBytes = MAX_PUSH_BYTES;
  /** Records that are larger than this are skipped. */
  #maxRecordBytes = Infinity;
  #frozenUntil = 0;
  #nextFreezeMs = MIN_PAGE_SIZE_FREEZE_MS;
  #hasSucceededSinceFailure = false;
  /** The consecutive cutoffs of messages that contained a single record. */
  #singleRecordCutoffs = { count: 0, firstAt: 0 };
  /** Which kinds of problem have been reported to the operator since messages of full size last got through. */
  #wasReported = { message: false, record: false };

  /** How many bytes of records to request in one message. */
  get maxPullBytes(): number {
    return this.#maxPullBytes;
  }

  /** How many bytes of records to send in one message. A message may always contain at least one record. */
  get maxPushBytes(): number {
    return this.#maxPushBytes;
  }

  canCarryRecord(recordBytes: number): boolean {
    return recordBytes <= this.#maxRecordBytes;
  }

  /**
   * Lets the page sizes grow after a successful exchange.
   *
   * @param pulledBytes The total size of the records in the response.
   */
  onSuccess(request: PayloadSize, pulledBytes: number, now: number): void {
    this.#hasSucceededSinceFailure = true;
    if (request.recordCount > 0) this.#singleRecordCutoffs.count = 0;
    if (now < this.#frozenUntil) return;

    this.#maxRecordBytes = Infinity;
    if (request.bytes >= this.#maxPushBytes / 2)
      this.#maxPushBytes = Math.min(GROWTH_FACTOR * this.#maxPushBytes, MAX_PUSH_BYTES);
    if (pulledBytes >= this.#maxPullBytes / 2)
      this.#maxPullBytes = Math.min(GROWTH_FACTOR * this.#maxPullBytes, MAX_PULL_BYTES);

    const hasReachedFullSize = this.#maxPushBytes >= MAX_PUSH_BYTES;
    if (hasReachedFullSize) {
      this.#nextFreezeMs = MIN_PAGE_SIZE_FREEZE_MS;
      this.#wasReported = { message: false, record: false };
    }
  }

  /**
   * Shrinks the page sizes after a failed exchange.
   *
   * @returns A report for the operator, or null if there is nothing new to report.
   */
  onFailure(request: PayloadSize, failure: SizeFailure, now: number): SizeLimitReport | null {
    const hadSucceeded = this.#hasSucceededSinceFailure;
    this.#hasSucceededSinceFailure = false;

    // A timeout at the safe size, directly after a success, means that other traffic is sharing the link.
    const hasTimedOutAtSafeSize = failure === null && this.#maxPullBytes <= MIN_LINK_CAPACITY_BYTES;
    const isLinkCongested =
      hasTimedOutAtSafeSize && hadSucceeded && request.bytes > MIN_SHARED_LINK_CAPACITY_BYTES;
    this.#shrink(request, failure, getMinPageBytes(failure, isLinkCongested));

    const shouldFreeze = isLinkCongested || failure === 'refused' || (failure === 'cut' && hadSucceeded);
    if (shouldFreeze) this.#freeze(now);

    // The rest applies only if the size of the request's records can have caused the failure.
    if (request.recordCount === 0 || failure === null) return null;
    // A cutoff is not blamed on records that fit into the smallest page, because nearly all records would be skipped.
    if (failure === 'cut' && request.bytes <= MIN_PAGE_BYTES) return null;

    let isRecordTooLarge = false;
    if (request.recordCount === 1)
      isRecordTooLarge = failure === 'refused' || this.#countSingleRecordCutoff(now);
    if (isRecordTooLarge) {
      this.#freeze(now);
      this.#maxRecordBytes = Math.min(this.#maxRecordBytes, request.bytes - 1);
    }

    if (!shouldFreeze && !isRecordTooLarge) return null;
    return this.#reportOnce({ bytes: request.bytes, isRecord: isRecordTooLarge });
  }

  /** Call this when the peer is reachable again after an outage. The outage explains the earlier failures. */
  onLungRecovered(): void {
    this.#singleRecordCutoffs.count = 0;
    this.#maxRecordBytes = Infinity;
    this.#frozenUntil = 0;
  }

  #shrink(request: PayloadSize, failure: SizeFailure, minBytes: number): void {
    const divisor = failure === 'refused' ? SHRINK_DIVISOR_AFTER_REFUSAL : SHRINK_DIVISOR_AFTER_OTHER_FAILURE;

    // A refused request reveals nothing about the size of responses.
    if (failure !== 'refused') {
      const reducedPullBytes = Math.max(minBytes, this.#maxPullBytes / divisor);
      this.#maxPullBytes = Math.min(this.#maxPullBytes, reducedPullBytes);
    }
    if (request.bytes > minBytes) {
      const reducedPushBytes = Math.max(minBytes, Math.floor(request.bytes / divisor));
      this.#maxPushBytes = Math.min(this.#maxPushBytes, reducedPushBytes);
    }
    // `always` asserts an invariant.
    always(this.#maxPullBytes > 0 && this.#maxPushBytes > 0, 'a page never shrinks to nothing');
  }

  /** Counts a cutoff of a message with a single record. Returns whether there have been enough to blame the record. */
  #countSingleRecordCutoff(now: number): boolean {
    const cutoffs = this.#singleRecordCutoffs;
    if (cutoffs.count === 0) cutoffs.firstAt = now;
    cutoffs.count += 1;
    return (
      cutoffs.count >= MIN_SINGLE_RECORD_CUTOFFS && now - cutoffs.firstAt >= MIN_SINGLE_RECORD_CUTOFF_SPAN_MS
    );
  }

  #freeze(now: number): void {
    // Several requests may fail together, and should cause only one freeze.
    if (now < this.#frozenUntil) return;

    this.#frozenUntil = now + this.#nextFreezeMs;
    this.#nextFreezeMs = Math.min(2 * this.#nextFreezeMs, MAX_PAGE_SIZE_FREEZE_MS);
  }

  /** Returns the report, or null if a problem of the same kind has already been reported. */
  #reportOnce(report: SizeLimitReport): SizeLimitReport | null {
    const kind = report.isRecord ? 'record' : 'message';
    if (this.#wasReported[kind]) return null;

    this.#wasReported[kind] = true;
    return report;
  }
}

/** Returns the size below which this kind of failure does not shrink a page. */
function getMinPageBytes(failure: SizeFailure, isLinkCongested: boolean): number {
  if (isLinkCongested) return MIN_SHARED_LINK_CAPACITY_BYTES;
  return failure === null ? MIN_LINK_CAPACITY_BYTES : MIN_PAGE_BYTES;
}
