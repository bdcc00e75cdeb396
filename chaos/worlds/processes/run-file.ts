/**
 * A file in which a process cluster describes itself, so that a guardian or `chaos clean` finds what a killed run left.
 */
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';

/** In every lab directory's name. */
export const DIRECTORY_PREFIX = 'aethel-lab-';
const RUN_FILE = 'run.json';

/** Records the process ids of this run, so that `chaos clean` finds them if the run is killed. */
export function writeRunFile(directory: string, nodes: readonly number[]): void {
  const run: RunFile = { harness: process.pid, nodes };
  try {
    writeFileSync(path.join(directory, RUN_FILE), JSON.stringify(run));
  } catch {
    // The directory is gone: the run is being cleaned up.
  }
}

/** A temporary directory. If the lab dies, `chaos clean` removes it. @param what becomes part of its name */
export function makeScratchDirectory(what: string): string {
  const directory = mkdtempSync(path.join(os.tmpdir(), `${DIRECTORY_PREFIX}${what}-`));
  writeRunFile(directory, []);
  return directory;
}

interface RunFile {
  readonly harness: number;
  readonly nodes: readonly number[];
}

/** @returns null if the file is missing or is not a run file */
export function readRunFile(directory: string): RunFile | null {
  try {
    const run: unknown = JSON.parse(readFileSync(path.join(directory, RUN_FILE), 'utf8'));
    if (typeof run !== 'object' || run === null || !('harness' in run) || !('nodes' in run)) return null;
    if (typeof run.harness !== 'number' || !Array.isArray(run.nodes)) return null;
    return { harness: run.harness, nodes: run.nodes.filter((pid) => typeof pid === 'number') };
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
