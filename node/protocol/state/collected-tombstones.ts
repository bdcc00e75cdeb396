/**
 * Collected tombstones. They are no longer live: no root contains them, and they are not sent. But each is signed proof
 * that certain values were deleted, and a backup or a long-absent member may still have such a value. If a member
 * offers one, the tombstone becomes live again and reaches that member. So no node has to trust another's claim that a
 * value was deleted (ADR 36).
 *
 * The oldest are forgotten when there are too many, in all or of one key. After that, only the version vector shows
 * those deletes.
 */
import type { RecordId } from '../ids.ts';
import {
  FORGOTTEN_SHARE,
  COLLECTED_BYTES_MEAN_MAX,
  FORGOTTEN_PER_ADD,
  COLLECTED_MAX,
  KEY_COLLECTED_MAX,
} from './options.ts';
import { RecordStore } from './memory/record-store.ts';
import { TombstoneList } from './memory/tombstone-list.ts';
import type { SignedRecord } from './record.ts';

const NONE: readonly SignedRecord[] = [];

/** A bounded store of collected tombstones, by key. */
export class CollectedTombstones {
  readonly #secret: Uint8Array;
  readonly #max: number;
  /** null until the first tombstone is added */
  #store: RecordStore | null = null;
  readonly #bySerial = new TombstoneList();
  /** the last serial of the share that is being forgotten */
  #dueSerial = -1;
  /** Stamp of the newest forgotten tombstone, ms since the epoch; 0: none was. */
  forgottenMs = 0;

  /** @param secret known only to this node; see `Fingerprinter` */
  constructor(secret: Uint8Array, max: number = COLLECTED_MAX) {
    this.#secret = secret;
    this.#max = max;
  }

  get count(): number {
    return this.#store?.count ?? 0;
  }

  /** The collected tombstones of a key. */
  of(key: string): readonly SignedRecord[] {
    return this.#store === null || this.#store.count === 0 ? NONE : this.#store.live(key);
  }

  /** @param serial its number in the store */
  add(serial: number, tombstone: SignedRecord): void {
    this.#store ??= new RecordStore(this.#secret);
    if (this.#store.has(tombstone.id)) return;
    this.#store.put(serial, tombstone);
    this.#bySerial.add(serial, tombstone.stamp.wallMs, tombstone.id);
  }

  /** @returns its serial, or null when it is not here */
  remove(id: RecordId): number | null {
    const serial = this.#store?.remove(id) ?? null;
    if (serial !== null) this.#bySerial.remove(serial);
    return serial;
  }

  /** Forgets the least of this key if it has too many. @returns their serials */
  forgetOf(key: string): readonly number[] {
    const serials: number[] = [];
    for (const { id, stamp } of this.of(key).slice(KEY_COLLECTED_MAX)) {
      const serial = this.remove(id);
      if (serial !== null) serials.push(serial);
      this.forgottenMs = Math.max(this.forgottenMs, stamp.wallMs);
    }
    return serials;
  }

  /** Forgets a share of the oldest if there are too many, spread over the next calls. @returns their serials */
  forget(): readonly number[] {
    const store = this.#store;
    if (store === null) return [];
    const serials: number[] = [];
    for (const at of this.#bySerial.places()) {
      const serial = this.#bySerial.serialAt(at);
      const isDue = serial <= this.#dueSerial && serials.length < FORGOTTEN_PER_ADD;
      if (!isDue && !this.#isOverfull(store)) break;
      if (serial > this.#dueSerial) this.#dueSerial = this.#endOfShare(store);
      serials.push(serial);
      this.forgottenMs = Math.max(this.forgottenMs, this.#bySerial.wallMsAt(at));
      this.remove(this.#bySerial.idAt(at));
    }
    return serials;
  }

  #endOfShare({ count }: RecordStore): number {
    const staying = Math.floor(Math.min(this.#max, count) * (1 - FORGOTTEN_SHARE));
    let left = count;
    for (const at of this.#bySerial.places()) {
      left -= 1;
      if (left <= staying) return this.#bySerial.serialAt(at);
    }
    return this.#dueSerial;
  }

  #isOverfull({ count, bytes }: RecordStore): boolean {
    return count > this.#max || (count > 0 && bytes > this.#max * COLLECTED_BYTES_MEAN_MAX);
  }
}
