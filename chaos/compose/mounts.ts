/**
 * Replaces host mounts with volumes that hold copies: the mounts that a project could change, and those whose files the
 * engine cannot see, because it has another file system than the lab. Mounts that overlap on the host share one volume,
 * so services still see each other's writes. Secrets and configs stay if the engine sees them: they are read-only.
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
  /** Whether this path exists for the lab, while the engine has no such file or another one. */
  isHiddenFromEngine(source: string): Promise<boolean>;
  /**
   * Creates the volume, with a copy of `source`.
   * @param subpaths mounted paths below the source. Missing ones become directories, as they would on the host
   * @returns where the copy is in the volume; '.' for a directory
   */
  copy(source: string, volume: string, subpaths: readonly string[]): Promise<string>;
}

/** The directory in which compose puts a secret or a config, unless its target is an absolute path. */
const DEFAULT_DIRECTORIES = { secrets: '/run/secrets', configs: '/' } as const;

/** @param original the result of `copyOf`. @throws what the copier throws */
export async function withCopiedMounts(original: Project, copier: Copier): Promise<Project> {
  const project = await mountHiddenFiles(
    await mountHiddenFiles(original, 'secrets', copier),
    'configs',
    copier,
  );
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
    const isChanged = sharing.some(({ mount, source }) => changesHost(mount, source));
    if (!isChanged && !(await copier.isHiddenFromEngine(root))) continue;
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

/** Turns the secrets or configs that the engine cannot see into read-only host mounts, which are then copied. */
async function mountHiddenFiles(
  project: Project,
  kind: 'secrets' | 'configs',
  copier: Copier,
): Promise<Project> {
  const hiddenFiles = new Map<string, string>();
  for (const [name, { file }] of Object.entries(project[kind] ?? {}))
    if (file !== undefined && (await copier.isHiddenFromEngine(resolveLinks(file.replaceAll('$$', '$')))))
      hiddenFiles.set(name, file);

  const services = mapValues(project.services, (service) => {
    const { hidden = [], visible = [] } = Object.groupBy(service[kind] ?? [], ({ source }) =>
      hiddenFiles.has(source) ? 'hidden' : 'visible',
    );
    if (hidden.length === 0) return service;
    const mounts = hidden.map(({ source, target = source }) => ({
      type: 'bind',
      source: hiddenFiles.get(source),
      target: path.posix.resolve(DEFAULT_DIRECTORIES[kind], target),
      read_only: true,
    }));
    return { ...service, [kind]: visible, volumes: [...(service.volumes ?? []), ...mounts] };
  });
  return { ...project, services };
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
