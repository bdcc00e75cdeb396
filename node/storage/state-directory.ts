/**
 * What a state directory shows about earlier runs. The file `store.made` is written when the store is created, before
 * its first record. From then on, a missing key or a missing or empty store is a loss, not a first start.
 *
 * The file `store.lost` exists from the moment that a loss is found until a member or the operator ends it. For that,
 * the operator creates the file `accept-loss`. The node then removes it, and keeps `store.lost` under another name.
 *
 * The file `recovering` exists from a loss or a restore until the node counts for quorums again (ADR 90).
 *
 * The file `joining` exists from a node's first start until it has caught up once, and those records are durable.
 *
 * The file `store.incarnation` has a random name, which is replaced whenever the store loses records or is restored. It
 * stays after the loss has ended, because members cannot return a record that only this node had (ADR 94).
 */
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { BackupError } from '../errors.ts';
import { ACCEPT_LOSS_FILE } from '../ports.ts';
import type { Loss, RecoveryPlan } from '../protocol/inputs-effects.ts';
import { flushDirectory } from '../system/files.ts';
import { FILE_NAME } from './lmdb-environment.ts';
import { NodeIdList, type SavedMembers } from './member-file.ts';

/** In the state directory. */
export const STORE_DIR = 'store';
/** A restore builds its store under this name. A later restore ignores all names with this prefix. */
export const RESTORE_DRAFT = 'restoring';
/** The slot of a shared volume that a restore fills. */
export const RESTORED_SLOT = 'slot-0';
export const INCARNATION_FILE = 'store.incarnation';
const LOSS_FILE = 'store.lost';
const RECOVERY_FILE = 'recovering';
const JOINING_FILE = 'joining';
const MARK_FILE = 'store.made';
const MARK_TEXT =
  'This directory has a store. The files identity.key and store/data.mdb belong to it.\n' +
  'If one of them is missing or empty, data was lost. The node then reports the loss and does not start empty.\n' +
  `To start without the lost data, stop the node and create an empty file ${ACCEPT_LOSS_FILE} beside this one.\n`;

/** What the files of a state directory show. */
export interface StateDirectory {
  /** a store was created here once */
  readonly hadStore: boolean;
  /** a key was here, because it is created before the store */
  readonly hadIdentity: boolean;
  /** the node has never caught up */
  readonly isJoining: boolean;
  /** the operator accepts the loss */
  readonly acceptsLoss: boolean;
}

/** Changes nothing. A missing directory counts as empty. */
export function inspectStateDirectory(stateDir: string): StateDirectory {
  const exists = (...path: readonly string[]): boolean => existsSync(join(stateDir, ...path));
  const hadStore = exists(MARK_FILE);
  const hadIdentity = hadStore || exists(STORE_DIR, FILE_NAME);
  const isJoining = !hadIdentity || exists(JOINING_FILE);
  return { hadStore, hadIdentity, isJoining, acceptsLoss: exists(ACCEPT_LOSS_FILE) };
}

/** @throws BackupError if a restore into this directory has begun and not ended: the node would start empty */
export function assertNoRestore(stateDir: string): void {
  const draft = join(stateDir, RESTORE_DRAFT);
  if (!existsSync(draft) || inspectStateDirectory(stateDir).hadIdentity) return;
  throw new BackupError(`a restore has not finished; run it again, or remove ${draft} to start without data`);
}

/** Writes the mark unless it exists. Durable when it returns. @throws the system's error */
export function markStore(stateDir: string, isFirstStart = false): void {
  if (isFirstStart) writeWhole(stateDir, JOINING_FILE, '');
  if (!existsSync(join(stateDir, MARK_FILE))) writeWhole(stateDir, MARK_FILE, MARK_TEXT);
}

/** Never rejects: a file that stays is removed after the next start. */
export async function markJoined(stateDir: string): Promise<void> {
  await rm(join(stateDir, JOINING_FILE), { force: true }).catch(() => undefined);
}

/** The content of `store.lost`. */
export interface StoredLoss extends Loss {
  /** what was found, as sentences */
  readonly lost: readonly string[];
}

/** @returns null if no loss is open. Of one whose file is damaged too, only an operator can be sure */
export function readLoss(stateDir: string): StoredLoss | null {
  const file = join(stateDir, LOSS_FILE);
  if (!existsSync(file)) return null;
  try {
    const { atMs, members, lost } = JSON.parse(readFileSync(file, 'utf8')) as StoredLoss;
    return { atMs, members: members === null ? null : [...members], lost: [...lost] };
  } catch {
    return { atMs: 0, members: [], lost: [`${file} cannot be read`] };
  }
}

/** Durable when it returns. */
export function writeLoss(stateDir: string, loss: StoredLoss): void {
  writeWhole(stateDir, LOSS_FILE, `${JSON.stringify(loss, null, 2)}\n`);
}

