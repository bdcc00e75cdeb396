/**
 * Restores a backup into the state directory of a node that is not running, for `aethel restore`. The records keep
 * their authors, versions and signatures, and the store gets the backup's proof of deletes.
 *
 * If the directory is empty, the restored node is a new member of the cluster, because a backup contains no private
 * key. A backup can also replace the store (the database) of a stopped node. That node keeps its identity and serves
 * clients again, but it does not count towards any quorum until it has recovered its missing records (ADR 90).
 *
 * The new store is built under a temporary name and renamed when it is complete, so a crash leaves no partial store.
 *
 * Each node has an audit log, which lists administrative actions. The restore is written to that log before the rename,
 * so no restore goes unrecorded.
 */
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { BackupError } from '../errors.ts';
import { flushDirectory } from '../system/files.ts';
import { AUDIT_FILE, AuditLog } from '../observe/audit-log.ts';
import type { StoreMeta } from '../ports.ts';
import { parseAuditEndHash, getAuditEndKey } from '../protocol/members/audit-end.ts';
import { HASH_BYTES } from '../protocol/state/log/commit-tree.ts';
import { encodeMetadata } from '../protocol/state/metadata.ts';
import { toCollectedForm, toStoredForm } from '../protocol/state/stored-form.ts';
import { findWinningRecord } from '../protocol/state/merge.ts';
import type { StateNote } from '../protocol/state/proof/state-note.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import { isReserved } from '../protocol/state/reserved.ts';
import { lockDirectory } from '../storage/directory-lock.ts';
import { IDENTITY_FILE, loadOrCreateIdentity } from '../storage/identity.ts';
import { LmdbStorage } from '../storage/lmdb-storage.ts';
import { readSavedMembers } from '../storage/member-file.ts';
import {
  beginRecovery,
  INCARNATION_FILE,
  inspectStateDirectory,
  writeStoreMarker,
  removeLoss,
  renewIncarnation,
  RESTORE_DRAFT_DIR,
  STORE_DIR,
} from '../storage/state-directory.ts';
import { readBackupParts, verifyBackup, type BackupFile } from './backup-file.ts';

/**
 * The sequence number and the clock of a restored store start at zero, as for a node that has written nothing. The node
 * learns the latest timestamp from the records when it starts.
 */
const INITIAL_STORE_META: StoreMeta = { sequence: 0, wallMs: 0, counter: 0, metadata: null };

/** Every transaction is flushed to disk, so records are collected up to this size before they are written. */
const TRANSACTION_BYTES = 1_048_576;

interface DirectoryRestoreOptions {
  /** Allows the restore to replace an existing store. Otherwise the directory must be empty. */
  readonly shouldReplaceStore: boolean;
}

interface DirectoryRestoreResult {
  readonly recordCount: number;
  /** The path to which the old store was moved, or null if there was no old store. */
  readonly oldStorePath: string | null;
  /** False for a backup in version 2 of the format. */
  readonly hasProofOfDeletes: boolean;
}

/** Describes a restored store that is complete, but still has its temporary name. */
interface TemporaryStore {
  readonly recordCount: number;
  readonly hasProofOfDeletes: boolean;
  /** The signed summary at the end of the backup. */
  readonly note: StateNote;
  /** The records in which the nodes have published the hash of the last line of their audit logs. */
  readonly auditEndRecords: readonly SignedRecord[];
}

/**
 * Verifies a backup, and makes it the store of the state directory.
 *
 * @throws BackupError if the directory is not empty or the audit log cannot be written, and CodecError if the backup is
 *   damaged. Errors of the store are passed on.
 */
export async function restoreDirectory(
  stateDir: string,
  file: BackupFile,
  options: DirectoryRestoreOptions = { shouldReplaceStore: false },
): Promise<DirectoryRestoreResult> {
  if (!options.shouldReplaceStore && hasState(stateDir))
    throw new BackupError(`${stateDir} is not empty; restore into an empty directory, or use --replace`);

  const storePath = join(stateDir, STORE_DIR);
  const oldStorePath = existsSync(storePath) ? createOldStorePath(stateDir) : null;

  // Taking the lock fails while a node runs in this directory, and holding the lock keeps a node from starting.
  const unlock = oldStorePath === null ? null : lockDirectory(storePath);
  let newStore: TemporaryStore;
  try {
    newStore = await writeTemporaryStore(stateDir, file);
    await appendToAuditLog(stateDir, newStore, options, oldStorePath);
  } finally {
    unlock?.();
  }

  // The incarnation is a random id of the store. It must change whenever the store may have lost records.
  renewIncarnation(stateDir);
  // The backup may lack records that this node has confirmed before. A node that keeps its identity must therefore
  // recover those records from the other members.
  if (inspectStateDirectory(stateDir).hadIdentity) beginRecovery(stateDir, readSavedMembers(stateDir));

  if (oldStorePath !== null) renameSync(storePath, oldStorePath);
  renameSync(join(stateDir, RESTORE_DRAFT_DIR), storePath);
  flushDirectory(stateDir);

  // The marker file records that the directory has a store. `removeLoss` deletes any note that the old store was lost.
  writeStoreMarker(stateDir);
  removeLoss(stateDir);
  return { recordCount: newStore.recordCount, oldStorePath, hasProofOfDeletes: newStore.hasProofOfDeletes };
}

