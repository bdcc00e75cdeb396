/** Keeps a second process out of a store, or out of a state directory whose key is being created. */
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { StorageFailedError, StorageLockedError } from '../errors.ts';
import { tryLock, type Unlock } from '../system/file-lock.ts';

const LOCK_FILE = 'owner.lock';
/** What file systems without locks answer. */
const NO_LOCKS = new Set(['ENOLCK', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP', 'EINVAL']);

/**
 * Locks a directory, and creates it (mode 0700) if there is none.
 *
 * @throws StorageLockedError when a running process holds the lock; StorageFailedError when the disk refuses
 */
export function lockDirectory(dir: string): Unlock {
  let unlock: Unlock | null;
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    unlock = tryLock(join(dir, LOCK_FILE));
  } catch (error) {
    const { code = 'UNKNOWN', message } = error as NodeJS.ErrnoException;
    const noLocks =
      `${dir} supports no file locks (${code}), so nothing would keep a second process out; ` +
      'put AETHEL_STATE_DIR on a file system that supports them';
    throw new StorageFailedError({ code, detail: NO_LOCKS.has(code) ? noLocks : message }, { cause: error });
  }
  if (unlock === null) throw new StorageLockedError({ dir });
  return unlock;
}

/** Whether a running process holds the lock. False where that cannot be tested, as on a read-only copy. */
export function isLocked(dir: string): boolean {
  try {
    if (existsSync(join(dir, LOCK_FILE))) lockDirectory(dir)();
    return false;
  } catch (error) {
    return error instanceof StorageLockedError;
  }
}
