/**
 * Replicas of one service share a directory of slots, `slot-0`, `slot-1`, …, and each takes a free one as its state
 * directory. So identity and state outlive the container: the next replica finds them.
 *
 *   1. the slot of our own number (replicas of compose have one), if it is free and either holds state or no free slot
 *      does
 *   2. else a free slot that holds state: the lowest or, without a number, the one that was written last
 *   3. else the lowest free slot
 *
 * Why a number: after `--scale node=1` the first replica continues alone. Without a number its next start could take
 * the slot of a replica that had left earlier, and everything written since would be missing. Tasks of Swarm have no
 * number that stays on one machine, so the time of the last write protects them from the same mistake.
 */
import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { StorageFailedError } from '../errors.ts';
import { tryLock, type Unlock } from '../system/file-lock.ts';
import { STORAGE_OPTIONS } from './options.ts';

/** A state directory on a shared volume, locked for this process. */
export interface Slot {
  readonly number: number;
  /** the state directory */
  readonly dir: string;
  /** it held no state before */
  readonly isNew: boolean;
  /** the other slots that hold state, ascending; `since`: when their identity was created, in ms since the epoch */
  readonly others: readonly { readonly number: number; readonly since: number }[];
  /** Releases the slot. The kernel does it too when the process ends. */
  release(): void;
}

/** Where the slots are, and which one this replica prefers. */
export interface SlotOptions {
  /** the directory of slots; created if necessary */
  readonly dir: string;
  /** the replica's number, from 0; null: it has none or does not know it */
  readonly place: number | null;
  /**
   * How long a replica leaves free slots with state to their previous owners, when its own slot has none. Default
   * `slotPatienceMs`.
   */
  readonly patienceMs?: number;
}

const SLOTS_MAX = 4096;
/** A starter holds this byte while it chooses, so that its checks never keep another starter from taking a slot. */
const CHOOSING = 1 << 20;
const {
  slotPatienceMs: PATIENCE_MS,
  slotLookMs: LOOK_EVERY_MS,
  slotTurnMsMax: TURN_MAX_MS,
} = STORAGE_OPTIONS;

/** @throws StorageFailedError */
export async function acquireSlot({ dir, place, patienceMs = PATIENCE_MS }: SlotOptions): Promise<Slot> {
  makeDirectory(dir);
  const locks = new SlotLocks(dir);
  try {
    const patientUntil = performance.now() + patienceMs;
    for (;;) {
      const number = await inTurn(locks, () => choose(locks, dir, place, performance.now() < patientUntil));
      if (number !== 'wait') return taken(locks, dir, number);
      await sleep(LOOK_EVERY_MS);
    }
  } catch (error) {
    locks.close();
    throw error;
  }
}

/** The locks that this process holds: byte n of `slots.lock` is slot n. */
class SlotLocks {
  readonly #file: string;
  readonly #held = new Map<number, Unlock>();

  constructor(dir: string) {
    this.#file = join(dir, 'slots.lock');
  }

  /** @returns whether the slot is ours now. @throws StorageFailedError */
  tryLock(slot: number): boolean {
    try {
      const unlock = this.#held.get(slot) ?? tryLock(this.#file, slot);
      if (unlock !== null) this.#held.set(slot, unlock);
      return unlock !== null;
    } catch (error) {
      const { code = 'UNKNOWN' } = error as NodeJS.ErrnoException;
      const detail =
        `${this.#file} cannot be locked; if its file system keeps no locks on ranges of bytes, ` +
        'give every node an AETHEL_STATE_DIR of its own instead of AETHEL_STATE_SLOTS';
      throw new StorageFailedError({ code, detail }, { cause: error });
    }
  }

  give(slot: number): void {
    this.#held.get(slot)?.();
    this.#held.delete(slot);
  }

  close(): void {
    for (const slot of this.#held.keys()) this.give(slot);
  }
}

/** Locks the chosen slot and releases all others that it checked. */
function choose(locks: SlotLocks, dir: string, place: number | null, isPatient: boolean): number | 'wait' {
  const withState = slotsWithState(dir);
  const isOurs = place !== null && place < SLOTS_MAX && locks.tryLock(place);
  if (isOurs && withState.includes(place)) return place;
  const candidates = place === null ? lastWrittenFirst(dir, withState) : withState;
  const left = candidates.find((slot) => slot !== place && locks.tryLock(slot));
  if (left === undefined) return isOurs ? place : lowestFree(locks, dir);
  if (isOurs) locks.give(place);
  if (!isOurs || !isPatient) return left;
  locks.give(left);
  return 'wait';
}

function lastWrittenFirst(dir: string, slots: readonly number[]): readonly number[] {
  const writtenAt = (slot: number): number => modifiedAt(join(slotDirectory(dir, slot), 'store', 'data.mdb'));
  return slots
    .map((slot) => ({ slot, at: writtenAt(slot) }))
    .toSorted((a, b) => b.at - a.at)
    .map(({ slot }) => slot);
}

function lowestFree(locks: SlotLocks, dir: string): number {
  for (let slot = 0; slot < SLOTS_MAX; slot += 1) if (locks.tryLock(slot)) return slot;
  throw new StorageFailedError({ code: 'EAGAIN', detail: `all ${SLOTS_MAX} slots of ${dir} are taken` });
}

async function inTurn<T>(locks: SlotLocks, run: () => T): Promise<T> {
  const waitUntil = performance.now() + TURN_MAX_MS;
  let isOurTurn = locks.tryLock(CHOOSING);
  while (!isOurTurn && performance.now() < waitUntil) {
    await sleep(1 + Math.random() * 10);
    isOurTurn = locks.tryLock(CHOOSING);
  }
  try {
    return run();
  } finally {
    if (isOurTurn) locks.give(CHOOSING);
  }
}

function taken(locks: SlotLocks, parent: string, number: number): Slot {
  const dir = slotDirectory(parent, number);
  makeDirectory(dir);
  const withState = slotsWithState(parent);
  return {
    number,
    dir,
    isNew: !withState.includes(number),
    others: withState
      .filter((slot) => slot !== number)
      .map((slot) => ({ number: slot, since: sinceOf(slotDirectory(parent, slot)) })),
    release: () => locks.close(),
  };
}

function slotsWithState(dir: string): readonly number[] {
  return readdirSync(dir)
    .flatMap((name) => (/^slot-(0|[1-9]\d{0,3})$/.test(name) ? [Number(name.slice('slot-'.length))] : []))
    .filter((slot) => slot < SLOTS_MAX && sinceOf(slotDirectory(dir, slot)) > 0)
    .toSorted((a, b) => a - b);
}

function slotDirectory(parent: string, slot: number): string {
  return join(parent, `slot-${slot}`);
}

/** When the slot's identity was created, or another of its files if that is lost; 0 when the slot holds no state. */
function sinceOf(dir: string): number {
  const files = [join(dir, 'identity.key'), join(dir, 'store.made'), join(dir, 'store', 'data.mdb')];
  return files.map(modifiedAt).find((at) => at > 0) ?? 0;
}

/** @returns ms since the epoch; 0 when there is no such file */
function modifiedAt(file: string): number {
  return statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

/** Only the node's user may enter. An existing directory keeps its mode. */
function makeDirectory(dir: string): void {
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? String(error.code) : 'UNKNOWN';
    throw new StorageFailedError({ code, detail: `${dir} cannot be made` }, { cause: error });
  }
}
