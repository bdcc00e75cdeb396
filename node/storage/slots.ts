/**
 * Assigns a state directory to each replica of a service whose replicas share one volume. The volume holds the
 * directories `slot-0`, `slot-1` and so on, and each starting replica locks a free slot. A node's identity and data
 * thus outlive its container, because the next replica finds them in the slot.
 *
 * Docker Compose numbers its replicas, and the slot with a replica's number is its own slot. Other replicas, such as
 * those of Docker Swarm, have no number. A replica takes the first of these choices that is free:
 *
 * - Its own slot, if that slot holds state.
 * - Another slot that holds state. A replica with a number takes the lowest such slot, and a replica without a number
 *   takes the slot that was written last.
 * - Its own slot, although that slot is empty.
 * - The lowest slot.
 *
 * These preferences matter after scaling down. Suppose that one replica continues alone, and later restarts. If it took
 * the stale slot of a removed replica, all newer writes would be missing.
 */
import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { StorageFailedError } from '../errors.ts';
import { tryLock, type Unlock } from '../system/file-lock.ts';
import { STORAGE_OPTIONS } from './options.ts';

/** A state directory on a shared volume, which is locked for this process. */
export interface Slot {
  readonly number: number;
  /** The path of the state directory. */
  readonly dir: string;
  /** Whether the slot held no state before. */
  readonly isNew: boolean;
  /** The other slots that hold state, in ascending order. */
  readonly otherSlots: readonly OtherSlot[];
  /** Releases the slot. The kernel also releases it when the process ends. */
  release(): void;
}

/** A slot that holds the state of another replica. */
interface OtherSlot {
  readonly number: number;
  /** The time at which the slot's identity was created, in ms since the epoch. */
  readonly createdAtMs: number;
}

/** Where the slots are, and which slot this replica prefers. */
export interface SlotOptions {
  /** The directory that contains the slots. It is created if necessary. */
  readonly dir: string;
  /** The replica's number, counted from 0, or null if the replica has no number or does not know it. */
  readonly preferredSlot: number | null;
  /**
   * How long a replica whose own slot is empty waits before it takes a free slot with state, in case that slot's
   * previous owner is starting too. The default is `STORAGE_OPTIONS.slotGracePeriodMs`.
   */
  readonly gracePeriodMs?: number;
}

const MAX_SLOTS = 4096;
/** Matches the name of a slot's directory. The number has up to four digits and no leading zeros. */
const SLOT_NAME_PATTERN = /^slot-(0|[1-9]\d{0,3})$/;
/**
 * A replica locks slot n by locking byte n of a shared lock file. This further byte, far beyond those of the slots,
 * lets only one replica choose a slot at a time. Choosing locks several slots briefly, so another replica could
 * otherwise mistake a free slot for a taken one.
 */
const SELECTION_LOCK = 1 << 20;

/**
 * Chooses a slot by the rules at the top of this file, and locks it.
 *
 * @throws StorageFailedError if all slots are taken, or the directory cannot be created or locked
 */
export async function acquireSlot({
  dir,
  preferredSlot,
  gracePeriodMs = STORAGE_OPTIONS.slotGracePeriodMs,
}: SlotOptions): Promise<Slot> {
  createPrivateDirectory(dir);
  const locks = new SlotLocks(dir);
  try {
    const gracePeriodEndMs = performance.now() + gracePeriodMs;
    for (;;) {
      const choice = await runWithSelectionLock(locks, () => {
        const isInGracePeriod = performance.now() < gracePeriodEndMs;
        return chooseAndLockSlot(locks, dir, preferredSlot, isInGracePeriod);
      });
      if (choice !== 'wait') return openSlot(locks, dir, choice);

      await sleep(STORAGE_OPTIONS.slotPollIntervalMs);
    }
  } catch (error) {
    locks.unlockAll();
    throw error;
  }
}

/** The slot locks that this process holds. The lock of slot n is a lock on byte n of the file `slots.lock`. */
class SlotLocks {
  readonly #file: string;
  readonly #unlockBySlot = new Map<number, Unlock>();

  constructor(slotsDir: string) {
    this.#file = join(slotsDir, 'slots.lock');
  }

  /**
   * Tries to lock a slot, and returns whether this process holds the lock now.
   *
   * @throws StorageFailedError if the file system reports an error
   */
  tryLock(slot: number): boolean {
    try {
      const unlock = this.#unlockBySlot.get(slot) ?? tryLock(this.#file, slot);
      if (unlock === null) return false;

      this.#unlockBySlot.set(slot, unlock);
      return true;
    } catch (error) {
      const { code = 'UNKNOWN' } = error as NodeJS.ErrnoException;
      const detail =
        `${this.#file} cannot be locked; if its file system does not support byte-range locks, ` +
        'give every node an AETHEL_STATE_DIR of its own instead of AETHEL_STATE_SLOTS';
      throw new StorageFailedError({ code, detail }, { cause: error });
    }
  }

  unlock(slot: number): void {
    const unlock = this.#unlockBySlot.get(slot);
    unlock?.();
    this.#unlockBySlot.delete(slot);
  }

