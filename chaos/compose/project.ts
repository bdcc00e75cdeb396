/**
 * The lab never touches a running project. It starts a copy of its own, with other names for containers, networks,
 * volumes and ports, and with the labels by which `chaos clean` finds them.
 */
import path from 'node:path';
import { z } from 'zod';
import { compose } from '../backends/docker/compose.ts';
import type { ComposeOptions } from '../backends/docker/compose.ts';
import { mapValues } from '../core/util/map-values.ts';
import { isTcp, numberOf } from '../core/util/port.ts';
import type { Port } from '../core/util/port.ts';

const Labels = z.record(z.string(), z.string()).optional();
const Shared = z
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

const Files = z.record(z.string(), z.looseObject({ file: z.string().optional() })).optional();

const FileReferences = z
  .array(z.looseObject({ source: z.string(), target: z.string().optional() }))
  .optional();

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

/** What `docker compose config` prints, as far as the lab reads it. */
export const Project = z.looseObject({
  name: z.string(),
  services: z.record(z.string(), ComposeService),
  networks: Shared,
  volumes: Shared,
  secrets: Files,
  configs: Files,
});
export type Project = z.infer<typeof Project>;

/** What compose is told on its command line. */
export interface Sources {
  readonly compose: readonly string[];
  readonly profiles?: readonly string[];
  readonly 'env-files'?: readonly string[];
}

/** @param name of the project; null: the one that compose would choose. @throws BadFileError */
export async function readProject(
  { compose: files, profiles = [], 'env-files': envFiles = [] }: Sources,
  name: string | null,
  options: ComposeOptions,
): Promise<Project> {
  const given = {
    '-p': name === null ? [] : [name],
    '-f': files,
    '--profile': profiles,
    '--env-file': envFiles,
  };
  const args = Object.entries(given).flatMap(([flag, values]) => values.flatMap((value) => [flag, value]));
  return Project.parse(JSON.parse(await compose([...args, 'config', '--format', 'json'], options)));
}

/** The services that must complete before another one starts, such as migrations. */
export function awaitedJobsOf({ services }: Project): ReadonlySet<string> {
  const awaited = Object.values(services).flatMap(({ depends_on: all = {} }) => Object.entries(all));
  return new Set(
    awaited.flatMap(([name, { condition }]) => (condition === 'service_completed_successfully' ? name : [])),
  );
}

/** The part of a target that shapes the copy. */
interface Copied {
  readonly name: string;
  readonly services: Readonly<
    Record<string, { readonly replicas: number; readonly ports: Readonly<Record<string, Port>> }>
  >;
}

/**
 * The result still has the host's mounts: pass it through `withCopiedMounts` before starting it.
 * @param project one that `refuseUnfit` has accepted
 */
export function copyOf(project: Project, target: Copied, labels: Readonly<Record<string, string>>): Project {
  const renamed = (all: Project['networks']): Project['networks'] =>
    mapValues(all, (one, name) => ({
      ...one,
      name: `${project.name}_${name}`,
      labels: { ...one.labels, ...labels },
    }));
  // Other services may run the image that one builds.
  const builders = Object.entries(project.services).filter(([, { build }]) => build !== undefined);
  const services = mapValues(project.services, (service, name) => {
    const {
      container_name: fixed,
      scale,
      deploy,
      build,
      ports: _published,
      profiles: _on,
      ...rest
    } = service;
    const { tags: _tags, cache_to: _cache, ...building } = build ?? {};
    const isItsImage = ([, { image }]: (typeof builders)[number]): boolean =>
      image !== undefined && image === service.image;
    const builder = build === undefined ? builders.find(isItsImage)?.[0] : name;
    const listed = Object.hasOwn(target.services, name) ? target.services[name] : undefined;
    // Only the owner of a network can publish the ports in it.
    const inNetwork = Object.entries(target.services).filter(
      ([one]) => networkOwnerOf(one, project) === name,
    );
    return {
      ...rest,
      ...(build !== undefined && { build: building }),
      ...(builder !== undefined && { image: builtImageOf(target, builder) }),
      ...(fixed !== undefined && aliased(rest['networks'], fixed)),
      // Drop the user's labels: with them, a proxy on this machine could send real requests to the copy.
      labels,
      deploy: { ...deploy, replicas: listed?.replicas ?? scale ?? deploy?.replicas ?? 1 },
      ports: [...new Set(inNetwork.flatMap(([, { ports }]) => Object.values(ports)))].map((port) => ({
        target: numberOf(port),
        ...(!isTcp(port) && { protocol: 'udp' }),
        host_ip: '127.0.0.1',
      })),
    };
  });
  return { ...project, services, networks: renamed(project.networks), volumes: renamed(project.volumes) };
}

/** A build must not replace an image of the user's. */
export function builtImageOf(target: Pick<Copied, 'name'>, service: string): string {
  return `aethel-target/${target.name}-${service.toLowerCase()}`;
}

/** Other services may know a container by its fixed name. */
function aliased(networks: unknown, name: string): object {
  if (networks === undefined) return {};
  const joined = networks as Readonly<Record<string, { readonly aliases?: readonly string[] } | null>>;
  return { networks: mapValues(joined, (one) => ({ ...one, aliases: [...(one?.aliases ?? []), name] })) };
}

/** @param test a health check as compose and the engine write it */
export function commandOf([kind = 'NONE', ...words]: readonly string[] = []): readonly string[] | null {
  if (kind === 'NONE') return null;
  return kind === 'CMD-SHELL' ? ['/bin/sh', '-c', ...words] : words;
}

/** @returns the host's directory, if the volume's options make it a bind mount */
export function boundPathOf({
  driver = 'local',
  driver_opts: options,
}: Project['volumes'][string]): string | null {
  const { device, o: flags } = options ?? {};
  const isBind = driver === 'local' && typeof flags === 'string' && /(^|,)r?bind(,|$)/.test(flags);
  return isBind && typeof device === 'string' && path.isAbsolute(device) ? device : null;
}

/** Follows `network_mode`; compose refuses a cycle. @returns the service whose network it uses; null: it has none */
export function networkOwnerOf(name: string, project: Project): string | null {
  const mode = project.services[name]?.network_mode;
  if (mode === 'none') return null;
  return mode?.startsWith('service:') === true
    ? networkOwnerOf(mode.slice('service:'.length), project)
    : name;
}
