/**
 * `keygen`: writes a random cluster key to a file that only its owner can read. A full disk or a kill leaves either the
 * whole file or none. An existing key is never replaced, and an existing file without a key is refused.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { disk } from '../config/exposure.ts';
import { readSecret, type Secret } from '../config/secrets.ts';
import { KeygenError } from '../errors.ts';
import { createFile } from '../system/files.ts';

export type KeygenOutcome = 'made' | 'kept';

/** Creates the directory too. @throws KeygenError */
export function makeKeyFile(file: string): KeygenOutcome {
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    const key = `${randomBytes(32).toString('hex')}\n`;
    return existsSync(file) || !createFile(file, key) ? keepValid(file) : 'made';
  } catch (error) {
    if (error instanceof KeygenError) throw error;
    throw new KeygenError(`cannot write ${file}: ${reasonOf(error)}`);
  }
}

function keepValid(file: string): KeygenOutcome {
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
