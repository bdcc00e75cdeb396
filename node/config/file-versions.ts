/**
 * Records which version of each file a node read when it loaded its settings. A node that watches its secrets can then
 * notice a change that happened while it was still starting.
 */
import { existsSync, statSync } from 'node:fs';
import type { ConfigFileSystem } from './exposure.ts';

/**
 * Wraps the file system for the two occasions on which a node loads its settings: at its start, and on a reload.
 *
 * A setting may name a special file, which is a pipe or a device. Reading one may block for ever. So only the start
 * reads such a file, and a reload gets the bytes that the start read.
 *
 * @param versionsByPath Receives the version of each file just before the start reads that file.
 */
export function trackFileVersions(
  files: ConfigFileSystem,
  versionsByPath: Map<string, string | null>,
): Record<'atStart' | 'atReload', ConfigFileSystem> {
  const specialFileContents = new Map<string, Uint8Array>();

  const readAtStart = (path: string): Uint8Array => {
    const version = readFileVersion(path);
    versionsByPath.set(path, version);

    const bytes = files.read(path);
    // A missing file has no version either, but then `read` has thrown.
    const isSpecialFile = version === null;
    if (isSpecialFile) specialFileContents.set(path, bytes);
    return bytes;
  };

  const readAtReload = (path: string): Uint8Array => {
    const isSpecialFile = readFileVersion(path) === null && existsSync(path);
    if (!isSpecialFile) return files.read(path);

    const bytes = specialFileContents.get(path);
    // The messages about unreadable files print the error's code, so the code holds the explanation.
    if (bytes === undefined) throw Object.assign(new Error('not read'), { code: 'not a regular file' });
    return bytes;
  };

  return { atStart: { ...files, read: readAtStart }, atReload: { ...files, read: readAtReload } };
}

/**
 * Returns a string that changes whenever the file is written or replaced. Returns null if there is no path, if the path
 * is not a regular file, or if `stat` fails.
 */
export function readFileVersion(path: string | null): string | null {
  if (path === null) return null;
  try {
    const stats = statSync(path);
    // A pipe has no version, because it cannot be read a second time.
    if (!stats.isFile()) return null;
    return [stats.ino, stats.mtimeMs, stats.ctimeMs, stats.size].join();
  } catch {
    return null;
  }
}
