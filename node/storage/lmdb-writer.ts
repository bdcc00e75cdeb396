/**
 * Writes batches of records to the LMDB database for lmdb-storage.ts. Each batch becomes one transaction, which also
 * updates two other things:
 *
 * - The commit log, which lists the groups of records (commits) that this node has signed (see stored-log.ts).
 * - The store's header. It holds the caller's metadata and the control total, which is the count and checksum of all
 *   records (see control-total.ts).
 *
 * A record's key in the database is its serial number, called its "serial".
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { StoreBatch } from '../ports.ts';
import { StorageFailedError } from '../errors.ts';
import {
  DATA_FILE_NAME,
  HEADER_KEY,
  readHeader,
  encodeStoredHeader,
  readMaxSerial,
  readDatabaseStats,
  type Database,
} from './lmdb-environment.ts';
import { OpenFile } from './open-file.ts';
import {
  FilePreallocator,
  estimateMaxTransactionBytes,
  type TransactionSize,
  type RequiredSpace,
} from './preallocation.ts';
import { prependChecksum, getStoredChecksum, recoverOriginalChecksum } from './checksum.ts';
import { applyBatchMeta, type StoreHeader } from './store-meta.ts';
import { computeLogUpdates } from './stored-log.ts';
import { EMPTY_CONTROL_TOTAL, subtractFromTotal, addToTotal, type ControlTotal } from './control-total.ts';

/** The result of loading all records of a store. */
export interface LoadSummary {
  /** The serials whose values are damaged. */
  readonly damagedSerials: readonly number[];
  /** The control total of all intact records. */
  readonly intactTotal: ControlTotal;
}

/** The new value for each key that a transaction changes. Null removes the key. */
type KeyUpdates = ReadonlyMap<number, Buffer | null>;

/** The changes that a batch makes to the records, and the store's header after those changes. */
interface WritePlan {
  readonly recordUpdates: KeyUpdates;
  readonly header: StoreHeader;
}

/** Turns batches into durable LMDB transactions. */
export class LmdbWriter {
  readonly #db: Database;
  readonly #preallocation: FilePreallocator;
  readonly #dataFile: OpenFile;
  #hasLastWriteFailed = false;
  /** The store's header. It is null if the store is new, and undefined if it must be read from the database. */
  #cachedHeader: StoreHeader | null | undefined = undefined;
  /** The greatest serial in use, or -1 if there is none. */
  #maxSerial = -1;
  /**
   * An upper bound for the number of bytes that LMDB uses in the data file. It saves querying LMDB for the exact
   * number, which costs as much as writing ten records. Infinity forces a query.
   */
  #usedBytesUpperBound = Infinity;
  /** LMDB's page size. The initial value is a guess, which the first query replaces. */
  #pageBytes = 4_096;

  constructor(db: Database, dir: string) {
    this.#db = db;
    this.#dataFile = new OpenFile(join(dir, DATA_FILE_NAME));
    this.#preallocation = new FilePreallocator(this.#dataFile.path);
  }

