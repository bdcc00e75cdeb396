/**
 * Writes batches to the journal, and later to LMDB, many in one transaction (ADR 19). A batch is durable once it is in
 * either. For everything in the journal there is space in LMDB's file already. Without a journal, or when a batch is
 * too large for it, LMDB is written at once.
 */
import type { Logger, StoreBatch } from '../ports.ts';
import { StorageCorruptError } from '../errors.ts';
import { decodeMark, encodeMark, Journal, readJournal } from './journal.ts';
import { JOURNAL_KEY, type Database } from './lmdb-environment.ts';
import type { LmdbWriter } from './lmdb-writer.ts';
import type { TransactionSize } from './preallocation.ts';
import { CHECKSUM_BYTES } from './checksum.ts';
import { MISSING_UNKNOWN } from './control-total.ts';
import { decodeBatch, encodeBatch } from './batch-codec.ts';
import { STORAGE_OPTIONS } from './options.ts';

/** Maximum size of the store's header, without the caller's metadata. */
const META_BYTES_MAX = 512;

/** The one writer of a running node's store. Its owner calls `drain` when that is due. */
export class JournaledWriter {
  readonly #writer: LmdbWriter;
  readonly #journal: Journal | null = null;
  /** batches in the half of the journal that is being filled */
  #filling: StoreBatch[] = [];
  /** when the first of them came, by `performance.now` */
  #fillingSince = 0;
  /** in the other half */
  #leaving: StoreBatch[] = [];
  /** what they will change in LMDB, except those that it is writing now: `LmdbWriter` has set room aside for these */
  #size = new PendingSize();
  #draining: Promise<void> | null = null;
  #isBegun = false;
  /** memory for the batch that is being written */
  readonly #encoded = new ArrayBuffer(STORAGE_OPTIONS.journalDueBytes);

  /** @param onNoJournal called when the journal does not open; the writer then works without one */
  constructor(writer: LmdbWriter, dir: string, onNoJournal: (error: unknown) => void) {
    this.#writer = writer;
    try {
      // Other systems lack O_DSYNC, or it does not flush the drive's cache. LMDB handles that.
      if (process.platform === 'linux') this.#journal = new Journal(dir);
    } catch (error) {
      onNoJournal(error);
    }
  }

  /** Whether the journal should be written to LMDB. */
  get isDue(): boolean {
    const { journalDueBytes, journalDueMs } = STORAGE_OPTIONS;
    const isOld = this.#filling.length > 0 && performance.now() - this.#fillingSince >= journalDueMs;
    return this.#draining === null && (isOld || (this.#journal?.bytes ?? 0) >= journalDueBytes);
  }

