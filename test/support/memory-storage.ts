/**
 * The in-memory twin of the durable store, for tests: same contract, same errors. Its "disk"
 * outlives the store, so that tests can restart a node.
 */
import type { Storage, StoreBatch, StoreFault, StoreMeta } from '../../node/ports.ts';
import { StorageCorruptError, StorageFailedError } from '../../node/errors.ts';
import { contentOf, withChecksum, storedChecksumOf, checkedContent } from '../../node/storage/checksum.ts';
import { metaAfter } from '../../node/storage/store-meta.ts';
import {
  difference,
  faultOfTally,
  TALLY_ZERO,
  withoutRecord,
  withRecord,
  type Tally,
} from '../../node/storage/tally.ts';

/** What survives the process. */
export interface MemoryDisk {
  meta: StoreMeta | null;
  tally: Tally;
  /** stored values by slot */
  readonly records: Map<number, Uint8Array>;
}

export function newMemoryDisk(): MemoryDisk {
  return { meta: null, tally: TALLY_ZERO, records: new Map() };
}

export class MemoryStorage implements Storage {
  readonly #disk: MemoryDisk;
  #isClosed = false;
  /** damaged slots that the last load found */
  #damaged = new Set<number>();
  /** what the last load missed */
  #loss: Tally = TALLY_ZERO;

  constructor(disk: MemoryDisk = newMemoryDisk()) {
    this.#disk = disk;
  }

  load(damaged?: (fault: StoreFault) => void): ReturnType<Storage['load']> {
    if (this.#isClosed) throw closed();
    return { meta: this.#disk.meta, records: this.#records(damaged ?? raise) };
  }

  read(slot: number): Uint8Array | null {
    const stored = this.#isClosed ? undefined : this.#disk.records.get(slot);
    return stored === undefined ? null : checkedContent(slot, stored);
  }

  async write(batch: StoreBatch): Promise<void> {
    if (this.#isClosed) throw closed();
    for (const { slot, bytes } of batch.put) this.#set(slot, withChecksum(slot, bytes));
    for (const slot of batch.remove) this.#set(slot, null);
    this.#disk.meta = metaAfter(this.#disk.meta, batch.meta);
    // a disk takes a while: no caller may rely on continuing in the same turn
    await Promise.resolve();
  }

  async clearDamage(): Promise<void> {
    if (this.#isClosed) throw closed();
    for (const slot of this.#damaged) this.#set(slot, null);
    this.#disk.tally = difference(this.#disk.tally, this.#loss);
    this.#loss = TALLY_ZERO;
    await Promise.resolve();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.resolve();
  }

  #set(slot: number, stored: Uint8Array | null): void {
    const disk = this.#disk;
    const before = disk.records.get(slot);
    // damaged records stay in the tally until the loss is mended
    if (!this.#damaged.delete(slot) && before !== undefined)
      disk.tally = withoutRecord(disk.tally, storedChecksumOf(before));
    if (stored === null) disk.records.delete(slot);
    else {
      disk.tally = withRecord(disk.tally, storedChecksumOf(stored));
      disk.records.set(slot, stored);
    }
  }

  *#records(
    damaged: (fault: StoreFault) => void,
  ): Iterable<{ readonly slot: number; readonly bytes: Uint8Array }> {
    const { tally } = this.#disk;
    const bad = new Set<number>();
    let found = TALLY_ZERO;
    const snapshot = [...this.#disk.records].toSorted(([a], [b]) => a - b);
    for (const [slot, stored] of snapshot) {
      const bytes = checkedContent(slot, stored);
      if (bytes === null) {
        bad.add(slot);
        damaged({ slot, records: 1, detail: 'checksum mismatch', bytes: contentOf(stored) });
      } else {
        found = withRecord(found, storedChecksumOf(stored));
        yield { slot, bytes };
      }
    }
    this.#damaged = bad;
    this.#loss = difference(tally, found);
    const fault = faultOfTally(tally, found, bad.size);
    if (fault !== null) damaged({ slot: null, records: null, detail: fault, bytes: null });
  }
}

function raise({ slot, detail }: StoreFault): never {
  throw new StorageCorruptError({ slot, detail });
}

function closed(): StorageFailedError {
  return new StorageFailedError({ code: 'CLOSED', detail: 'it has been closed' });
}
