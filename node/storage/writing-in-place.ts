/**
 * The caller's thread as the writer. Like the writing thread it appends to the journal, and writes LMDB now and then:
 * that is one flush for a batch instead of two, and half of the processor time (ADR 44). It does not wait for the disk.
 */
import type { StoreBatch } from '../ports.ts';
import { JournaledWriter } from './journaled-writer.ts';
import { STORAGE_KNOBS } from './knobs.ts';
import type { LmdbWriter } from './lmdb-writer.ts';

export class WritingInPlace {
  readonly #open: () => JournaledWriter;
  /** null: LMDB has everything, and another thread may write */
  #journaled: JournaledWriter | null = null;
  #isWriting = false;
  /** `hurry` came during a write */
  #isHurried = false;
  #quiet: NodeJS.Timeout | null = null;

  constructor(writer: LmdbWriter, dir: string, onNoJournal: (error: unknown) => void) {
    this.#open = () => new JournaledWriter(writer, dir, { waits: false, onNoJournal });
  }

  /** Whether LMDB may lack something. */
  get isOpen(): boolean {
    return this.#journaled !== null;
  }

  /** See `JournaledWriter.write`. */
  async write(...batches: readonly (StoreBatch | null)[]): Promise<void> {
    const journaled = (this.#journaled ??= this.#open());
    this.#isWriting = true;
    try {
      await journaled.write(...batches);
    } catch (error) {
      // Readers of LMDB must find everything that was acknowledged.
      await journaled.settle().catch(() => undefined);
      throw error;
    } finally {
      this.#isWriting = false;
    }
    if (journaled.isDue || this.#isHurried) this.#settle();
    this.#quiet ??= setTimeout(() => this.#settle(), STORAGE_KNOBS.journalQuietMs).unref();
    this.#quiet.refresh();
  }

  /** Begins to write the journal to LMDB, at once or after the running write. */
  hurry(): void {
    this.#isHurried = true;
    this.#settle();
  }

  /** Brings everything to LMDB. @throws what `failureOf` names; then the journal keeps it for `recover` */
  async close(): Promise<void> {
    if (this.#quiet !== null) clearTimeout(this.#quiet);
    this.#quiet = null;
    const journaled = this.#journaled;
    this.#journaled = null;
    await journaled?.close();
  }

  /** If this fails, the next write that needs it reports the error. A running write restarts the timer. */
  #settle(): void {
    if (this.#isWriting) return;
    this.#isHurried = false;
    this.#journaled?.settle().catch(() => undefined);
  }
}
