/**
 * Decides where the services keep their data in the lab's copy of a compose project. A target file names each service's
 * data directory in the field `disk`. That directory always gets a volume. If a run injects disk faults, the volume is
 * placed on a virtual disk, which the lab can fill or cut off from power.
 */
import type { Disks } from '../backends/docker/disks.ts';
import { mapValues } from '../core/util/map-values.ts';
import type { ComposeService, Project } from './project.ts';
import type { TargetDescription } from './target.ts';

type TargetServices = Pick<TargetDescription, 'services'>;

/** Returns the project with an anonymous volume for each data directory that no mount covers yet. */
export function addDataVolumes(project: Project, target: TargetServices): Project {
  const services = mapValues(project.services, (service, serviceName) => {
    const dataDirectory = target.services[serviceName]?.disk;
    if (dataDirectory === undefined) return service;

    const isMounted = findCoveringMount(service, dataDirectory) !== undefined;
    if (isMounted) return service;

    const existingMounts = service.volumes ?? [];
    return { ...service, volumes: [...existingMounts, { type: 'volume', target: dataDirectory }] };
  });
  return { ...project, services };
}

/**
 * Creates a virtual disk for each named volume that holds a data directory, and returns the project with these volumes
 * on their disks. Anonymous volumes cannot be redirected in the compose project, so ./cluster.ts replaces them after
 * the containers have been created.
 */
export async function moveVolumesToDisks(
  project: Project,
  target: TargetServices,
  disks: Pick<Disks, 'create' | 'unavailableReason'>,
): Promise<Project> {
  const volumes = { ...project.volumes };

  for (const [serviceName, service] of Object.entries(target.services)) {
    if (service.disk === undefined) continue;

    const volumeKey = findCoveringMount(project.services[serviceName], service.disk)?.source;
    if (volumeKey === undefined) continue;

    // Several services may share a volume, which needs only one disk. A volume's entry differs from the original if an
    // earlier iteration has moved the volume.
    const volume = volumes[volumeKey];
    const isAlreadyOnDisk = volume !== project.volumes[volumeKey];
    if (volume === undefined || isAlreadyOnDisk) continue;

    // Driver options may put a volume in memory, where a restart erases it. Moving it to a disk would change that
    // behaviour. Setting `unavailableReason` makes disk faults unsupported in the run.
    if (volume.driver_opts !== undefined)
      disks.unavailableReason =
        `the volume ${volumeKey} has \`driver_opts\`, so the lab cannot replace it with a disk for ` +
        'faults. Remove `driver_opts` from the volume in the compose file';

    // An external volume is the lab's copy of a host directory (see ./mounts.ts), so the new disk must start with its
    // files. The Docker name of such a volume is the same as its key in the project.
    const volumeToCopy = volume.external === true ? volumeKey : undefined;
    const diskVolumeName = await disks.create(volumeToCopy);
    if (diskVolumeName !== null) volumes[volumeKey] = { name: diskVolumeName, external: true };
  }

  return { ...project, volumes };
}

/** Returns the innermost mount of the service that contains the directory, or undefined if no mount contains it. */
function findCoveringMount(service: ComposeService | undefined, directory: string) {
  const mounts = service?.volumes ?? [];
  const coveringMounts = mounts.filter(({ target = '' }) => `${directory}/`.startsWith(`${target}/`));
  const longestPathFirst = coveringMounts.toSorted(
    (a, b) => (b.target ?? '').length - (a.target ?? '').length,
  );
  return longestPathFirst[0];
}
