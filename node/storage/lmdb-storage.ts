/**
 * The durable store: one LMDB environment per node, with the records under sequential slot numbers.
 *
 * Why commits are durable: `overlappingSync: false`. With lmdb's default a promise resolves once the transaction is
 * visible, before it is flushed. With `false` LMDB writes the data pages, calls fdatasync, writes the meta page through
 * a descriptor opened with O_DSYNC, and only then resolves the promise (seen with strace, in this order). A crash at
 * any point leaves the previous meta page, and so the previous state, whole.
 *
 * `eventTurnBatching: false`, because with it a failed commit rejects a second promise that nobody can reach, which
 * ends the process. For the same reason the asynchronous `transaction()` is not used: after a failed commit it never
 * settles.
 *
 * The caller's thread writes at first. Under a heavy write load, a dedicated thread takes over (writing-thread.ts). If
 * that dies, the caller's thread takes over, beginning with the batches that the thread had.
 */
import { join, resolve as resolvePath } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DiskSpace, KeptBatch, Keeper, Storage, StoreBatch, StoreFault } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { CommitLog } from '../protocol/state/log/commit-log.ts';
import { keptForm } from '../protocol/state/kept-record.ts';
import { messageOf, StorageCorruptError, StorageFailedError, StorageFormatError } from '../errors.ts';
import {
  FORMAT_KEY,
  META_KEY,
  openDatabase,
  OWNER_KEY,
  readDescribed,
  sealedMeta,
  type Database,
} from './lmdb-environment.ts';
import { recover } from './journaled-writer.ts';
import { failureOf } from './lmdb-failure.ts';
import { examine, FILE_NAME } from './lmdb-salvage.ts';
import { spaceOf } from './lmdb-space.ts';
import { LmdbWriter } from './lmdb-writer.ts';
import { takeOwnership, type OwnerCell } from './ownership.ts';
import { contentOf, sealOf, unseal } from './seal.ts';
import { FORMAT } from './store-format.ts';
import { StoredLog } from './stored-log.ts';
import { difference, faultOfTally, missingBy, RunningTally, TALLY_LOST, TALLY_ZERO } from './tally.ts';
import { isKept } from './writing-message.ts';
import { WritingInPlace } from './writing-in-place.ts';
import { WritingThread, type WritingThreadModules } from './writing-thread.ts';
import { STORAGE_KNOBS } from './knobs.ts';

/**
 * The first entries of a store that has lost everything. Sequence and clock are those of a new node, which must not
 * rely on them.
 */
const VITAL: ReadonlyMap<number, Buffer> = new Map([
  [FORMAT_KEY, Buffer.from(FORMAT)],
  [META_KEY, sealedMeta({ meta: { sequence: 0, wallMs: 0, counter: 0, metadata: null }, tally: TALLY_LOST })],
]);

export interface LmdbStorageOptions {
  /**
   * Whether a file that may have lost records may be replaced by what can be saved. Default false: the file stays, and
   * opening it fails.
   */
  readonly salvage: boolean;
  /** Whether a store was created here once, so that a missing one is a loss. Default false. */
  readonly isExpected?: boolean;
}

/** What the writing thread needs. Without it, the caller's thread always writes, and without a journal. */
export interface LmdbStorageModules extends WritingThreadModules {
  /** this node's id, to count its own writes separately from other members' records */
  readonly self: NodeId;
}

/** null: drop the records that the last load found damaged */
type Job = StoreBatch | KeptBatch | null;

interface Waiting {
  readonly job: Job;
  readonly resolve: () => void;
  readonly reject: (error: StorageFailedError) => void;
}

export class LmdbStorage implements Storage, Keeper {
  readonly #db: Database;
  readonly #dir: string;
  readonly #release: () => Promise<void>;
  readonly #self: NodeId | null;
  readonly #writer: LmdbWriter;
  readonly #inPlace: WritingInPlace;
  readonly #thread: WritingThread | null;
  readonly #log: StoredLog;
  #waiting: Waiting[] = [];
  /** how many jobs at the front of `#waiting` came back from a thread that died */
  #revived = 0;
  #flushing: Promise<void> | null = null;
  /** own records in larger batches, and other members' records, counted for one second from `since` */
  #recent = { since: -Infinity, own: 0, others: 0 };
  /** only the thread writes */
  #isThreads = false;
  /** the thread wrote and may have left batches in the journal */
  #mustRecover = false;
  /** a salvage ended the log, the journal was damaged, or a load found other records than were written last */
  #mayLackCommits: boolean;
  /** the writer was asked to settle the journal, and is not asked again before this resolves */
  #hurrying: Promise<void> | null = null;
  #journalFailure: string | null = null;
  #closing: Promise<void> | null = null;
  /** What was wrong with the file and what was done about it before it was opened, as sentences. */
  readonly repairs: readonly string[];

