/**
 * `keygen`: writes a random cluster key to a file that only its owner can read. A full disk or a kill leaves either the
 * whole file or none. An existing key is never replaced, and an existing file without a key is refused.
 */
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fsyncSync,
  linkSync,
  mkdirSync,
  openSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { disk } from './config/exposure.ts';
import { readSecret, type Secret } from './config/secrets.ts';
import { codeOf } from './config/values.ts';
import { KeygenError } from './errors.ts';
import { flushDirectory } from './flush-directory.ts';

export type KeygenOutcome = 'made' | 'kept';

/** Creates the directory too. @throws KeygenError */
export function makeKeyFile(file: string): KeygenOutcome {
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    const key = `${randomBytes(32).toString('hex')}\n`;
    return existsSync(file) || !createFile(file, key) ? judge(file) : 'made';
  } catch (error) {
    if (error instanceof KeygenError) throw error;
    throw new KeygenError(`cannot write ${file}: ${reasonOf(error)}`);
  }
}

/**
 * Writes a draft, flushes it, and links it to its name. Unlike a rename, a link never replaces an existing file.
 *
 * @returns false if the file exists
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

export function writeFlushed(file: string, text: string): void {
  const descriptor = openSync(file, 'wx', 0o400);
  try {
    writeFileSync(descriptor, text);
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

function judge(file: string): KeygenOutcome {
  readKeyFile(file);
  return 'kept';
}

/** @throws KeygenError when a node would refuse the file */
export function readKeyFile(file: string): Secret {
  const problems: string[] = [];
  const secret = readSecret('AETHEL_CLUSTER_KEY', {
    given: { AETHEL_CLUSTER_KEY_FILE: file },
    files: disk,
    complain: (_, problem) => problems.push(problem),
    // The node logs warnings when it starts.
    warn: () => undefined,
  });
  if (secret !== null) return secret;
  // A name that leads to no file may be the key itself.
  const name = existsSync(file) ? file : 'the key file';
  throw new KeygenError(
    `${name} cannot be used: ${problems.join('; ')}. keygen creates a new key where there is none`,
  );
}

/** Node's message begins with the code. */
export function reasonOf(error: unknown): string {
  return typeof error === 'object' && error !== null && 'message' in error
    ? String(error.message)
    : String(error);
}
