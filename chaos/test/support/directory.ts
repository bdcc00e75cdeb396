/**
 * Temporary directories of tests. All of a run lie in one directory, which jest removes when it ends,
 * so a test need not remove its own. A test that writes much does so earlier: `useDirectory`.
 */
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deferCleanUp } from './clean-up.ts';

/** For jest's globalSetup. */
export function makeDirectoryOfRun(): string {
  const directory = mkdtempSync(join(tmpdir(), 'aethel-'));
  // Some tests continue as another user.
  chmodSync(directory, 0o755);
  for (const name of ['TMPDIR', 'TEMP', 'TMP']) process.env[name] = directory;
  process.once('exit', () => removeDirectory(directory));
  // A signal ends jest without that event. The pause lets the programs of the tests end first.
  if (process.platform === 'linux') deferCleanUp('[ ! -d "$1" ] || { sleep 3; rm -rf "$1"; }', directory);
  return directory;
}

export function newDirectory(): string {
  return mkdtempSync(join(tmpdir(), 'test-'));
}

/** A new directory for each test, removed after it. Call it where hooks stand: in a file or a `describe`. */
export function useDirectory(take: (directory: string) => void): void {
  let directory: string;
  beforeEach(() => {
    directory = newDirectory();
    take(directory);
  });
  afterEach(() => removeDirectory(directory));
}

/** Windows cannot remove a file that is still open. Such a directory stays until the run ends, or else for good. */
export function removeDirectory(directory: string): void {
  try {
    rmSync(directory, { recursive: true, force: true });
  } catch (error) {
    if (process.platform !== 'win32') throw error;
  }
}
