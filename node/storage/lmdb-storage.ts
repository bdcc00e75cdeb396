/**
 * The node's durable store: one LMDB database, which holds the records under sequential serial numbers. No write blocks
 * the event loop, because LMDB waits for the disk in its own thread. A node with a stalled disk therefore still
 * responds.
 *
 * The database is opened with two options that differ from the defaults of the lmdb package:
 *
 * - `overlappingSync: false` makes transactions durable. By default, a transaction's promise resolves as soon as the
 *   transaction is visible, before it is flushed. With `false`, LMDB writes the data pages, calls fdatasync, writes the
 *   meta page through a descriptor that was opened with O_DSYNC, and only then resolves the promise. (This order was
 *   confirmed with strace.) A crash at any point leaves the previous meta page intact, and with it the previous state.
 * - `eventTurnBatching: false` avoids a crash. With batching, a failed transaction rejects a second promise that no
 *   caller can reach, which ends the process. The package's asynchronous `transaction()` is not used for a similar
 *   reason: after a failed transaction, its promise never settles.
 *
 * This is the main file of node/storage, which manages everything in a node's state directory. Read these files next:
 *
 * - lmdb-writer.ts turns a batch into a transaction.
 * - checksum.ts, control-total.ts and store-check.ts detect damage.
 * - state-directory.ts and identity.ts manage the files beside the database.
 */
import { existsSync } from 'node:fs';
import { join, resolve as resolvePath } from 'node:path';
import type {
  DiskSpace,
  RecordBatch,
  BatchWriter,
  Logger,
  Storage,
  StoreBatch,
  StoreFault,
  StoreMeta,
} from '../ports.ts';
import type { CommitLog } from '../protocol/state/log/commit-log.ts';
import { toStoredForm } from '../protocol/state/stored-form.ts';
import { StorageCorruptError, StorageFailedError, StorageFormatError } from '../errors.ts';
import type { Unlock } from '../system/file-lock.ts';
import { lockDirectory } from './directory-lock.ts';
import {
  DATA_FILE_NAME,
  FORMAT_KEY,
  HEADER_KEY,
  openDatabase,
  readHeader,
  encodeStoredHeader,
  type Database,
} from './lmdb-environment.ts';
import { diagnoseTransactionError } from './lmdb-failure.ts';
import { measureDiskSpace } from './lmdb-space.ts';
import { LmdbWriter, type LoadSummary } from './lmdb-writer.ts';
import { getUnverifiedContent, getStoredChecksum, getVerifiedContent } from './checksum.ts';
import { checkStore, listSetAsideFiles } from './store-check.ts';
import { StoredCommitLog } from './stored-log.ts';
import { findTotalMismatch, RunningTotal, LOST_CONTROL_TOTAL, EMPTY_CONTROL_TOTAL } from './control-total.ts';
import { STORAGE_OPTIONS } from './options.ts';

/** The version of the store's format. A store with any other format is refused. */
const STORE_FORMAT = 'aethel-store/10';
/** An error message shows at most this many characters of an unknown format. */
const MAX_FORMAT_CHARS_IN_ERROR = 80;

/**
 * The header of a new store that replaces a lost store.
 *
 * Every header has a *control total*: the number of records that the store should hold, and the sum of their checksums.
 * `LOST_CONTROL_TOTAL` matches no real store, so every load reports the loss. The values in `meta` are placeholders.
 */
const HEADER_AFTER_LOSS = encodeStoredHeader({
  meta: { sequence: 0, wallMs: 0, counter: 0, metadata: null },
  total: LOST_CONTROL_TOTAL,
});

export interface LmdbStorageOptions {
  /**
   * Whether a damaged data file may be set aside under another name and replaced with an empty store. By default, the
   * file stays in place and opening the store fails.
   */
  readonly maySetAside?: boolean;
  /** Whether the directory is known to have had a store, so that a missing store means lost data. Default false. */
  readonly isStoreExpected?: boolean;
  /**
   * Receives reports of damage to the commit log, which lists the groups of records that this node has signed (see
   * stored-log.ts). By default, nothing is logged.
   */
  readonly logger?: Logger;
}

/** The resources that `LmdbStorage.open` acquires. */
interface StoreResources {
  readonly dir: string;
  readonly db: Database;
  readonly writer: LmdbWriter;
  readonly commitLog: StoredCommitLog;
  readonly unlock: Unlock;
}

/**
 * The store of one node. It writes one batch at a time, in the order of the calls. The interfaces that it implements
 * are documented in ports.ts.
 */
