/**
 * Cleans up the containers of a run whose lab process has died. The reaper (../reaper-process.ts), which outlives the
 * lab for this purpose, is the only caller.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { TABLE_PREFIX } from './nft.ts';
import { connectEngine, executeIn, listRunResources, removeRun } from './engine.ts';
import type { Container } from './engine.ts';
import { resumeContainer } from './resume.ts';

/**
 * This script runs in every container of the run, and has three steps:
 *
 * - It sends SIGCONT to all processes. In a node's container, that resumes the processes that SIGSTOP has frozen.
 * - It deletes the lab's nftables tables. These exist in a sidecar, the helper container in a node's network namespace.
 * - It ends with `true`, so that it succeeds even if one of the steps does not apply to the container.
 */
const UNDO_FAULTS_SCRIPT = `kill -CONT -1
for table in $(nft list tables 2>/dev/null | sed -n 's/^table inet \\(${TABLE_PREFIX}_.*\\)/\\1/p')
do nft delete table inet "$table"; done
true`;

/**
 * Undoes the faults of the run, and removes its containers, networks and volumes. The faults go first, because a paused
 * container can block its removal, and firewall rules may be in the namespace of a container that the lab has adopted.
 */
export async function removeAbandonedRun(runId: string): Promise<void> {
  const engine = await connectEngine();
  const resources = await listRunResources(engine, runId);

  const containerResources = resources.filter((resource) => resource.kind === 'container');
  const containers = containerResources.map(({ id }) => engine.container.dockerode.getContainer(id));
  await Promise.allSettled(containers.map((container) => undoFaultsInContainer(engine, runId, container)));
  await removeRun(engine, runId, null);
}

async function undoFaultsInContainer(
  engine: ContainerRuntimeClient,
  runId: string,
  container: Container,
): Promise<void> {
  const inspection = await container.inspect();
  if (inspection.State.Paused) await resumeContainer(engine, runId, container.id);
  await executeIn(container, ['sh', '-c', UNDO_FAULTS_SCRIPT]);
}
