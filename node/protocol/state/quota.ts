/**
 * How many bytes the records may take, in memory or in the store, so that nobody who writes or sends records can
 * exhaust the node. One bound over all records, whoever their authors are. What the store kept is loaded whatever the
 * bound.
 */
import { DELETING_SHARE, REPLACING_SHARE, RESERVED_SHARE, HEADROOM_SHARE } from './options.ts';
import { mergeKey } from './merge.ts';
import type { SignedRecord } from './record.ts';
import { isReserved } from './reserved.ts';

/** The live records of a key. */
export type LiveOf = (key: string) => readonly SignedRecord[];

/** One limit in bytes. Deletes, overwrites and reserved keys may exceed it by their shares (options.ts). */
export class Quota {
  /** Infinity: no bound */
  readonly bytesMax: number;
  readonly #recordCost: (record: SignedRecord) => number;
  readonly #reservedBytes: () => number;

  /**
   * @param recordCost about what a record takes, in bytes
   * @param reservedBytes what the cluster's own keys take now
   */
  constructor(bytesMax: number, recordCost: (record: SignedRecord) => number, reservedBytes: () => number) {
    this.bytesMax = bytesMax;
    this.#recordCost = recordCost;
    this.#reservedBytes = reservedBytes;
  }

  /** Deletes may always be written, since they make room. @param bytes taken now */
  mayWrite(bytes: number, records: readonly SignedRecord[], liveOf: LiveOf): boolean {
    if (this.bytesMax === Infinity || records.every(({ value }) => value === null)) return true;
    if (this.mayGrow(bytes, this.#costOf(records), 0) || this.#fitReserve(records)) return true;
    let growth = 0;
    let extraShare = Infinity;
    for (const record of records) {
      const live = liveOf(record.key);
      growth += this.#recordCost(record) - this.#costOf(live);
      extraShare = Math.min(extraShare, extraShareOf(record, live));
    }
    return this.mayGrow(bytes, growth, extraShare);
  }

  /**
   * Tombstones do not keep a member's record out, up to `DELETING_SHARE`. A node collects none while it refuses
   * records, so it would stay full for ever.
   *
   * @param bytes taken now
   * @param tombstoneBytes the part of that which tombstones take
   */
  mayMerge(bytes: number, record: SignedRecord, liveOf: LiveOf, tombstoneBytes = 0): boolean {
    const cost = this.#recordCost(record);
    if (this.mayGrow(bytes, cost, 0) || this.#fitReserve([record])) return true;
    const { removed } = mergeKey(liveOf(record.key), record);
    const extraShare = Math.min(
      DELETING_SHARE,
      extraShareOf(record, removed) + this.#shareOf(tombstoneBytes),
    );
    return this.mayGrow(bytes, cost - this.#costOf(removed), extraShare);
  }

  /** Whether refused records may be requested again. The parameters are those of `mayMerge`. */
  hasHeadroom(bytes: number, tombstoneBytes = 0): boolean {
    return bytes <= this.bytesMax * (1 + this.#shareOf(tombstoneBytes) - HEADROOM_SHARE);
  }

  /**
   * @param growth in bytes, net of the replaced records
   * @param extraShare by this share the bound may be exceeded
   */
  mayGrow(bytes: number, growth: number, extraShare: number): boolean {
    if (growth <= 0) return true;
    return bytes + growth <= this.bytesMax * (1 + extraShare);
  }

  /** The cluster's own keys keep their share however far the others exceed the bound, which may have been lowered. */
  #fitReserve(records: readonly SignedRecord[]): boolean {
    if (!records.every(({ key }) => isReserved(key))) return false;
    return this.#reservedBytes() + this.#costOf(records) <= this.bytesMax * RESERVED_SHARE;
  }

  #shareOf(tombstoneBytes: number): number {
    return Math.min(DELETING_SHARE, tombstoneBytes / this.bytesMax);
  }

  #costOf(records: readonly SignedRecord[]): number {
    return records.reduce((sum, record) => sum + this.#recordCost(record), 0);
  }
}

/** By which share of the bound this record may exceed it. */
function extraShareOf({ key, value }: SignedRecord, replaced: readonly SignedRecord[]): number {
  if (value === null) return DELETING_SHARE;
  if (isReserved(key)) return RESERVED_SHARE;
  return replaced.length > 0 ? REPLACING_SHARE : 0;
}