  unlockAll(): void {
    for (const slot of this.#unlockBySlot.keys()) this.unlock(slot);
  }
}

/**
 * Chooses a slot, and leaves only that slot locked.
 *
 * @returns the slot's number, or `wait` if the replica should try again later. In that case, no slot stays locked.
 */
function chooseAndLockSlot(
  locks: SlotLocks,
  slotsDir: string,
  ownSlot: number | null,
  isInGracePeriod: boolean,
): number | 'wait' {
  const slotsWithState = listSlotsWithState(slotsDir);
  const hasLockedOwnSlot = ownSlot !== null && ownSlot < MAX_SLOTS && locks.tryLock(ownSlot);
  if (hasLockedOwnSlot && slotsWithState.includes(ownSlot)) return ownSlot;

  // Look for an orphaned slot, which holds state but is not locked by any replica.
  const candidates = ownSlot === null ? sortByLatestWrite(slotsDir, slotsWithState) : slotsWithState;
  const orphanedSlot = candidates.find((slot) => slot !== ownSlot && locks.tryLock(slot));
  if (orphanedSlot === undefined) return hasLockedOwnSlot ? ownSlot : lockLowestFreeSlot(locks, slotsDir);
  if (!hasLockedOwnSlot) return orphanedSlot;

  // The replica's own slot is empty, so the orphaned slot is the better choice. However, the orphaned slot's previous
  // owner may still be starting, so the replica leaves that slot alone until the grace period is over.
  locks.unlock(ownSlot);
  if (!isInGracePeriod) return orphanedSlot;

  locks.unlock(orphanedSlot);
  return 'wait';
}

/** Sorts the slots so that the slot whose store was written last comes first. */
function sortByLatestWrite(slotsDir: string, slots: readonly number[]): readonly number[] {
  const slotsWithTimes = slots.map((slot) => {
    const dataFile = join(getSlotDirectory(slotsDir, slot), 'store', 'data.mdb');
    return { slot, modifiedAtMs: readModificationTimeMs(dataFile) };
  });
  const latestFirst = slotsWithTimes.toSorted((a, b) => b.modifiedAtMs - a.modifiedAtMs);
  return latestFirst.map(({ slot }) => slot);
}

function lockLowestFreeSlot(locks: SlotLocks, slotsDir: string): number {
  for (let slot = 0; slot < MAX_SLOTS; slot += 1) {
    if (locks.tryLock(slot)) return slot;
  }
  throw new StorageFailedError({
    code: 'EAGAIN',
    detail:
      `all ${MAX_SLOTS} slots of ${slotsDir} are taken by running nodes; stop a ` +
      'node, or use another directory for AETHEL_STATE_SLOTS',
  });
}

/**
 * Runs `action` while this process holds `SELECTION_LOCK`. If the lock does not become free in time, its holder is
 * probably frozen, and `action` runs without the lock.
 */
async function runWithSelectionLock<T>(locks: SlotLocks, action: () => T): Promise<T> {
  const deadlineMs = performance.now() + STORAGE_OPTIONS.slotSelectionLockTimeoutMs;
  let hasLock = locks.tryLock(SELECTION_LOCK);
  while (!hasLock && performance.now() < deadlineMs) {
    // The random delay keeps waiting replicas from retrying at the same moment.
    const retryDelayMs = 1 + Math.random() * 10;
    await sleep(retryDelayMs);
    hasLock = locks.tryLock(SELECTION_LOCK);
  }

  try {
    return action();
  } finally {
    if (hasLock) locks.unlock(SELECTION_LOCK);
  }
}

/** Creates the directory of a locked slot if necessary, and returns the slot's description. */
function openSlot(locks: SlotLocks, slotsDir: string, slotNumber: number): Slot {
  const dir = getSlotDirectory(slotsDir, slotNumber);
  createPrivateDirectory(dir);

  const slotsWithState = listSlotsWithState(slotsDir);
  const otherSlots: OtherSlot[] = slotsWithState
    .filter((slot) => slot !== slotNumber)
    .map((slot) => ({
      number: slot,
      createdAtMs: readStateCreationTimeMs(getSlotDirectory(slotsDir, slot)),
    }));
  return {
    number: slotNumber,
    dir,
    isNew: !slotsWithState.includes(slotNumber),
    otherSlots,
    release: () => locks.unlockAll(),
  };
}

/** Lists the numbers of the slots that hold state, in ascending order. */
function listSlotsWithState(slotsDir: string): readonly number[] {
  const slotNames = readdirSync(slotsDir).filter((name) => SLOT_NAME_PATTERN.test(name));
  const slots = slotNames.map((name) => Number(name.slice('slot-'.length)));

  const hasState = (slot: number): boolean => readStateCreationTimeMs(getSlotDirectory(slotsDir, slot)) > 0;
  return slots.filter((slot) => slot < MAX_SLOTS && hasState(slot)).toSorted((a, b) => a - b);
}

function getSlotDirectory(slotsDir: string, slot: number): string {
  return join(slotsDir, `slot-${slot}`);
}

/**
 * Returns the time at which the slot's key file was written. If that file is lost, another file of the slot supplies
 * the time. Returns 0 if the slot holds no state.
 */
function readStateCreationTimeMs(slotDir: string): number {
  const files = [
    join(slotDir, 'identity.key'),
    join(slotDir, 'store.made'),
    join(slotDir, 'store', 'data.mdb'),
  ];
  return files.map(readModificationTimeMs).find((timeMs) => timeMs > 0) ?? 0;
}

/** Returns the file's modification time in ms since the epoch, or 0 if the file does not exist. */
function readModificationTimeMs(file: string): number {
  return statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

/** Creates a directory that only the node's user can access. An existing directory keeps its mode. */
function createPrivateDirectory(dir: string): void {
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? String(error.code) : 'UNKNOWN';
    throw new StorageFailedError(
      {
        code,
        detail: `${dir} cannot be created; check AETHEL_STATE_SLOTS and the permissions of that directory`,
      },
      { cause: error },
    );
  }
}
