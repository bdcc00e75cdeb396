/**
 * Locks a directory against other processes, with a kernel lock on a file in that directory. The lock keeps a second
 * process out of a store that is in use (lmdb-storage.ts), and out of a state directory in which the node's key is
 * being created (identity.ts).
 */
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { StorageFailedError, StorageLockedError } from '../errors.ts';
import { tryLock, type Unlock } from '../system/file-lock.ts';

const LOCK_FILE = 'owner.lock';
/** The error codes with which file systems report that they do not support locks. */
const LOCKS_UNSUPPORTED_CODES = new Set(['ENOLCK', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP', 'EINVAL']);

/**
 * Locks a directory. If the directory does not exist, it is created with mode 0700.
 *
 * @returns the function that releases the lock
 * @throws StorageLockedError if a running process holds the lock
 * @throws StorageFailedError if the file system reports an error
 */
export function lockDirectory(dir: string): Unlock {
  let unlock: Unlock | null;
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    unlock = tryLock(join(dir, LOCK_FILE));
  } catch (error) {
    const { code = 'UNKNOWN', message } = error as NodeJS.ErrnoException;
    const locksUnsupportedMessage =
      `${dir} supports no file locks (${code}), so a second process could open and corrupt the store; ` +
      'put AETHEL_STATE_DIR on a file system that supports them';
    const detail = LOCKS_UNSUPPORTED_CODES.has(code) ? locksUnsupportedMessage : message;
    throw new StorageFailedError({ code, detail }, { cause: error });
  }

  if (unlock === null) throw new StorageLockedError({ dir });
  return unlock;
}

/**
 * Returns whether a running process holds the directory's lock. Also returns false if the lock cannot be tested, for
 * example on a read-only copy.
 */
export function isLocked(dir: string): boolean {
  if (!existsSync(join(dir, LOCK_FILE))) return false;

  // The lock can be tested only by taking it.
  try {
    const unlock = lockDirectory(dir);
    unlock();
    return false;
  } catch (error) {
    return error instanceof StorageLockedError;
  }
}
