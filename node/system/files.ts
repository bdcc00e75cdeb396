/** Creates and replaces small files so that a full disk, a kill or a power loss leaves no half-written one. */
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
import { codeOf } from '../errors.ts';

/** Makes a directory's entries durable (fsync). */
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

/** Replaces a file's content atomically, and keeps its owner and mode. @throws the system's error */
export function replaceFile(file: string, text: string): void {
  const draft = `${file}.${randomBytes(8).toString('hex')}.tmp`;
  const { uid, gid, mode } = statSync(file);
  try {
    writeFlushed(draft, text);
    const own = statSync(draft);
    if (own.uid !== uid || own.gid !== gid) chownSync(draft, uid, gid);
    chmodSync(draft, mode & 0o777);
    renameOver(draft, file, mode);
  } finally {
    rmSync(draft, { force: true });
  }
  flushDirectory(dirname(file));
}

/**
 * Creates a file that only its owner can read. It writes a draft, flushes it, and links it to its name. Unlike a
 * rename, a link never replaces an existing file.
 *
 * @returns false if the file exists
 * @throws the system's error
 */
export function createFile(file: string, text: string): boolean {
  const draft = `${file}.${randomBytes(8).toString('hex')}.tmp`;
  try {
    writeFlushed(draft, text);
    linkSync(draft, file);
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false;
    if (!NO_LINKS.has(codeOf(error))) throw error;
    if (!createInPlace(file, text)) return false;
  } finally {
    rmSync(draft, { force: true });
  }
  flushDirectory(dirname(file));
  return true;
}

/** Windows refuses to replace a read-only file, such as a key with mode 0400, so that attribute is cleared first. */
function renameOver(draft: string, file: string, mode: number): void {
  if (process.platform !== 'win32') return renameSync(draft, file);

  chmodSync(file, 0o600);
  try {
    renameSync(draft, file);
  } catch (error) {
    chmodSync(file, mode & 0o777);
    throw error;
  }
}

/** Errors of file systems without hard links. */
const NO_LINKS = new Set(['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EMLINK', 'EINVAL']);

/** For such file systems. A kill in between leaves a partial file, which the next run refuses. */
function createInPlace(file: string, text: string): boolean {
  try {
    writeFlushed(file, text);
    return true;
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false;
    rmSync(file, { force: true });
    throw error;
  }
}

function writeFlushed(file: string, text: string): void {
  const descriptor = openSync(file, 'wx', 0o400);
  try {
    writeFileSync(descriptor, text);
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
