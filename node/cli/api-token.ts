/**
 * Implements `aethel keygen --api-token FILE`, which writes the token file that the replicas of a Docker Compose
 * service share through AETHEL_API_TOKEN_FILE. If AETHEL_API_TOKEN is set, the file gets that token. Otherwise a random
 * token is generated on the first run and kept on later runs.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { realFileSystem } from '../config/exposure.ts';
import { readSecret } from '../config/secrets.ts';
import type { Env } from '../system/env.ts';
import { KeygenError } from '../errors.ts';
import { ensureKeyFile, describeFileError, type KeygenOutcome } from './keygen.ts';
import { replaceFile } from '../system/files.ts';

/**
 * Creates the token file if it is missing, and updates it if AETHEL_API_TOKEN holds another token.
 *
 * @returns `made` for a new file with a random token, `kept` for an unchanged file, and `changed` if the configured
 *   token was written.
 * @throws KeygenError if the token is invalid or the file cannot be written.
 */
export function ensureTokenFile(file: string, env: Env): KeygenOutcome | 'changed' {
  const configuredToken = readConfiguredToken(env);
  // This creates a missing file with a random key, which also serves as a token.
  const outcome = ensureKeyFile(file);
  if (configuredToken === null) return outcome;

  try {
    const storedToken = readFileSync(file, 'utf8').trim();
    if (storedToken === configuredToken) return outcome;

    replaceFile(realpathSync(file), `${configuredToken}\n`);
    return 'changed';
  } catch (error) {
    throw new KeygenError(`cannot write ${file}: ${describeFileError(error)}`);
  }
}

/** Returns the validated value of AETHEL_API_TOKEN, or null if the variable is not set. */
function readConfiguredToken(env: Env): string | null {
  const value = env['AETHEL_API_TOKEN'] ?? '';
  // Docker Compose passes an unset variable as an empty string.
  if (value.trim() === '') return null;

  const throwProblem = (name: string, problem: string): never => {
    throw new KeygenError(`${name} ${problem}`);
  };

  // `readSecret` is called only to validate the token. Even a warning is treated as an error.
  const secret = readSecret('AETHEL_API_TOKEN', {
    env: { AETHEL_API_TOKEN: value },
    files: realFileSystem,
    reportProblem: throwProblem,
    reportWarning: throwProblem,
  });
  return secret === null ? null : value.trim();
}