  /**
   * Resolves when the batch is durable; one call at a time.
   *
   * @param batch its bytes must not change; null: drop what the last load found damaged
   * @throws what `failureOf` names
   */
  async write(batch: StoreBatch | null): Promise<void> {
    const journal = this.#journal;
    // The first write goes to LMDB, which must hold the journal's mark before any frame is appended.
    const isForLmdb = !this.#isBegun || this.#writer.hasLoss;
    if (journal === null || batch === null || isForLmdb) return this.#writeThrough(batch);
    const content = encodeBatch(batch, this.#encoded);
    if (content.length > STORAGE_OPTIONS.journalDueBytes) return this.#writeThrough(batch);
    while (!journal.hasRoomFor(content)) await this.drain();
    let takeBack = this.#size.add(batch, this.#writer.serialMax);
    if (this.#draining !== null && !this.#writer.hasRoomFor(this.#size)) {
      // LMDB's file may not be extended while LMDB writes to it.
      takeBack();
      await this.#draining.catch(() => undefined);
      takeBack = this.#size.add(batch, this.#writer.serialMax);
    }
    // Push before the next await: a write to LMDB that ends meanwhile recomputes `#size` from this list.
    if (this.#filling.push(batch) === 1) this.#fillingSince = performance.now();
    try {
      await this.#writer.reserve(this.#size);
    } catch {
      this.#filling.pop();
      takeBack();
      return this.#writeAlone(batch);
    }
    try {
      await journal.append(content);
      this.#writer.assertLinked();
    } catch (error) {
      this.#filling.pop();
      takeBack();
      throw error;
    }
  }

  /**
   * Writes everything that is in the journal now to LMDB. Not to be called during a `write`.
   *
   * @throws what `failureOf` names; then it stays in the journal
   */
  async drain(): Promise<void> {
    if (this.#draining !== null) return this.#draining;
    if (this.#filling.length + this.#leaving.length === 0) return;
    this.#draining = this.#drain().finally(() => {
      this.#draining = null;
    });
    await this.#draining;
  }

  /** Empties the journal into LMDB. If that fails, the next opening of the store does it. */
  async close(): Promise<void> {
    try {
      await this.#draining?.catch(() => undefined);
      await this.#writer.write([...this.#leaving, ...this.#filling], { journal: null });
    } finally {
      this.#journal?.close();
    }
  }

  async #drain(): Promise<void> {
    const journal = this.#journal;
    if (journal === null) return;
    // After a failure the other half is still full: it is written first, while this one continues to fill.
    if (this.#leaving.length === 0) {
      this.#leaving = this.#filling;
      this.#filling = [];
      journal.turn();
    }
    const written = this.#writer.write(this.#leaving, {
      journal: encodeMark(journal.mark),
      growsAhead: true,
    });
    this.#size = this.#sizeOf(this.#filling);
    try {
      await written;
      this.#leaving = [];
    } finally {
      this.#size = this.#sizeOf([...this.#leaving, ...this.#filling]);
    }
  }

  #sizeOf(batches: readonly StoreBatch[]): PendingSize {
    const size = new PendingSize();
    for (const batch of batches) size.add(batch, this.#writer.serialMax);
    return size;
  }

  /**
   * Space is reserved for the most that LMDB may need for the whole journal. If that fails, the journal is emptied
   * first. So a batch is refused only if it does not fit on its own, and a retry gets the same result.
   */
  async #writeAlone(batch: StoreBatch): Promise<void> {
    while (this.#filling.length + this.#leaving.length > 0) await this.drain();
    await this.#writeThrough(batch);
  }

  /** Writes the content of the journal and this batch to LMDB, in one transaction. */
  async #writeThrough(batch: StoreBatch | null): Promise<void> {
    await this.#draining?.catch(() => undefined);
    const next = this.#journal?.nextMark ?? null;
    await this.#writer.write([...this.#leaving, ...this.#filling, batch], {
      journal: next === null ? null : encodeMark(next),
    });
    this.#journal?.turn();
    this.#isBegun = true;
    this.#leaving = [];
    this.#filling = [];
    this.#size = new PendingSize();
  }
}

/** An upper bound for what several batches change in LMDB when they are written in one transaction. */
class PendingSize implements TransactionSize {
  readonly appended: number[] = [];
  readonly scattered: number[] = [];
  metaBytes = 0;
  logEntries = 0;
  #serialMax = -1;

  /** @param serialMax LMDB has no greater serial. @returns an undo function, valid until the next `add` */
  add({ put, remove, meta, commits = [] }: StoreBatch, serialMax: number): () => void {
    const before = [this.appended.length, this.scattered.length, this.logEntries] as const;
    this.logEntries += commits.length;
    this.#serialMax = Math.max(this.#serialMax, serialMax);
    for (const { serial, bytes } of put) {
      (serial > this.#serialMax ? this.appended : this.scattered).push(bytes.length + CHECKSUM_BYTES);
      this.#serialMax = Math.max(this.#serialMax, serial);
    }
    for (const _serial of remove) this.scattered.push(0);
    const metadataBytes = (meta.follows ?? 0) + (meta.metadata?.length ?? 0);
    this.metaBytes = Math.max(this.metaBytes, META_BYTES_MAX + metadataBytes);
    return () => {
      [this.appended.length, this.scattered.length, this.logEntries] = before;
    };
  }
}

interface Recovery {
  readonly writer: LmdbWriter;
  readonly maySalvage: boolean;
  readonly logger: Logger | null;
}

/**
 * Writes to LMDB what an earlier process left in the journal.
 *
 * @param maySalvage whether a damaged journal may be replaced by what can be saved; a load then reports missing records
 * @returns what was wrong, as sentences
 * @throws StorageCorruptError when a part is lost and `maySalvage` is false; what `failureOf` names
 */
export async function recover(
  db: Database,
  dir: string,
  { writer, maySalvage, logger }: Recovery,
): Promise<readonly string[]> {
  const mark = db.get(JOURNAL_KEY);
  if (mark === undefined) return [];
  const { frames, isDamaged, hasBrokenEnd } = readJournal(dir, decodeMark(mark));
  const detail = 'the journal is not whole, or has a corrupt batch followed by intact ones';
  if (isDamaged && !maySalvage) throw new StorageCorruptError({ serial: null, detail });
  if (hasBrokenEnd)
    logger?.warn('the last frame of the journal is torn or damaged, and is dropped', {
      dir,
      frames_kept: frames.length,
    });
  await writer.write(frames.map(decodeBatch), { journal: null, missing: isDamaged ? MISSING_UNKNOWN : 0 });
  return isDamaged ? [detail] : [];
}
