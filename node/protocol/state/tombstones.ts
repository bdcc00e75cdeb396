/** The live tombstones, oldest first, and the search for those that may be collected. */
import type { RecordId } from '../ids.ts';
import { TombstoneList } from './memory/tombstone-list.ts';
import type { SignedRecord } from './record.ts';

/** Which tombstones may go. */
export interface CollectLimits {
  /** every member has what was stored at or before this serial */
  readonly stableSerial: number;
  /** Younger ones stay, so that members collect at about the same time: ms since the epoch. */
  readonly beforeMs: number;
  /** The approximate limit per call. */
  readonly max: number;
}

/** An index of the live tombstones. */
export class Tombstones {
  readonly #list = new TombstoneList();
  /** serials of those that conflict with a value. Looking at thousands of them in every tick would stall the node */
  readonly #held = new Set<number>();
  /**
   * A search that found nothing: it need not be repeated until a record is added or removed, or `beforeMs` passes
   * `untilMs`.
   */
  #fruitless: {
    readonly lastSerial: number;
    readonly stableSerial: number;
    readonly untilMs: number;
  } | null = null;

  get count(): number {
    return this.#list.count;
  }

  add(serial: number, { id, stamp }: Pick<SignedRecord, 'id' | 'stamp'>): void {
    this.#list.add(serial, stamp.wallMs, id);
  }

  /** A record is gone, whether or not it was a tombstone: its sibling tombstones may be collectable now. */
  removed(serial: number): void {
    this.#fruitless = null;
    this.#list.remove(serial);
    this.#held.delete(serial);
  }

  /** `collect` skips this tombstone until `release`. */
  hold(serial: number): void {
    this.#held.add(serial);
  }

  release(serial: number): void {
    this.#held.delete(serial);
  }

  /**
   * @param lastSerial of the newest record
   * @param collect removes a tombstone's key if nothing else lives there; returns the number of tombstones removed
   * @returns how many were collected
   */
  collect(
    { stableSerial, beforeMs, max }: CollectLimits,
    lastSerial: number,
    collect: (id: RecordId) => number,
  ): number {
    const last = this.#fruitless;
    if (last?.lastSerial === lastSerial && last.stableSerial === stableSerial && beforeMs <= last.untilMs)
      return 0;
    let collected = 0;
    let untilMs = Infinity;
    for (const at of this.#list.places()) {
      const serial = this.#list.serialAt(at);
      if (serial > stableSerial || collected >= max) break;
      if (this.#held.has(serial)) continue;
      const wallMs = this.#list.wallMsAt(at);
      if (wallMs >= beforeMs) untilMs = Math.min(untilMs, wallMs);
      else collected += collect(this.#list.idAt(at));
    }
    this.#list.trim();
    this.#fruitless = collected > 0 ? null : { lastSerial, stableSerial, untilMs };
    return collected;
  }
}
