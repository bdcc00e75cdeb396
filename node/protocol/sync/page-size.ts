/**
 * How much one exchange with a member may carry over one lung, each way. A slow link and a proxy that limits the size
 * of bodies look alike: large messages do not arrive. Sizes shrink until they do, and grow again slowly.
 *
 *   refused for its size (413)     send half as much; hold that for a minute, twice as long each time
 *   cut off                        a quarter, both ways; hold it if something had passed since the last failure
 *   no answer in time              a quarter, both ways, but no less than any link carries within an exchange
 *   the same at that size          a quarter again, and hold it, if smaller messages pass: sessions share a slow link
 *   nearly full message passed     twice as much, unless a size is held
 *
 * A single record that does not get through is left out while the size is held, so that the others still do.
 * A cut is never blamed on records that fit the smallest message: leaving those out would leave out nearly all.
 */
import { always } from '../assertions.ts';
import {
  HOLD_MAX_MS,
  HOLD_MIN_MS,
  LINE_MIN,
  LOAD_MIN,
  SHARED_LINE_MIN,
  SINGLE_CUTS,
  SINGLE_CUTS_MS,
} from './options.ts';
import { PULL_BYTES_MAX, PUSH_BYTES_MAX } from './messages.ts';

/** What was sent in one message: bytes of records, and how many. */
export interface Load {
  readonly bytes: number;
  readonly records: number;
}

/**
 * Why a message may have failed: `refused`, a proxy said that it is too large; `cut`, perhaps for its size; null,
 * unknown.
 */
export type SizeFailure = 'refused' | 'cut' | null;

/** Messages of this many bytes do not pass. `isRecord`: it was a single record, which is left out. */
export interface Limited {
  readonly bytes: number;
  readonly isRecord: boolean;
}

/** The page sizes for one member and lung, in bytes of records. */
export class AdaptivePageSize {
  #pull = PULL_BYTES_MAX;
  #push = PUSH_BYTES_MAX;
  #recordMax = Infinity;
  #heldUntil = 0;
  #holdMs = HOLD_MIN_MS;
  /** something passed since the last failure */
  #hasPassed = false;
  #singles = { cuts: 0, since: 0 };
  /** what was reported to the operator since full-size messages last got through */
  #told = { message: false, record: false };

  /** Bytes of records to ask for. */
  get pull(): number {
    return this.#pull;
  }

  /** Bytes of records to send in one message, one record at least. */
  get push(): number {
    return this.#push;
  }

  mayCarry(recordBytes: number): boolean {
    return recordBytes <= this.#recordMax;
  }

  /**
   * An exchange succeeded.
   *
   * @param pulled bytes of records in the reply
   * @param now ms, monotonic
   */
  passed(sent: Load, pulled: number, now: number): void {
    this.#hasPassed = true;
    if (sent.records > 0) this.#singles.cuts = 0;
    if (now < this.#heldUntil) return;
    this.#recordMax = Infinity;
    if (2 * sent.bytes >= this.#push) this.#push = Math.min(2 * this.#push, PUSH_BYTES_MAX);
    if (2 * pulled >= this.#pull) this.#pull = Math.min(2 * this.#pull, PULL_BYTES_MAX);
    if (this.#push < PUSH_BYTES_MAX) return;
    this.#holdMs = HOLD_MIN_MS;
    this.#told = { message: false, record: false };
  }

  /** @returns what to report to the operator, once; null: nothing new */
  failed(sent: Load, doubt: SizeFailure, now: number): Limited | null {
    const isCongested =
      doubt === null && this.#hasPassed && this.#pull <= LINE_MIN && sent.bytes > SHARED_LINE_MIN;
    const isHeld = isCongested || doubt === 'refused' || (doubt === 'cut' && this.#hasPassed);
    this.#hasPassed = false;
    const least = isCongested ? SHARED_LINE_MIN : doubt === null ? LINE_MIN : LOAD_MIN;
    if (doubt !== 'refused') this.#pull = Math.min(this.#pull, Math.max(least, this.#pull / 4));
    const share = doubt === 'refused' ? 2 : 4;
    if (sent.bytes > least)
      this.#push = Math.min(this.#push, Math.max(least, Math.floor(sent.bytes / share)));
    always(this.#pull > 0 && this.#push > 0, 'a page never shrinks to nothing');
    if (isHeld) this.#hold(now);
    if (sent.records === 0 || doubt === null) return null;
    if (doubt === 'cut' && sent.bytes <= LOAD_MIN) return null;
    const isRecord = sent.records === 1 && (doubt === 'refused' || this.#isCutAgain(now));
    if (isRecord) {
      this.#hold(now);
      this.#recordMax = Math.min(this.#recordMax, sent.bytes - 1);
    }
    return isHeld || isRecord ? this.#report({ bytes: sent.bytes, isRecord }) : null;
  }

  /** The lung was dead and is back: earlier failures say nothing about sizes. */
  renew(): void {
    this.#singles.cuts = 0;
    this.#recordMax = Infinity;
    this.#heldUntil = 0;
  }

  #isCutAgain(now: number): boolean {
    if (this.#singles.cuts === 0) this.#singles.since = now;
    this.#singles.cuts += 1;
    return this.#singles.cuts >= SINGLE_CUTS && now - this.#singles.since >= SINGLE_CUTS_MS;
  }

  /** Several questions may fail together: one hold is enough. */
  #hold(now: number): void {
    if (now < this.#heldUntil) return;
    this.#heldUntil = now + this.#holdMs;
    this.#holdMs = Math.min(2 * this.#holdMs, HOLD_MAX_MS);
  }

  #report(limited: Limited): Limited | null {
    const what = limited.isRecord ? 'record' : 'message';
    if (this.#told[what]) return null;
    this.#told[what] = true;
    return limited;
  }
}
