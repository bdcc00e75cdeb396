/**
 * `keygen --api-token FILE`: writes the file for AETHEL_API_TOKEN_FILE, which the compose replicas share. If
 * AETHEL_API_TOKEN is set, the file gets that token. Otherwise a random token is generated once and then kept.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { disk } from '../config/exposure.ts';
import { readSecret } from '../config/secrets.ts';
import type { Env } from '../config/values.ts';
import { KeygenError } from '../errors.ts';
import { makeKeyFile, reasonOf, type KeygenOutcome } from './keygen.ts';
import { replaceFile } from '../system/files.ts';

/** @throws KeygenError */
export function makeTokenFile(file: string, env: Env): KeygenOutcome | 'changed' {
  const wanted = wantedToken(env);
  const outcome = makeKeyFile(file);
  if (wanted === null) return outcome;
  try {
    if (readFileSync(file, 'utf8').trim() === wanted) return outcome;
    replaceFile(realpathSync(file), `${wanted}\n`);
    return 'changed';
  } catch (error) {
    throw new KeygenError(`cannot write ${file}: ${reasonOf(error)}`);
  }
}

/** Compose passes an unset variable as an empty string. */
function wantedToken({ AETHEL_API_TOKEN: given = '' }: Env): string | null {
  if (given.trim() === '') return null;
  const refuse = (name: string, problem: string): never => {
    throw new KeygenError(`${name} ${problem}`);
  };
  const context = { given: { AETHEL_API_TOKEN: given }, files: disk, complain: refuse, warn: refuse };
  return readSecret('AETHEL_API_TOKEN', context) === null ? null : given.trim();
}
