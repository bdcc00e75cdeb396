/**
 * Restores a backup into an empty state directory. The records keep their authors, versions and signatures; the node
 * itself is a new member, because a backup has no private key. A backup can also replace the store of a stopped node.
 * That node keeps its identity and serves again, but it counts for no quorum until it has recovered (ADR 90).
 *
 * The store is built under a temporary name and renamed when complete, so a crash leaves no partial store. The
 * audit log gets its line before that rename, so no restore goes unrecorded.
 */
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { BackupError } from '../errors.ts';
import { flushDirectory } from '../system/files.ts';
import { AUDIT_FILE, AuditLog } from '../observe/audit-log.ts';
import type { StoreMeta } from '../ports.ts';
import { auditEndIn, auditEndKey } from '../protocol/members/audit-end.ts';
import { keptForm } from '../protocol/state/kept-record.ts';
import { winnerOf } from '../protocol/state/merge.ts';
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
  markStore,
  removeLoss,
  renewIncarnation,
  RESTORE_DRAFT,
  STORE_DIR,
} from '../storage/state-directory.ts';
import { partsOf, verifyBackup, type BackupFile } from './file.ts';

/** The new node has written nothing. It learns the greatest stamp from the records. */
const META: StoreMeta = { sequence: 0, wallMs: 0, counter: 0, metadata: null };

/** Each transaction is flushed, so it collects the records of many parts. */
const TRANSACTION_BYTES = 1_048_576;

/** A store that is complete, but still has its temporary name. */
interface Draft {
  readonly records: number;
  readonly note: StateNote;
  /** The records in which nodes have published the ends of their audit logs. */
  readonly auditEnds: readonly SignedRecord[];
}

/**
 * @returns how many records there are, and the new name of the store that was replaced
 * @throws BackupError, CodecError and errors of the store
 */
export async function restoreInto(
  stateDir: string,
  file: BackupFile,
  { replaces } = { replaces: false },
): Promise<{ readonly records: number; readonly replaced: string | null }> {
  if (!replaces && hasState(stateDir))
    throw new BackupError(`${stateDir} is not empty; restore into an empty directory, or use --replace`);
  const store = join(stateDir, STORE_DIR);
  const replaced = existsSync(store)
    ? join(stateDir, `replaced-${new Date().toISOString().replaceAll(':', '-')}`)
    : null;
  // It fails while a node runs here, and keeps one from starting.
  const unlock = replaced === null ? null : lockDirectory(store);
  let draft: Draft;
  try {
    draft = await writeDraft(stateDir, file);
    await recordRestore(stateDir, draft, { replaces, replaced });
  } finally {
    unlock?.();
  }

  renewIncarnation(stateDir);
  if (inspectStateDirectory(stateDir).hadIdentity) beginRecovery(stateDir, readSavedMembers(stateDir));
  if (replaced !== null) renameSync(store, replaced);
  renameSync(join(stateDir, RESTORE_DRAFT), store);
  flushDirectory(stateDir);
  markStore(stateDir);
  removeLoss(stateDir);
  return { records: draft.records, replaced };
}

/** Ignores the lost+found of a new file system, and whatever an interrupted restore has left. */
function hasState(stateDir: string): boolean {
  const names = existsSync(stateDir) ? readdirSync(stateDir) : [];
  const ignored = ['lost+found', RESTORE_DRAFT, INCARNATION_FILE];
  if (names.includes(RESTORE_DRAFT)) ignored.push(IDENTITY_FILE, AUDIT_FILE);
  return names.some((name) => !ignored.some((prefix) => name.startsWith(prefix)));
}

/** Signs a line of the audit log with the node's identity, which it creates if there is none. */
async function recordRestore(
  stateDir: string,
  { records, note, auditEnds }: Draft,
  { replaces, replaced }: { readonly replaces: boolean; readonly replaced: string | null },
): Promise<void> {
  const identity = await loadOrCreateIdentity(stateDir);
  const ownEnd = winnerOf(auditEnds.filter(({ key }) => key === auditEndKey(identity.id)));
  const file = join(stateDir, AUDIT_FILE);
  const log = new AuditLog(file, {
    identity,
    published: auditEndIn(ownEnd?.value),
    // A failure is thrown below, and only a running node can publish the end of its log.
    logger: { error: () => undefined },
    ends: () => undefined,
  });

  const { root, peerId, timestamp } = note;
  const mode = replaces ? 'replace' : 'new';
  const detail = { mode, merkle_root: root, peer_id: peerId, timestamp, records, replaced };
  log.append({ action: 'restore', by: 'the command line', from: null, detail });
  await log.close();
  if (log.failure !== null)
    throw new BackupError(`nothing was restored: ${file} cannot be written (${log.failure})`);
}

async function writeDraft(stateDir: string, file: BackupFile): Promise<Draft> {
  const content = await verifyBackup(file);
  mkdirSync(stateDir, { recursive: true, mode: 0o700 });
  const draft = join(stateDir, RESTORE_DRAFT);
  rmSync(draft, { recursive: true, force: true });
  const storage = await LmdbStorage.open(draft);
  const auditEnds: SignedRecord[] = [];
  let serial = 0;
  let put: { readonly serial: number; readonly bytes: Uint8Array }[] = [];
  let putBytes = 0;
  try {
    for await (const part of partsOf(file)) {
      if (part.type !== 'records') continue;
      const living = part.records.filter((record) => content.remove(record));
      auditEnds.push(...living.filter(({ key, dot }) => isReserved(key) && key === auditEndKey(dot.author)));
      for (const record of living) {
        serial += 1;
        put.push({ serial, bytes: keptForm(record) });
        putBytes += record.bytes.length;
      }

      if (putBytes < TRANSACTION_BYTES) continue;
      await storage.write({ put, remove: [], meta: META });
      put = [];
      putBytes = 0;
    }
    await storage.write({ put, remove: [], meta: META });
  } finally {
    await storage.close();
  }
  if (content.keyCount > 0) throw new BackupError('the backup was changed while it was read');
  return { records: serial, note: content.note, auditEnds };
}
