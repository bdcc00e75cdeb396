/**
 * Refuses clients' writes and members' records shortly before the store fills its disk, so that deletes still have
 * space. A flush that finds no space is retried until it succeeds, and it blocks all later writes, deletes included
 * (group-commit.ts).
 *
 * LMDB's file never shrinks, and every transaction needs space behind its last page (storage/preallocation.ts). Deletes
 * only free pages inside the file. So the reserve shrinks with the pages in use, and later writes reuse the free pages.
 */
import { StorageFailedError } from '../errors.ts';
import type { Clock, DiskSpace } from '../ports.ts';
import type { WriteEntry } from '../protocol/inputs-effects.ts';
import { HEADROOM_SHARE } from '../protocol/state/options.ts';
import type { DiskQuota } from '../protocol/state/quotas.ts';
import { isReserved } from '../protocol/state/reserved.ts';
import type { Driver } from './driver.ts';

/** A member's record also has its encoded bytes, which include its context. */
type Entry = WriteEntry & { readonly bytes?: Uint8Array };

/** What the reserve measures. */
export interface DiskReserveModules {
  /** null: unknown */
  readonly space: () => DiskSpace | null;
  readonly hasKey: (key: string) => boolean;
  readonly howToFreeSpace: () => string;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

type Flushes = Pick<Driver, 'eventuallyFlushed' | 'flushed'>;

/** From this share of a quota or of the disk on, the node warns. A guess. */
export const NEARLY_FULL = 0.85;
const MIB = 1_048_576;
/** This part of the reserve does not shrink. A guess. */
const FIXED_BYTES = 2 * MIB;
/** Collecting 500 tombstones may need this much. */
const COLLECTION_BYTES = 4 * MIB;
/**
 * Deleting small values makes a store grow at first: the tombstones need new leaves, and the old leaves stay until they
 * are nearly empty. The reserve has as much as all leaves take, up to this. A guess.
 */
const LEAF_BYTES_MAX = 64 * MIB;
/** The reserve grows by this share of the store. A guess. Raising it leaves more of a small disk unused. */
const RESERVE_SHARE = 1 / 4;
/** It grows by this much at most. Forgetting 8,192 collected tombstones at once may need 160 MiB. */
const RESERVE_GROWTH_BYTES_MAX = 256 * MIB;
/** A smaller store has no reserve. If its disk is full, somebody else filled it, and deletes would not help. */
const GUARDED_BYTES_MIN = 4 * MIB;
/** Deletes leave this much for the fixed part of a transaction (`transactionBytesMax`). */
const TRANSACTION_BYTES = MIB / 4;
/** Any transaction may rewrite LMDB's lists of free pages: 8 bytes for each page of the file. */
const LISTS_SHARE = 8 / 4_096;
/** Other programs and members' deletes also take space, so a measurement is used for this long at most. */
const MEASUREMENT_MS_MAX = 100;
const PAGE_BYTES = 4_096;
/** What a stored record takes beside its key and value, in a leaf that is half full. A guess. */
const RECORD_BYTES = 1_024;
/** Refused records are requested again when `HEADROOM_SHARE` of the store fits, or this much. A guess. */
const ROOMY_BYTES_MAX = 64 * MIB;

/** Refuses values before the disk is so full that deletes would fail too. */
export class DiskReserve implements DiskQuota {
  readonly #modules: DiskReserveModules;
  #space: DiskSpace | null = null;
  #measuredAtMs = -Infinity;
  /** what the unanswered writes, and members' records that are not durable yet, may take */
  #pendingBytes = 0;
  /** what the writes that `#space` does not include may take */
  #takenBytes = 0;
  /** what the members' records of the current step may take */
  #stepBytes = 0;
  #driver: Flushes | null = null;
  /** the last entries were near the limit, where deferred records would hold room that others need */
  #isTight = false;
  /** the smallest kind of members' records that was refused and not requested again; see `spareBytesOf` */
  #refused: 'small' | 'large' | null = null;

  constructor(modules: DiskReserveModules) {
    this.#modules = modules;
  }

  /** Calls `write` if the entries fit. Otherwise it rejects with the code DISK_RESERVE, and nothing is written. */
  guard<T>(entries: readonly WriteEntry[], write: () => Promise<T>): Promise<T> {
    const bytes = this.#reserve(entries, false);
    if (bytes === null)
      return Promise.reject(
        new StorageFailedError({
          code: 'DISK_RESERVE',
          detail: `the disk is nearly full. ${this.#modules.howToFreeSpace()}`,
        }),
      );
    this.#pendingBytes += bytes;
    this.#takenBytes += bytes;
    const release = (): void => {
      this.#pendingBytes -= bytes;
    };
    const answer = write();
    answer.then(release, release);
    return answer;
  }

  /** The driver is made after the core, which needs this reserve. */
  follow(driver: Flushes): void {
    this.#driver = driver;
  }

