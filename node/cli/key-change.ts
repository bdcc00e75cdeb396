/**
 * `key list|add|use|remove`: changes the cluster's key in three steps, in the file that the nodes read (ADR 40).
 *
 *   add      members may use a new key, too
 *   use      nodes use the new key, and members may use the old one
 *   remove   only the new key is valid
 *
 * Nodes notice each step by themselves. If a step came too early, nodes that had not read the previous one would
 * briefly be refused. So each step waits until the previous one is old enough.
 */
import { randomBytes } from 'node:crypto';
import { realpathSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { fingerprintOf, keyFileText } from '../config/key-file.ts';
import { clusterKeyOf } from '../config/secrets.ts';
import { KeygenError } from '../errors.ts';
import { lockFile } from '../system/file-lock.ts';
import { readKeyFile, reasonOf } from './keygen.ts';
import type { ClusterKeys } from '../ports.ts';
import { replaceFile } from '../system/files.ts';

export type KeyStep = 'list' | 'add' | 'use' | 'remove';

/** A node notices a change within 2 s, and replaces its connections in the 8 s after that. */
const STEP_PAUSE_MS = 10_000;

/** The keys in the file, by fingerprint, and what to do next. */
export interface KeyReport {
  readonly keys: readonly { readonly fingerprint: string; readonly use: 'in use' | 'accepted' }[];
  readonly advice: string | null;
}

/** @throws KeygenError, leaving the file unchanged */
export async function changeKey(step: KeyStep, file: string, pauseMs = STEP_PAUSE_MS): Promise<KeyReport> {
  const keys = keysOf(file);
  if (step === 'list') return { keys: describe(keys), advice: null };
  let release: (() => void) | undefined;
  try {
    // No waiting for the lock: a second `key use` would undo the first.
    release = lockFile(file, 0);
    // Another command may have changed the keys before we had the lock.
    const next = nextKeys(step, keysOf(file));
    const ageMs = Math.max(0, Date.now() - statSync(file).mtimeMs);
    if (step !== 'add') await sleep(Math.max(0, pauseMs - ageMs));
    replaceFile(realpathSync(file), keyFileText(next));
    return { keys: describe(next), advice: ADVICE[step] };
  } catch (error) {
    if (error instanceof KeygenError) throw error;
    throw new KeygenError(`cannot write ${file}: ${reasonOf(error)}`);
  } finally {
    release?.();
  }
}

const ADVICE = {
  add: 'Next: key use. To cancel the change: key remove.',
  use: 'Next: key remove. To go back: key use.',
  remove: 'Only the key in use is left.',
} as const;

function keysOf(file: string): ClusterKeys {
  const { bytes, accepted } = readKeyFile(file);
  return { own: clusterKeyOf({ bytes }), accepted: accepted && clusterKeyOf({ bytes: accepted }) };
}

function nextKeys(step: Exclude<KeyStep, 'list'>, { own, accepted }: ClusterKeys): ClusterKeys {
  if (step === 'add') {
    if (accepted === null) return { own, accepted: randomBytes(32) };
    throw new KeygenError(
      'there are two keys already; finish that change first, with key use and key remove',
    );
  }
  if (accepted === null) throw new KeygenError('there is only one key; begin with key add');
  return step === 'use' ? { own: accepted, accepted: own } : { own, accepted: null };
}

function describe({ own, accepted }: ClusterKeys): KeyReport['keys'] {
  const first = { fingerprint: fingerprintOf(own), use: 'in use' } as const;
  return accepted === null ? [first] : [first, { fingerprint: fingerprintOf(accepted), use: 'accepted' }];
}
