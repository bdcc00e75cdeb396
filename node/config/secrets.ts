/**
 * Reads and validates the secret settings of a node: its cluster keys and its API token. Each secret comes either from
 * a variable `NAME`, or from the file whose path is in `NAME_FILE`. A secret that is easy to guess is refused, and so
 * is a file that other users can write. No message contains the secret.
 *
 * A file in UTF-8 is treated as text. White space around that text is ignored, so that `echo` and `printf` write the
 * same key. Any other file is binary, and every byte of it counts.
 */
import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';
import { isUtf16 } from './env-file.ts';
import type { FileExposure, ConfigFileSystem } from './exposure.ts';
import { isGuessable } from './secret-strength.ts';
import { hasTwoKeySyntax, parseKeyFile, TRUNCATED_KEY_WARNING } from './key-file.ts';
import { redactValue, describeUnreadableSecretFile, type ProblemReporter } from './values.ts';
import type { Env } from '../system/env.ts';

/** Settings whose values are never printed. Each may also come from the file that `<NAME>_FILE` names. */
export const SECRET_NAMES = [
  'AETHEL_CLUSTER_KEY',
  'AETHEL_CLUSTER_KEY_ACCEPTED',
  'AETHEL_API_TOKEN',
] as const;
export type SecretName = (typeof SECRET_NAMES)[number];

/** A secret that has passed validation. */
export interface Secret {
  /** The secret as it was given, 16 to 1,024 bytes long. */
  readonly bytes: Uint8Array;
  /** The name of the variable that held the secret or the path of its file. */
  readonly source: string;
  /** The second key in the cluster key's file during a key rotation. It is null in all other cases. */
  readonly acceptedKey: Uint8Array | null;
}

/** What reading a secret needs: the variables, the file system, and the functions that receive the mistakes. */
export interface SecretContext {
  /** The environment, including its blank variables, because a secret that is set but blank is a mistake. */
  readonly env: Env;
  readonly files: ConfigFileSystem;
  readonly reportProblem: ProblemReporter;
  readonly reportWarning: ProblemReporter;
}

export const MIN_SECRET_BYTES = 16;
export const MAX_SECRET_BYTES = 1024;
const GENERATION_ADVICE = 'generate a strong secret with `openssl rand -hex 32`';

/** The length of a 32-byte cluster key in hex digits. */
const HEX_KEY_LENGTH = 64;
/** Matches the content of a file that has fewer hex digits than a whole key, and no final line break. */
const TRUNCATED_HEX_KEY_PATTERN = /^[0-9a-f]{16,63}$/i;
/**
 * Node.js puts this character in place of a variable's bytes that are not UTF-8. A variable that contains it is
 * refused, because two different secrets could have become equal.
 */
const REPLACEMENT_CHARACTER = '\ufffd';

export function isSecret(name: string): boolean {
  return SECRET_NAMES.some((secretName) => secretName === name);
}

/**
 * Returns a secret, or null if it is unset or invalid. The mistakes of an invalid secret are reported to the context.
 */
export function readSecret(name: SecretName, context: SecretContext): Secret | null {
  const fileVariable = `${name}_FILE`;
  const value = context.env[name];
  const path = context.env[fileVariable];

  const blankVariable = [name, fileVariable].find((variable) => context.env[variable]?.trim() === '');
  if (blankVariable !== undefined) {
    context.reportProblem(blankVariable, 'is set but blank: unset it, or give it a value');
    return null;
  }
  if (value !== undefined && path !== undefined) {
    context.reportProblem(name, `is set, but ${fileVariable} is set too; unset one of the two variables`);
    return null;
  }

  if (value !== undefined) return validateSecret(name, encodeTrimmedText(value), context);
  if (path !== undefined) return readSecretFile(fileVariable, path, context);
  return null;
}

/**
 * Reads and validates the file of a secret.
 *
 * @param source The name of the variable that holds the path.
 */
function readSecretFile(source: string, path: string, context: SecretContext): Secret | null {
  let fileBytes: Uint8Array;
  try {
    fileBytes = context.files.read(path);
    const isProtected = checkPermissions(source, path, context.files.getExposure(path), context);
    if (!isProtected) return null;
  } catch (error) {
    context.reportProblem(source, describeUnreadableSecretFile(error));
    return null;
  }

  if (isUtf16(fileBytes)) {
    context.reportProblem(source, `${redactValue(path)} is UTF-16; save it as UTF-8`);
    return null;
  }
  if (isClusterKeyVariable(source) && TRUNCATED_HEX_KEY_PATTERN.test(Buffer.from(fileBytes).toString()))
    context.reportWarning(source, TRUNCATED_KEY_WARNING);

  const secretBytes = isUtf8(fileBytes) ? encodeTrimmedText(new TextDecoder().decode(fileBytes)) : fileBytes;
  const mayHoldTwoKeys = source === 'AETHEL_CLUSTER_KEY_FILE';
  if (!mayHoldTwoKeys) return validateSecret(source, secretBytes, context);

  // During a key rotation, the file holds the key that this node uses (`own`) and a second key that it accepts.
  const keys = parseKeyFile(secretBytes);
  const secret = validateSecret(source, keys.own, context);
  return secret === null ? null : { ...secret, acceptedKey: keys.accepted };
}

