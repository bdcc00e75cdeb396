/**
 * Reads and writes the marker files by which a node's state directory remembers what happened in earlier runs. With
 * these files, app/node-state.ts can distinguish a first start from a start after data was lost.
 *
 * - `store.made` is written when the store is created, before its first record. From then on, a missing key file or a
 *   missing or empty store means lost data.
 * - `store.lost` exists from the moment when a loss is found until the loss is resolved. Either another cluster member
 *   supplies the lost records, or the operator gives them up by creating the file `accept-loss`. In the second case,
 *   the node removes `accept-loss`, and keeps `store.lost` under another name.
 * - `recovering` exists from a loss or a restore until the node counts for quorums again (see ADR 90).
 * - `joining` exists from a node's first start until it has fetched the other members' records once, and those records
 *   are on disk.
 * - `store.incarnation` holds a random id, which changes whenever the store loses records or is restored. It stays
 *   after the loss is resolved, because a record that only this node had is gone for good (see ADR 94).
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
import type { RecordLoss, RecoveryPlan } from '../protocol/inputs-effects.ts';
import { flushDirectory } from '../system/files.ts';
import { DATA_FILE_NAME } from './lmdb-environment.ts';
import { NodeIdListSchema, type SavedMembers } from './member-file.ts';

/** The subdirectory of the state directory that holds the database. */
export const STORE_DIR = 'store';
/**
 * The subdirectory in which a restore builds the new store. The backup commands also use this name as the prefix of
 * their temporary directories. When a restore checks whether the state directory already has state, it therefore
 * ignores all entries whose names have this prefix.
 */
export const RESTORE_DRAFT_DIR = 'restoring';
/** Several nodes may share a volume, each with a state directory called a slot. A backup is restored into this one. */
export const RESTORED_SLOT = 'slot-0';
export const INCARNATION_FILE = 'store.incarnation';
const LOSS_FILE = 'store.lost';
const RECOVERY_FILE = 'recovering';
const JOINING_FILE = 'joining';
const STORE_MARKER_FILE = 'store.made';
const STORE_MARKER_TEXT =
  'This directory has a store. The files identity.key and store/data.mdb belong to it.\n' +
  'If one of them is missing or empty, data was lost. The node then reports the loss and does not start empty.\n' +
  `To start without the lost data, stop the node and create an empty file ${ACCEPT_LOSS_FILE} beside this one.\n`;

const INCARNATION_BYTES = 16;
/** Matches `INCARNATION_BYTES` bytes in hexadecimal. */
const INCARNATION_PATTERN = /^[0-9a-f]{32}$/;

/** What the files of a state directory reveal about earlier runs. */
export interface StateDirectoryStatus {
  /** Whether a store was ever created in this directory. */
  readonly hadStore: boolean;
  /**
   * Whether the directory must have had a key file. Any trace of a store proves that, because the key file is created
   * before the store.
   */
  readonly hadIdentity: boolean;
  /** Whether the node has never finished fetching the other members' records. */
  readonly isJoining: boolean;
  /** Whether the operator has created the file `accept-loss`. */
  readonly isLossAccepted: boolean;
}

/** Checks which marker files exist, without changing anything. A missing directory counts as empty. */
export function inspectStateDirectory(stateDir: string): StateDirectoryStatus {
  const hasFile = (...pathSegments: readonly string[]): boolean =>
    existsSync(join(stateDir, ...pathSegments));
  const hadStore = hasFile(STORE_MARKER_FILE);
  const hadIdentity = hadStore || hasFile(STORE_DIR, DATA_FILE_NAME);
  const isJoining = !hadIdentity || hasFile(JOINING_FILE);
  return { hadStore, hadIdentity, isJoining, isLossAccepted: hasFile(ACCEPT_LOSS_FILE) };
}

/**
 * Throws a `BackupError` if the restore of a backup into this directory has begun and has not finished. The node would
 * otherwise start without any data.
 */
