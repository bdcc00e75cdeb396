/**
 * Where this process's id is valid: this machine and this PID namespace. Labs elsewhere may share our Docker engine or
 * our temporary directory, and their process ids say nothing here.
 */
import { hash } from 'node:crypto';
import { readFileSync, readlinkSync } from 'node:fs';
import os from 'node:os';

/**
 * It stays the same after a reboot, so that `chaos clean` removes what a crash of the machine left. It is a hash,
 * because a machine id is confidential.
 */
export const PID_SPACE = hash(
  'sha256',
  JSON.stringify([
    os.hostname(),
    orEmpty(() => readFileSync('/etc/machine-id', 'utf8')),
    orEmpty(() => readlinkSync('/proc/self/ns/pid')),
  ]),
).slice(0, 16);

/** The lab that started a run. */
export interface Owner {
  /** its process id */
  readonly harness: number;
  /** its `PID_SPACE`; null: an older lab, which did not record it */
  readonly pidSpace: string | null;
}

/** Only Linux has these files. */
function orEmpty(read: () => string): string {
  try {
    return read();
  } catch {
    return '';
  }
}
