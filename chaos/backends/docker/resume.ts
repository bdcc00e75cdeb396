/**
 * Resumes a paused container, and works around a deadlock of the Docker engine.
 *
 * If a container is paused while the engine starts a command in it, such as a health check, the runtime (runc) waits
 * for the frozen command. The request to resume the container then waits for the runtime, for ever, and so does every
 * later request about that container. This was seen with Docker 26.1, containerd 1.6 and runc 1.1.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { ContainerRuntimeClient } from 'testcontainers';
import { runInTemporaryContainer } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';

/** An engine that works resumes a container within some tens of milliseconds. */
const STUCK_AFTER_MS = 2_000;

/**
 * Resumes a paused container. If the engine is stuck, the commands that it was starting in this container fail.
 *
 * @param runId The run to which the helper container belongs, if one is needed.
 */
export async function resumeContainer(
  engine: ContainerRuntimeClient,
  runId: string,
  containerId: string,
): Promise<void> {
  const resumption = engine.container.getById(containerId).unpause();
  const isStuck = await Promise.race([
    resumption.then(() => false),
    delay(STUCK_AFTER_MS, true, { ref: false }),
  ]);
  if (isStuck) await killStartingCommands(engine, runId, containerId);
  await resumption;
}

/** Kills the host's processes of the form `runc … exec … CONTAINER_ID`. */
async function killStartingCommands(
  engine: ContainerRuntimeClient,
  runId: string,
  containerId: string,
): Promise<void> {
  const script = `for directory in /proc/[0-9]*; do
  mapfile -d '' -t words 2>/dev/null <$directory/cmdline || continue
  [[ "\${words[*]}" == *runc*" exec "*" ${containerId}" ]] && kill -KILL \${directory#/proc/}
done`;
  await runInTemporaryContainer(engine, {
    runId,
    image: FAULTS_IMAGE,
    script,
    capabilities: ['KILL'],
    sharesHostPidNamespace: true,
    // AppArmor and SELinux let a confined container signal only other containers, and runc is a process of the host.
    isUnconfined: true,
  });
}