export function assertNoUnfinishedRestore(stateDir: string): void {
  const draftDir = join(stateDir, RESTORE_DRAFT_DIR);
  const isRestoreUnfinished = existsSync(draftDir) && !inspectStateDirectory(stateDir).hadIdentity;
  if (!isRestoreUnfinished) return;

  throw new BackupError(
    `a restore has not finished; run "aethel restore" again, or remove ${draftDir} to start without data`,
  );
}

/**
 * Writes `store.made` unless it exists, and at the first start also `joining`. Both are durable when the function
 * returns.
 *
 * @throws the operating system's error if a file cannot be written
 */
export function writeStoreMarker(stateDir: string, isFirstStart = false): void {
  if (isFirstStart) writeFileAtomically(stateDir, JOINING_FILE, '');

  const hasMarker = existsSync(join(stateDir, STORE_MARKER_FILE));
  if (!hasMarker) writeFileAtomically(stateDir, STORE_MARKER_FILE, STORE_MARKER_TEXT);
}

/** Removes the file `joining`. Errors are ignored, because the next start tries again. */
export async function markJoined(stateDir: string): Promise<void> {
  await rm(join(stateDir, JOINING_FILE), { force: true }).catch(() => undefined);
}

/** The content of `store.lost`. */
export interface StoredLoss extends RecordLoss {
  /** A description of each piece of damage that was found. */
  readonly lost: readonly string[];
}

/** Returns the unresolved loss, or null if there is none. */
export function readLoss(stateDir: string): StoredLoss | null {
  const file = join(stateDir, LOSS_FILE);
  if (!existsSync(file)) return null;

  try {
    const { atMs, members, lost } = JSON.parse(readFileSync(file, 'utf8')) as StoredLoss;
    // Copying the lists also checks them, because the spread throws if a list is missing.
    return { atMs, members: members === null ? null : [...members], lost: [...lost] };
  } catch {
    // The file itself is damaged, so nothing is known about the loss. The time 0 stands for an unknown time. With an
    // empty list of members, no member can resolve the loss, so only the operator can.
    return { atMs: 0, members: [], lost: [`${file} cannot be read`] };
  }
}

/** Writes `store.lost`. The file is durable when the function returns. */
export function writeLoss(stateDir: string, loss: StoredLoss): void {
  writeFileAtomically(stateDir, LOSS_FILE, `${JSON.stringify(loss, null, 2)}\n`);
}

/** Marks the loss as resolved by removing `store.lost`, if that file exists. */
export function removeLoss(stateDir: string): void {
  rmSync(join(stateDir, LOSS_FILE), { force: true });
}

/**
 * Resolves the loss because the operator has accepted it. The file `accept-loss` is removed, so that it does not apply
 * to a later loss.
 *
 * @returns the path under which `store.lost` is archived, or null if there was no unresolved loss
 */
export function acceptLoss(stateDir: string, acceptedAt: Date): string | null {
  const timestamp = acceptedAt.toISOString().replaceAll(':', '-');
  const archiveFile = join(stateDir, `loss-accepted-${timestamp}.json`);
  const lossFile = join(stateDir, LOSS_FILE);

  const hasUnresolvedLoss = existsSync(lossFile);
  if (hasUnresolvedLoss) renameSync(lossFile, archiveFile);
  rmSync(join(stateDir, ACCEPT_LOSS_FILE), { force: true });
  flushDirectory(stateDir);

  return hasUnresolvedLoss ? archiveFile : null;
}

/**
 * Writes a new incarnation id durably, and returns it. Call this function before a store that lacks records is used.
 */
export function renewIncarnation(stateDir: string): string {
  const incarnation = randomBytes(INCARNATION_BYTES).toString('hex');
  writeFileAtomically(stateDir, INCARNATION_FILE, incarnation);
  return incarnation;
}

/** Returns the incarnation id, or null if the store has never lost records. A damaged id is replaced. */
export function loadIncarnation(stateDir: string): string | null {
  const file = join(stateDir, INCARNATION_FILE);
  if (!existsSync(file)) return null;

  const incarnation = readFileSync(file, 'utf8');
  return INCARNATION_PATTERN.test(incarnation) ? incarnation : renewIncarnation(stateDir);
}

const RecoveryFileSchema = z.object({ formerMembers: NodeIdListSchema, isMemberListCurrent: z.boolean() });