  /**
   * Writes the batch atomically, and resolves when it is durable. Calls must not overlap.
   *
   * @param loadSummary if given, the transaction also removes the damaged records that the summary lists
   * @throws errors of LMDB and of the operating system
   */
  async write(batch: StoreBatch, loadSummary?: LoadSummary): Promise<void> {
    const previousHeader = this.#prepareForWrite();
    const previousMaxSerial = this.#maxSerial;
    const plan = this.#planWrite(batch, previousHeader, loadSummary);

    const encodedHeader = encodeStoredHeader(plan.header);
    const commits = batch.commits ?? [];
    const logAndHeaderUpdates = new Map<number, Buffer | null>(computeLogUpdates(this.#db, commits));
    logAndHeaderUpdates.set(HEADER_KEY, encodedHeader);

    const transactionSize = {
      ...listValueSizes(plan.recordUpdates, previousMaxSerial),
      headerBytes: encodedHeader.length,
      logEntryCount: commits.length,
    };
    try {
      const requiredSpace = this.#computeRequiredSpace(transactionSize);
      this.#usedBytesUpperBound += requiredSpace.needBytes;
      await this.#preallocation.extendIfNeeded(requiredSpace);
      await this.#runTransaction(plan.recordUpdates, logAndHeaderUpdates);

      // A write to a deleted file succeeds, but is not durable.
      this.#dataFile.assertNotDeleted();
    } catch (error) {
      this.#hasLastWriteFailed = true;
      throw error;
    }
    this.#cachedHeader = plan.header;
  }

  async close(): Promise<void> {
    this.#dataFile.close();
    await this.#preallocation.close();
  }

  /** Checks that the database can be written, refreshes the cached values if necessary, and returns the header. */
  #prepareForWrite(): StoreHeader | null {
    this.#dataFile.assertNotDeleted();

    if (this.#hasLastWriteFailed) {
      assertDatabaseIsUsable(this.#db);
      // A failed transaction may still have reached the disk, so the cached header may be out of date.
      this.#cachedHeader = undefined;
      this.#hasLastWriteFailed = false;
    }

    if (this.#cachedHeader === undefined) {
      this.#cachedHeader = readHeader(this.#db);
      this.#maxSerial = readMaxSerial(this.#db);
      this.#usedBytesUpperBound = Infinity;
    }
    return this.#cachedHeader;
  }

  /**
   * Returns the space that the transaction needs in the data file. The first estimate is based on
   * `#usedBytesUpperBound`. Only if the file is too short for that estimate is LMDB queried for the exact number of
   * used bytes.
   */
  #computeRequiredSpace(transactionSize: TransactionSize): RequiredSpace {
    const estimate = this.#estimateRequiredSpace(transactionSize);
    if (this.#preallocation.hasSpace(estimate)) return estimate;

    const { lastPageNumber, pageSize } = readDatabaseStats(this.#db);
    this.#pageBytes = pageSize;
    this.#usedBytesUpperBound = (lastPageNumber + 1) * pageSize;
    return this.#estimateRequiredSpace(transactionSize);
  }

  #estimateRequiredSpace(transactionSize: TransactionSize): RequiredSpace {
    const usedBytes = this.#usedBytesUpperBound;
    const needBytes = estimateMaxTransactionBytes(transactionSize, { usedBytes, pageBytes: this.#pageBytes });
    return { usedBytes, needBytes };
  }

  /** Applies all updates in one transaction, and resolves when the transaction is durable. */
  async #runTransaction(...updateGroups: readonly KeyUpdates[]): Promise<void> {
    const db = this.#db;
    await db.batch(() => {
      for (const updates of updateGroups) {
        for (const [key, value] of updates) {
          // oxlint-disable-next-line typescript/no-floating-promises -- The promise of the whole batch is awaited.
          if (value === null) db.remove(key);
          // oxlint-disable-next-line typescript/no-floating-promises -- The promise of the whole batch is awaited.
          else db.put(key, value);
        }
      }
    });
  }

  /** Computes the final value of each serial that the batch changes, and the new header. Also updates `#maxSerial`. */
  #planWrite(batch: StoreBatch, previousHeader: StoreHeader | null, loadSummary?: LoadSummary): WritePlan {
    const recordUpdates = new Map<number, Buffer | null>();
    for (const serial of loadSummary?.damagedSerials ?? []) recordUpdates.set(serial, null);
    // `intactTotal` already excludes the damaged records, so they need not be subtracted.
    let total = loadSummary?.intactTotal ?? previousHeader?.total ?? EMPTY_CONTROL_TOTAL;

    const planUpdate = (serial: number, newValue: Buffer | null): void => {
      assertValidSerial(serial);
      const oldValue = this.#findCurrentValue(serial, recordUpdates);
      // The old value may have been damaged since it was written, so its original checksum is what must be subtracted.
      if (oldValue !== null) total = subtractFromTotal(total, recoverOriginalChecksum(serial, oldValue));
      if (newValue !== null) total = addToTotal(total, getStoredChecksum(newValue));

      recordUpdates.set(serial, newValue);
      this.#maxSerial = Math.max(this.#maxSerial, serial);
    };
    for (const { serial, bytes } of batch.put) planUpdate(serial, prependChecksum(serial, bytes));
    for (const serial of batch.remove) planUpdate(serial, null);

    const meta = applyBatchMeta(previousHeader?.meta ?? null, batch.meta);
    return { recordUpdates, header: { meta, total } };
  }

  /** Returns the value that a serial has after the updates that are planned so far, or null if it has no value. */
  #findCurrentValue(serial: number, plannedUpdates: KeyUpdates): Buffer | null {
    const plannedValue = plannedUpdates.get(serial);
    if (plannedValue !== undefined) return plannedValue;

    // Most records get a new serial, which needs no lookup.
    if (serial > this.#maxSerial) return null;
    return this.#db.get(serial) ?? null;
  }
}

/** Lists the sizes of the new values, separately for the serials above `previousMaxSerial` and for the others. */
function listValueSizes(
  recordUpdates: KeyUpdates,
  previousMaxSerial: number,
): Pick<TransactionSize, 'appendedValueSizes' | 'updatedValueSizes'> {
  const appendedValueSizes: number[] = [];
  const updatedValueSizes: number[] = [];
  for (const [serial, value] of recordUpdates) {
    const valueBytes = value?.length ?? 0;
    if (serial > previousMaxSerial) appendedValueSizes.push(valueBytes);
    else updatedValueSizes.push(valueBytes);
  }
  return { appendedValueSizes, updatedValueSizes };
}

/**
 * Throws if LMDB has suffered a fatal error. LMDB then refuses even an empty synchronous transaction, whereas an
 * asynchronous write would hang in LMDB's writer thread.
 */
function assertDatabaseIsUsable(db: Database): void {
  try {
    db.transactionSync(() => undefined);
  } catch (cause) {
    throw new StorageFailedError(
      {
        code: 'MDB_PANIC',
        detail:
          'the database (LMDB) cannot be used after a failed write; check the disk, and restart the node',
      },
      { cause },
    );
  }
}

function assertValidSerial(serial: number): void {
  const isValid = Number.isSafeInteger(serial) && serial >= 0;
  if (!isValid) assert.fail(`a serial number must be a non-negative integer, not ${serial}`);
}