/**
 * Reports a file with a secret that other users can read or change.
 *
 * @param source The name of the setting under which the mistake is reported.
 * @returns False if the file must not be used, because other users can change it.
 */
export function checkPermissions(
  source: string,
  path: string,
  exposure: FileExposure,
  context: Pick<SecretContext, 'reportProblem' | 'reportWarning'>,
): boolean {
  const file = redactValue(path);
  const { mode } = exposure;
  switch (exposure.level) {
    // The level `closed` means that the file is sufficiently protected.
    case 'closed':
      return true;
    case 'readable':
      context.reportWarning(
        source,
        `every user of this machine can read ${file} (mode ${mode}); restrict it to its owner with chmod 600`,
      );
      return true;
    case 'unprotected':
      context.reportWarning(
        source,
        `the file system of ${file} has no permissions, so other users may read and ` +
          'change the file; move it to a file system with permissions',
      );
      return true;
    case 'writable':
      context.reportProblem(
        source,
        `other users can change ${file} (mode ${mode}); restrict it to its owner with chmod 600`,
      );
      return false;
  }
}

/** Returns the secret if its bytes are acceptable. Otherwise reports the problem, and returns null. */
function validateSecret(source: string, bytes: Uint8Array, context: SecretContext): Secret | null {
  const isFromFile = source.endsWith('_FILE');
  if (!isFromFile && Buffer.from(bytes).includes(REPLACEMENT_CHARACTER)) {
    context.reportProblem(
      source,
      'has bytes that are not UTF-8, which an environment variable cannot carry; put ' +
        `the secret into a file, and set ${source}_FILE instead`,
    );
    return null;
  }

  if (bytes.length < MIN_SECRET_BYTES || bytes.length > MAX_SECRET_BYTES) {
    context.reportProblem(
      source,
      `must be ${MIN_SECRET_BYTES}–${MAX_SECRET_BYTES} bytes (is ${bytes.length}); ${GENERATION_ADVICE}`,
    );
    return null;
  }

  if (isClusterKeyVariable(source) && hasTwoKeySyntax(bytes)) {
    context.reportProblem(
      source,
      'must be one key alone, without `use` or `accept`. Only the file in AETHEL_CLUSTER_KEY_FILE may have two ' +
        'keys: the line `use KEY`, then the line `accept KEY`, each with 64 hex digits',
    );
    return null;
  }

  if (isGuessable(bytes)) {
    const weakness = 'can be guessed: it has few different characters, a pattern, or well-known words';
    const message = `${weakness}; ${GENERATION_ADVICE}`;
    // The accepted key may be weak, because it is the old key during a key rotation. Otherwise a cluster could not
    // replace a weak key without downtime.
    const mayBeWeak = source.startsWith('AETHEL_CLUSTER_KEY_ACCEPTED');
    if (!mayBeWeak) {
      context.reportProblem(source, message);
      return null;
    }
    context.reportWarning(source, message);
  }

  return { bytes, source, acceptedKey: null };
}

/** Returns whether a variable provides the cluster key or the second, accepted key, directly or through a file. */
function isClusterKeyVariable(name: string): boolean {
  return name.startsWith('AETHEL_CLUSTER_KEY');
}

function encodeTrimmedText(text: string): Uint8Array {
  return new TextEncoder().encode(text.trim());
}

/**
 * Converts a secret to the 32-byte key that the transports need. 64 hex digits are decoded, and anything else is
 * hashed.
 */
export function deriveClusterKey({ bytes }: Pick<Secret, 'bytes'>): Uint8Array {
  if (bytes.length === HEX_KEY_LENGTH) {
    const text = Buffer.from(bytes).toString('latin1');
    if (/^[0-9a-fA-F]{64}$/.test(text)) return Buffer.from(text, 'hex');
  }
  // The fixed prefix separates this hash from any other hash of the same secret.
  return hash('sha256', Buffer.concat([Buffer.from('aethel/cluster-key/v1\n'), bytes]), 'buffer');
}
