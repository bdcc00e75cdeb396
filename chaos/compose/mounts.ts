/**
 * Replaces the host mounts that a project could change with volumes that hold copies. Mounts that overlap on the host
 * share one volume, so services still see each other's writes. Secrets and configs stay: compose mounts them read-only.
 */
import { existsSync, realpathSync } from 'node:fs';
import path from 'node:path';
import { COMMON_DEVICES } from './powers.ts';
import { mapValues } from '../core/util/map-values.ts';
import { boundPathOf } from './project.ts';
import type { ComposeService, Project } from './project.ts';

type Mount = NonNullable<ComposeService['volumes']>[number];

export interface Copier {
  /** a group that services need in order to write to the copies */
  readonly group: string | null;
  /**
   * Creates the volume, with a copy of `source`.
   * @param subpaths mounted paths below the source. Missing ones become directories, as they would on the host
   * @returns where the copy is in the volume; '.' for a directory
   */
  copy(source: string, volume: string, subpaths: readonly string[]): Promise<string>;
}

/** @param project the result of `copyOf`. @throws what the copier throws */
export async function withCopiedMounts(project: Project, copier: Copier): Promise<Project> {
  const mounts = Object.values(project.services)
    .flatMap(({ volumes = [] }) => volumes)
    .flatMap((mount) => {
      const source = hostPathOf(mount, project);
      return source === null || COMMON_DEVICES.test(source) ? [] : [{ mount, source }];
    });
  const sources = [...new Set(mounts.map(({ source }) => source))];
  const roots = sources.filter((one) => !sources.some((other) => other !== one && isWithin(one, other)));
  const volumes = Object.entries(project.volumes).filter(([, volume]) => boundPathOf(volume) === null);
  const replaced = new Map<Mount, Mount>();
  for (const [index, root] of roots.entries()) {
    const sharing = mounts.filter(({ source }) => isWithin(source, root));
    if (!sharing.some(({ mount, source }) => changesHost(mount, source))) continue;
    const name = `${project.name}-mount-${index}`;
    const below = (source: string): string => path.relative(root, source).replaceAll(path.sep, '/');
    const subpaths = sharing.map(({ source }) => below(source)).filter(Boolean);
    const place = await copier.copy(root, name, subpaths);
    volumes.push([name, { name, external: true }]);
    for (const { mount, source } of sharing)
      replaced.set(mount, inVolume(mount, name, path.posix.join(place, below(source))));
  }
  const services = mapValues(project.services, (service) => {
    const { volumes: own = [], group_add: groups = [] } = service;
    if (!own.some((mount) => replaced.has(mount))) return service;
    return {
      ...service,
      volumes: own.map((mount) => replaced.get(mount) ?? mount),
      ...(copier.group !== null && { group_add: [...new Set([...groups, copier.group])] }),
    };
  });
  return { ...project, services, volumes: Object.fromEntries(volumes) };
}

function hostPathOf({ type, source = '', volume }: Mount, project: Project): string | null {
  const base = type === 'bind' ? source : boundPathOf(project.volumes[source] ?? {});
  // Compose prints and reads a dollar sign as two.
  return base === null ? null : resolveLinks(path.join(base, volume?.subpath ?? '').replaceAll('$$', '$'));
}

/** The end of the path may be missing, or in a directory that only another user can read. */
function resolveLinks(file: string): string {
  try {
    return realpathSync.native(file);
  } catch {
    const parent = path.dirname(file);
    return parent === file ? file : path.join(resolveLinks(parent), path.basename(file));
  }
}

function isWithin(inner: string, outer: string): boolean {
  return path.join(inner, path.sep).startsWith(path.join(outer, path.sep));
}

/** Even for a read-only mount, the engine creates a missing source, and fills an empty volume from the image. */
function changesHost(mount: Mount, source: string): boolean {
  return mount.read_only !== true || mount.type === 'volume' || !existsSync(source);
}

function inVolume({ type, target, read_only, volume }: Mount, source: string, subpath: string): Mount {
  const options = {
    nocopy: type === 'bind' || volume?.nocopy === true,
    ...(subpath !== '.' && { subpath: subpath.split('$').join('$$') }),
  };
  return { type: 'volume', source, target, read_only, volume: options };
}
