/**
 * Writes each batch to LMDB as one transaction, together with the store's header: the caller's meta and the control
 * total of all records.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { StoreBatch } from '../ports.ts';
import { StorageFailedError } from '../errors.ts';
import {
  FILE_NAME,
  META_KEY,
  readHeader,
  storedHeader,
  serialMaxOf,
  statsOf,
  type Database,
} from './lmdb-environment.ts';
import { OpenFile } from './open-file.ts';
import {
  Preallocation,
  transactionBytesMax,
  type TransactionSize,
  type SpaceNeeded,
} from './preallocation.ts';
import { withChecksum, storedChecksumOf, originalChecksumOf } from './checksum.ts';
import { metaAfter, type StoreHeader } from './store-meta.ts';
import { logChanges } from './stored-log.ts';
import { TOTAL_ZERO, withoutRecord, withRecord, type ControlTotal } from './control-total.ts';

/** What a load found: the serials that hold damaged bytes, and the control total of all others. */
export interface Survey {
  readonly damaged: readonly number[];
  readonly total: ControlTotal;
}

/** The result of a batch: each serial's last value (null: none), and the store's header after it. */
interface Plan {
  readonly serials: ReadonlyMap<number, Buffer | null>;
  readonly header: StoreHeader;
}

/** Turns batches into durable transactions of LMDB. */
export class LmdbWriter {
  readonly #db: Database;
  readonly #preallocation: Preallocation;
  readonly #file: OpenFile;
  #mustProbe = false;
  /** the store's header; undefined: not read yet */
  #header: StoreHeader | null | undefined = undefined;
  /** the greatest serial in use */
  #serialMax = -1;
  /** an upper bound for the last page in use; asking LMDB costs as much as ten records */
  #usedBytesMax = Infinity;
  #pageBytes = 4_096;

  constructor(db: Database, dir: string) {
    this.#db = db;
    this.#file = new OpenFile(join(dir, FILE_NAME));
    this.#preallocation = new Preallocation(this.#file.path);
  }

  /**
   * All or nothing; one call at a time. Resolves when it is durable.
   *
   * @param survey if given, the batch also drops the damaged records
   * @throws what `failureOf` names
   */
  async write(batch: StoreBatch, survey?: Survey): Promise<void> {
    const header = this.#begin();
    const serialMax = this.#serialMax;
    const plan = this.#plan(batch, header, survey);
    const meta = storedHeader(plan.header);
    const commits = batch.commits ?? [];
    const others = new Map<number, Buffer | null>(logChanges(this.#db, commits));
    others.set(META_KEY, meta);
    const size = {
      ...sizesOf(plan.serials, serialMax),
      metaBytes: meta.length,
      logEntries: commits.length,
    };
    try {
      const room = this.#roomFor(size);
      this.#usedBytesMax += room.needBytes;
      await this.#preallocation.extend(room);
      await this.#transact(plan.serials, others);
      this.#file.assertLinked();
    } catch (error) {
      this.#mustProbe = true;
      throw error;
    }
    this.#header = plan.header;
  }

  /** @returns the store's header */
  #begin(): StoreHeader | null {
    this.#file.assertLinked();
    if (this.#mustProbe) {
      probe(this.#db);
      // a transaction that failed may still have reached the disk
      this.#header = undefined;
      this.#mustProbe = false;
    }
    if (this.#header === undefined) {
      this.#header = readHeader(this.#db);
      this.#serialMax = serialMaxOf(this.#db);
      this.#usedBytesMax = Infinity;
    }
    return this.#header;
  }

  async close(): Promise<void> {
    this.#file.close();
    await this.#preallocation.close();
  }

  /** What the next transaction needs of the file. LMDB is asked for its size only if the estimate does not fit. */
  #roomFor(size: TransactionSize): SpaceNeeded {
    const estimate = this.#estimate(size);
    if (this.#preallocation.has(estimate)) return estimate;
    const { lastPageNumber, pageSize } = statsOf(this.#db);
    this.#pageBytes = pageSize;
    this.#usedBytesMax = (lastPageNumber + 1) * pageSize;
    return this.#estimate(size);
  }

  #estimate(size: TransactionSize): SpaceNeeded {
    const usedBytes = this.#usedBytesMax;
    const needBytes = transactionBytesMax(size, { usedBytes, pageBytes: this.#pageBytes });
    return { usedBytes, needBytes };
  }

  /** Resolves when all of it is durable. */
  async #transact(...entries: readonly ReadonlyMap<number, Buffer | null>[]): Promise<void> {
    const db = this.#db;
    await db.batch(() => {
      for (const list of entries) {
        for (const [key, value] of list) {
          // oxlint-disable-next-line typescript/no-floating-promises -- the promise of the whole batch is awaited
          if (value === null) db.remove(key);
          // oxlint-disable-next-line typescript/no-floating-promises -- as above
          else db.put(key, value);
        }
      }
    });
  }

  #plan(batch: StoreBatch, before: StoreHeader | null, survey?: Survey): Plan {
    const serials = new Map<number, Buffer | null>(survey?.damaged.map((serial) => [serial, null]));
    let total = survey?.total ?? before?.total ?? TOTAL_ZERO;
    const set = (serial: number, stored: Buffer | null): void => {
      const replaced = this.#stored(serialKey(serial), serials);
      if (replaced !== null) total = withoutRecord(total, originalChecksumOf(serial, replaced));
      if (stored !== null) total = withRecord(total, storedChecksumOf(stored));
      serials.set(serial, stored);
      this.#serialMax = Math.max(this.#serialMax, serial);
    };
    for (const { serial, bytes } of batch.put) set(serial, withChecksum(serial, bytes));
    for (const serial of batch.remove) set(serial, null);
    return { serials, header: { meta: metaAfter(before?.meta ?? null, batch.meta), total } };
  }

  #stored(serial: number, planned: ReadonlyMap<number, Buffer | null>): Buffer | null {
    const value = planned.get(serial);
    if (value !== undefined) return value;
    return serial > this.#serialMax ? null : (this.#db.get(serial) ?? null);
  }
}

function sizesOf(
  serials: ReadonlyMap<number, Buffer | null>,
  serialMax: number,
): Pick<TransactionSize, 'appended' | 'scattered'> {
  const appended: number[] = [];
  const scattered: number[] = [];
  for (const [serial, value] of serials) (serial > serialMax ? appended : scattered).push(value?.length ?? 0);
  return { appended, scattered };
}

/** After a fatal error LMDB refuses even an empty transaction. Its own writer thread would hang instead. */
function probe(db: Database): void {
  try {
    db.transactionSync(() => undefined);
  } catch (cause) {
    throw new StorageFailedError(
      { code: 'MDB_PANIC', detail: 'LMDB gave up after a failed write' },
      { cause },
    );
  }
}

function serialKey(serial: number): number {
  if (Number.isSafeInteger(serial) && serial >= 0) return serial;
  return assert.fail(`a serial is a whole number from 0 on, not ${serial}`);
}
