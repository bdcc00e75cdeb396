/** Where the services of a target keep their data: in volumes of the lab's own copy, which may lie on its disks. */
import type { Disks } from '../backends/docker/disks.ts';
import { mapValues } from '../core/util/map-values.ts';
import type { ComposeService, Project } from './project.ts';
import type { Description } from './target.ts';

type Services = Pick<Description, 'services'>;

/** Gives each replica a volume for its `disk`, unless the project has a mount for it. */
export function withVolumes(project: Project, target: Services): Project {
  const services = mapValues(project.services, (service, name) => {
    const disk = target.services[name]?.disk;
    if (disk === undefined || mountOf(service, disk) !== undefined) return service;
    return { ...service, volumes: [...(service.volumes ?? []), { type: 'volume', target: disk }] };
  });
  return { ...project, services };
}

/** Puts the named volumes with data on disks. Compose cannot do that for a replica's own volume. */
export async function withDisks(
  project: Project,
  target: Services,
  disks: Pick<Disks, 'create' | 'lack'>,
): Promise<Project> {
  const volumes = { ...project.volumes };
  for (const [name, { disk }] of Object.entries(target.services)) {
    const source = disk === undefined ? undefined : mountOf(project.services[name], disk)?.source;
    const old = volumes[source ?? ''];
    if (source === undefined || old === undefined || old !== project.volumes[source]) continue;
    // On a real disk, a volume in memory would keep what it should lose.
    if (old.driver_opts !== undefined) disks.lack = `the volume ${source} is not a plain volume`;
    // An external volume is the lab's copy of a directory, and has the name of its key.
    const made = await disks.create(old.external === true ? source : undefined);
    if (made !== null) volumes[source] = { name: made, external: true };
  }
  return { ...project, volumes };
}

function mountOf(service: ComposeService | undefined, directory: string) {
  return service?.volumes
    ?.filter(({ target = '' }) => `${directory}/`.startsWith(`${target}/`))
    .toSorted((a, b) => (b.target ?? '').length - (a.target ?? '').length)[0];
}
