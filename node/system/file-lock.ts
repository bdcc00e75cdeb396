/**
 * File locks of the kernel: open file description locks on Linux, `flock` on macOS, `LockFileEx` on Windows. A lock
 * ends with its holder, however that ends, and a frozen holder keeps it. Containers that share a volume share a kernel,
 * so the locks hold across their namespaces (ADR 23).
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

/** Releases a lock. Idempotent. */
export type Unlock = () => void;

const POLL_MS = 10;

/**
 * Takes the lock that the file at `path` stands for, and creates the file if necessary. Each call opens the file anew,
 * so two calls in one process exclude each other too.
 *
 * @param byte locks only this byte, so that one file holds many locks; macOS cannot do that. Absent: locks the whole
 *   file, and unlocking removes it. A killed holder leaves the file to the next one
 * @returns null when somebody else holds the lock
 * @throws the system's error, for example when the file system has no locks
 */
export function tryLock(path: string, byte?: number): Unlock | null {
  const descriptor = openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
  let isOurs = false;
  try {
    // The previous holder may have removed the file after we opened it.
    isOurs = tryRange(descriptor, byte) && isAt(descriptor, path);
  } finally {
    if (!isOurs) closeSync(descriptor);
  }
  if (!isOurs) return null;
  if (process.getuid?.() === 0) giveToOwner(path);
  let isHeld = true;
  return () => {
    if (!isHeld) return;
    isHeld = false;
    try {
      // If the directory was replaced, the path may name somebody else's lock.
      if (byte === undefined && isAt(descriptor, path)) rmSync(path);
    } catch {
      // The file stays, as after a kill.
    }
    closeSync(descriptor);
  };
}

/**
 * Lets one command at a time read and replace a file. The lock is `FILE.lock`, because a replaced file is a new file.
 * It blocks the thread while it waits, so it is for commands only.
 *
 * @param file need not exist, but its directory must
 * @throws when another command still has the lock after `patienceMs`; what `tryLock` throws
 */
export function lockFile(file: string, patienceMs: number): Unlock {
  const path = `${existsSync(file) ? realpathSync(file) : file}.lock`;
  const waitUntil = performance.now() + patienceMs;
  for (;;) {
    const unlock = tryLock(path);
    if (unlock !== null) return unlock;
    if (performance.now() >= waitUntil) throw new Error('another command is changing it; try again later');
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, POLL_MS);
  }
}

function tryRange(descriptor: number, byte: number | undefined): boolean {
  try {
    return byte === undefined ? locks.tryLock(descriptor, 0, 0) : locks.tryLock(descriptor, byte, 1);
  } catch (error) {
    // Windows reports a lock that is held with this code.
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') return false;
    throw error;
  }
}

/** Whether the path still leads to the open file. */
function isAt(descriptor: number, path: string): boolean {
  return fstatSync(descriptor).ino === statSync(path, { throwIfNoEntry: false })?.ino;
}

/** If a process of root is killed, the directory's owner must be able to open the file that is left. */
function giveToOwner(path: string): void {
  try {
    const { uid, gid } = statSync(dirname(path));
    lchownSync(path, uid, gid);
  } catch {
    // Root in a container may lack the right. The lock works anyway.
  }
}
