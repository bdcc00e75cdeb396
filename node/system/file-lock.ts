/**
 * Provides exclusive file locks, with which a node protects its state directory and the `aethel` commands protect the
 * files that they change.
 *
 * The kernel manages the locks: they are open file description locks on Linux, `flock` on macOS, and `LockFileEx` on
 * Windows. The kernel releases a lock when its process ends for any reason, but a frozen process keeps its locks.
 * Containers that share a volume also share a kernel, so the locks work between containers too (ADR 23).
 */
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  lchownSync,
  openSync,
  realpathSync,
  rmSync,
  statSync,
} from 'node:fs';
import { dirname } from 'node:path';
import locks from 'fs-native-extensions';

/** Releases a lock. Further calls have no effect. */
export type Unlock = () => void;

const RETRY_INTERVAL_MS = 10;

/**
 * Tries to lock the file at `path` without waiting, and creates the file if necessary. Each call opens the file anew,
 * so two calls in the same process also exclude each other.
 *
 * By default, the whole file is locked, and unlocking removes the file. If a killed process leaves the file behind, the
 * next process reuses it.
 *
 * @param byteOffset locks only the byte at this position, so that one file can provide many locks. macOS does not
 *   support this.
 * @returns a function that releases the lock, or null if the lock is already taken
 * @throws the operating system's error, for example if the file system does not support locks
 */
export function tryLock(path: string, byteOffset?: number): Unlock | null {
  const descriptor = openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
  let isAcquired = false;
  try {
    // The previous holder may have removed the file after this process opened it. A lock on a removed file is useless.
    isAcquired = tryLockRange(descriptor, byteOffset) && isSameFile(descriptor, path);
  } finally {
    if (!isAcquired) closeSync(descriptor);
  }
  if (!isAcquired) return null;

  const isRootUser = process.getuid?.() === 0;
  if (isRootUser) transferToDirectoryOwner(path);

  let isHeld = true;
  return () => {
    if (!isHeld) return;
    isHeld = false;

    const isWholeFileLock = byteOffset === undefined;
    try {
      // If the directory has been replaced, the path may now lead to the lock file of another process.
      if (isWholeFileLock && isSameFile(descriptor, path)) rmSync(path);
    } catch {
      // A leftover lock file is harmless. A killed process leaves its file behind too.
    }
    closeSync(descriptor);
  };
}

/**
 * Ensures that only one command at a time reads and replaces a file. The lock is taken on a separate file, `FILE.lock`,
 * because a lock on the file itself would not carry over to its replacement. This function blocks the thread while it
 * waits, so only command-line tools may use it.
 *
 * @param file the file to protect. The file need not exist, but its directory must.
 * @throws if another command still holds the lock after `timeoutMs`, or if `tryLock` throws
 */
export function lockFile(file: string, timeoutMs: number): Unlock {
  const resolvedFile = existsSync(file) ? realpathSync(file) : file;
  const lockPath = `${resolvedFile}.lock`;
  const deadline = performance.now() + timeoutMs;

  while (true) {
    const unlock = tryLock(lockPath);
    if (unlock !== null) return unlock;
    if (performance.now() >= deadline)
      throw new Error('another command is changing this file; try again later');
    sleepSync(RETRY_INTERVAL_MS);
  }
}

/** Blocks the thread by waiting for a notification that never comes. */
function sleepSync(durationMs: number): void {
  const sharedCell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  Atomics.wait(sharedCell, 0, 0, durationMs);
}

/** Locks one byte, or the whole file if `byteOffset` is undefined. Returns false if the lock is already taken. */
function tryLockRange(descriptor: number, byteOffset: number | undefined): boolean {
  try {
    // The last two arguments are an offset and a length. A length of 0 extends to the end of the file.
    if (byteOffset === undefined) return locks.tryLock(descriptor, 0, 0);
    return locks.tryLock(descriptor, byteOffset, 1);
  } catch (error) {
    // On Windows, the library throws EBUSY if the lock is already taken.
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') return false;
    throw error;
  }
}

/** Returns whether the path still leads to the file that is open as `descriptor`. */
function isSameFile(descriptor: number, path: string): boolean {
  const openInode = fstatSync(descriptor).ino;
  const inodeAtPath = statSync(path, { throwIfNoEntry: false })?.ino;
  return openInode === inodeAtPath;
}

/**
 * Makes the directory's owner the owner of the lock file. If a process that runs as root is killed, it leaves the file
 * behind, and the directory's owner must then be able to open that file.
 */
function transferToDirectoryOwner(path: string): void {
  try {
    const { uid, gid } = statSync(dirname(path));
    lchownSync(path, uid, gid);
  } catch {
    // In a container, even root may lack the permission to change the owner. The lock works anyway.
  }
}
