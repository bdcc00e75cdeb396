/**
 * Reads single keys for the HTTP API (api.ts). A client must never see a value that a crash could undo. A read
 * therefore waits for the disk if the last change of its key has not been flushed yet. Unflushed changes of other keys
 * do not delay it.
 */
import { REQUEST_OVERHEAD_BYTES, type ReadEntry } from '../ports.ts';
import type { ReadView } from '../protocol/read-view.ts';
import type { Driver } from './driver.ts';
import { getEntryFromRecords, toReadEntry } from './entry.ts';

/**
 * When the waiting reads hold this much memory, further reads return the older value on disk instead of waiting. The
 * limit was chosen for a container of 512 MB.
 */
const MAX_WAITING_BYTES = 8_388_608;

/** `core` has the state in memory, and `driver` knows which part of that state is on disk. */
export interface KeyReaderDependencies {
  readonly driver: Driver;
  readonly core: ReadView;
}

/** Reads single keys, and shows only what is on disk. */
export class KeyReader {
  readonly #dependencies: KeyReaderDependencies;
  /** The estimated memory of the reads that are waiting for a flush. */
  #waitingBytes = 0;

  constructor(dependencies: KeyReaderDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Returns the key's entry, or null if the key has none. Returns a promise only if the read has to wait.
   *
   * @param isForProof whether the read accompanies a Merkle proof. Such a read waits even beyond `MAX_WAITING_BYTES`,
   *   because it must show the same state as the proof. The caller limits the number of these reads.
   */
  read(key: string, isForProof = false): ReadEntry | null | Promise<ReadEntry | null> {
    const { driver, core } = this.#dependencies;
    if (driver.isDurable(key)) return getEntryFromRecords(key, core.state.getLiveRecords(key));

    const isStoreWorking = driver.failure === null;
    const isAllowedToWait = isForProof || this.#waitingBytes < MAX_WAITING_BYTES;
    if (isStoreWorking && isAllowedToWait) return this.#readWhenDurable(key);
    return toReadEntry(driver.readDurableKey(key));
  }

  /** Reads the entry now, and returns it after the flush. If the flush fails, returns the entry on disk instead. */
  async #readWhenDurable(key: string): Promise<ReadEntry | null> {
    const { driver, core } = this.#dependencies;
    const records = core.state.getLiveRecords(key);
    const entry = getEntryFromRecords(key, records);

    const recordBytes = records.reduce((sum, record) => sum + record.bytes.length, 0);
    const heldBytes = REQUEST_OVERHEAD_BYTES + recordBytes;
    this.#waitingBytes += heldBytes;
    const isDurable = await driver.waitForFlush();
    this.#waitingBytes -= heldBytes;

    return isDurable ? entry : toReadEntry(driver.readDurableKey(key));
  }
}
