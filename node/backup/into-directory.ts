/**
 * Restores a backup into an empty state directory. The records keep their authors, versions and signatures; the node
 * itself is a new member, because a backup has no private key. A backup can also replace the store of a stopped node.
 * That node keeps its identity, and its loss ends.
 *
 * The store is built under a temporary name and renamed when complete, so a crash leaves no partial store.
 */
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { BackupError } from '../errors.ts';
import { flushDirectory } from '../system/files.ts';
import type { StoreMeta } from '../ports.ts';
import { keptForm } from '../protocol/state/kept-record.ts';
import { lockDirectory } from '../storage/directory-lock.ts';
import { loadOrCreateIdentity } from '../storage/identity.ts';
import { LmdbStorage } from '../storage/lmdb-storage.ts';
import {
  INCARNATION_FILE,
  markStore,
  removeLoss,
  renewIncarnation,
  RESTORE_DRAFT,
  STORE_DIR,
} from '../storage/state-directory.ts';
import { partsOf, verifyBackup, type BackupFile } from './file.ts';

/** The new node has written nothing. It learns the greatest stamp from the records. */
const META: StoreMeta = { sequence: 0, wallMs: 0, counter: 0, metadata: null };

/** A new file system has an empty directory lost+found. An interrupted restore may have left an incarnation. */
function isState(name: string): boolean {
  return !name.startsWith(RESTORE_DRAFT) && !name.startsWith(INCARNATION_FILE) && name !== 'lost+found';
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
  if (!replaces && existsSync(stateDir) && readdirSync(stateDir).some(isState))
    throw new BackupError(`${stateDir} is not empty; restore into an empty directory, or use --replace`);
  const store = join(stateDir, STORE_DIR);
  const replaced = existsSync(store)
    ? join(stateDir, `replaced-${new Date().toISOString().replaceAll(':', '-')}`)
    : null;
  // It fails while a node runs here, and keeps one from starting.
  const unlock = replaced === null ? null : lockDirectory(store);
  const records = await writeDraft(stateDir, file).finally(unlock);
  renewIncarnation(stateDir);
  if (replaced !== null) renameSync(store, replaced);
  renameSync(join(stateDir, RESTORE_DRAFT), store);
  flushDirectory(stateDir);
  await loadOrCreateIdentity(stateDir);
  markStore(stateDir);
  removeLoss(stateDir);
  return { records, replaced };
}

/** @returns how many records there are */
async function writeDraft(stateDir: string, file: BackupFile): Promise<number> {
  const content = await verifyBackup(file);
  mkdirSync(stateDir, { recursive: true, mode: 0o700 });
  const draft = join(stateDir, RESTORE_DRAFT);
  rmSync(draft, { recursive: true, force: true });
  const storage = await LmdbStorage.open(draft);
  let serial = 0;
  try {
    for await (const part of partsOf(file)) {
      if (part.type !== 'records') continue;
      const living = part.records.filter((record) => content.remove(record));
      const put = living.map((record) => ({ serial: (serial += 1), bytes: keptForm(record) }));
      await storage.write({ put, remove: [], meta: META });
    }
  } finally {
    await storage.close();
  }
  if (content.keyCount > 0) throw new BackupError('the backup was changed while it was read');
  return serial;
}