export class LmdbStorage implements Storage, BatchWriter {
  readonly #db: Database;
  readonly #dir: string;
  readonly #unlock: Unlock;
  readonly #writer: LmdbWriter;
  readonly #commitLog: StoredCommitLog;
  /** Resolves when the last queued batch has been written or has failed. */
  #writeQueueTail: Promise<unknown> = Promise.resolve();
  #lastFailure: StorageFailedError | null = null;
  /** Whether the commit log may have gaps. That is assumed once a load has found that the control total is wrong. */
  #mayLackCommits = false;
  /** The result of the last complete load, or undefined if there has been none. */
  #lastLoadSummary: LoadSummary | undefined;
  /** The promise of `close`, or null while the store is open. */
  #closePromise: Promise<void> | null = null;
  /** Messages that describe any damage that was found in the data file before it was opened, and what was done. */
  readonly repairs: readonly string[];

  private constructor(resources: StoreResources, repairs: readonly string[]) {
    this.#dir = resources.dir;
    this.#db = resources.db;
    this.#unlock = resources.unlock;
    this.#writer = resources.writer;
    this.#commitLog = resources.commitLog;
    this.repairs = repairs;
  }

  /**
   * Opens the store in `dir`. If there is none, it is created in a directory with mode 0700.
   *
   * @throws StorageLockedError if another process uses the store
   * @throws StorageFormatError if the store has the format of another version
   * @throws StorageCorruptError if the store is damaged
   * @throws StorageFailedError if the file system reports an error
   */
  static async open(dir: string, options: LmdbStorageOptions = {}): Promise<LmdbStorage> {
    const absoluteDir = resolvePath(dir);
    const { maySetAside = false, isStoreExpected = false, logger = null } = options;

    // If an expected store is missing, `checkStore` throws. That must happen before locking, because locking would
    // create an empty directory in place of the lost one.
    if (!maySetAside && !existsSync(absoluteDir))
      await checkStore(absoluteDir, { maySetAside, isStoreExpected });

    const unlock = lockDirectory(absoluteDir);
    let db: Database | undefined;
    try {
      const repairs = await checkStore(absoluteDir, { maySetAside, isStoreExpected });
      db = openDatabase(absoluteDir);
      const hadStoreBefore = isStoreExpected || listSetAsideFiles(absoluteDir).length > 0;
      checkOrInitializeFormat(db, absoluteDir, hadStoreBefore);

      const commitLog = new StoredCommitLog(db, logger);
      const writer = new LmdbWriter(db, absoluteDir);
      return new LmdbStorage({ dir: absoluteDir, db, writer, commitLog, unlock }, repairs);
    } catch (error) {
      await db?.close();
      unlock();
      throw error;
    }
  }

