/**
 * A file in which a process cluster describes itself, so that a reaper or `chaos clean` finds what a killed run left.
 */
import {
  existsSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { PID_SPACE, type Owner } from '../pid-space.ts';

/** In every lab directory's name. */
export const LAB_DIRECTORY_PREFIX = 'aethel-lab-';
const RUN_FILE = 'run.json';

/** Records the process ids of this run, so that `chaos clean` finds them if the run is killed. */
export function writeRunFile(directory: string, nodes: readonly number[]): void {
  const run = { harness: process.pid, pidSpace: PID_SPACE, nodes, name: path.basename(directory) };
  const file = path.join(directory, RUN_FILE);
  try {
    // `chaos clean` removes only directories with this file, so it must be whole at every moment.
    writeFileSync(`${file}.new`, JSON.stringify(run));
    renameSync(`${file}.new`, file);
  } catch {
    // The directory is gone: the run is being cleaned up.
  }
}

/** A temporary directory. If the lab dies, `chaos clean` removes it. @param what becomes part of its name */
export function makeScratchDirectory(what: string): string {
  const directory = mkdtempSync(path.join(os.tmpdir(), `${LAB_DIRECTORY_PREFIX}${what}-`));
  writeRunFile(directory, []);
  return directory;
}

/** Removes the run file last, so that `chaos clean` can finish the work if this is interrupted. */
export function removeLabDirectory(directory: string): void {
  const options = { recursive: true, force: true, maxRetries: 5, retryDelay: 100 };
  for (const name of existsSync(directory) ? readdirSync(directory) : [])
    if (name !== RUN_FILE) rmSync(path.join(directory, name), options);
  rmSync(directory, options);
}

interface RunFile extends Owner {
  readonly nodes: readonly number[];
}

/** @returns null if the lab did not make this directory: it has no run file, or it is a link or a copy */
export function readRunFile(directory: string): RunFile | null {
  try {
    if (!lstatSync(directory).isDirectory()) return null;
    const run: unknown = JSON.parse(readFileSync(path.join(directory, RUN_FILE), 'utf8'));
    if (typeof run !== 'object' || run === null || !('harness' in run) || !('nodes' in run)) return null;
    if (typeof run.harness !== 'number' || !Array.isArray(run.nodes)) return null;
    // Older versions of the lab wrote no name.
    if ('name' in run && run.name !== path.basename(directory)) return null;
    const pidSpace = 'pidSpace' in run && typeof run.pidSpace === 'string' ? run.pidSpace : null;
    return { harness: run.harness, pidSpace, nodes: run.nodes.filter((pid) => typeof pid === 'number') };
  } catch {
    return null;
  }
}

/** Process ids are reused, so this checks the process's environment. False if that cannot be read. */
export function isNodeOf(pid: number, directory: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/environ`, 'utf8').includes(`AETHEL_STATE_DIR=${directory}${path.sep}`);
  } catch {
    return false;
  }
}

/** @returns false if the process is not a node of this run, or has exited */
export function signalNode(pid: number, directory: string, signal: NodeJS.Signals): boolean {
  if (!isNodeOf(pid, directory)) return false;
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}
