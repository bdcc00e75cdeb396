/**
 * Creates a copy of a container with some changes, such as another image or further environment variables. The lab
 * needs this because Docker Compose cannot give one replica of a service its own settings.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ContainerRuntimeClient } from 'testcontainers';
import type { Container, ContainerInspection } from './engine.ts';

/** The ways in which a clone differs from the original container. */
export interface ContainerChanges {
  /** The name of the clone. By default the clone takes the name of the original, which must have been removed first. */
  readonly name?: string;
  readonly image?: string;
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  /** Environment variables that are added to the variables of the original. */
  readonly env?: Readonly<Record<string, string>>;
  /** Labels that are added to the labels of the original. */
  readonly labels?: Readonly<Record<string, string>>;
  /** Maps a path in the container to the volume to mount there. The volume replaces any original mount at that path. */
  readonly volumes?: Readonly<Record<string, string>>;
}

type ContainerConfig = Partial<ContainerInspection['Config']>;

/** Matches a bind (`source:target`) whose source is an anonymous volume. Such a volume is named by 64 hex digits. */
const ANONYMOUS_VOLUME_BIND = /^[0-9a-f]{64}:/;

/** Creates a clone of the container, but does not start it. The clone gets new, empty anonymous volumes. */
export async function cloneContainer(
  engine: ContainerRuntimeClient,
  original: ContainerInspection,
  changes: ContainerChanges,
): Promise<Container> {
  const { dockerode } = engine.container;
  // The engine reports a container's name with a leading slash.
  const originalName = original.Name.slice(1);
  const { name = originalName, image, entrypoint, command, env = {}, labels, volumes = {} } = changes;

  let config: ContainerConfig = original.Config;
  if (image !== undefined) {
    const originalImage = await dockerode.getImage(original.Image).inspect();
    config = removeImageDefaults(original.Config, originalImage.Config);
  }

  const overrides: { Hostname?: string; Entrypoint?: string[]; Cmd?: string[] } = {};
  // An empty host name makes the engine choose a new host name for the clone.
  if (name !== originalName) overrides.Hostname = '';
  if (entrypoint !== undefined) overrides.Entrypoint = [...entrypoint];
  if (command !== undefined) overrides.Cmd = [...command];

  return dockerode.createContainer({
    ...config,
    name,
    Image: image ?? original.Config.Image,
    ...overrides,
    Env: mergeEnvironment(config.Env ?? [], env),
    Labels: { ...config.Labels, ...labels },
    HostConfig: createHostConfig(original, volumes),
    NetworkingConfig: { EndpointsConfig: createNetworkEndpoints(original, originalName) },
  });
}

/**
 * Removes the settings that came from the original image. The engine has merged these settings into the container's
 * configuration, where they would override the defaults of the clone's new image.
 */
function removeImageDefaults(
  config: ContainerConfig,
  imageConfig: Pick<ContainerConfig, 'Env' | 'Labels'>,
): ContainerConfig {
  const imageVariables = imageConfig.Env ?? [];
  const containerVariables = config.Env ?? [];

  return {
    ...omitDefaultValues(config, imageConfig),
    Env: containerVariables.filter((variable) => !imageVariables.includes(variable)),
    Labels: omitDefaultValues(config.Labels ?? {}, imageConfig.Labels ?? {}) as Record<string, string>,
  };
}

/** Returns the properties of `values` that differ from the property of the same name in `defaults`. */
function omitDefaultValues<T extends object>(values: T, defaults: object): Partial<T> {
  const changedEntries = Object.entries(values).filter(
    ([key, value]) => !isDeepStrictEqual(value, Reflect.get(defaults, key)),
  );
  return Object.fromEntries(changedEntries) as Partial<T>;
}

/** Adds variables to a list of `NAME=value` lines. An added variable replaces an original variable of the same name. */
function mergeEnvironment(
  originalLines: readonly string[],
  addedVariables: Readonly<Record<string, string>>,
): string[] {
  const keptLines = originalLines.filter((line) => {
    const [variableName = ''] = line.split('=', 1);
    return !Object.hasOwn(addedVariables, variableName);
  });
  const addedLines = Object.entries(addedVariables).map((nameAndValue) => nameAndValue.join('='));
  return [...keptLines, ...addedLines];
}

/** Copies the host configuration of the original, and mounts the given volumes in place of the original's mounts. */
function createHostConfig(
  original: ContainerInspection,
  volumesByPath: Readonly<Record<string, string>>,
): ContainerInspection['HostConfig'] {
  const isPathReplaced = (containerPath: string): boolean => Object.hasOwn(volumesByPath, containerPath);
  const binds = original.HostConfig.Binds ?? [];

  // Podman lists an anonymous volume as a bind with a generated name. If the clone kept that bind, the volume would
  // count as a named volume, and would not be removed with the clone. Each such bind is therefore turned into a mount
  // without a source, which creates a new anonymous volume.
  const { anonymous: anonymousBinds = [], named: namedBinds = [] } = Object.groupBy(binds, (bind) =>
    ANONYMOUS_VOLUME_BIND.test(bind) ? 'anonymous' : 'named',
  );
  const anonymousMounts = anonymousBinds.map((bind) => ({
    Type: 'volume' as const,
    Source: '',
    Target: getBindTarget(bind),
  }));

  const originalMounts = original.HostConfig.Mounts ?? [];
  const keptMounts = [...originalMounts, ...anonymousMounts].filter((mount) => !isPathReplaced(mount.Target));
  const replacementMounts = Object.entries(volumesByPath).map(([containerPath, volume]) => ({
    Type: 'volume' as const,
    Source: volume,
    Target: containerPath,
  }));

  return {
    ...original.HostConfig,
    Binds: namedBinds.filter((bind) => !isPathReplaced(getBindTarget(bind))),
    Mounts: [...keptMounts, ...replacementMounts],
  };
}

/** Returns the path in the container from a bind of the form `source:target[:options]`. */
function getBindTarget(bind: string): string {
  return bind.split(':')[1] ?? '';
}

/**
 * Returns the settings with which the clone joins the networks of the original, by network name. The clone keeps all
 * DNS aliases except the name and the short id of the original.
 */
function createNetworkEndpoints(original: ContainerInspection, originalName: string) {
  const entries = Object.entries(original.NetworkSettings.Networks).map(([networkName, endpoint]) => {
    const aliases = (endpoint.Aliases ?? []) as readonly string[];
    const keptAliases = aliases.filter((alias) => alias !== originalName && !original.Id.startsWith(alias));
    return [networkName, { Aliases: keptAliases, IPAMConfig: endpoint.IPAMConfig as object }] as const;
  });
  return Object.fromEntries(entries);
}