  private constructor(
    opened: {
      readonly dir: string;
      readonly db: Database;
      readonly writer: LmdbWriter;
      readonly log: StoredLog;
      readonly release: () => Promise<void>;
    },
    { repairs, mayLackCommits }: { readonly repairs: readonly string[]; readonly mayLackCommits: boolean },
    modules: LmdbStorageModules | null,
  ) {
    this.#dir = opened.dir;
    this.#db = opened.db;
    this.#release = opened.release;
    this.repairs = repairs;
    this.#mayLackCommits = mayLackCommits;
    this.#self = modules?.self ?? null;
    this.#writer = opened.writer;
    this.#log = opened.log;
    this.#inPlace = new WritingInPlace(opened.writer, opened.dir, (error) => {
      this.#journalFailure = messageOf(error);
      modules?.logger.error('the journal cannot be opened; writes stay durable, but are slower', {
        reason: this.#journalFailure,
      });
    });
    this.#thread = modules === null ? null : new WritingThread(modules, { dir: opened.dir });
  }

  /**
   * Opens the store in `dir`, creating it (mode 0700) if there is none.
   *
   * @throws StorageLockedError when another process uses it; StorageFormatError when another version wrote it;
   *   StorageCorruptError when it is damaged; StorageFailedError when the disk refuses
   */
  static async open(
    dir: string,
    options: LmdbStorageOptions = { salvage: false },
    modules: LmdbStorageModules | null = null,
  ): Promise<LmdbStorage> {
    const path = resolvePath(dir);
    const { salvage: maySalvage, isExpected = false } = options;
    const { repairs, hasLogEnded } = await examine(path, { maySalvage, isExpected, vital: VITAL });
    const db = openDatabase(path);
    try {
      const release = await takeOwnership(path, ownerCell(db));
      try {
        checkFormat(db, path);
        const logger = modules?.logger ?? null;
        // Before the journal is recovered, because that replaces a damaged newest page.
        const log = new StoredLog(db, logger);
        const writer = new LmdbWriter(db, path);
        const lost = await recover(db, path, { writer, maySalvage, logger }).catch(async (error: unknown) => {
          await writer.close();
          throw error instanceof StorageCorruptError ? error : await failureOf(error, path);
        });
        const damage = { repairs: [...repairs, ...lost], mayLackCommits: hasLogEnded || lost.length > 0 };
        return new LmdbStorage({ dir: path, db, writer, log, release }, damage, modules);
      } catch (error) {
        await release();
        throw error;
      }
    } catch (error) {
      await db.close();
      throw error;
    }
  }

  /** The file that holds the records. */
  get file(): string {
    return join(this.#dir, FILE_NAME);
  }

  load(damaged?: (fault: StoreFault) => void): ReturnType<Storage['load']> {
    this.#assertOpen();
    return { meta: readDescribed(this.#db)?.meta ?? null, records: this.#records(damaged ?? raise) };
  }

  read(slot: number): Uint8Array | null {
    try {
      const sealed = this.#closing === null ? this.#db.get(slot) : undefined;
      return sealed === undefined ? null : unseal(slot, sealed);
    } catch (error) {
      // After a damaged page of its tree, LMDB refuses every further read in this transaction.
      this.#db.resetReadTxn();
      throw error;
    }
  }

  /**
   * Waits until `commitLog` has every commit that is durable now, but no longer than `logSettleMsMax`. It polls,
   * because the writer may change meanwhile. Writes do not wait for it.
   */
  async settleLog(): Promise<void> {
    const { durable } = this.#log;
    const until = performance.now() + STORAGE_KNOBS.logSettleMsMax;
    while (this.#closing === null && !this.#log.has(durable) && performance.now() < until)
      await (this.#hurrying ??= this.#hurry());
  }

  /** The log of this node's own commits in LMDB, valid in this turn of the event loop; null: it has none. */
  commitLog(): CommitLog | null {
    this.#assertOpen();
    return this.#log.read();
  }

  /**
   * Ends the log if the store may have lost commits. Otherwise the node could sign a second root for a size. To be
   * called after `load`, and before the first commit or `mend`.
   */
  endLogAfterLoss(): void {
    if (this.#mayLackCommits) this.#log.end();
  }

  /** See `spaceOf`. What is only in the journal is not counted. */
  space(): DiskSpace | null {
    return this.#closing === null ? spaceOf(this.#db, this.file) : null;
  }

  /** Whether the writing thread is up. */
  get hasThread(): boolean {
    return this.#thread?.isUp === true;
  }

  /** Why the writing thread died; null: it did not. */
  get threadFailure(): string | null {
    return this.#thread?.failure ?? null;
  }

  /** Why the store works without its journal; null: it has one, or needs none. */
  get journalFailure(): string | null {
    return this.#isThreads ? null : this.#journalFailure;
  }

  /** Starts the writing thread without waiting for it. */
  wake(): void {
    this.#thread?.wake();
  }

  commit(batch: StoreBatch): Promise<void> {
    return this.#enqueue(batch);
  }

  keep(batch: KeptBatch): Promise<void> {
    // mutation point: keep-batch
    if (!this.hasThread && this.#isBusyWith(batch)) this.wake();
    return this.#enqueue(batch);
  }

  mend(): Promise<void> {
    return this.#enqueue(null);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  *#records(
    damaged: (fault: StoreFault) => void,
  ): Iterable<{ readonly slot: number; readonly bytes: Uint8Array }> {
    // Tally and records are of one snapshot: the range begins in the same turn of the event loop and keeps its snapshot
    // to the end.
    const claimed = readDescribed(this.#db)?.tally ?? TALLY_ZERO;
    const bad = new Set<number>();
    const found = new RunningTally();
    // mutation point: read-records
    for (const { key: slot, value } of this.#db.getRange({ start: 0 })) {
      const bytes = unseal(slot, value);
      if (bytes === null) {
        bad.add(slot);
        const start = Buffer.from(contentOf(value).subarray(0, STORAGE_KNOBS.faultBytesMax));
        damaged({ slot, records: 1, detail: 'checksum mismatch', bytes: start });
      } else {
        found.add(sealOf(value));
        yield { slot, bytes };
      }
    }
    this.#writer.loss = { damaged: bad, tally: difference(claimed, found) };
    const fault = faultOfTally(claimed, found, bad.size);
    if (fault === null) return;
    this.#mayLackCommits = true;
    const records = missingBy(claimed, found, bad.size);
    damaged({ slot: null, records, detail: [fault, ...this.repairs].join('; '), bytes: null });
  }

  async #hurry(): Promise<void> {
    if (this.#isThreads) this.#thread?.hurry();
    else this.#inPlace.hurry();
    await sleep(STORAGE_KNOBS.logSettleMs);
    this.#hurrying = null;
  }

  #enqueue(job: Job): Promise<void> {
    if (this.#closing !== null) return Promise.reject(closed());
    return new Promise((resolve, reject) => {
      const kept = (): void => {
        this.#log.add(job?.commits ?? []);
        resolve();
      };
      this.#take({ job, resolve: kept, reject });
    });
  }

  #take(waiting: Waiting): void {
    const { job } = waiting;
    const thread = this.#threadFor(job);
    if (thread !== null && job !== null) return this.#send(thread, job, waiting);
    this.#waiting.push(waiting);
    this.#flushing ??= this.#flush();
  }

  /**
   * The writing thread if it is in charge, else null. It takes over between two commits, but not while the store has a
   * loss, because the thread does not know about the loss.
   */
  #threadFor(job: Job): WritingThread | null {
    const thread = this.#thread;
    if (this.#isThreads && thread?.isUp === true && job !== null) return thread;
    if (this.#isThreads) this.#takeBack(thread);
    else if (job !== null && thread?.isUp === true && this.#flushing === null && this.#isWhole) {
      if (this.#inPlace.isOpen) this.#flushing = this.#handOver();
      else this.#isThreads = true;
    }
    return this.#isThreads ? thread : null;
  }

  /** Whether another writer may take over: nothing is lost, and no journal needs recovery. */
  get #isWhole(): boolean {
    return !this.#writer.hasLoss && !this.#mustRecover;
  }

  /** Writes the journal to LMDB, because the thread starts its own journal. Jobs wait meanwhile. */
  async #handOver(): Promise<void> {
    await this.#inPlace.close().catch(() => {
      this.#mustRecover = true;
    });
    this.#flushing = null;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const one of waiting) this.#take(one);
  }

  /** Ends the thread for good. Later jobs wait until it has finished its work. */
  #takeBack(thread: WritingThread | null): void {
    this.#isThreads = false;
    this.#mustRecover = true;
    this.#flushing = (thread?.end() ?? Promise.resolve()).then(() => this.#flush());
  }

  #send(thread: WritingThread, job: StoreBatch | KeptBatch, waiting: Waiting): void {
    thread.write(job, (outcome) => {
      if (outcome === null) return waiting.resolve();
      if (outcome !== 'died') return waiting.reject(outcome);
      // The thread may have written the batch. Writing it again is harmless: a batch says what is under each slot.
      if (this.#isThreads) this.#takeBack(null);
      // Before later jobs.
      this.#waiting.splice(this.#revived, 0, waiting);
      this.#revived += 1;
    });
  }

  /**
   * Writes everything that waits in one commit, and repeats until nothing waits. When a commit fails, everything that
   * was requested before the failure was known fails too, so that no batch is stored whose predecessor was lost. Later
   * requests try the disk again: a failed transaction leaves nothing behind.
   */
  async #flush(): Promise<void> {
    await Promise.resolve();
    while (this.#waiting.length > 0) {
      const group = this.#waiting;
      this.#waiting = [];
      this.#revived = 0;
      try {
        if (this.#mustRecover) await this.#recover();
        const batches = group.map(({ job }) => asBatch(job));
        if (this.#thread === null) await this.#writer.write(batches);
        else await this.#inPlace.write(...batches);
        for (const { resolve } of group) resolve();
      } catch (error) {
        const failure = await failureOf(error, this.#dir);
        const lost = [...group, ...this.#waiting];
        this.#waiting = [];
        for (const { reject } of lost) reject(failure);
      }
    }
    this.#flushing = null;
  }

  async #recover(): Promise<void> {
    this.#writer.forget();
    await recover(this.#db, this.#dir, { writer: this.#writer, maySalvage: false, logger: null });
    this.#mustRecover = false;
  }

  /** Whether this node has stored enough lately for a thread to be worth its start. */
  #isBusyWith(batch: KeptBatch): boolean {
    const { threadRecords, threadRecordsPerSecond, threadOthersPerSecond } = STORAGE_KNOBS;
    if (batch.put.size < threadRecords) return false;
    const own = this.#countOwn(batch);
    const now = performance.now();
    if (now - this.#recent.since > 1_000) this.#recent = { since: now, own: 0, others: 0 };
    if (own >= threadRecords) this.#recent.own += own;
    this.#recent.others += batch.put.size - own;
    return this.#recent.own >= threadRecordsPerSecond || this.#recent.others >= threadOthersPerSecond;
  }

  #countOwn({ put }: KeptBatch): number {
    let own = 0;
    for (const { dot } of put.values()) if (dot.author === this.#self) own += 1;
    return own;
  }

  async #close(): Promise<void> {
    await this.#flushing;
    await this.#thread?.end();
    // If the thread died instead, this thread writes its batches.
    while (this.#flushing !== null) await this.#flushing;
    // What does not reach LMDB stays in the journal, and is recovered when the store is next opened.
    await this.#inPlace.close().catch(() => undefined);
    await this.#writer.close();
    await this.#db.close();
    await this.#release();
  }

  #assertOpen(): void {
    if (this.#closing !== null) throw closed();
  }
}

function asBatch(job: Job): StoreBatch | null {
  if (job === null || !isKept(job)) return job;
  const put: StoreBatch['put'][number][] = [];
  job.put.forEach((record, slot) => put.push({ slot, bytes: keptForm(record) }));
  return { ...job, put };
}

function ownerCell(db: Database): OwnerCell {
  const read = (): string | null => db.get(OWNER_KEY)?.toString('utf8') ?? null;
  return {
    read,
    swap: (expected, next) =>
      db.transactionSync(() => {
        if (read() !== expected) return false;
        db.putSync(OWNER_KEY, Buffer.from(next));
        return true;
      }),
  };
}

function checkFormat(db: Database, dir: string): void {
  const found = db.get(FORMAT_KEY)?.toString('utf8');
  if (found === FORMAT) return;
  const isNew =
    found === undefined && db.get(META_KEY) === undefined && db.getKeysCount({ start: 0, limit: 1 }) === 0;
  if (!isNew) throw new StorageFormatError({ dir, found: found?.slice(0, 80) ?? 'none', known: FORMAT });
  db.transactionSync(() => db.putSync(FORMAT_KEY, Buffer.from(FORMAT)));
}

function raise({ slot, detail }: StoreFault): never {
  throw new StorageCorruptError({ slot, detail });
}

function closed(): StorageFailedError {
  return new StorageFailedError({ code: 'CLOSED', detail: 'it has been closed' });
}
