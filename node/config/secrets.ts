/**
 * Reads secrets as bytes, from a variable or from the file that its `_FILE` variable names. Secrets that can be guessed
 * are refused, and so are files that others can write. Messages never contain the secret.
 *
 * A file in UTF-8 is text: whitespace around it is ignored, so that `echo` and `printf` write the same key. Any other
 * file is binary, and every byte counts.
 */
import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';
import { isUtf16 } from './env-file.ts';
import type { Exposure, Files } from './exposure.ts';
import { isGuessable } from './guessable.ts';
import { isLikeTwoKeys, keysIn, LOOKS_CUT_OFF } from './key-file.ts';
import { clip, unreadable, type Complain, type Env } from './values.ts';

/** Settings whose values are never printed. Each may also come from the file that `<NAME>_FILE` names. */
export const SECRETS = ['AETHEL_CLUSTER_KEY', 'AETHEL_CLUSTER_KEY_ACCEPTED', 'AETHEL_API_TOKEN'] as const;
export type SecretName = (typeof SECRETS)[number];

/** A secret that passed validation: 16 to 1,024 bytes. */
export interface Secret {
  readonly bytes: Uint8Array;
  /** the variable that gave it */
  readonly source: string;
  /** the second key in a cluster key file; null: there is only one */
  readonly accepted: Uint8Array | null;
}

export const SECRET_BYTES_MIN = 16;
export const SECRET_BYTES_MAX = 1024;
const MAKE_ONE = '`openssl rand -hex 32` makes a good one';

export function isSecret(name: string): boolean {
  return SECRETS.some((secret) => secret === name);
}

export interface SecretContext {
  /** the environment with its empty variables, because a secret that is set to nothing is a mistake */
  readonly given: Env;
  readonly files: Files;
  readonly complain: Complain;
  readonly warn: Complain;
}

/** @returns null when the secret is missing or invalid */
export function readSecret(name: SecretName, context: SecretContext): Secret | null {
  const { given, complain } = context;
  const fileName = `${name}_FILE`;
  const path = given[fileName];
  const direct = given[name];
  for (const [source, value] of [
    [name, direct],
    [fileName, path],
  ] as const) {
    if (value === undefined || value.trim() !== '') continue;
    complain(source, 'is set but blank: unset it, or give it a value');
    return null;
  }
  if (path !== undefined && direct !== undefined) {
    complain(name, `is set, but ${fileName} is set too; choose one`);
    return null;
  }
  if (direct !== undefined) return validate(name, ofText(direct), context);
  return path === undefined ? null : fromFile(fileName, path, context);
}

function fromFile(source: string, path: string, context: SecretContext): Secret | null {
  const { files, complain } = context;
  let bytes: Uint8Array;
  try {
    bytes = files.read(path);
    if (!checkPermissions(source, path, files.exposure(path), context)) return null;
  } catch (error) {
    complain(source, unreadable(error));
    return null;
  }
  if (isUtf16(bytes)) {
    complain(source, `${clip(path)} is UTF-16; save it as UTF-8`);
    return null;
  }
  if (source.startsWith('AETHEL_CLUSTER_KEY') && /^[0-9a-f]{16,63}$/i.test(Buffer.from(bytes).toString()))
    context.warn(source, LOOKS_CUT_OFF);
  const secret = isUtf8(bytes) ? ofText(new TextDecoder().decode(bytes)) : bytes;
  if (source !== 'AETHEL_CLUSTER_KEY_FILE') return validate(source, secret, context);
  const { own, accepted } = keysIn(secret);
  const valid = validate(source, own, context);
  return valid && { ...valid, accepted };
}

/** @returns false when a file with a secret is refused, because others can change it */
export function checkPermissions(
  source: string,
  path: string,
  { is, mode }: Exposure,
  { complain, warn }: Pick<SecretContext, 'complain' | 'warn'>,
): boolean {
  const file = clip(path);
  switch (is) {
    case 'closed':
      return true;
    case 'readable':
      warn(source, `every user of this machine can read ${file} (mode ${mode}); chmod 600 keeps it secret`);
      return true;
    case 'unprotected':
      warn(source, `the file system of ${file} has no permissions, so others may read and change it`);
      return true;
    case 'writable':
      complain(source, `others can change ${file} (mode ${mode}); restrict it to its owner: chmod 600`);
      return false;
  }
}

function validate(source: string, bytes: Uint8Array, { complain, warn }: SecretContext): Secret | null {
  if (!source.endsWith('_FILE') && Buffer.from(bytes).includes(REPLACEMENT)) {
    complain(source, 'has bytes that are not UTF-8, which a variable cannot carry; put it into a file');
    return null;
  }
  if (bytes.length < SECRET_BYTES_MIN || bytes.length > SECRET_BYTES_MAX) {
    complain(
      source,
      `must be ${SECRET_BYTES_MIN}–${SECRET_BYTES_MAX} bytes (is ${bytes.length}); ${MAKE_ONE}`,
    );
    return null;
  }
  if (source.startsWith('AETHEL_CLUSTER_KEY') && isLikeTwoKeys(bytes)) {
    complain(
      source,
      'must be one key alone, without `use` or `accept`. Only the file of AETHEL_CLUSTER_KEY_FILE may have two: ' +
        'the line `use KEY`, then the line `accept KEY`, each with 64 hex digits',
    );
    return null;
  }
  if (isGuessable(bytes)) {
    const what = 'can be guessed: it has few different characters, a pattern, or well-known words';
    // The key that a cluster is leaving may be weak; otherwise a weak key could not be changed without an interruption.
    const isLeaving = source.startsWith('AETHEL_CLUSTER_KEY_ACCEPTED');
    (isLeaving ? warn : complain)(source, `${what}; ${MAKE_ONE}`);
    if (!isLeaving) return null;
  }
  return { bytes, source, accepted: null };
}

/** Node replaces bytes that are not UTF-8 with this character, so different secrets could become equal. */
const REPLACEMENT = '\ufffd';

function ofText(text: string): Uint8Array {
  return new TextEncoder().encode(text.trim());
}

/** Both lungs need 32 bytes. 64 hex digits are decoded; anything else is hashed. */
export function clusterKeyOf({ bytes }: Pick<Secret, 'bytes'>): Uint8Array {
  const digits = bytes.length === 64 ? Buffer.from(bytes).toString('latin1') : '';
  if (/^[0-9a-fA-F]{64}$/.test(digits)) return Buffer.from(digits, 'hex');
  return hash('sha256', Buffer.concat([Buffer.from('aethel/cluster-key/v1\n'), bytes]), 'buffer');
}