/** Ends the open loss, if there is one. */
export function removeLoss(stateDir: string): void {
  rmSync(join(stateDir, LOSS_FILE), { force: true });
}

/** Ends the open loss, and removes `accept-loss`, which counts once. @returns the file that records the loss, if any */
export function acceptLoss(stateDir: string, at: Date): string | null {
  const record = join(stateDir, `loss-accepted-${at.toISOString().replaceAll(':', '-')}.json`);
  const isOpen = existsSync(join(stateDir, LOSS_FILE));
  if (isOpen) renameSync(join(stateDir, LOSS_FILE), record);
  rmSync(join(stateDir, ACCEPT_LOSS_FILE), { force: true });
  flushDirectory(stateDir);
  return isOpen ? record : null;
}

/** Call it before a store that lacks records is used. Durable when it returns. @returns the new incarnation */
export function renewIncarnation(stateDir: string): string {
  const incarnation = randomBytes(16).toString('hex');
  writeWhole(stateDir, INCARNATION_FILE, incarnation);
  return incarnation;
}

/**
 * Replaces a damaged file, and creates the file for an open loss that an older release has found.
 *
 * @returns null if the store has never lost records
 */
export function loadIncarnation(stateDir: string): string | null {
  const file = join(stateDir, INCARNATION_FILE);
  if (!existsSync(file)) return existsSync(join(stateDir, LOSS_FILE)) ? renewIncarnation(stateDir) : null;
  const text = readFileSync(file, 'utf8');
  return /^[0-9a-f]{32}$/.test(text) ? text : renewIncarnation(stateDir);
}

const RecoveryFileContent = z.object({ formerMembers: NodeIdList, isMemberListCurrent: z.boolean() });

/** Whether a recovery has begun and has not ended. */
export function isRecovering(stateDir: string): boolean {
  return existsSync(join(stateDir, RECOVERY_FILE));
}

/** Whether the operator has created the file `recovering`, to report a rollback that the node cannot notice. */
export function isRollbackReported(stateDir: string): boolean {
  return isRecovering(stateDir) && parseRecoveryFile(stateDir) === null;
}

/**
 * Records that the node has lost records. The record is durable when the function returns. If a recovery is under way,
 * its former members stay, because the node has been part of no quorum since.
 *
 * @param saved the copy of the member list, or null if there is none
 */
export function beginRecovery(stateDir: string, saved: SavedMembers | null): RecoveryPlan {
  const isSavedListCurrent = saved !== null && !saved.isCopy;
  const earlier = readRecoveryPlan(stateDir);
  const plan = {
    formerMembers: earlier?.formerMembers ?? saved?.counting ?? [],
    isMemberListCurrent: isSavedListCurrent && (earlier?.isMemberListCurrent ?? true),
  };

  // A restart during the recovery writes nothing, so it also works on a full disk.
  if (!isDeepStrictEqual(plan, parseRecoveryFile(stateDir)))
    writeWhole(stateDir, RECOVERY_FILE, `${JSON.stringify(plan, null, 2)}\n`);
  return plan;
}

/** Ends the recovery, if there is one. */
export function endRecovery(stateDir: string): void {
  rmSync(join(stateDir, RECOVERY_FILE), { force: true });
}

/** An empty or damaged file means that nothing is known. An operator creates an empty file after a rollback. */
function readRecoveryPlan(stateDir: string): RecoveryPlan | null {
  if (!isRecovering(stateDir)) return null;
  return parseRecoveryFile(stateDir) ?? { formerMembers: [], isMemberListCurrent: false };
}

/** Returns null if the file is missing, empty or damaged. */
function parseRecoveryFile(stateDir: string): RecoveryPlan | null {
  try {
    return RecoveryFileContent.parse(JSON.parse(readFileSync(join(stateDir, RECOVERY_FILE), 'utf8')));
  } catch {
    return null;
  }
}

/** The file with the members' addresses. It is replaced atomically, and a slow disk does not block the node. */
export function addressFileIn(stateDir: string): { read(): string; write(text: string): Promise<void> } {
  const file = join(stateDir, 'addresses.json');
  return {
    read: () => readFileSync(file, 'utf8'),
    write: async (text) => {
      await writeFile(`${file}.draft`, text, { mode: 0o600, flush: true });
      await rename(`${file}.draft`, file);
    },
  };
}

/** Atomic: a crash leaves no file or a whole one. */
function writeWhole(dir: string, name: string, text: string): void {
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const draft = join(dir, `${name}.draft`);
  const descriptor = openSync(draft, 'w', 0o600);
  try {
    const bytes = Buffer.from(text);
    for (let from = 0; from < bytes.length;) from += writeSync(descriptor, bytes, from);
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
  renameSync(draft, join(dir, name));
  flushDirectory(dir);
}
