/**
 * The in-memory twin of the durable store, for tests: same contract, same errors. Its "disk"
 * outlives the store, so that tests can restart a node.
 */
import type { Storage, StoreBatch, StoreFault, StoreMeta } from '../../ports.ts';
import { StorageCorruptError, StorageFailedError } from '../../errors.ts';
import {
  getUnverifiedContent,
  prependChecksum,
  getStoredChecksum,
  getVerifiedContent,
} from '../../storage/checksum.ts';
import { applyBatchMeta } from '../../storage/store-meta.ts';
import {
  findTotalMismatch,
  EMPTY_CONTROL_TOTAL,
  subtractFromTotal,
  addToTotal,
  type ControlTotal,
} from '../../storage/control-total.ts';

/** What survives the process. */
export interface MemoryDisk {
  meta: StoreMeta | null;
  total: ControlTotal;
  /** stored values by serial */
  readonly records: Map<number, Uint8Array>;
}

export function newMemoryDisk(): MemoryDisk {
  return { meta: null, total: EMPTY_CONTROL_TOTAL, records: new Map() };
}

export class MemoryStorage implements Storage {
  readonly #disk: MemoryDisk;
  #isClosed = false;
  /** damaged serials that the last load found */
  #damaged = new Set<number>();
  /** the control total of the sound records at the last load */
  #sound: ControlTotal = EMPTY_CONTROL_TOTAL;

  constructor(disk: MemoryDisk = newMemoryDisk()) {
    this.#disk = disk;
  }

  load(damaged?: (fault: StoreFault) => void): ReturnType<Storage['load']> {
    if (this.#isClosed) throw closed();
    return { meta: this.#disk.meta, records: this.#records(damaged ?? raise) };
  }

  read(serial: number): Uint8Array | null {
    const stored = this.#isClosed ? undefined : this.#disk.records.get(serial);
    return stored === undefined ? null : getVerifiedContent(serial, stored);
  }

  async write(batch: StoreBatch): Promise<void> {
    if (this.#isClosed) throw closed();
    for (const { serial, bytes } of batch.put) this.#set(serial, prependChecksum(serial, bytes));
    for (const serial of batch.remove) this.#set(serial, null);
    this.#disk.meta = applyBatchMeta(this.#disk.meta, batch.meta);
    // a disk takes a while: no caller may rely on continuing in the same turn
    await Promise.resolve();
  }

  async dropDamaged(meta: StoreMeta): Promise<void> {
    if (this.#isClosed) throw closed();
    for (const serial of this.#damaged) this.#disk.records.delete(serial);
    this.#disk.total = this.#sound;
    this.#disk.meta = meta;
    await Promise.resolve();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.resolve();
  }

  #set(serial: number, stored: Uint8Array | null): void {
    const disk = this.#disk;
    const before = disk.records.get(serial);
    if (before !== undefined) disk.total = subtractFromTotal(disk.total, getStoredChecksum(before));
    if (stored === null) disk.records.delete(serial);
    else {
      disk.total = addToTotal(disk.total, getStoredChecksum(stored));
      disk.records.set(serial, stored);
    }
  }

  *#records(
    damaged: (fault: StoreFault) => void,
  ): Iterable<{ readonly serial: number; readonly bytes: Uint8Array }> {
    const { total } = this.#disk;
    const bad = new Set<number>();
    let found = EMPTY_CONTROL_TOTAL;
    const snapshot = [...this.#disk.records].toSorted(([a], [b]) => a - b);
    for (const [serial, stored] of snapshot) {
      const bytes = getVerifiedContent(serial, stored);
      if (bytes === null) {
        bad.add(serial);
        damaged({
          serial,
          isWholeStoreLost: false,
          detail: 'checksum mismatch',
          bytes: getUnverifiedContent(stored),
        });
      } else {
        found = addToTotal(found, getStoredChecksum(stored));
        yield { serial, bytes };
      }
    }
    this.#damaged = bad;
    this.#sound = found;
    const fault = findTotalMismatch(total, found, bad.size);
    if (fault !== null) damaged({ serial: null, isWholeStoreLost: false, detail: fault, bytes: null });
  }
}

function raise({ serial, detail }: StoreFault): never {
  throw new StorageCorruptError({ serial, detail });
}

function closed(): StorageFailedError {
  return new StorageFailedError({ code: 'CLOSED', detail: 'the store has been closed' });
}
