/**
 * Reads the settings of a user's compose project, and derives the settings of the lab's copy from them.
 *
 * The lab never touches the user's running project. It starts a copy that has its own containers, networks, volumes and
 * published ports. The copy carries the labels of the run, by which the command `chaos clean` finds what a killed run
 * has left behind.
 */
import path from 'node:path';
import { z } from 'zod';
import { runDockerCompose } from '../backends/docker/compose.ts';
import type { ComposeOptions } from '../backends/docker/compose.ts';
import { mapValues } from '../core/util/map-values.ts';
import { isTcp, getPortNumber } from '../core/util/port.ts';
import type { Port } from '../core/util/port.ts';

const Labels = z.record(z.string(), z.string()).optional();

/** The top-level `networks` or `volumes` of a project. */
const NetworksOrVolumes = z
  .record(
    z.string(),
    z.looseObject({
      external: z.unknown().optional(),
      driver: z.string().optional(),
      driver_opts: z.record(z.string(), z.unknown()).optional(),
      labels: Labels,
      ipam: z
        .looseObject({ config: z.array(z.looseObject({ subnet: z.string().optional() })).optional() })
        .optional(),
    }),
  )
  .default({});

/** The top-level `secrets` or `configs` of a project. */
const FileDefinitions = z.record(z.string(), z.looseObject({ file: z.string().optional() })).optional();

/** The `secrets` or `configs` of a service, which refer to the top-level definitions by name. */
const FileReferences = z
  .array(z.looseObject({ source: z.string(), target: z.string().optional() }))
  .optional();

/** The settings of a service that the lab reads. All other settings are preserved. */
const ComposeService = z.looseObject({
  image: z.string().optional(),
  build: z.looseObject({ context: z.string().optional(), dockerfile: z.string().optional() }).optional(),
  container_name: z.string().optional(),
  network_mode: z.string().optional(),
  restart: z.string().optional(),
  pid: z.string().optional(),
  ipc: z.string().optional(),
  scale: z.number().optional(),
  deploy: z.looseObject({ replicas: z.number().optional() }).optional(),
  healthcheck: z
    .looseObject({ test: z.array(z.string()), start_period: z.string(), disable: z.boolean() })
    .partial()
    .optional(),
  depends_on: z.record(z.string(), z.looseObject({ condition: z.string().optional() })).optional(),
  expose: z.array(z.union([z.string(), z.number()])).optional(),
  ports: z
    .array(
      z.looseObject({
        target: z.number(),
        protocol: z.string().optional(),
        published: z.unknown().optional(),
      }),
    )
    .optional(),
  group_add: z.array(z.union([z.string(), z.number()])).optional(),
  secrets: FileReferences,
  configs: FileReferences,
  volumes_from: z.array(z.string()).optional(),
  volumes: z
    .array(
      z.looseObject({
        type: z.string(),
        source: z.string().optional(),
        target: z.string().optional(),
        read_only: z.boolean().optional(),
        volume: z.looseObject({ subpath: z.string().optional(), nocopy: z.boolean().optional() }).optional(),
      }),
    )
    .optional(),
});
export type ComposeService = z.infer<typeof ComposeService>;

/** The output of `docker compose config`. The schema lists the fields that the lab reads, and preserves all others. */
export const Project = z.looseObject({
  name: z.string(),
  services: z.record(z.string(), ComposeService),
  networks: NetworksOrVolumes,
  volumes: NetworksOrVolumes,
  secrets: FileDefinitions,
  configs: FileDefinitions,
});
export type Project = z.infer<typeof Project>;

/** The inputs that compose gets on its command line. */
export interface ComposeSources {
  /** The paths of the compose files. */
  readonly compose: readonly string[];
  readonly profiles?: readonly string[];
  readonly 'env-files'?: readonly string[];
}

/** The parts of a target file, which describes the system under test, that determine the copy of its project. */
interface CopySettings {
  readonly name: string;
  readonly services: Readonly<
    Record<string, { readonly replicas: number; readonly ports: Readonly<Record<string, Port>> }>
  >;
}

/**
 * Runs `docker compose config` and parses its output.
 *
 * @param projectName The name of the project, or null to let compose choose the name.
 * @throws BadFileError if compose rejects the files.
 */
export async function readProject(
  sources: ComposeSources,
  projectName: string | null,
  options: ComposeOptions,
): Promise<Project> {
  const valuesByFlag = {
    '-p': projectName === null ? [] : [projectName],
    '-f': sources.compose,
    '--profile': sources.profiles ?? [],
    '--env-file': sources['env-files'] ?? [],
  };
  const args: string[] = [];
  for (const [flag, values] of Object.entries(valuesByFlag)) {
    for (const value of values) args.push(flag, value);
  }

  const output = await runDockerCompose([...args, 'config', '--format', 'json'], options);
  return Project.parse(JSON.parse(output));
}

/** Returns the names of the services that must complete before another service starts, such as migrations. */
export function listAwaitedJobs({ services }: Project): ReadonlySet<string> {
  const jobs = new Set<string>();
  for (const service of Object.values(services)) {
    for (const [name, { condition }] of Object.entries(service.depends_on ?? {})) {
      if (condition === 'service_completed_successfully') jobs.add(name);
    }
  }
  return jobs;
}

/**
 * Returns the settings for the lab's copy of a project. The result still has the mounts of host paths, so pass it
 * through `replaceHostMountsWithCopies` before starting it.
 *
 * @param project A project that `requireIsolatableProject` has accepted.
 * @param labels The labels of the run, which every container, network and volume of the copy gets.
 */
