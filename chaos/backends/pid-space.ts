/**
 * Identifies the machine and the PID namespace in which this process runs. Together they are called its PID space.
 *
 * `chaos clean` uses a process id to find out whether the lab process that started a run is still alive. A lab on
 * another machine or in another container may share our Docker engine or our temporary directory, but its process id
 * has no meaning here. Each run therefore records its PID space next to the process id.
 */
import { hash } from 'node:crypto';
import { readFileSync, readlinkSync } from 'node:fs';
import os from 'node:os';

const PID_SPACE_HEX_DIGITS = 16;

/**
 * The identifier of this process's PID space. The value stays the same after a reboot, so that `chaos clean` can remove
 * what a crash of the machine has left behind. The value is a hash, because a machine id is confidential.
 */
export const PID_SPACE = computePidSpace();

/** Identifies the lab process that started a run. */
export interface RunOwner {
  /** The process id of the lab (the test harness). Run files store the id under this name. */
  readonly harness: number;
  /** The `PID_SPACE` of the lab process. */
  readonly pidSpace: string;
}

/** Returns whether a process of this PID space exists. */
export function isProcessAlive(pid: number): boolean {
  // A resource without a process id has 0 here. `process.kill` would take 0 or less to mean a group of processes.
  if (pid <= 0) return false;

  try {
    // Signal 0 only tests whether the process exists.
    process.kill(pid, 0);
    return true;
  } catch (error) {
    // EPERM means that the process exists, but belongs to another user.
    return error instanceof Error && 'code' in error && error.code === 'EPERM';
  }
}

function computePidSpace(): string {
  const hostname = os.hostname();
  // These two files exist only on Linux.
  const machineId = readOrDefaultToEmpty(() => readFileSync('/etc/machine-id', 'utf8'));
  const pidNamespace = readOrDefaultToEmpty(() => readlinkSync('/proc/self/ns/pid'));

  const digest = hash('sha256', JSON.stringify([hostname, machineId, pidNamespace]));
  return digest.slice(0, PID_SPACE_HEX_DIGITS);
}

function readOrDefaultToEmpty(read: () => string): string {
  try {
    return read();
  } catch {
    return '';
  }
}
