/**
 * Copies the volumes of a compose project that has been set up, so that further copies of the project can start from
 * that data. They then skip the initialisation of their databases, their migrations and the target's `setup`.
 *
 * A snapshot is one Docker volume, with a directory for each of the project's volumes. The directory is named after the
 * first container and path at which the volume is mounted, because anonymous volumes have no name that another copy of
 * the project would share.
 */
import { crc32 } from 'node:zlib';
import type { ContainerRuntimeClient } from 'testcontainers';
import type { Replica } from '../backends/docker/cluster.ts';
import { getRunLabels, runInTemporaryContainer } from '../backends/docker/engine.ts';
import { FAULTS_IMAGE } from '../backends/docker/image.ts';
import type { VolumeSnapshot } from '../core/cluster.ts';
import { waitForAll } from '../core/util/promises.ts';
import type { TargetNode } from './node.ts';

/** The parts of the cluster that a snapshot uses. */
interface SnapshotCluster {
  readonly engine: ContainerRuntimeClient;
  readonly runId: string;
  readonly nodes: readonly TargetNode[];
  readonly replicas: readonly Replica[];
}

/** The capabilities with which `cp` can read all files, and keep their owners and modes. */
const COPY_CAPABILITIES = ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID'];

/** Returns the total size of the project's writable volumes. */
export async function measureVolumeBytes(cluster: SnapshotCluster): Promise<number> {
  const output = await runVolumeScript(
    cluster,
    'mkdir -p /project && du -sb /project 2>/dev/null | cut -f 1',
  );
  return Number(output);
}

/**
 * Stops all containers of the project gracefully, and copies its volumes. The project cannot be used afterwards.
 *
 * @param snapshotId The run id with which the new volume is labelled. `removeRun` removes the volume by this id.
 * @returns The name of the new volume.
 * @throws If the files cannot be copied.
 */
export async function saveVolumes(cluster: SnapshotCluster, snapshotId: string): Promise<string> {
  const { engine, nodes, replicas } = cluster;
  await waitForAll(nodes.map((node) => node.stop()));
  // The engine refuses to stop a container that has already ended.
  await Promise.allSettled(replicas.map(({ id }) => engine.container.getById(id).stop()));

  const volume = `aethel-lab-${snapshotId}-snapshot`;
  await engine.container.dockerode.createVolume({ Name: volume, Labels: getRunLabels(snapshotId) });
  await runVolumeScript(cluster, 'mkdir -p /project && cp -a /project/. /volume', volume);
  return volume;
}

/**
 * Replaces the content of the project's volumes with the snapshot. The containers must be created, but not started.
 *
 * @throws If the files cannot be copied.
 */
export async function restoreVolumes(cluster: SnapshotCluster, snapshot: VolumeSnapshot): Promise<void> {
  // The engine has already filled new volumes with the files of the images.
  await runVolumeScript(
    cluster,
    'mkdir -p /project && find /project -mindepth 2 -delete && cp -a /volume/. /project',
    snapshot.volume,
  );
}

/** Runs a script that sees the project's volumes below /project and the snapshot at /volume, and returns its output. */
async function runVolumeScript(
  cluster: SnapshotCluster,
  script: string,
  snapshotVolume?: string,
): Promise<string> {
  const { exitCode, output } = await runInTemporaryContainer(cluster.engine, {
    runId: cluster.runId,
    image: FAULTS_IMAGE,
    script,
    ...(snapshotVolume === undefined ? {} : { volume: snapshotVolume }),
    binds: await listVolumeBinds(cluster),
    capabilities: COPY_CAPABILITIES,
  });
  if (exitCode !== 0) throw new Error(`the project's volumes could not be copied: ${output}`);
  return output;
}

/** Lists the mounts, such as `volume:/project/db-1-1234`, that show each writable volume once. */
async function listVolumeBinds({ engine, replicas }: SnapshotCluster): Promise<readonly string[]> {
  const mounts: { readonly volume: string; readonly directory: string }[] = [];
  for (const { id, serviceName, number } of replicas) {
    const inspection = await engine.container.getById(id).inspect();
    for (const { Name: volume, Destination: mountPath, RW: isWritable } of inspection.Mounts) {
      // Only a volume has a name. The path's checksum is short, and safe to use in a mount's text.
      const directory = `${serviceName}-${number}-${crc32(mountPath)}`;
      if (volume !== undefined && isWritable) mounts.push({ volume, directory });
    }
  }

  const sortedMounts = mounts.toSorted((a, b) => a.directory.localeCompare(b.directory));
  const mountsByVolume = Map.groupBy(sortedMounts, ({ volume }) => volume);
  return Array.from(
    mountsByVolume,
    ([volume, [firstMount]]) => `${volume}:/project/${firstMount?.directory}`,
  );
}
