/** The live tombstones, oldest first, and the search for those that may be collected. */
import type { RecordId } from '../ids.ts';
import { TombstoneList } from './memory/tombstone-list.ts';
import type { SignedRecord } from './record.ts';

/** Which tombstones may go. */
export interface CollectLimits {
  /** every member has what was stored at or before this slot */
  readonly stableSlot: number;
  /** Younger ones stay, so that members collect at about the same time: ms since the epoch. */
  readonly beforeMs: number;
  /** The approximate limit per call. */
  readonly max: number;
}

/** An index of the live tombstones. */
export class Tombstones {
  readonly #list = new TombstoneList();
  /** slots of those that conflict with a value. Looking at thousands of them in every tick would stall the node */
  readonly #held = new Set<number>();
  /**
   * A search that found nothing: it need not be repeated until a record is added or removed, or `beforeMs` passes
   * `untilMs`.
   */
  #fruitless: { readonly lastSlot: number; readonly stableSlot: number; readonly untilMs: number } | null =
    null;

  get count(): number {
    return this.#list.count;
  }

  add(slot: number, { id, stamp }: Pick<SignedRecord, 'id' | 'stamp'>): void {
    this.#list.add(slot, stamp.wallMs, id);
  }

  /** A record is gone, whether or not it was a tombstone: its sibling tombstones may be collectable now. */
  removed(slot: number): void {
    this.#fruitless = null;
    this.#list.remove(slot);
    this.#held.delete(slot);
  }

  /** `collect` skips this tombstone until `release`. */
  hold(slot: number): void {
    this.#held.add(slot);
  }

  release(slot: number): void {
    this.#held.delete(slot);
  }

  /**
   * @param lastSlot of the newest record
   * @param collect removes a tombstone's key if nothing else lives there; returns the number of tombstones removed
   * @returns how many were collected
   */
  collect(
    { stableSlot, beforeMs, max }: CollectLimits,
    lastSlot: number,
    collect: (id: RecordId) => number,
  ): number {
    const last = this.#fruitless;
    if (last?.lastSlot === lastSlot && last.stableSlot === stableSlot && beforeMs <= last.untilMs) return 0;
    let collected = 0;
    let untilMs = Infinity;
    for (const at of this.#list.places()) {
      const slot = this.#list.slotAt(at);
      if (slot > stableSlot || collected >= max) break;
      if (this.#held.has(slot)) continue;
      const wallMs = this.#list.wallMsAt(at);
      if (wallMs >= beforeMs) untilMs = Math.min(untilMs, wallMs);
      else collected += collect(this.#list.idAt(at));
    }
    this.#list.trim();
    this.#fruitless = collected > 0 ? null : { lastSlot, stableSlot, untilMs };
    return collected;
  }
}
