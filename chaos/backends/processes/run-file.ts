/**
 * Manages the temporary directories of the chaos lab. Each directory contains a *run file* with the process ids of the
 * lab and of the nodes that it has started. If the lab is killed, `chaos clean` uses these files to find the processes
 * and directories that are left.
 *
 * This folder cleans up after runs whose nodes are plain processes. Read this file first, and then ./abandoned-run.ts,
 * which resumes frozen nodes.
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
import { PID_SPACE, type RunOwner } from '../pid-space.ts';

/** The name of every temporary directory of the lab begins with this prefix. */
export const LAB_DIRECTORY_PREFIX = 'aethel-lab-';
const RUN_FILE_NAME = 'run.json';

interface RunFile extends RunOwner {
  /** The process ids of the nodes. */
  readonly nodes: readonly number[];
}

/** Records the process ids of the lab and of its nodes, so that `chaos clean` finds them if the lab is killed. */
export function writeRunFile(directory: string, nodePids: readonly number[]): void {
  const content = {
    // `harness` is the lab's process id. `pidSpace` identifies the machine and PID namespace in which that id is valid.
    harness: process.pid,
    pidSpace: PID_SPACE,
    nodes: nodePids,
    name: path.basename(directory),
  };
  const file = path.join(directory, RUN_FILE_NAME);

  try {
    // The file is replaced atomically, because `chaos clean` removes only directories with a valid run file.
    writeFileSync(`${file}.new`, JSON.stringify(content));
    renameSync(`${file}.new`, file);
  } catch {
    // The directory no longer exists, because the run is being cleaned up.
  }
}

/**
 * Creates a temporary directory that `chaos clean` removes if the lab dies, and returns its path.
 *
 * @param purpose A word that becomes part of the directory's name.
 */
export function makeScratchDirectory(purpose: string): string {
  const directory = mkdtempSync(path.join(os.tmpdir(), `${LAB_DIRECTORY_PREFIX}${purpose}-`));
  writeRunFile(directory, []);
  return directory;
}

/** Removes a directory of the lab. The run file goes last, so that `chaos clean` can finish an interrupted removal. */
export function removeLabDirectory(directory: string): void {
  const options = { recursive: true, force: true, maxRetries: 5, retryDelay: 100 };
  const entryNames = existsSync(directory) ? readdirSync(directory) : [];

  for (const entryName of entryNames) {
    if (entryName !== RUN_FILE_NAME) rmSync(path.join(directory, entryName), options);
  }
  rmSync(directory, options);
}

/**
 * Reads the run file of a directory.
 *
 * @returns null if the lab did not create the directory. That is the case if the directory has no valid run file, is a
 *   symbolic link, or is a copy of a lab directory.
 */
export function readRunFile(directory: string): RunFile | null {
  try {
    if (!lstatSync(directory).isDirectory()) return null;

    const text = readFileSync(path.join(directory, RUN_FILE_NAME), 'utf8');
    return parseRunFile(text, path.basename(directory));
  } catch {
    return null;
  }
}

function parseRunFile(text: string, directoryName: string): RunFile | null {
  const content: unknown = JSON.parse(text);
  if (typeof content !== 'object' || content === null) return null;
  if (!('harness' in content) || typeof content.harness !== 'number') return null;
  if (!('nodes' in content) || !Array.isArray(content.nodes)) return null;
  if (!('pidSpace' in content) || typeof content.pidSpace !== 'string') return null;

  // A user's copy of a lab directory must not be cleaned up. It is recognised by its different name.
  if (!('name' in content) || content.name !== directoryName) return null;

  const nodePids = content.nodes.filter((pid) => typeof pid === 'number');
  return { harness: content.harness, pidSpace: content.pidSpace, nodes: nodePids };
}

/**
 * Returns whether a process is a node of the cluster in `directory`. Process ids are reused, so the function checks
 * that the process has its state directory there. The result is false if the process's environment cannot be read.
 */
export function isClusterNodeProcess(pid: number, directory: string): boolean {
  try {
    const environment = readFileSync(`/proc/${pid}/environ`, 'utf8');
    return environment.includes(`AETHEL_STATE_DIR=${directory}${path.sep}`);
  } catch {
    return false;
  }
}

/**
 * Sends a signal to a node. Returns false if the process has exited, or is not a node of the cluster in `directory`.
 */
export function signalNode(pid: number, directory: string, signal: NodeJS.Signals): boolean {
  if (!isClusterNodeProcess(pid, directory)) return false;

  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}
