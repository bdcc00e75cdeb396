/**
 * Creates and replaces small files, such as keys, atomically. A full disk, a killed process or a power loss does not
 * leave a half-written file behind.
 *
 * This folder holds helpers for files, timers and the process. Start with this file and file-lock.ts for files,
 * timers.ts for timers, or end-process.ts for ending the process.
 */
import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  closeSync,
  fsyncSync,
  linkSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { getErrorCode } from '../errors.ts';

/** The error codes with which file systems report that they do not support hard links. */
const LINKS_UNSUPPORTED_CODES = new Set(['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EMLINK', 'EINVAL']);
/** The bits of a file's mode that grant the rights to read, write and execute. */
const PERMISSION_BITS = 0o777;
const OWNER_READ_ONLY = 0o400;
const OWNER_READ_WRITE = 0o600;

/** Flushes a directory's entries to disk (fsync), so that a new or renamed file survives a power loss. */
export function flushDirectory(path: string): void {
  // Windows cannot open a directory, and does not need the flush.
  if (process.platform === 'win32') return;

  const descriptor = openSync(path, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Replaces a file's content atomically, and keeps the file's owner and permissions.
 *
 * @throws the operating system's error
 */
export function replaceFile(file: string, text: string): void {
  const temporaryFile = `${file}.${randomBytes(8).toString('hex')}.tmp`;
  const { uid, gid, mode } = statSync(file);

  try {
    writeAndFlush(temporaryFile, text);

    const temporaryStats = statSync(temporaryFile);
    const hasDifferentOwner = temporaryStats.uid !== uid || temporaryStats.gid !== gid;
    if (hasDifferentOwner) chownSync(temporaryFile, uid, gid);
    chmodSync(temporaryFile, mode & PERMISSION_BITS);

    replaceByRenaming(temporaryFile, file, mode);
  } finally {
    rmSync(temporaryFile, { force: true });
  }

  flushDirectory(dirname(file));
}

/**
 * Creates a file that only its owner can read. The text is first written to a temporary file and flushed. A hard link
 * then gives that file its final name. Unlike a rename, a link never replaces an existing file.
 *
 * @returns true if the file was created, or false if it already exists
 * @throws the operating system's error
 */
export function createFile(file: string, text: string): boolean {
  const temporaryFile = `${file}.${randomBytes(8).toString('hex')}.tmp`;

  try {
    writeAndFlush(temporaryFile, text);
    linkSync(temporaryFile, file);
  } catch (error) {
    if (getErrorCode(error) === 'EEXIST') return false;
    if (!LINKS_UNSUPPORTED_CODES.has(getErrorCode(error))) throw error;

    const isCreated = createInPlace(file, text);
    if (!isCreated) return false;
  } finally {
    rmSync(temporaryFile, { force: true });
  }

  flushDirectory(dirname(file));
  return true;
}

/**
 * Renames the temporary file so that it replaces `file`. Windows refuses to replace a read-only file, such as a key
 * with mode 0400. On Windows, the file is therefore made writable first, and gets its mode back if the rename fails.
 */
function replaceByRenaming(temporaryFile: string, file: string, originalMode: number): void {
  if (process.platform !== 'win32') {
    renameSync(temporaryFile, file);
    return;
  }

  chmodSync(file, OWNER_READ_WRITE);
  try {
    renameSync(temporaryFile, file);
  } catch (error) {
    chmodSync(file, originalMode & PERMISSION_BITS);
    throw error;
  }
}

/**
 * Writes a new file directly under its final name. This is the fallback for file systems without hard links. If the
 * process is killed while it writes, a partial file remains, which the next run of the program rejects.
 *
 * @returns true if the file was created, or false if it already exists
 */
function createInPlace(file: string, text: string): boolean {
  try {
    writeAndFlush(file, text);
    return true;
  } catch (error) {
    if (getErrorCode(error) === 'EEXIST') return false;
    rmSync(file, { force: true });
    throw error;
  }
}

/** Writes a new read-only file and flushes it to disk. Throws EEXIST if the file already exists. */
function writeAndFlush(file: string, text: string): void {
  const descriptor = openSync(file, 'wx', OWNER_READ_ONLY);
  try {
    writeFileSync(descriptor, text);
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
