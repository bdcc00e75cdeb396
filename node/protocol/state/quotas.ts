/** Checks whether records fit in memory and in the store. Each has a limit of its own (`quota.ts`). */
import { unsealedBytes } from './former-record.ts';
import { DEADLINE_BYTES } from './options.ts';
import type { LiveRecords } from './live-records.ts';
import { Quota, type LiveOf } from './quota.ts';
import type { SignedRecord } from './record.ts';
import type { Usage } from './write.ts';

/** The free space of the store's disk. The caller checks clients' writes against it, and the core members' records. */
export interface DiskQuota {
  /** Sets space aside for a member's record that is no delete. @returns false: it does not fit */
  tryReserve(record: SignedRecord): boolean;
  /** Whether refused records may be requested again. After `true`, they are. */
  hasHeadroom(): boolean;
}

export interface QuotaOptions {
  /** Default none: the disk has room for everything. */
  readonly disk?: DiskQuota | null;
  /** Bytes that the records may take in memory. Default no limit. */
  readonly bytesMax?: number;
  /** Bytes that they may take in the store. Default no limit. */
  readonly storeBytesMax?: number;
}

/** `of`: which of the two has no room */
export interface Full extends Usage {
  readonly of: 'memory' | 'store';
}

/** The limits of memory, store and disk, applied to writes and merges. */
export class Quotas {
  readonly #memory: Quota;
  readonly #store: Quota;
  readonly #disk: DiskQuota | null;
  readonly #records: LiveRecords['records'];
  readonly #deadlines: LiveRecords['deadlines'];

  constructor(
    { records, deadlines }: LiveRecords,
    { bytesMax = Infinity, storeBytesMax = Infinity, disk = null }: QuotaOptions,
  ) {
    this.#disk = disk;
    this.#records = records;
    this.#deadlines = deadlines;
    const memoryCost = (record: SignedRecord): number =>
      records.costOf(record) + (record.expiresAt === undefined ? 0 : DEADLINE_BYTES);
    this.#memory = new Quota(bytesMax, memoryCost, () => records.reservedBytes);
    this.#store = new Quota(storeBytesMax, unsealedBytes, () => records.reservedBytes);
  }

  get memory(): Usage {
    const { own, others } = this.#deadlines;
    const bytes = this.#records.bytes + DEADLINE_BYTES * (own.count + others.count);
    return { bytes, bytesMax: this.#memory.bytesMax };
  }

  get store(): Usage {
    return { bytes: this.#records.storeBytes, bytesMax: this.#store.bytesMax };
  }

  /** @returns why these records may not be written; null: they may */
  refusal(records: readonly SignedRecord[], liveOf: LiveOf): Full | null {
    if (!this.#memory.mayWrite(this.memory.bytes, records, liveOf)) return { of: 'memory', ...this.memory };
    return this.#store.mayWrite(this.store.bytes, records, liveOf) ? null : { of: 'store', ...this.store };
  }

  mayMerge(record: SignedRecord, liveOf: LiveOf): boolean {
    const { memory, store } = this.#records.tombstoneBytes;
    return (
      this.#memory.mayMerge(this.memory.bytes, record, liveOf, memory) &&
      this.#store.mayMerge(this.store.bytes, record, liveOf, store) &&
      (record.value === null || (this.#disk?.tryReserve(record) ?? true))
    );
  }

  /** Whether records that were refused may be requested again. */
  hasHeadroom(): boolean {
    const { memory, store } = this.#records.tombstoneBytes;
    return (
      this.#memory.hasHeadroom(this.memory.bytes, memory) &&
      this.#store.hasHeadroom(this.store.bytes, store) &&
      (this.#disk?.hasHeadroom() ?? true)
    );
  }
}
