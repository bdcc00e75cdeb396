/**
 * Checks for the replica (replica.ts) whether new records fit. There are three limits: a quota for the memory, a quota
 * for the size of the store (quota.ts implements both), and the free space on the store's disk.
 */
import { unsealedBytes } from './former-record.ts';
import { DEADLINE_BYTES } from './options.ts';
import type { LiveRecords } from './live-records.ts';
import { Quota, type LiveOf } from './quota.ts';
import type { SignedRecord } from './record.ts';
import type { Usage } from './write.ts';

/**
 * Guards the free space on the store's disk. The protocol core uses it only for records from other members. The runtime
 * checks the writes of clients before they reach the core.
 */
export interface DiskQuota {
  /** Sets space aside for a member's record that is not a delete. Returns false if the record does not fit. */
  tryReserve(record: SignedRecord): boolean;
  /** Returns whether refused records may be requested again. If it returns true, the core does request them. */
  hasHeadroom(): boolean;
}

export interface QuotaOptions {
  /** With null, the default, the disk is assumed to have room for everything. */
  readonly disk?: DiskQuota | null;
  /** The most memory that the records may take. By default there is no limit. */
  readonly bytesMax?: number;
  /** The most space that the records may take in the store. By default there is no limit. */
  readonly storeBytesMax?: number;
}

/** Describes a quota that has no room for a write. */
export interface Full extends Usage {
  readonly of: 'memory' | 'store';
}

export class Quotas {
  readonly #memoryQuota: Quota;
  readonly #storeQuota: Quota;
  readonly #diskQuota: DiskQuota | null;
  readonly #records: LiveRecords['records'];
  readonly #deadlines: LiveRecords['deadlines'];

  constructor(liveRecords: LiveRecords, options: QuotaOptions) {
    const { records, deadlines } = liveRecords;
    const { bytesMax = Infinity, storeBytesMax = Infinity, disk = null } = options;
    this.#diskQuota = disk;
    this.#records = records;
    this.#deadlines = deadlines;

    const estimateMemoryBytes = (record: SignedRecord): number => {
      const deadlineBytes = record.expiresAt === undefined ? 0 : DEADLINE_BYTES;
      return records.costOf(record) + deadlineBytes;
    };
    const getReservedBytes = (): number => records.reservedBytes;
    this.#memoryQuota = new Quota(bytesMax, estimateMemoryBytes, getReservedBytes);
    this.#storeQuota = new Quota(storeBytesMax, unsealedBytes, getReservedBytes);
  }

  /** The memory that the records and their expiry times take, and its limit. */
  get memory(): Usage {
    const deadlineCount = this.#deadlines.own.count + this.#deadlines.others.count;
    const bytes = this.#records.bytes + DEADLINE_BYTES * deadlineCount;
    return { bytes, bytesMax: this.#memoryQuota.bytesMax };
  }

  /** The space that the records take in the store, and its limit. */
  get store(): Usage {
    return { bytes: this.#records.storeBytes, bytesMax: this.#storeQuota.bytesMax };
  }

  /** Returns the quota that the records of a local write would exceed, or null if the records fit. */
  refusal(records: readonly SignedRecord[], getLiveRecords: LiveOf): Full | null {
    if (!this.#memoryQuota.mayWrite(this.memory.bytes, records, getLiveRecords)) {
      return { of: 'memory', ...this.memory };
    }
    if (!this.#storeQuota.mayWrite(this.store.bytes, records, getLiveRecords)) {
      return { of: 'store', ...this.store };
    }
    return null;
  }

  /** Returns whether a record from another member fits. If so, and it is not a delete, reserves disk space. */
  mayMerge(record: SignedRecord, getLiveRecords: LiveOf): boolean {
    const { tombstoneBytes } = this.#records;
    if (!this.#memoryQuota.mayMerge(this.memory.bytes, record, getLiveRecords, tombstoneBytes.memory))
      return false;
    if (!this.#storeQuota.mayMerge(this.store.bytes, record, getLiveRecords, tombstoneBytes.store))
      return false;

    const isDelete = record.value === null;
    if (isDelete || this.#diskQuota === null) return true;
    return this.#diskQuota.tryReserve(record);
  }

  /** Returns whether enough space is free to request the records again that were refused for lack of space. */
  hasHeadroom(): boolean {
    const { tombstoneBytes } = this.#records;
    if (!this.#memoryQuota.hasHeadroom(this.memory.bytes, tombstoneBytes.memory)) return false;
    if (!this.#storeQuota.hasHeadroom(this.store.bytes, tombstoneBytes.store)) return false;
    return this.#diskQuota?.hasHeadroom() ?? true;
  }
}
