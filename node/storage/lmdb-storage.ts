/**
 * The durable store: one LMDB environment per node, with the records under sequential serial numbers.
 *
 * Why transactions are durable: `overlappingSync: false`. With lmdb's default a promise resolves once the transaction
 * is visible, before it is flushed. With `false` LMDB writes the data pages, calls fdatasync, writes the meta page
 * through a descriptor opened with O_DSYNC, and only then resolves the promise (seen with strace, in this order). A
 * crash at any point leaves the previous meta page, and so the previous state, whole.
 *
 * `eventTurnBatching: false`, because with it a failed transaction rejects a second promise that nobody can reach,
 * which ends the process. For the same reason the asynchronous `transaction()` is not used: after a failed transaction
 * it never settles.
 *
 * No write blocks the event loop: LMDB waits for the disk in its own thread. So a node with a stalled disk still
 * answers.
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
import { keptForm } from '../protocol/state/kept-record.ts';
import { StorageCorruptError, StorageFailedError, StorageFormatError } from '../errors.ts';
import type { Unlock } from '../system/file-lock.ts';
import { lockDirectory } from './directory-lock.ts';
import {
  FILE_NAME,
  FORMAT_KEY,
  JOURNAL_KEY,
  META_KEY,
  openDatabase,
  readHeader,
  storedHeader,
  type Database,
} from './lmdb-environment.ts';
import { failureOf } from './lmdb-failure.ts';
import { spaceOf } from './lmdb-space.ts';
import { LmdbWriter, type Survey } from './lmdb-writer.ts';
import { contentOf, storedChecksumOf, checkedContent } from './checksum.ts';
import { checkStore, setAsideIn } from './store-check.ts';
import { StoredLog } from './stored-log.ts';
import { faultOfTotal, RunningTotal, TOTAL_LOST, TOTAL_ZERO } from './control-total.ts';
import { STORAGE_OPTIONS } from './options.ts';

/** The version of the store. Any other is refused. */
const FORMAT = 'aethel-store/10';

/** The header of a store that has lost everything. The node must not rely on its sequence and clock. */
const HEADER_AFTER_LOSS = storedHeader({
  meta: { sequence: 0, wallMs: 0, counter: 0, metadata: null },
  total: TOTAL_LOST,
});

export interface LmdbStorageOptions {
  /** Whether a damaged file may be set aside. Default false: the file stays, and opening it fails. */
  readonly maySetAside?: boolean;
  /** Whether a store was created here once, so that a missing one is a loss. Default false. */
  readonly isExpected?: boolean;
  /** Gets warnings about the log of commits. Default: nobody. */
  readonly logger?: Logger;
}

/** The store of one node. It takes one batch at a time, in the order of the calls. */
export class LmdbStorage implements Storage, BatchWriter {
  readonly #db: Database;
  readonly #dir: string;
  readonly #unlock: Unlock;
  readonly #writer: LmdbWriter;
  readonly #log: StoredLog;
  /** resolves when the last batch that was requested has ended */
  #tail: Promise<unknown> = Promise.resolve();
  #lastFailure: StorageFailedError | null = null;
  /** a load found other records than were written last */
  #mayLackCommits = false;
  #survey: Survey | undefined;
  #closing: Promise<void> | null = null;
  /** What was wrong with the file and what was done about it before it was opened, as sentences. */
  readonly repairs: readonly string[];

  private constructor(
    opened: {
      readonly dir: string;
      readonly db: Database;
      readonly writer: LmdbWriter;
      readonly log: StoredLog;
      readonly unlock: Unlock;
    },
    repairs: readonly string[],
  ) {
    this.#dir = opened.dir;
    this.#db = opened.db;
    this.#unlock = opened.unlock;
    this.repairs = repairs;
    this.#writer = opened.writer;
    this.#log = opened.log;
  }

  /**
   * Opens the store in `dir`, creating it (mode 0700) if there is none.
   *
   * @throws StorageLockedError when another process uses it; StorageFormatError when another version wrote it;
   *   StorageCorruptError when it is damaged; StorageFailedError when the disk refuses
   */
  static async open(dir: string, options: LmdbStorageOptions = {}): Promise<LmdbStorage> {
    const path = resolvePath(dir);
    const { maySetAside = false, isExpected = false, logger = null } = options;
    const check = () => checkStore(path, { maySetAside, isExpected });
    // A start that is refused must not leave a new directory in the place of the lost one.
    if (!maySetAside && !existsSync(path)) await check();
    const unlock = lockDirectory(path);
    let db: Database | undefined;
    try {
      const repairs = await check();
      db = openDatabase(path);
      checkFormat(db, path, isExpected || setAsideIn(path).length > 0);
      const log = new StoredLog(db, logger);
      return new LmdbStorage({ dir: path, db, writer: new LmdbWriter(db, path), log, unlock }, repairs);
    } catch (error) {
      await db?.close();
      unlock();
      throw error;
    }
  }

