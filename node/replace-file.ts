import { randomBytes } from 'node:crypto';
import { chmodSync, chownSync, renameSync, rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { flushDirectory } from './flush-directory.ts';
import { writeFlushed } from './keygen.ts';

/** Replaces a file's content atomically, and keeps its owner and mode. */
export function replaceFile(file: string, text: string): void {
  const draft = `${file}.${randomBytes(8).toString('hex')}.tmp`;
  const { uid, gid, mode } = statSync(file);
  try {
    writeFlushed(draft, text);
    const own = statSync(draft);
    if (own.uid !== uid || own.gid !== gid) chownSync(draft, uid, gid);
    chmodSync(draft, mode & 0o777);
    renameSync(draft, file);
  } finally {
    rmSync(draft, { force: true });
  }
  flushDirectory(dirname(file));
}
