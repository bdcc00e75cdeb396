/**
 * Keeps a reserve of free disk space, so that deletes still work when the disk is nearly full. A delete needs space
 * because it writes a record, called a tombstone, which is garbage-collected later.
 *
 * When only the reserve is left, new values are refused, both from clients and from other cluster members. Otherwise, a
 * write to the full disk would be retried for ever, and would block all later writes, including deletes.
 *
 * The store is an LMDB database: a B-tree in one file that consists of pages. A delete frees pages inside the file, but
 * the file never shrinks. The reserve therefore shrinks as fewer pages hold data. After enough deletes, the node
 * accepts new values again, and they reuse the free pages.
 *
 * A measurement (`DiskSpace`) has these fields:
 *
 * - `roomBytes` is the space that is left after the file's last page. Every transaction needs some of it.
 * - `usedBytes` is the size of the file up to the end of that page.
 * - `liveBytes` is the part of `usedBytes` that holds data, and `leafBytes` is the part of that in leaf pages.
 *
 * The *spare* space is the room that is left beyond the reserve.
 */
import { StorageFailedError } from '../errors.ts';
import type { Clock, DiskSpace } from '../ports.ts';
import type { WriteEntry } from '../protocol/inputs-effects.ts';
import { HEADROOM_FRACTION } from '../protocol/state/options.ts';
import type { DiskQuota } from '../protocol/state/quotas.ts';
import { isReserved } from '../protocol/state/reserved.ts';
import type { Driver } from './driver.ts';

/**
 * An entry of a client's write, or a member's record. A record also has `bytes`, its complete encoded form, which
 * includes the list of the records that it replaces.
 */
type IncomingEntry = WriteEntry & { readonly bytes?: Uint8Array };

export interface DiskReserveDependencies {
  /** Measures the store and its disk. Returns null if the space cannot be measured. */
  readonly measureSpace: () => DiskSpace | null;
  /** Returns whether the store has a record for this key. */
  readonly hasKey: (key: string) => boolean;
  /** Returns the advice for the operator that is added to the error message. */
  readonly describeHowToFreeSpace: () => string;
  readonly clock: Pick<Clock, 'getMonotonicMs'>;
}

type FlushWaiter = Pick<Driver, 'waitForScheduledFlush' | 'waitForFlush'>;

/** The node warns when this fraction of a quota or of the disk is used. The value is a guess. */
export const NEARLY_FULL_RATIO = 0.85;
const MIB = 1_048_576;
const PAGE_BYTES = 4_096;

/**
 * The reserve is the sum of a fixed part and three parts that shrink as data is deleted. This is the fixed part. The
 * value is a guess.
 */
const FIXED_RESERVE_BYTES = 2 * MIB;
/** The part of the reserve for garbage collection. Collecting 500 tombstones may need this much. */
const COLLECTION_RESERVE_BYTES = 4 * MIB;
/**
 * Deleting small values makes a store grow at first, because the tombstones need new leaf pages and the old leaf pages
 * stay until they are nearly empty. The reserve therefore includes the size of all leaf pages, up to this limit. The
 * value is a guess.
 */
const MAX_LEAF_RESERVE_BYTES = 64 * MIB;
/**
 * The reserve also includes this fraction of the store's size. The value is a guess. A higher value leaves more of a
 * small disk unused.
 */
const PROPORTIONAL_RESERVE_RATIO = 1 / 4;
/**
 * The limit on the proportional part of the reserve. It leaves room to remove 8,192 tombstones in one transaction,
 * which may need 160 MiB.
 */
const MAX_PROPORTIONAL_RESERVE_BYTES = 256 * MIB;
/** A smaller store has no reserve. If its disk is full, another program has filled it, and deletes would not help. */
const MIN_STORE_BYTES_FOR_RESERVE = 4 * MIB;