  /** The file that holds the records. */
  get file(): string {
    return join(this.#dir, FILE_NAME);
  }

  load(damaged?: (fault: StoreFault) => void): ReturnType<Storage['load']> {
    this.#assertOpen();
    return { meta: readHeader(this.#db)?.meta ?? null, records: this.#records(damaged ?? raise) };
  }

  read(serial: number): Uint8Array | null {
    try {
      const stored = this.#closing === null ? this.#db.get(serial) : undefined;
      return stored === undefined ? null : checkedContent(serial, stored);
    } catch (error) {
      // After a damaged page of its tree, LMDB refuses every further read in this transaction.
      this.#db.resetReadTxn();
      throw error;
    }
  }

  /** The log of this node's own commits in LMDB, valid in this turn of the event loop; null: it has none. */
  commitLog(): CommitLog | null {
    this.#assertOpen();
    return this.#log.read();
  }

  /** See `spaceOf`. */
  space(): DiskSpace | null {
    return this.#closing === null ? spaceOf(this.#db, this.file) : null;
  }

  write(batch: StoreBatch): Promise<void> {
    return this.#enqueue(batch);
  }

  writeRecords(batch: RecordBatch): Promise<void> {
    const put = Array.from(batch.put, ([serial, record]) => ({ serial, bytes: keptForm(record) }));
    // mutation point: keep-batch
    return this.#enqueue({ ...batch, put });
  }

  dropDamaged(meta: StoreMeta): Promise<void> {
    // With commits missing from its log, the node could sign a second root for a size.
    if (this.#mayLackCommits) this.#log.end();
    return this.#enqueue({ put: [], remove: [], meta }, this.#survey);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  *#records(
    damaged: (fault: StoreFault) => void,
  ): Iterable<{ readonly serial: number; readonly bytes: Uint8Array }> {
    // The total and the records share a snapshot: the range begins in the same turn of the event loop and keeps its
    // snapshot to the end.
    const claimed = readHeader(this.#db)?.total ?? TOTAL_ZERO;
    const bad: number[] = [];
    const found = new RunningTotal();
    // mutation point: read-records
    for (const { key: serial, value } of this.#db.getRange({ start: 0 })) {
      const bytes = checkedContent(serial, value);
      if (bytes === null) {
        bad.push(serial);
        const start = Buffer.from(contentOf(value).subarray(0, STORAGE_OPTIONS.faultBytesMax));
        damaged({ serial, isTotal: false, detail: 'checksum mismatch', bytes: start });
      } else {
        found.add(storedChecksumOf(value));
        yield { serial, bytes };
      }
    }
    this.#survey = { damaged: bad, total: { records: found.records, sum: found.sum } };
    const fault = faultOfTotal(claimed, found, bad.length);
    if (fault === null) return;
    this.#mayLackCommits = true;
    damaged({
      serial: null,
      isTotal: claimed.records < 0,
      detail: [fault, ...this.repairs].join('; '),
      bytes: null,
    });
  }

  /**
   * When a batch fails, all that were requested before the failure was known fail too, so that no batch is stored whose
   * predecessor was lost. Later requests try the disk again: a failed write leaves nothing behind.
   */
  #enqueue(batch: StoreBatch, survey?: Survey): Promise<void> {
    if (this.#closing !== null) return Promise.reject(closed());
    const knownFailure = this.#lastFailure;
    const written = this.#tail.then(async () => {
      if (this.#lastFailure !== knownFailure) throw this.#lastFailure;
      try {
        await this.#writer.write(batch, survey);
      } catch (error) {
        this.#lastFailure = await failureOf(error, this.#dir);
        throw this.#lastFailure;
      }
      this.#log.add(batch.commits ?? []);
    });
    this.#tail = written.catch(() => undefined);
    return written;
  }

  async #close(): Promise<void> {
    await this.#tail;
    await this.#writer.close();
    await this.#db.close();
    this.#unlock();
  }

  #assertOpen(): void {
    if (this.#closing !== null) throw closed();
  }
}

/** Gives a new store its format. @param isLoss whether a new store replaces one that had records */
function checkFormat(db: Database, dir: string, isLoss: boolean): void {
  const found = db.get(FORMAT_KEY)?.toString('utf8');
  if (found === FORMAT && db.doesExist(JOURNAL_KEY)) {
    const detail = `${dir} has writes in the journal of an older version. Start that version, and stop it normally`;
    throw new StorageFailedError({ code: 'OLD_JOURNAL', detail });
  }
  if (found === FORMAT) return;
  const isNew =
    found === undefined && db.get(META_KEY) === undefined && db.getKeysCount({ start: 0, limit: 1 }) === 0;
  if (!isNew) throw new StorageFormatError({ dir, found: found?.slice(0, 80) ?? 'none', known: FORMAT });
  db.transactionSync(() => {
    db.putSync(FORMAT_KEY, Buffer.from(FORMAT));
    if (isLoss) db.putSync(META_KEY, HEADER_AFTER_LOSS);
  });
}

function raise({ serial, detail }: StoreFault): never {
  throw new StorageCorruptError({ serial, detail });
}

function closed(): StorageFailedError {
  return new StorageFailedError({ code: 'CLOSED', detail: 'it has been closed' });
}
