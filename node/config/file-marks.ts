/** Remembers which version of each file the settings came from, so that a node notices a change during its start. */
import { statSync } from 'node:fs';
import type { Files } from './exposure.ts';

/** @param marks gets the mark of each file, by path, just before the file is read */
export function marking(files: Files, marks: Map<string, string | null>): Files {
  return {
    ...files,
    read: (path) => {
      marks.set(path, markOf(path));
      return files.read(path);
    },
  };
}

/** Changes whenever the file is written or replaced; null: there is no regular file, or `stat` failed. */
export function markOf(file: string | null): string | null {
  if (file === null) return null;
  try {
    const stats = statSync(file);
    // A pipe cannot be read again.
    return stats.isFile() ? [stats.ino, stats.mtimeMs, stats.ctimeMs, stats.size].join() : null;
  } catch {
    return null;
  }
}
