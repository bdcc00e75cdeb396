/**
 * Implements `aethel key list|add|use|remove`, which rotate the cluster key, the secret that all nodes share, without
 * downtime (ADR 40). Each of the three steps rewrites the key file that the nodes read:
 *
 *   add      Nodes still use the old key, and also accept a new key.
 *   use      Nodes use the new key, and still accept the old key.
 *   remove   Nodes accept only the new key.
 *
 * Running nodes notice each change of the file by themselves. If a step came too early, the nodes that had not yet read
 * the previous step would be refused for a short time. So `use` and `remove` wait until the previous change is old
 * enough.
 */
import { randomBytes } from 'node:crypto';
import { realpathSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { computeKeyFingerprint, formatKeyFile } from '../config/key-file.ts';
import { deriveClusterKey } from '../config/secrets.ts';
import { KeygenError } from '../errors.ts';
import { lockFile } from '../system/file-lock.ts';
import { readKeyFile, describeFileError } from './keygen.ts';
import type { ClusterKeys } from '../ports.ts';
import { replaceFile } from '../system/files.ts';

export type KeyStep = 'list' | 'add' | 'use' | 'remove';

/**
 * The time after which all nodes have applied a step. A node notices a change of the file within 2 s, and replaces its
 * connections in the 8 s after that.
 */
const MIN_STEP_INTERVAL_MS = 10_000;
const KEY_BYTES = 32;

const ADVICE_AFTER_STEP = {
  add: 'Next, run `aethel key use`. To cancel the change, run `aethel key remove`.',
  use: 'Next, run `aethel key remove`. To go back, run `aethel key use` again.',
  remove: 'Only the key in use is left.',
} as const;

/** The state of the key file after a step. */
export interface KeyReport {
  /** The fingerprint and the role of each key in the file. */
  readonly keys: readonly { readonly fingerprint: string; readonly use: 'in use' | 'accepted' }[];
  /** What the operator can do next. It is null after `list`. */
  readonly advice: string | null;
}

/**
 * Applies one step of the rotation to the key file. The step `list` changes nothing.
 *
 * @param minIntervalMs How old the previous change of the file must be before `use` or `remove` changes it again.
 * @throws KeygenError if the step is not possible now, or the file cannot be used. The file is then unchanged.
 */
export async function changeKey(
  step: KeyStep,
  file: string,
  minIntervalMs = MIN_STEP_INTERVAL_MS,
): Promise<KeyReport> {
  // This read also rejects an unusable file before the lock is taken.
  const keysBeforeLock = readClusterKeys(file);
  if (step === 'list') return { keys: describeKeys(keysBeforeLock), advice: null };

  let releaseLock: (() => void) | undefined;
  try {
    // With a timeout of 0, the command fails if the file is locked. It must not wait, because `key use` swaps the two
    // keys, so a second `key use` would undo the first.
    releaseLock = lockFile(file, 0);

    // The keys are read again, because another command may have changed them before the lock was taken.
    const newKeys = applyStep(step, readClusterKeys(file));

    const fileAgeMs = Math.max(0, Date.now() - statSync(file).mtimeMs);
    if (step !== 'add') await sleep(Math.max(0, minIntervalMs - fileAgeMs));

    replaceFile(realpathSync(file), formatKeyFile(newKeys));
    return { keys: describeKeys(newKeys), advice: ADVICE_AFTER_STEP[step] };
  } catch (error) {
    if (error instanceof KeygenError) throw error;
    throw new KeygenError(`cannot write ${file}: ${describeFileError(error)}`);
  } finally {
    releaseLock?.();
  }
}

/** Reads the key that the nodes use (`own`), and the second key that they also accept, if there is one. */
function readClusterKeys(file: string): ClusterKeys {
  const secret = readKeyFile(file);
  const keyInUse = deriveClusterKey({ bytes: secret.bytes });
  const acceptedKey = secret.acceptedKey === null ? null : deriveClusterKey({ bytes: secret.acceptedKey });
  return { own: keyInUse, accepted: acceptedKey };
}

/** Returns the keys that the file holds after the step. */
function applyStep(step: Exclude<KeyStep, 'list'>, keys: ClusterKeys): ClusterKeys {
  const { own: keyInUse, accepted: acceptedKey } = keys;
  if (step === 'add') {
    if (acceptedKey === null) return { own: keyInUse, accepted: randomBytes(KEY_BYTES) };
    throw new KeygenError(
      'the key file has two keys already, so a key change is in progress; finish that ' +
        'change first, with `aethel key use` and then `aethel key remove`',
    );
  }

  if (acceptedKey === null)
    throw new KeygenError('the key file has only one key; run `aethel key add` first to begin a key change');
  if (step === 'use') return { own: acceptedKey, accepted: keyInUse };
  return { own: keyInUse, accepted: null };
}

function describeKeys(keys: ClusterKeys): KeyReport['keys'] {
  const keyInUse = { fingerprint: computeKeyFingerprint(keys.own), use: 'in use' } as const;
  if (keys.accepted === null) return [keyInUse];
  return [keyInUse, { fingerprint: computeKeyFingerprint(keys.accepted), use: 'accepted' }];
}