export function createProjectCopy(
  project: Project,
  target: CopySettings,
  labels: Readonly<Record<string, string>>,
): Project {
  const copyNetworksOrVolumes = (resources: Project['networks']): Project['networks'] =>
    mapValues(resources, (resource, key) => ({
      ...resource,
      name: `${project.name}_${key}`,
      labels: { ...resource.labels, ...labels },
    }));

  const services = mapValues(project.services, (service, serviceName) => {
    // The copy leaves out the fixed container name, the published ports and the profiles.
    const {
      container_name: containerName,
      scale,
      deploy,
      build,
      ports: _publishedPorts,
      profiles: _profiles,
      ...otherSettings
    } = service;
    const serviceCopy: ComposeService = otherSettings;

    if (build !== undefined) {
      // A build of the copy must not overwrite the user's tags or build cache.
      const { tags: _tags, cache_to: _cacheDestinations, ...buildSettings } = build;
      serviceCopy.build = buildSettings;
    }

    // If the project builds the service's image, the copy uses its own build of that image.
    const builderName = build === undefined ? findImageBuilder(service.image, project) : serviceName;
    if (builderName !== undefined) serviceCopy.image = getBuiltImageName(target, builderName);

    // Other services may address the container by its fixed name, so that name becomes a network alias.
    if (containerName !== undefined && service['networks'] !== undefined) {
      serviceCopy['networks'] = addNetworkAlias(service['networks'], containerName);
    }

    // `hasOwn` keeps a service with a name such as `constructor` from matching an inherited property.
    const isListedInTarget = Object.hasOwn(target.services, serviceName);
    const targetReplicas = isListedInTarget ? target.services[serviceName]?.replicas : undefined;
    return {
      ...serviceCopy,
      // The user's labels are dropped, because they could make a reverse proxy send real requests to the copy.
      labels,
      deploy: { ...deploy, replicas: targetReplicas ?? scale ?? deploy?.replicas ?? 1 },
      ports: createPortMappings(serviceName, project, target),
    };
  });

  return {
    ...project,
    services,
    networks: copyNetworksOrVolumes(project.networks),
    volumes: copyNetworksOrVolumes(project.volumes),
  };
}

/**
 * Returns the name of the image that the copy builds for a service. The name has its own prefix, so that a build never
 * replaces one of the user's images.
 */
export function getBuiltImageName(target: Pick<CopySettings, 'name'>, serviceName: string): string {
  return `aethel-target/${target.name}-${serviceName.toLowerCase()}`;
}

/**
 * Converts the `test` of a health check into the command that it runs.
 *
 * @param test The health check as compose and the container engine write it, such as `['CMD', 'pg_isready']`.
 * @returns The command, or null if there is no health check.
 */
export function toHealthCheckCommand(test: readonly string[] = []): readonly string[] | null {
  const [kind = 'NONE', ...words] = test;
  if (kind === 'NONE') return null;
  return kind === 'CMD-SHELL' ? ['/bin/sh', '-c', ...words] : words;
}

/** Returns the host directory of a volume whose driver options make it a bind mount, and null for other volumes. */
export function findBoundHostPath(volume: Project['volumes'][string]): string | null {
  const { driver = 'local', driver_opts: driverOptions } = volume;
  const { device, o: mountOptions } = driverOptions ?? {};

  const hasBindOption = typeof mountOptions === 'string' && /(^|,)r?bind(,|$)/.test(mountOptions);
  if (driver !== 'local' || !hasBindOption) return null;
  return typeof device === 'string' && path.isAbsolute(device) ? device : null;
}

/**
 * Follows `network_mode: service:…` to the service that owns the network. The search ends because compose rejects
 * cycles.
 *
 * @returns The name of the owner, which may be the service itself, or null if the service has no network.
 */
export function findNetworkOwner(serviceName: string, project: Project): string | null {
  const mode = project.services[serviceName]?.network_mode;
  if (mode === 'none') return null;
  if (mode === undefined || !mode.startsWith('service:')) return serviceName;

  const joinedService = mode.slice('service:'.length);
  return findNetworkOwner(joinedService, project);
}

/** Returns the name of the service that builds this image. A service may run an image that another service builds. */
function findImageBuilder(image: string | undefined, project: Project): string | undefined {
  if (image === undefined) return undefined;

  for (const [serviceName, service] of Object.entries(project.services)) {
    if (service.build !== undefined && service.image === image) return serviceName;
  }
  return undefined;
}

/** Returns the `networks` setting of a service, with the alias added in each network. */
function addNetworkAlias(networks: unknown, alias: string): object {
  const settingsByNetwork = networks as Readonly<
    Record<string, { readonly aliases?: readonly string[] } | null>
  >;
  return mapValues(settingsByNetwork, (settings) => {
    const existingAliases = settings?.aliases ?? [];
    return { ...settings, aliases: [...existingAliases, alias] };
  });
}

/**
 * Returns the `ports` setting of a service in the copy. It publishes the target's ports on free ports of the loopback
 * interface. If several services share a network, only its owner can publish ports, so the owner publishes them all.
 */
function createPortMappings(serviceName: string, project: Project, target: CopySettings) {
  const servicesInNetwork = Object.entries(target.services).filter(
    ([name]) => findNetworkOwner(name, project) === serviceName,
  );
  const ports = new Set(servicesInNetwork.flatMap(([, service]) => Object.values(service.ports)));

  return Array.from(ports, (port) => {
    const protocolSetting = isTcp(port) ? {} : { protocol: 'udp' };
    // In a port mapping, compose calls the container's port `target`. Without `published`, it picks a free host port.
    return { target: getPortNumber(port), ...protocolSetting, host_ip: '127.0.0.1' };
  });
}
