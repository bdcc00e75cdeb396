/** Remembers which version of each file the settings came from, so that a node notices a change during its start. */
import { existsSync, statSync } from 'node:fs';
import type { Files } from './exposure.ts';

/**
 * Reading a pipe or a device may block for ever. So only the start does it, and a reload gets what the start read.
 *
 * @param versions gets the version of each file, by path, just before the start reads the file
 */
export function recordingVersions(
  files: Files,
  versions: Map<string, string | null>,
): Record<'atStart' | 'atReload', Files> {
  const piped = new Map<string, Uint8Array>();
  const read = (path: string): Uint8Array => {
    versions.set(path, fileVersionOf(path));
    const bytes = files.read(path);
    if (versions.get(path) === null) piped.set(path, bytes);
    return bytes;
  };
  const readAgain = (path: string): Uint8Array => {
    const bytes = fileVersionOf(path) === null && existsSync(path) ? piped.get(path) : files.read(path);
    if (bytes === undefined) throw Object.assign(new Error('not read'), { code: 'not a regular file' });
    return bytes;
  };
  return { atStart: { ...files, read }, atReload: { ...files, read: readAgain } };
}

/** Changes whenever the file is written or replaced; null: there is no regular file, or `stat` failed. */
export function fileVersionOf(file: string | null): string | null {
  if (file === null) return null;
  try {
    const stats = statSync(file);
    // A pipe cannot be read again.
    return stats.isFile() ? [stats.ino, stats.mtimeMs, stats.ctimeMs, stats.size].join() : null;
  } catch {
    return null;
  }
}
