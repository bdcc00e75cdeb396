/**
 * Implements `chaos clean`, which removes what killed or crashed runs have left behind: containers, networks and
 * volumes with the lab's labels, node processes, and temporary directories.
 *
 * Unless the user passes `--force`, the command skips a run whose lab process may still be alive. The command removes a
 * directory only if it contains a valid run file (../backends/processes/run-file.ts), because a matching name does not
 * prove that the lab created the directory.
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
import { EXIT_CODES } from '../core/verdict.ts';

interface CleanUpCounts {
  readonly removed: number;
  /** The number of resources that should have been removed, but still exist. */
  readonly left: number;
}

/** Runs the command, and returns its exit code: 0 if nothing of a dead run is left, and 3 otherwise. */
export async function clean(
  options: { readonly force: boolean },
  print: (line: string) => void,
): Promise<number> {
  const localCounts = await cleanProcessesAndDirectories(options.force, print);
  const engineCounts = await cleanEngineIfAvailable(options.force, print);

  const totalRemoved = localCounts.removed + engineCounts.removed;
  const totalRemaining = localCounts.left + engineCounts.left;
  print(`${totalRemoved} removed, ${totalRemaining} could not be removed`);
  return totalRemaining === 0 ? EXIT_CODES.pass : EXIT_CODES.error;
}

/**
 * Removes the containers, networks and volumes of dead runs from an engine. With `force`, it removes those of all runs.
 */
export async function cleanEngine(
  engine: ContainerRuntimeClient,
  force: boolean,
  print: (line: string) => void,
): Promise<CleanUpCounts> {
  const shouldRemove = (resource: Owner): boolean => force || findReasonToKeep(resource) === null;
  const resources = await listLabelled(engine, null);

  // A run has many resources, but its message is printed only once.
  const keptResources = resources.filter((resource) => !shouldRemove(resource));
  const keptRunMessages = new Set(
    keptResources.map((resource) => `run ${resource.run} ${findReasonToKeep(resource)}`),
  );
  for (const message of keptRunMessages) print(message);

  const resourcesToRemove = resources.filter(shouldRemove);
  for (const resource of resourcesToRemove) {
    print(`removing ${resource.kind} ${resource.name} of run ${resource.run}`);
  }
  await removeLabelled(engine, resourcesToRemove);

  const resourcesAfterRemoval = await listLabelled(engine, null);
  const remainingCount = resourcesAfterRemoval.filter(shouldRemove).length;
  return { removed: resourcesToRemove.length - remainingCount, left: remainingCount };
}

async function cleanEngineIfAvailable(force: boolean, print: (line: string) => void): Promise<CleanUpCounts> {
  const engine = await connectEngine().catch((error: unknown) => {
    if (error instanceof BackendUnavailableError) return null;
    throw error;
  });

  if (engine === null) {
    print('no Docker engine answers: nothing to clean there');
    return { removed: 0, left: 0 };
  }
  return cleanEngine(engine, force, print);
}

/** Removes the temporary directories of dead runs, and kills the node processes that their run files list. */
async function cleanProcessesAndDirectories(
  force: boolean,
  print: (line: string) => void,
): Promise<CleanUpCounts> {
  const directoryNames = readdirSync(os.tmpdir()).filter((name) => name.startsWith(LAB_DIRECTORY_PREFIX));
  let removedCount = 0;
  let remainingCount = 0;

  for (const directoryName of directoryNames) {
    const directory = path.join(os.tmpdir(), directoryName);
    const runFile = readRunFile(directory);
    if (runFile === null) {
      print(`${directory} is not marked as the lab's, left alone`);
      continue;
    }

    const reasonToKeep = force ? null : findReasonToKeep(runFile);
    if (reasonToKeep !== null) {
      print(`${directoryName} ${reasonToKeep}`);
      continue;
    }

    for (const pid of runFile.nodes) {
      const wasKilled = signalNode(pid, directory, 'SIGKILL');
      if (!wasKilled) continue;
      print(`ended process ${pid} of ${directoryName}`);
      removedCount += 1;
    }

    try {
      print(`removing ${directory}`);
      removeLabDirectory(directory);
      removedCount += 1;
    } catch {
      remainingCount += 1;
    }
  }

  return { removed: removedCount, left: remainingCount };
}

/** Returns the reason why a run must not be removed, or null if the lab process that started the run is dead. */
function findReasonToKeep(owner: Owner): string | null {
  // A process id from another machine or PID namespace cannot be checked here.
  const wasStartedElsewhere = owner.pidSpace !== null && owner.pidSpace !== PID_SPACE;
  if (wasStartedElsewhere)
    return 'was started on another machine or in another container, left alone (--force removes all runs)';

  const labPid = owner.harness;
  return isProcessAlive(labPid) ? 'is still running, left alone' : null;
}

function isProcessAlive(pid: number): boolean {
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