  /** Reserved keys may use the reserve as deletes do, so that a full node still learns who is a member. */
  tryReserve(record: Entry): boolean {
    const bytes = this.#reserve([record], isReserved(record.key));
    if (bytes === null) {
      if (this.#refused !== 'small') this.#refused = fitsInPage(record) ? 'small' : 'large';
      return false;
    }
    if (this.#stepBytes === 0 && bytes > 0) queueMicrotask(() => void this.#releaseStep());
    this.#stepBytes += bytes;
    this.#pendingBytes += bytes;
    this.#takenBytes += bytes;
    return true;
  }

  hasHeadroom(): boolean {
    if (this.isShort) return false;
    this.#refused = null;
    return true;
  }

  /** Whether members' records were refused, and there is no room for them yet. */
  get isShort(): boolean {
    const space = this.#refused === null ? null : this.#modules.space();
    if (space === null || space.liveBytes + this.#pendingBytes + MIB < GUARDED_BYTES_MIN) return false;
    const roomyBytes = Math.max(MIB, Math.min(space.liveBytes * HEADROOM_SHARE, ROOMY_BYTES_MAX));
    return spareBytesOf(space, this.#refused === 'small') - this.#pendingBytes < roomyBytes;
  }

  get isNearlyFull(): boolean {
    const space = this.#modules.space();
    if (space === null || space.liveBytes < GUARDED_BYTES_MIN) return false;
    return this.isShort || spareBytesOf(space) < Math.max(MIB, space.liveBytes * (1 / NEARLY_FULL - 1));
  }

  /** Runs after the step, when the group commit has its records. */
  async #releaseStep(): Promise<void> {
    const bytes = this.#stepBytes;
    this.#stepBytes = 0;
    await (this.#isTight ? this.#driver?.flushed() : this.#driver?.eventuallyFlushed());
    this.#pendingBytes -= bytes;
  }

  /** @returns how many bytes the entries may take; null: they do not fit */
  #reserve(entries: readonly Entry[], mayUseReserve: boolean): number | null {
    const { clock, hasKey } = this.#modules;
    if (clock.monotonicMs() - this.#measuredAtMs > MEASUREMENT_MS_MAX) this.#measure();
    if (this.#space === null) return 0;
    // Far from the limit, an upper bound saves the measurement and the lookup of each key.
    const bytesMax = bytesOf(entries, () => true);
    this.#isTight = this.#takenBytes + bytesMax >= spareBytesOf(this.#space) / 4;
    if (!this.#isTight) return bytesMax;
    const space = this.#measure();
    if (space === null) return 0;
    const bytes = bytesOf(entries, hasKey);
    const wantedBytes = this.#takenBytes + bytes;
    if (space.liveBytes + wantedBytes < GUARDED_BYTES_MIN) return bytes;
    if (!mayUseReserve && entries.some(({ value }) => value !== null))
      return wantedBytes <= spareBytesOf(space, entries.every(fitsInPage)) ? bytes : null;
    // A transaction also copies the branches above the leaves; they are at most a sixteenth of the file.
    const branchBytes = Math.min(2 * wantedBytes, space.usedBytes / 16);
    // Half of the room stays free for the next transaction, since this one frees its pages only afterwards.
    return wantedBytes + branchBytes + TRANSACTION_BYTES <= usableBytesOf(space) / 2 ? bytes : null;
  }

  #measure(): DiskSpace | null {
    this.#space = this.#modules.space();
    this.#measuredAtMs = this.#modules.clock.monotonicMs();
    this.#takenBytes = this.#pendingBytes;
    return this.#space;
  }
}

/**
 * The room beyond the reserve; negative when part of the reserve is used.
 *
 * @param isSmall whether each record fits in one page, and so in any free page. Larger ones need adjacent pages
 */
function spareBytesOf(space: DiskSpace, isSmall = false): number {
  const { usedBytes, liveBytes, leafBytes } = space;
  const growthBytes = Math.min(usedBytes * RESERVE_SHARE, RESERVE_GROWTH_BYTES_MAX);
  const reserveBytes = COLLECTION_BYTES + Math.min(leafBytes, LEAF_BYTES_MAX) + growthBytes;
  const keptBytes = (reserveBytes * liveBytes) / usedBytes;
  const uncoveredBytes = Math.max(0, reserveBytes - (usedBytes - liveBytes));
  return usableBytesOf(space) - FIXED_BYTES - (isSmall ? Math.min(keptBytes, uncoveredBytes) : keptBytes);
}

function usableBytesOf({ roomBytes, usedBytes }: DiskSpace): number {
  return roomBytes - usedBytes * LISTS_SHARE;
}

/** Leaves split in half, and large values take whole pages. Replacing a record copies its leaf and a neighbour. */
function bytesOf(entries: readonly Entry[], hasKey: (key: string) => boolean): number {
  let bytes = 0;
  for (const entry of entries) {
    const size = sizeOf(entry);
    bytes += RECORD_BYTES + size + Math.min(size, PAGE_BYTES) + (hasKey(entry.key) ? 2 * PAGE_BYTES : 0);
  }
  return bytes;
}

function fitsInPage(entry: Entry): boolean {
  return sizeOf(entry) + RECORD_BYTES <= PAGE_BYTES;
}

function sizeOf({ key, value, bytes }: Entry): number {
  return bytes?.length ?? key.length + (value === null ? 0 : Buffer.byteLength(value));
}