/** Returns the path under which a replaced store is kept. The name contains the current time. */
function createOldStorePath(stateDir: string): string {
  const timestamp = new Date().toISOString().replaceAll(':', '-');
  return join(stateDir, `replaced-${timestamp}`);
}

/**
 * Returns whether the directory holds the files of a node. The `lost+found` of a new file system and the leftovers of
 * an interrupted restore are ignored.
 */
function hasState(stateDir: string): boolean {
  const names = existsSync(stateDir) ? readdirSync(stateDir) : [];

  const ignoredPrefixes = ['lost+found', RESTORE_DRAFT_DIR, INCARNATION_FILE];
  const wasRestoreInterrupted = names.includes(RESTORE_DRAFT_DIR);
  // An interrupted restore may already have created an identity and an audit log.
  if (wasRestoreInterrupted) ignoredPrefixes.push(IDENTITY_FILE, AUDIT_FILE);

  const isIgnored = (name: string): boolean => ignoredPrefixes.some((prefix) => name.startsWith(prefix));
  return !names.every(isIgnored);
}

/** Records the restore in the audit log. The line is signed with the node's identity, which is created if necessary. */
async function appendToAuditLog(
  stateDir: string,
  newStore: TemporaryStore,
  options: DirectoryRestoreOptions,
  oldStorePath: string | null,
): Promise<void> {
  const identity = await loadOrCreateIdentity(stateDir);
  const recordsOfThisNode = newStore.auditEndRecords.filter(({ key }) => key === getAuditEndKey(identity.id));
  const publishedEndRecord = findWinningRecord(recordsOfThisNode);

  const auditFile = join(stateDir, AUDIT_FILE);
  const auditLog = new AuditLog(auditFile, {
    identity,
    publishedHash: parseAuditEndHash(publishedEndRecord?.value),
    // A failure needs no logging, because it is thrown below.
    logger: { error: () => undefined },
    // Only a running node can publish the new end of its log.
    publishLastHash: () => undefined,
  });

  const { root, peerId, timestamp } = newStore.note;
  const detail = {
    mode: options.shouldReplaceStore ? 'replace' : 'new',
    merkle_root: root,
    peer_id: peerId,
    timestamp,
    records: newStore.recordCount,
    replaced: oldStorePath,
  };
  auditLog.append({ action: 'restore', by: 'the command line', from: null, detail });
  await auditLog.close();

  if (auditLog.failure !== null)
    throw new BackupError(
      `nothing was restored: ${auditFile} cannot be written (${auditLog.failure}); check the ` +
        'permissions of this audit log and the free disk space, then restore again',
    );
}

/** Verifies the backup in a first pass, and copies its records into a new store in a second pass. */
async function writeTemporaryStore(stateDir: string, file: BackupFile): Promise<TemporaryStore> {
  // The first pass returns an index of the backup's live records, which are those that no later record has replaced.
  const liveRecordIndex = await verifyBackup(file);
  const { note, history } = liveRecordIndex;

  mkdirSync(stateDir, { recursive: true, mode: 0o700 });
  const temporaryPath = join(stateDir, RESTORE_DRAFT_DIR);
  rmSync(temporaryPath, { recursive: true, force: true });
  const storage = await LmdbStorage.open(temporaryPath);

  const auditEndRecords: SignedRecord[] = [];
  // A store keys its records by serial numbers, which start at 1.
  let lastSerial = 0;
  let recordCount = 0;
  let pendingRecords: { readonly serial: number; readonly bytes: Uint8Array }[] = [];
  let pendingBytes = 0;
  try {
    for await (const part of readBackupParts(file)) {
      if (part.type !== 'records' && part.type !== 'collected') continue;

      // `remove` returns whether the record was in the index. This skips replaced records and duplicates.
      const records = part.records.filter((record) => liveRecordIndex.remove(record, part.type));
      const areLive = part.type === 'records';
      if (areLive) {
        recordCount += records.length;
        auditEndRecords.push(...records.filter(isAuditEndRecord));
      }
      for (const record of records) {
        lastSerial += 1;
        pendingRecords.push({
          serial: lastSerial,
          bytes: toStoredForm(areLive ? record : toCollectedForm(record)),
        });
        pendingBytes += record.bytes.length;
      }

      if (pendingBytes >= TRANSACTION_BYTES) {
        await storage.write({ put: pendingRecords, remove: [], meta: INITIAL_STORE_META });
        pendingRecords = [];
        pendingBytes = 0;
      }
    }

    // A hash of zeros means that no commit of this node is known.
    const metadata =
      history === null
        ? null
        : encodeMetadata({ ...history, lastCommitHash: new Uint8Array(HASH_BYTES), members: [] });
    await storage.write({ put: pendingRecords, remove: [], meta: { ...INITIAL_STORE_META, metadata } });
  } finally {
    await storage.close();
  }

  // The second pass removes every record that the first pass found, unless the file changed in between.
  if (liveRecordIndex.keyCount > 0)
    throw new BackupError(
      'the backup was changed while it was read, so nothing was restored; make sure that ' +
        'no program writes to the backup file, then restore again',
    );
  return { recordCount, hasProofOfDeletes: history !== null, note, auditEndRecords };
}

/** Returns whether the author of this record uses it to publish the last line of its own audit log. */
function isAuditEndRecord({ key, dot }: SignedRecord): boolean {
  return isReserved(key) && key === getAuditEndKey(dot.author);
}
