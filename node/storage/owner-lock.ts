/**
 * Proves that the owner of a store is alive when no socket can be created: on FAT, on many network and FUSE file
 * systems, or when the path is too long. The owner locks the first byte of a file with a fresh random name (an open
 * file description lock, as in slot-lock.ts); the kernel drops the lock when the process ends.
 */
import { randomBytes } from 'node:crypto';
import { closeSync, openSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import locks from 'fs-native-extensions';
import { StorageFailedError } from '../errors.ts';

/** Another starter may check a new file before it is locked. That never happens many times in a row. */
const ROUNDS_MAX = 8;

export interface OwnerLock {
  /** of the file, in the directory */
  readonly name: string;
  readonly release: () => void;
}

/** @throws the system's error */
export function lockOwn(dir: string): OwnerLock {
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    const name = `own-${randomBytes(8).toString('hex')}.lock`;
    const file = join(dir, name);
    const descriptor = openSync(file, 'wx', 0o600);
    let isOurs = false;
    const release = (): void => {
      closeSync(descriptor);
      rmSync(file, { force: true });
    };
    try {
      isOurs = locks.tryLock(descriptor, 0, 1);
      if (isOurs) return { name, release };
    } finally {
      if (!isOurs) release();
    }
  }
  throw new StorageFailedError({
    code: 'EAGAIN',
    detail: `other processes keep locking new files in ${dir}`,
  });
}

export function isLockName(name: string): boolean {
  return /^own-[0-9a-f]{16}\.lock$/.test(name);
}

/**
 * Whether the process that made the file is still running. The check takes a shared lock, so that two checks do not
 * mistake each other for the owner.
 *
 * @throws StorageFailedError when that cannot be determined
 */
export function isLocked(dir: string, name: string): boolean {
  let descriptor: number;
  try {
    descriptor = openSync(join(dir, name), 'r');
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return false;
    throw cannotTell(dir, name, error);
  }
  try {
    return !locks.tryLock(descriptor, 0, 1, { shared: true });
  } catch (error) {
    throw cannotTell(dir, name, error);
  } finally {
    // releases the shared lock too
    closeSync(descriptor);
  }
}

function cannotTell(dir: string, name: string, error: unknown): StorageFailedError {
  const detail = `${join(dir, name)} does not show whether its owner still runs`;
  return new StorageFailedError({ code: codeOf(error), detail }, { cause: error });
}

/** Checked by shape, because an error of Node's own may come from another realm. */
export function codeOf(error: unknown): string {
  return typeof error === 'object' && error !== null && 'code' in error ? String(error.code) : 'UNKNOWN';
}
