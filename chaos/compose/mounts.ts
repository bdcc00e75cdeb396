/**
 * The lab runs a copy of the user's compose project. In that copy, this file replaces mounts of host paths with volumes
 * that hold copies of the files. A mount is replaced in two cases:
 *
 * - The project could change the user's files through the mount.
 * - The container engine cannot see the files, because it has a different file system from the lab.
 *
 * Mounts that overlap on the host share one volume, so the services still see each other's writes. Secrets and configs
 * are read-only, so they stay as they are if the engine can see them.
 */
import { existsSync, realpathSync } from 'node:fs';
import path from 'node:path';
import { unescapeDollarSigns } from '../backends/docker/compose.ts';
import { HARMLESS_DEVICES } from './host-access.ts';
import { findBoundHostPath, listContainerSettings, mapContainerSettings } from './project.ts';
import type { ContainerSettings, Project } from './project.ts';

type Mount = NonNullable<ContainerSettings['volumes']>[number];

/** A mount of a service or a hook, together with the real path on the host to which it refers. */
interface HostMount {
  readonly mount: Mount;
  readonly hostPath: string;
}

/** Copies host paths into volumes. The implementation is in ./mount-copier.ts. */
export interface HostPathCopier {
  /** The id of a group that services must join in order to write to the copies, or null if they need none. */
  readonly writeGroupId: string | null;
  /** Checks whether this path exists for the lab, while the engine sees no file or a different file there. */
  isHiddenFromEngine(source: string): Promise<boolean>;
  /**
   * Creates the volume and copies `source` into it.
   *
   * @param subpaths The paths below the source that are mounted separately. A missing path becomes a directory, as it
   *   would on the host.
   * @returns The path of the copy in the volume, which is '.' if the source is a directory.
   */
  copy(source: string, volume: string, subpaths: readonly string[]): Promise<string>;
}

/** The directory in which compose puts a secret or a config whose `target` is not an absolute path. */
const DEFAULT_DIRECTORIES = { secrets: '/run/secrets', configs: '/' } as const;

/**
 * Copies the host paths that need a copy, and returns the project with mounts of these copies.
 *
 * @param projectCopy The result of `createProjectCopy`.
 * @throws Any error that the copier throws.
 */
export async function replaceHostMountsWithCopies(
  projectCopy: Project,
  copier: HostPathCopier,
): Promise<Project> {
  const projectWithSecretMounts = await convertHiddenFilesToMounts(projectCopy, 'secrets', copier);
  const project = await convertHiddenFilesToMounts(projectWithSecretMounts, 'configs', copier);
  const hostMounts = listHostMounts(project);

  // A volume that is bound to a host directory is dropped, because all mounts of it are replaced below.
  const volumeEntries = Object.entries(project.volumes).filter(
    ([, volume]) => findBoundHostPath(volume) === null,
  );
  const replacements = new Map<Mount, Mount>();

  for (const [index, root] of listOutermostPaths(hostMounts).entries()) {
    const mountsInRoot = hostMounts.filter(({ hostPath }) => isWithin(hostPath, root));
    const needsCopy = mountsInRoot.some(canChangeHost) || (await copier.isHiddenFromEngine(root));
    if (!needsCopy) continue;

    const volumeName = `${project.name}-mount-${index}`;
    const relativePaths = mountsInRoot.map(({ hostPath }) => toRelativePosixPath(root, hostPath));
    const subpaths = relativePaths.filter((relativePath) => relativePath !== '');
    const rootInVolume = await copier.copy(root, volumeName, subpaths);
    volumeEntries.push([volumeName, { name: volumeName, external: true }]);

    for (const { mount, hostPath } of mountsInRoot) {
      const pathInVolume = path.posix.join(rootInVolume, toRelativePosixPath(root, hostPath));
      replacements.set(mount, toVolumeMount(mount, volumeName, pathInVolume));
    }
  }

  const projectWithCopies = mapContainerSettings(project, (settings) =>
    replaceMounts(settings, replacements, copier.writeGroupId),
  );
  return { ...projectWithCopies, volumes: Object.fromEntries(volumeEntries) };
}

/** Turns the secrets or configs that the engine cannot see into read-only host mounts, which are then copied. */
async function convertHiddenFilesToMounts(
  project: Project,
  kind: 'secrets' | 'configs',
  copier: HostPathCopier,
): Promise<Project> {
  const hiddenFileByName = new Map<string, string>();
  for (const [name, { file }] of Object.entries(project[kind] ?? {})) {
    if (file === undefined) continue;

    const hostPath = resolveLinks(unescapeDollarSigns(file));
    if (await copier.isHiddenFromEngine(hostPath)) hiddenFileByName.set(name, file);
  }

  return mapContainerSettings(project, (settings) => {
    const references = settings[kind] ?? [];
    const { hidden = [], visible = [] } = Object.groupBy(references, ({ source }) =>
      hiddenFileByName.has(source) ? 'hidden' : 'visible',
    );
    if (hidden.length === 0) return settings;

    const existingMounts = settings.volumes ?? [];
    const newMounts = hidden.map(({ source, target = source }) => ({
      type: 'bind',
      source: hiddenFileByName.get(source),
      target: path.posix.resolve(DEFAULT_DIRECTORIES[kind], target),
      read_only: true,
    }));
    return { ...settings, [kind]: visible, volumes: [...existingMounts, ...newMounts] };
  });
}

