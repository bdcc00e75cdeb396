/**
 * Lets one command at a time read and replace a file. The lock is on `FILE.lock`, because a replaced file is a new
 * file. It is a lock of the kernel, as in storage/slot-lock.ts, so it ends with its holder. A killed command leaves
 * `FILE.lock` behind, and the next command uses and removes it.
 */
import {
  closeSync,
  constants,
  existsSync,
  lchownSync,
  openSync,
  realpathSync,
  rmSync,
  statSync,
} from 'node:fs';
import { dirname } from 'node:path';
import locks from 'fs-native-extensions';
import { isFile } from './storage/slot-lock.ts';

const LOOK_EVERY_MS = 10;

/**
 * Blocks the thread while it waits, so it is for commands only.
 *
 * @param file need not exist, but its directory must
 * @returns the function that releases the lock
 * @throws when another command still has the lock after `patienceMs`, or the file system keeps no locks
 */
export function lockFile(file: string, patienceMs: number): () => void {
  const path = `${existsSync(file) ? realpathSync(file) : file}.lock`;
  const waitUntil = performance.now() + patienceMs;
  for (;;) {
    const descriptor = tryLock(path);
    if (descriptor !== null) {
      return () => {
        rmSync(path, { force: true });
        closeSync(descriptor);
      };
    }
    if (performance.now() >= waitUntil) throw new Error('another command is changing it; try again later');
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, LOOK_EVERY_MS);
  }
}

function tryLock(path: string): number | null {
  const descriptor = openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
  let isOurs = false;
  try {
    // The previous holder may have removed the file after we opened it.
    isOurs = locks.tryLock(descriptor, 0, 1) && isFile(descriptor, path);
  } finally {
    if (!isOurs) closeSync(descriptor);
  }
  if (isOurs && process.getuid?.() === 0) giveToOwner(path);
  return isOurs ? descriptor : null;
}

/** If root's command is killed, the directory's owner must be able to open the file that is left. */
function giveToOwner(path: string): void {
  try {
    const { uid, gid } = statSync(dirname(path));
    lchownSync(path, uid, gid);
  } catch {
    // Root in a container may lack the right. The lock works anyway.
  }
}
