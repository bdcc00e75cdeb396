/**
 * Implements `chaos clean`, which removes what killed or crashed runs have left behind: containers, networks and
 * volumes with the lab's labels, node processes, and temporary directories.
 *
 * Unless the user passes `--force`, the command skips a run whose lab process may still be alive.
 *
 * The lab writes a "run file" into each of its temporary directories (../backends/processes/run-file.ts). A directory
 * without that file is never removed, because its name alone does not prove that the lab created it.
 */
import { readdirSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { ContainerRuntimeClient } from 'testcontainers';
import { connectEngine, listRunResources, removeUntilGone } from '../backends/docker/engine.ts';
import { isProcessAlive, PID_SPACE, type RunOwner } from '../backends/pid-space.ts';
import { BackendUnavailableError } from '../core/cluster.ts';
import {
  LAB_DIRECTORY_PREFIX,
  readRunFile,
  removeLabDirectory,
  signalNode,
} from '../backends/processes/run-file.ts';
import { EXIT_CODES } from '../core/verdict.ts';

interface CleanUpCounts {
  readonly removedCount: number;
  /** The number of resources that should have been removed, but still exist. */
  readonly remainingCount: number;
}

/** Runs the command, and returns its exit code: 0 if nothing of a dead run is left, and 3 otherwise. */
export async function cleanUpAbandonedRuns(
  options: { readonly force: boolean },
  print: (line: string) => void,
): Promise<number> {
  const localCounts = await cleanProcessesAndDirectories(options.force, print);
  const engineCounts = await cleanEngineIfAvailable(options.force, print);

  const totalRemoved = localCounts.removedCount + engineCounts.removedCount;
  const totalRemaining = localCounts.remainingCount + engineCounts.remainingCount;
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
  const shouldRemove = (resource: RunOwner): boolean => force || findReasonToKeep(resource) === null;
  // Null in place of a run's id lists the resources of all runs.
  const resources = await listRunResources(engine, null);

  // A run has many resources, but its message is printed only once.
  const keptResources = resources.filter((resource) => !shouldRemove(resource));
  const keptRunMessages = new Set(
    keptResources.map((resource) => `run ${resource.runId} ${findReasonToKeep(resource)}`),
  );
  for (const message of keptRunMessages) print(message);

  for (const resource of resources.filter(shouldRemove)) {
    print(`removing ${resource.kind} ${resource.name} of run ${resource.runId}`);
  }

  const { removed, leftovers } = await removeUntilGone(engine, async () => {
    const currentResources = await listRunResources(engine, null);
    return currentResources.filter(shouldRemove);
  });
  return { removedCount: removed, remainingCount: leftovers.length };
}

async function cleanEngineIfAvailable(force: boolean, print: (line: string) => void): Promise<CleanUpCounts> {
  const engine = await connectEngine().catch((error: unknown) => {
    if (error instanceof BackendUnavailableError) return null;
    throw error;
  });

  if (engine === null) {
    print('no Docker engine responds, so no containers, networks or volumes were removed');
    return { removedCount: 0, remainingCount: 0 };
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
      print(`${directory} was not removed, because it is not marked as a directory of the lab`);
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

  return { removedCount, remainingCount };
}

/** Returns the reason why a run must not be removed, or null if the lab process that started the run is dead. */
function findReasonToKeep(owner: RunOwner): string | null {
  // A process id from another machine or PID namespace cannot be checked here.
  if (owner.pidSpace !== PID_SPACE)
    return 'was started on another machine or in another container, so it was not removed (--force removes all runs)';

  const labPid = owner.harness;
  return isProcessAlive(labPid) ? 'is still running, so it was not removed (--force removes all runs)' : null;
}