/** Returns whether a recovery has begun and has not ended. */
export function isRecovering(stateDir: string): boolean {
  return existsSync(join(stateDir, RECOVERY_FILE));
}

/**
 * Returns whether the operator has created an empty file `recovering`. The operator does so to report that the disk was
 * rolled back to an older state, in cases where the node cannot detect that.
 */
export function isRollbackReported(stateDir: string): boolean {
  return isRecovering(stateDir) && parseRecoveryFile(stateDir) === null;
}

/**
 * Writes the file `recovering` because the node has lost records. The file is durable when the function returns.
 *
 * The file lists the former members, with which the node may have formed quorums before the loss. If a recovery is
 * already under way, its list is kept. A recovering node takes part in no quorum, so that list is still complete.
 *
 * @param savedMembers the copy of the member list from member-file.ts, or null if there is none
 */
export function beginRecovery(stateDir: string, savedMembers: SavedMembers | null): RecoveryPlan {
  // A list in a directory that was copied, for example from a snapshot, may be out of date.
  const isSavedListCurrent = savedMembers !== null && !savedMembers.isCopy;
  const earlierPlan = readRecoveryPlan(stateDir);
  const plan = {
    // `counting` lists the other members that count towards write quorums.
    formerMembers: earlierPlan?.formerMembers ?? savedMembers?.counting ?? [],
    isMemberListCurrent: isSavedListCurrent && (earlierPlan?.isMemberListCurrent ?? true),
  };

  // An unchanged plan is not written again, so a restart during the recovery also works on a full disk.
  const isFileUpToDate = isDeepStrictEqual(plan, parseRecoveryFile(stateDir));
  if (!isFileUpToDate) writeFileAtomically(stateDir, RECOVERY_FILE, `${JSON.stringify(plan, null, 2)}\n`);
  return plan;
}

/** Ends the recovery by removing the file `recovering`, if that file exists. */
export function endRecovery(stateDir: string): void {
  rmSync(join(stateDir, RECOVERY_FILE), { force: true });
}

/** Returns the plan of the current recovery, or null if the node is not recovering. */
function readRecoveryPlan(stateDir: string): RecoveryPlan | null {
  if (!isRecovering(stateDir)) return null;

  // A damaged file, or the empty file that an operator creates after a rollback, means that nothing is known.
  return parseRecoveryFile(stateDir) ?? { formerMembers: [], isMemberListCurrent: false };
}

/** Returns the content of the file `recovering`, or null if the file is missing, empty or damaged. */
function parseRecoveryFile(stateDir: string): RecoveryPlan | null {
  try {
    const text = readFileSync(join(stateDir, RECOVERY_FILE), 'utf8');
    return RecoveryFileSchema.parse(JSON.parse(text));
  } catch {
    return null;
  }
}

/**
 * Returns the functions that read and write a file whose loss loses no data, such as that with the members' addresses.
 * A write replaces the file atomically. It is asynchronous, so that a slow disk does not block the node.
 */
export function createHintFileAccessor(
  stateDir: string,
  fileName: 'addresses.json' | 'confirmed',
): {
  read(): string;
  write(text: string): Promise<void>;
} {
  const file = join(stateDir, fileName);
  return {
    read: () => readFileSync(file, 'utf8'),
    write: async (text) => {
      await writeFile(`${file}.draft`, text, { mode: 0o600, flush: true });
      await rename(`${file}.draft`, file);
    },
  };
}

/** Writes a file durably through a temporary file, so that a crash never leaves a partly written file. */
function writeFileAtomically(dir: string, fileName: string, text: string): void {
  mkdirSync(dir, { recursive: true, mode: 0o700 });

  const temporaryFile = join(dir, `${fileName}.draft`);
  const descriptor = openSync(temporaryFile, 'w', 0o600);
  try {
    const bytes = Buffer.from(text);
    let writtenBytes = 0;
    while (writtenBytes < bytes.length) writtenBytes += writeSync(descriptor, bytes, writtenBytes);
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }

  renameSync(temporaryFile, join(dir, fileName));
  flushDirectory(dir);
}
