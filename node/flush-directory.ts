import { closeSync, fsyncSync, openSync } from 'node:fs';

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
