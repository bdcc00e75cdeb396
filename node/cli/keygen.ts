/**
 * Implements `aethel keygen`, which writes a random cluster key (the secret that all nodes share) to a file that only
 * its owner can read. The write is atomic, so a full disk or a killed process leaves either the whole file or no file.
 * An existing file is never replaced: it is kept if it holds a valid key, and reported as an error otherwise.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { realFileSystem } from '../config/exposure.ts';
import { readSecret, type Secret } from '../config/secrets.ts';
import { KeygenError } from '../errors.ts';
import { createFile } from '../system/files.ts';

/** `made` means that a new file was written, and `kept` means that the file already held a valid key. */
export type KeygenOutcome = 'made' | 'kept';

const KEY_BYTES = 32;

/**
 * Creates the key file and its directory, unless the file exists.
 *
 * @throws KeygenError if the file cannot be written, or exists without a valid key.
 */
export function ensureKeyFile(file: string): KeygenOutcome {
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    const keyText = `${randomBytes(KEY_BYTES).toString('hex')}\n`;

    if (!existsSync(file)) {
      // `createFile` returns false if another process has created the file in the meantime.
      const wasCreated = createFile(file, keyText);
      if (wasCreated) return 'made';
    }

    // This throws unless the existing file holds a valid key.
    readKeyFile(file);
    return 'kept';
  } catch (error) {
    if (error instanceof KeygenError) throw error;
    throw new KeygenError(`cannot write ${file}: ${describeFileError(error)}`);
  }
}

/**
 * Reads and validates a key file in the same way as a node does.
 *
 * @throws KeygenError if a node would refuse the file.
 */
export function readKeyFile(file: string): Secret {
  const problems: string[] = [];
  const secret = readSecret('AETHEL_CLUSTER_KEY', {
    env: { AETHEL_CLUSTER_KEY_FILE: file },
    files: realFileSystem,
    reportProblem: (_name, problem) => problems.push(problem),
    // Warnings are ignored here, because the node logs them when it starts.
    reportWarning: () => undefined,
  });
  if (secret !== null) return secret;

  // A path that does not exist is not printed, because the user may have passed the key itself by mistake.
  const displayName = existsSync(file) ? file : 'the key file';
  throw new KeygenError(
    `${displayName} cannot be used: ${problems.join('; ')}. "aethel keygen" ` +
      'creates a new key only if the file does not exist',
  );
}

/** Returns the message of an error from the file system. Node starts such a message with the error code. */
export function describeFileError(error: unknown): string {
  return typeof error === 'object' && error !== null && 'message' in error
    ? String(error.message)
    : String(error);
}