/** Lists the mounts of all services and hooks that refer to the host, except for harmless devices such as /dev/null. */
function listHostMounts(project: Project): readonly HostMount[] {
  const allSettings = Object.values(project.services).flatMap(listContainerSettings);
  const allMounts = allSettings.flatMap((settings) => settings.volumes ?? []);
  const hostMounts: HostMount[] = [];
  for (const mount of allMounts) {
    const hostPath = findHostPath(mount, project);
    if (hostPath !== null && !HARMLESS_DEVICES.test(hostPath)) hostMounts.push({ mount, hostPath });
  }
  return hostMounts;
}

/** Lists the mounted host paths that are not inside another mounted path. */
function listOutermostPaths(hostMounts: readonly HostMount[]): readonly string[] {
  const hostPaths = [...new Set(hostMounts.map(({ hostPath }) => hostPath))];
  const isNested = (hostPath: string): boolean =>
    hostPaths.some((otherPath) => otherPath !== hostPath && isWithin(hostPath, otherPath));
  return hostPaths.filter((hostPath) => !isNested(hostPath));
}

/** Returns the real host path behind a mount, or null if the mount does not refer to the host. */
function findHostPath(mount: Mount, project: Project): string | null {
  const source = mount.source ?? '';
  const basePath = mount.type === 'bind' ? source : findBoundHostPath(project.volumes[source] ?? {});
  if (basePath === null) return null;

  const escapedPath = path.join(basePath, mount.volume?.subpath ?? '');
  return resolveLinks(unescapeDollarSigns(escapedPath));
}

/**
 * Resolves the symbolic links in the longest readable part of a path. The end of the path may be missing, or it may be
 * in a directory that only another user can read.
 */
function resolveLinks(file: string): string {
  try {
    return realpathSync.native(file);
  } catch {
    const parent = path.dirname(file);
    return parent === file ? file : path.join(resolveLinks(parent), path.basename(file));
  }
}

/**
 * Checks whether the mount can change files on the host. Even a read-only mount can do so in four cases:
 *
 * - It mounts a volume that is bound to a host directory. The engine may fill that volume with files from the image.
 * - The host path is missing. The engine then creates it.
 * - It has the option `z` or `Z`. The engine then changes the files' SELinux label, which can lock containers out.
 * - It has the option `recursive: writable`, which leaves the file systems that are mounted below it writable.
 */
function canChangeHost({ mount, hostPath }: HostMount): boolean {
  const changesLabel = mount.bind?.selinux !== undefined;
  const isWritable = mount.read_only !== true || mount.bind?.recursive === 'writable';
  return isWritable || mount.type === 'volume' || !existsSync(hostPath) || changesLabel;
}

/** Returns a mount with the same destination and permissions that refers to a path in the given volume. */
function toVolumeMount(mount: Mount, volumeName: string, subpath: string): Mount {
  // `nocopy` keeps the engine from filling the volume with files from the image, which a bind mount never gets.
  const nocopy = mount.type === 'bind' || mount.volume?.nocopy === true;
  const options = subpath === '.' ? { nocopy } : { nocopy, subpath: escapeDollarSigns(subpath) };
  return {
    type: 'volume',
    source: volumeName,
    target: mount.target,
    read_only: mount.read_only,
    volume: options,
  };
}

/** Replaces the mounts in the settings. A container that mounts a copy also joins `writeGroup`, if given. */
function replaceMounts(
  settings: ContainerSettings,
  replacements: ReadonlyMap<Mount, Mount>,
  writeGroup: string | null,
): ContainerSettings {
  const { volumes: mounts = [], group_add: groups = [] } = settings;
  if (!mounts.some((mount) => replacements.has(mount))) return settings;

  const volumes = mounts.map((mount) => replacements.get(mount) ?? mount);
  if (writeGroup === null) return { ...settings, volumes };

  const uniqueGroups = new Set([...groups, writeGroup]);
  return { ...settings, volumes, group_add: [...uniqueGroups] };
}

/**
 * Returns whether the paths are equal or the first is below the second. A separator is appended to both, so that `/ab`
 * does not count as below `/a`.
 */
function isWithin(innerPath: string, outerPath: string): boolean {
  return path.join(innerPath, path.sep).startsWith(path.join(outerPath, path.sep));
}

function toRelativePosixPath(root: string, hostPath: string): string {
  return path.relative(root, hostPath).replaceAll(path.sep, '/');
}

/** Compose reads `$$` as a literal dollar sign. */
function escapeDollarSigns(text: string): string {
  return text.split('$').join('$$');
}