/** The space that any transaction needs, whatever its entries (see storage/preallocation.ts). */
const TRANSACTION_OVERHEAD_BYTES = MIB / 4;
/** Any transaction may rewrite LMDB's lists of free pages, which take 8 bytes for each page of the file. */
const FREE_LIST_RATIO = 8 / PAGE_BYTES;
/** The branch (inner) pages of the B-tree take at most this fraction of the file. */
const MAX_BRANCH_PAGE_RATIO = 1 / 16;
/** The space that a stored record takes besides its key and value, in a half-full leaf page. The value is a guess. */
const RECORD_OVERHEAD_BYTES = 1_024;

/** A measurement expires after this time, because other programs and members' deletes also take disk space. */
const MAX_MEASUREMENT_AGE_MS = 100;
/**
 * The store counts as near its limit when the writes since the last measurement may take this share of the spare space.
 */
const NEAR_LIMIT_RATIO = 1 / 4;
/**
 * This node requests refused records again only when it has some spare space, called headroom. Otherwise it would
 * refuse them again at once. The headroom is `HEADROOM_FRACTION` of the store's size, but at most this limit. The value
 * is a guess.
 */
const MAX_REQUIRED_HEADROOM_BYTES = 64 * MIB;

/** Refuses new values before the disk is so full that deletes would fail too. */
export class DiskReserve implements DiskQuota {
  readonly #dependencies: DiskReserveDependencies;
  #driver: FlushWaiter | null = null;
  #lastMeasurement: DiskSpace | null = null;
  #measuredAtMs = -Infinity;
  /** The estimated space for clients' writes that have not finished and members' records that are not durable yet. */
  #pendingBytes = 0;
  /** The estimated space for all accepted entries that the last measurement does not include. */
  #unmeasuredBytes = 0;
  /**
   * The estimated space for the members' records that the protocol core has accepted in its current step. A step is the
   * processing of one input, such as a message.
   */
  #currentStepBytes = 0;
  /** Whether the store was near its limit at the last check. */
  #isNearLimit = false;
  /**
   * The size of the smallest record from a member that was refused and has not been requested again, or null if there
   * is none. A `small` record fits into one page.
   */
  #smallestRefusedSize: 'small' | 'large' | null = null;