  /** The path of the data file that holds the records. */
  get file(): string {
    return join(this.#dir, DATA_FILE_NAME);
  }

  load(onDamage: (fault: StoreFault) => void = throwCorruptError): ReturnType<Storage['load']> {
    this.#assertOpen();
    const meta = readHeader(this.#db)?.meta ?? null;
    return { meta, records: this.#readRecords(onDamage) };
  }

  read(serial: number): Uint8Array | null {
    if (this.#closePromise !== null) return null;

    try {
      const storedValue = this.#db.get(serial);
      return storedValue === undefined ? null : getVerifiedContent(serial, storedValue);
    } catch (error) {
      // After LMDB has hit a damaged page, it refuses every further read in the same transaction.
      this.#db.resetReadTxn();
      throw error;
    }
  }

  /**
   * Returns the log of the commits that this node has signed, or null if it has none. The result is valid only in this
   * turn of the event loop.
   */
  readCommitLog(): CommitLog | null {
    this.#assertOpen();
    return this.#commitLog.read();
  }

  /** Measures the store and the free space on its disk. Returns null if that fails or the store is closed. */
  measureSpace(): DiskSpace | null {
    return this.#closePromise === null ? measureDiskSpace(this.#db, this.file) : null;
  }

  write(batch: StoreBatch): Promise<void> {
    return this.#enqueue(batch);
  }

  writeRecords(batch: RecordBatch): Promise<void> {
    const put = Array.from(batch.put, ([serial, record]) => ({ serial, bytes: toStoredForm(record) }));
    // mutation point: keep-batch
    return this.#enqueue({ ...batch, put });
  }

  /** Removes the damaged records that the last load has found, and stores `meta` in the header. */
  dropDamaged(meta: StoreMeta): Promise<void> {
    // If a log with missing commits were continued, the node could sign two different Merkle roots for the same log
    // length. The node starts a new log instead.
    if (this.#mayLackCommits) this.#commitLog.endLog();
    return this.#enqueue({ put: [], remove: [], meta }, this.#lastLoadSummary);
  }

  close(): Promise<void> {
    this.#closePromise ??= this.#releaseResources();
    return this.#closePromise;
  }

  /** Yields the intact records in the order of their serials, and reports damaged and missing records. */
  *#readRecords(
    onDamage: (fault: StoreFault) => void,
  ): Iterable<{ readonly serial: number; readonly bytes: Uint8Array }> {
    // The header and the records come from the same snapshot of the database, because both reads start in the same turn
    // of the event loop.
    const expectedTotal = readHeader(this.#db)?.total ?? EMPTY_CONTROL_TOTAL;
    const intactTotal = new RunningTotal();
    const damagedSerials: number[] = [];

    // mutation point: read-records
    for (const { key: serial, value } of this.#db.getRange({ start: 0 })) {
      const bytes = getVerifiedContent(serial, value);
      if (bytes === null) {
        damagedSerials.push(serial);
        const firstBytes = Buffer.from(
          getUnverifiedContent(value).subarray(0, STORAGE_OPTIONS.maxDamagedRecordBytes),
        );
        onDamage({ serial, isWholeStoreLost: false, detail: 'checksum mismatch', bytes: firstBytes });
      } else {
        intactTotal.add(getStoredChecksum(value));
        yield { serial, bytes };
      }
    }
    this.#lastLoadSummary = {
      damagedSerials,
      intactTotal: { records: intactTotal.records, sum: intactTotal.sum },
    };

    const mismatch = findTotalMismatch(expectedTotal, intactTotal, damagedSerials.length);
    if (mismatch === null) return;

    this.#mayLackCommits = true;
    // Only `HEADER_AFTER_LOSS` gives a store a negative record count.
    const isWholeStoreLost = expectedTotal.records < 0;
    const detail = [mismatch, ...this.repairs].join('; ');
    onDamage({ serial: null, isWholeStoreLost, detail, bytes: null });
  }

  /**
   * Writes a batch after all earlier batches.
   *
   * When a batch fails, all batches that were queued before the failure was known fail too, so that no batch is stored
   * without its predecessor. Batches that are queued later try the disk again, because a failed write leaves nothing
   * behind.
   *
   * @param loadSummary if given, the batch also removes the damaged records that this load has found
   */
  #enqueue(batch: StoreBatch, loadSummary?: LoadSummary): Promise<void> {
    if (this.#closePromise !== null) return Promise.reject(createClosedError());

    const failureWhenQueued = this.#lastFailure;
    const writePromise = this.#writeQueueTail.then(async () => {
      const hasPredecessorFailed = this.#lastFailure !== failureWhenQueued;
      if (hasPredecessorFailed) throw this.#lastFailure;

      try {
        await this.#writer.write(batch, loadSummary);
      } catch (error) {
        this.#lastFailure = await diagnoseTransactionError(error, this.#dir);
        throw this.#lastFailure;
      }
      this.#commitLog.handleAppendedEntries(batch.commits ?? []);
    });

    this.#writeQueueTail = writePromise.catch(() => undefined);
    return writePromise;
  }

  async #releaseResources(): Promise<void> {
    await this.#writeQueueTail;
    await this.#writer.close();
    await this.#db.close();
    this.#unlock();
  }

  #assertOpen(): void {
    if (this.#closePromise !== null) throw createClosedError();
  }
}

/**
 * Checks the format of an existing store, or writes the format into a new store.
 *
 * @param hadStoreBefore whether the directory had a store before. If so, a new store is marked as replacing a lost one.
 */
function checkOrInitializeFormat(db: Database, dir: string, hadStoreBefore: boolean): void {
  const storedFormat = db.get(FORMAT_KEY)?.toString('utf8');
  if (storedFormat === STORE_FORMAT) return;

  const isNewStore = storedFormat === undefined && !hasHeaderOrRecords(db);
  if (!isNewStore) {
    const formatForMessage = storedFormat?.slice(0, MAX_FORMAT_CHARS_IN_ERROR) ?? 'none';
    throw new StorageFormatError({ dir, found: formatForMessage, known: STORE_FORMAT });
  }

  db.transactionSync(() => {
    db.putSync(FORMAT_KEY, Buffer.from(STORE_FORMAT));
    if (hadStoreBefore) db.putSync(HEADER_KEY, HEADER_AFTER_LOSS);
  });
}

function hasHeaderOrRecords(db: Database): boolean {
  return db.get(HEADER_KEY) !== undefined || db.getKeysCount({ start: 0, limit: 1 }) !== 0;
}

function throwCorruptError({ serial, detail }: StoreFault): never {
  throw new StorageCorruptError({ serial, detail });
}

function createClosedError(): StorageFailedError {
  return new StorageFailedError({ code: 'CLOSED', detail: 'the store has been closed' });
}
