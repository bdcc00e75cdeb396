/**
 * How many bytes the records may take, in memory or in the store, so that nobody who writes or sends records can
 * exhaust the node. One bound over all records, whoever their authors are. What the store kept is loaded whatever the
 * bound.
 */
import { REPLACING_SHARE, ROOMY_SHARE } from './knobs.ts';
import { mergeKey } from './merge.ts';
import type { SignedRecord } from './record.ts';

/** The live records of a key. */
export type LiveOf = (key: string) => readonly SignedRecord[];

export class Room {
  /** Infinity: no bound */
  readonly bytesMax: number;
  readonly #recordCost: (record: SignedRecord) => number;

  /** @param recordCost about what a record takes, in bytes */
  constructor(bytesMax: number, recordCost: (record: SignedRecord) => number) {
    this.bytesMax = bytesMax;
    this.#recordCost = recordCost;
  }

  /** Deletes may always be written, since they make room. @param bytes taken now */
  mayWrite(bytes: number, records: readonly SignedRecord[], liveOf: LiveOf): boolean {
    if (this.bytesMax === Infinity || records.every(({ value }) => value === null)) return true;
    let growth = 0;
    let isReplacing = true;
    for (const record of records) {
      const live = liveOf(record.key);
      growth += this.#recordCost(record) - this.#costOf(live);
      isReplacing &&= live.length > 0;
    }
    return this.mayGrow(bytes, growth, isReplacing);
  }

  /** @param bytes taken now */
  mayMerge(bytes: number, record: SignedRecord, liveOf: LiveOf): boolean {
    const cost = this.#recordCost(record);
    if (this.mayGrow(bytes, cost, false)) return true;
    const { removed } = mergeKey(liveOf(record.key), record);
    return this.mayGrow(bytes, cost - this.#costOf(removed), removed.length > 0);
  }

  /** Whether refused records may be requested again. @param bytes taken now */
  isRoomy(bytes: number): boolean {
    return bytes <= this.bytesMax * (1 - ROOMY_SHARE);
  }

  /** @param growth in bytes, net of the replaced records */
  mayGrow(bytes: number, growth: number, isReplacing: boolean): boolean {
    if (growth <= 0) return true;
    return bytes + growth <= this.bytesMax * (isReplacing ? 1 + REPLACING_SHARE : 1);
  }

  #costOf(records: readonly SignedRecord[]): number {
    return records.reduce((sum, record) => sum + this.#recordCost(record), 0);
  }
}