  constructor(dependencies: DiskReserveDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Calls `write` if a client's entries fit on the disk. Otherwise rejects with the code DISK_RESERVE, and writes
   * nothing.
   */
  writeIfSpaceAllows<T>(entries: readonly WriteEntry[], write: () => Promise<T>): Promise<T> {
    const canUseReserve = false;
    const bytes = this.#estimateBytesIfFitting(entries, canUseReserve);
    if (bytes === null) {
      return Promise.reject(
        new StorageFailedError({
          code: 'DISK_RESERVE',
          detail: `the disk is nearly full. ${this.#dependencies.describeHowToFreeSpace()}`,
        }),
      );
    }

    this.#pendingBytes += bytes;
    this.#unmeasuredBytes += bytes;
    const releaseBytes = (): void => {
      this.#pendingBytes -= bytes;
    };

    const writeResult = write();
    writeResult.then(releaseBytes, releaseBytes);
    return writeResult;
  }

  /**
   * Supplies the driver, which runs the protocol core and flushes its changes. The constructor cannot take it, because
   * the driver needs the core, which needs the reserve.
   */
  setDriver(driver: FlushWaiter): void {
    this.#driver = driver;
  }

  /** Sets space aside for a member's record, and returns false if the record does not fit. */
  tryReserve(record: IncomingEntry): boolean {
    // `isReserved` is unrelated to the disk reserve. It recognises the keys of the cluster's own data, such as the list
    // of members. Those keys may use the disk reserve, so that a full node still learns who is a member.
    const canUseReserve = isReserved(record.key);
    const bytes = this.#estimateBytesIfFitting([record], canUseReserve);
    if (bytes === null) {
      if (this.#smallestRefusedSize !== 'small')
        this.#smallestRefusedSize = fitsInPage(record) ? 'small' : 'large';
      return false;
    }

    // The core's step is synchronous, so the microtask runs after the step has accepted all of its records.
    const isFirstRecordOfStep = this.#currentStepBytes === 0 && bytes > 0;
    if (isFirstRecordOfStep) {
      queueMicrotask(() => {
        void this.#releaseStepBytesAfterFlush();
      });
    }
    this.#currentStepBytes += bytes;
    this.#pendingBytes += bytes;
    this.#unmeasuredBytes += bytes;
    return true;
  }

  /**
   * Returns whether there is room for the records that were refused. If so, this method also forgets the refusal,
   * because the caller then requests those records again.
   */
  hasHeadroom(): boolean {
    if (this.isRefusingRecords) return false;

    this.#smallestRefusedSize = null;
    return true;
  }

  /** Whether members' records were refused, and there is no room for them yet. */
  get isRefusingRecords(): boolean {
    if (this.#smallestRefusedSize === null) return false;

    const space = this.#dependencies.measureSpace();
    if (space === null) return false;

    // A small store has no reserve, so it refuses nothing. The extra MiB is room for the refused records.
    const isTooSmallForReserve = space.liveBytes + this.#pendingBytes + MIB < MIN_STORE_BYTES_FOR_RESERVE;
    if (isTooSmallForReserve) return false;

    const proportionalHeadroomBytes = Math.min(
      space.liveBytes * HEADROOM_FRACTION,
      MAX_REQUIRED_HEADROOM_BYTES,
    );
    const requiredHeadroomBytes = Math.max(MIB, proportionalHeadroomBytes);
    const spareBytes = computeSpareBytes(space, this.#smallestRefusedSize === 'small');
    return spareBytes - this.#pendingBytes < requiredHeadroomBytes;
  }

  get isNearlyFull(): boolean {
    const space = this.#dependencies.measureSpace();
    if (space === null || space.liveBytes < MIN_STORE_BYTES_FOR_RESERVE) return false;

    // For example, at a ratio of 0.85, the node warns when there are fewer than 15 spare bytes per 85 bytes of data.
    const warningThresholdBytes = space.liveBytes * (1 / NEARLY_FULL_RATIO - 1);
    return this.isRefusingRecords || computeSpareBytes(space) < Math.max(MIB, warningThresholdBytes);
  }

  /**
   * Stops counting the records of a step as pending once they are on disk. This method runs after the step has ended,
   * so those records are already queued for a flush.
   */
  async #releaseStepBytesAfterFlush(): Promise<void> {
    const bytes = this.#currentStepBytes;
    this.#currentStepBytes = 0;

    // Near the limit, the records are flushed at once, so that their reserved space is released sooner.
    const flushResult = this.#isNearLimit
      ? this.#driver?.waitForFlush()
      : this.#driver?.waitForScheduledFlush();
    await flushResult;
    this.#pendingBytes -= bytes;
  }

  /**
   * Returns the estimated disk space that the entries need, or null if they do not fit. If the disk cannot be measured,
   * all entries are accepted with an estimate of 0.
   */
  #estimateBytesIfFitting(entries: readonly IncomingEntry[], canUseReserve: boolean): number | null {
    const { clock, hasKey } = this.#dependencies;
    if (clock.getMonotonicMs() - this.#measuredAtMs > MAX_MEASUREMENT_AGE_MS) this.#measure();
    if (this.#lastMeasurement === null) return 0;

    // The upper bound assumes that every key exists already, which costs the most space. Far from the limit, that bound
    // is good enough, and saves a measurement and the key lookups.
    const upperBoundBytes = estimateDiskBytes(entries, () => true);
    const nearLimitBytes = computeSpareBytes(this.#lastMeasurement) * NEAR_LIMIT_RATIO;
    this.#isNearLimit = this.#unmeasuredBytes + upperBoundBytes >= nearLimitBytes;
    if (!this.#isNearLimit) return upperBoundBytes;

    const space = this.#measure();
    if (space === null) return 0;

    const entryBytes = estimateDiskBytes(entries, hasKey);
    const requiredBytes = this.#unmeasuredBytes + entryBytes;
    if (space.liveBytes + requiredBytes < MIN_STORE_BYTES_FOR_RESERVE) return entryBytes;

    const mustKeepReserve = !canUseReserve && entries.some(({ value }) => value !== null);
    if (mustKeepReserve) {
      const spareBytes = computeSpareBytes(space, entries.every(fitsInPage));
      return requiredBytes <= spareBytes ? entryBytes : null;
    }
    return fitsUsingReserve(space, requiredBytes) ? entryBytes : null;
  }

  #measure(): DiskSpace | null {
    this.#lastMeasurement = this.#dependencies.measureSpace();
    this.#measuredAtMs = this.#dependencies.clock.getMonotonicMs();
    // Only the pending entries can be missing from the new measurement.
    this.#unmeasuredBytes = this.#pendingBytes;
    return this.#lastMeasurement;
  }
}

/** Returns whether a transaction that may use the reserve, such as a delete, still fits on the disk. */
function fitsUsingReserve(space: DiskSpace, requiredBytes: number): boolean {
  // A transaction also copies the branch pages above the leaf pages that it changes.
  const branchBytes = Math.min(2 * requiredBytes, space.usedBytes * MAX_BRANCH_PAGE_RATIO);
  const transactionBytes = requiredBytes + branchBytes + TRANSACTION_OVERHEAD_BYTES;

  // Half of the space stays free for the next transaction, because LMDB can reuse freed pages only later.
  return transactionBytes <= computeUsableBytes(space) / 2;
}

/**
 * Returns the free space beyond the reserve. The result is negative if part of the reserve is already used.
 *
 * @param areRecordsSmall whether each record to be written fits into one page, and thus into any free page of the file.
 *   Larger records need adjacent pages.
 */
function computeSpareBytes(space: DiskSpace, areRecordsSmall = false): number {
  const { usedBytes, liveBytes, leafBytes } = space;
  const leafReserveBytes = Math.min(leafBytes, MAX_LEAF_RESERVE_BYTES);
  const proportionalReserveBytes = Math.min(
    usedBytes * PROPORTIONAL_RESERVE_RATIO,
    MAX_PROPORTIONAL_RESERVE_BYTES,
  );
  const fullReserveBytes = COLLECTION_RESERVE_BYTES + leafReserveBytes + proportionalReserveBytes;

  // The reserve shrinks with the fraction of the file that holds data.
  let reserveBytes = (fullReserveBytes * liveBytes) / usedBytes;
  if (areRecordsSmall) {
    // For small records, the free pages inside the file may count as part of the reserve instead.
    const freePageBytes = usedBytes - liveBytes;
    const reserveBeyondFreePagesBytes = Math.max(0, fullReserveBytes - freePageBytes);
    reserveBytes = Math.min(reserveBytes, reserveBeyondFreePagesBytes);
  }

  return computeUsableBytes(space) - FIXED_RESERVE_BYTES - reserveBytes;
}

/** Returns the free space that is left after LMDB has rewritten its lists of free pages. */
function computeUsableBytes({ roomBytes, usedBytes }: DiskSpace): number {
  return roomBytes - usedBytes * FREE_LIST_RATIO;
}

/** Estimates the disk space that a transaction needs for the entries. */
function estimateDiskBytes(entries: readonly IncomingEntry[], hasKey: (key: string) => boolean): number {
  let totalBytes = 0;
  for (const entry of entries) {
    const entryBytes = getEntryBytes(entry);
    // Leaf pages are half empty after a split, and large values are rounded up to whole pages.
    const paddingBytes = Math.min(entryBytes, PAGE_BYTES);
    // Replacing a record copies its leaf page and a neighbouring page.
    const copiedBytes = hasKey(entry.key) ? 2 * PAGE_BYTES : 0;
    totalBytes += RECORD_OVERHEAD_BYTES + entryBytes + paddingBytes + copiedBytes;
  }
  return totalBytes;
}

function fitsInPage(entry: IncomingEntry): boolean {
  return getEntryBytes(entry) + RECORD_OVERHEAD_BYTES <= PAGE_BYTES;
}

function getEntryBytes({ key, value, bytes }: IncomingEntry): number {
  if (bytes !== undefined) return bytes.length;

  const valueBytes = value === null ? 0 : Buffer.byteLength(value);
  return key.length + valueBytes;
}
