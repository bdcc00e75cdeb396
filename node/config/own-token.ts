/**
 * The API token that a node creates for itself if its settings give none. The token is in a file that only the node's
 * user can read, where the commands of `aethel` find it. It is neither replicated nor part of a backup.
 */
import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { ConfigError, formatConfigProblem, getErrorMessage, type ConfigProblem } from '../errors.ts';
import type { Logger } from '../ports.ts';
import { createFile } from '../system/files.ts';
import { hasConfiguredToken } from './access.ts';
import type { Config } from './config.ts';
import { realFileSystem } from './exposure.ts';
import { readSecret } from './secrets.ts';

const OWN_TOKEN_FILE = 'api.token';
const TOKEN_BYTES = 32;
const OWNER_READ_WRITE = 0o600;

/** Returns the path of the token's file. Replicas that share a volume also share the token. */
export function getOwnTokenFile({ stateDir, stateSlots }: Pick<Config, 'stateDir' | 'stateSlots'>): string {
  return join(stateSlots ?? stateDir, OWN_TOKEN_FILE);
}

/**
 * Returns the node's own token, and creates its file at the first start. Returns null if the node needs no such token.
 *
 * @throws ConfigError if the file exists but cannot be used.
 */
export function ensureOwnToken(config: Config, logger: Logger): string | null {
  if (hasConfiguredToken(config) || config.api.insecure) return null;

  const file = getOwnTokenFile(config);
  const newToken = randomBytes(TOKEN_BYTES).toString('hex');
  try {
    if (!existsSync(file) && createFile(file, `${newToken}\n`)) chmodSync(file, OWNER_READ_WRITE);
  } catch (error) {
    // A node must be able to start on a full disk. It then replicates, and nobody knows its token.
    logger.error(
      'the API token could not be saved, so no client can read or write; free some disk space or set ' +
        'AETHEL_API_TOKEN, and restart the node',
      { tag: 'STARTUP', file, error: getErrorMessage(error) },
    );
    return newToken;
  }

  logger.info('Clients need the API token, which `aethel token show` prints', { tag: 'STARTUP', file });
  return readOwnToken(file, (warning) => logger.warn(formatConfigProblem(warning), { tag: 'STARTUP' }));
}

/**
 * Reads the token, with the same checks as for the file in AETHEL_API_TOKEN_FILE.
 *
 * @throws ConfigError if the file cannot be read, has no valid token, or can be changed by other users.
 */
export function readOwnToken(file: string, onWarning?: (warning: ConfigProblem) => void): string {
  const problems: ConfigProblem[] = [];
  const secret = readSecret('AETHEL_API_TOKEN', {
    env: { AETHEL_API_TOKEN_FILE: file },
    files: realFileSystem,
    reportProblem: (_name, problem) =>
      problems.push({
        name: file,
        problem: `${problem}. If you delete the file, the node creates a new token`,
      }),
    reportWarning: (_name, problem) => onWarning?.({ name: file, problem }),
  });
  if (secret === null) throw new ConfigError(problems);
  return Buffer.from(secret.bytes).toString('utf8');
}
