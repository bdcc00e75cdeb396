/** Disks (../disk.ts) for nodes that run as processes. They are mounted on this machine, which needs root. */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { Disk } from '../disk.ts';
import type { Bash } from '../disk.ts';

export const NO_MOUNTS = 'processes need root and loop devices for this';

const bash: Bash = async (script, ...args) =>
  (await promisify(execFile)('bash', ['-ec', script, 'lab', ...args])).stdout.trim();

/** @returns null if this user or this machine cannot do it */
export async function mountDisk(directory: string, megabytes?: number): Promise<Disk | null> {
  return process.getuid?.() === 0 ? Disk.mount(bash, directory, megabytes).catch(() => null) : null;
}

/** Unmounts every file system below this directory. @returns how many could not be unmounted */
export function unmountDisks(directory: string): number {
  const mounts = existsSync('/proc/mounts') ? readFileSync('/proc/mounts', 'utf8').split('\n') : [];
  return mounts
    .map((line) => line.split(' ')[1] ?? '')
    .filter((place) => place.startsWith(directory + path.sep) && spawnSync('umount', [place]).status !== 0)
    .length;
}
