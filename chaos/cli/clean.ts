/**
 * `chaos clean`: removes what killed or crashed runs left behind: labelled containers and networks, and the processes
 * and directories of process clusters. It leaves alone a run whose lab may be alive, unless it is forced. A directory
 * is the lab's only if its run file says so; a name proves nothing.
 */
import { readdirSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { ContainerRuntimeClient } from 'testcontainers';
import { connectEngine, listLabelled, removeLabelled } from '../backends/docker/engine.ts';
import { PID_SPACE, type Owner } from '../backends/pid-space.ts';
import { BackendUnavailableError } from '../core/cluster.ts';
import {
  LAB_DIRECTORY_PREFIX,
  readRunFile,
  removeLabDirectory,
  signalNode,
} from '../backends/processes/run-file.ts';

/** @returns exit code: 0 when nothing of a dead run is left, 3 otherwise */
export async function clean(
  options: { readonly force: boolean },
  say: (line: string) => void,
): Promise<number> {
  const processes = await cleanProcesses(options.force, say);
  const containers = await cleanContainers(options.force, say);
  const removed = processes.removed + containers.removed;
  const left = processes.left + containers.left;
  say(`${removed} removed, ${left} could not be removed`);
  return left === 0 ? 0 : 3;
}

interface Tally {
  readonly removed: number;
  readonly left: number;
}

async function cleanContainers(force: boolean, say: (line: string) => void): Promise<Tally> {
  const engine = await connectEngine().catch((error: unknown) => {
    if (error instanceof BackendUnavailableError) return null;
    throw error;
  });
  if (engine === null) {
    say('no Docker engine answers: nothing to clean there');
    return { removed: 0, left: 0 };
  }
  return cleanEngine(engine, force, say);
}

export async function cleanEngine(
  engine: ContainerRuntimeClient,
  force: boolean,
  say: (line: string) => void,
): Promise<Tally> {
  const isOurs = (owner: Owner): boolean => force || whyKept(owner) === null;
  const all = await listLabelled(engine, null);
  const kept = all.filter((thing) => !isOurs(thing));
  for (const line of new Set(kept.map((thing) => `run ${thing.run} ${whyKept(thing)}`))) say(line);
  const found = all.filter(isOurs);
  for (const { kind, name, run } of found) say(`removing ${kind} ${name} of run ${run}`);
  await removeLabelled(engine, found);
  const left = (await listLabelled(engine, null)).filter(isOurs).length;
  return { removed: found.length - left, left };
}

async function cleanProcesses(force: boolean, say: (line: string) => void): Promise<Tally> {
  let removed = 0;
  let left = 0;
  for (const name of readdirSync(os.tmpdir()).filter((entry) => entry.startsWith(LAB_DIRECTORY_PREFIX))) {
    const directory = path.join(os.tmpdir(), name);
    const run = readRunFile(directory);
    if (run === null) {
      say(`${directory} is not marked as the lab's, left alone`);
      continue;
    }
    const why = force ? null : whyKept(run);
    if (why !== null) {
      say(`${name} ${why}`);
      continue;
    }
    for (const pid of run.nodes) {
      if (!signalNode(pid, directory, 'SIGKILL')) continue;
      say(`ended process ${pid} of ${name}`);
      removed += 1;
    }
    try {
      say(`removing ${directory}`);
      removeLabDirectory(directory);
      removed += 1;
    } catch {
      left += 1;
    }
  }
  return { removed, left };
}

/** @returns null if the run's lab is dead */
function whyKept({ harness, pidSpace }: Owner): string | null {
  if (pidSpace !== null && pidSpace !== PID_SPACE)
    return 'was started on another machine or in another container, left alone (--force removes all runs)';
  return isAlive(harness) ? 'is still running, left alone' : null;
}

function isAlive(pid: number): boolean {
  if (pid <= 0) return false;
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return error instanceof Error && 'code' in error && error.code === 'EPERM';
  }
}
