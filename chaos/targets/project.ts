/**
 * The lab never touches a running project. It starts a copy of its own, with other names for containers, networks,
 * volumes and ports, and with the labels by which `chaos clean` finds them. It refuses a project whose copy would
 * share something with the machine. That guards against accidents; it is not a sandbox.
 */
import path from 'node:path';
import { z } from 'zod';
import { compose } from '../backends/containers/compose.ts';
import type { ComposeOptions } from '../backends/containers/compose.ts';
import { BadFileError } from '../kernel/files.ts';
import { leadsIntoMachine, powersOf } from './powers.ts';
import type { Description } from './target.ts';

const Labels = z.record(z.string(), z.string()).optional();
const Shared = z
  .record(
    z.string(),
    z.looseObject({
      external: z.unknown().optional(),
      driver: z.string().optional(),
      driver_opts: z.record(z.string(), z.unknown()).optional(),
      labels: Labels,
    }),
  )
  .default({});

const Files = z.record(z.string(), z.looseObject({ file: z.string().optional() })).optional();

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
  healthcheck: z.looseObject({}).optional(),
  expose: z.array(z.union([z.string(), z.number()])).optional(),
  ports: z.array(z.looseObject({ target: z.number(), protocol: z.string().optional() })).optional(),
  group_add: z.array(z.union([z.string(), z.number()])).optional(),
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

/** @param name of the project; null: the one that compose would choose. @throws BadFileError */
export async function readProject(
  files: readonly string[],
  name: string | null,
  options: ComposeOptions,
): Promise<Project> {
  const args = [...(name === null ? [] : ['-p', name]), ...files.flatMap((file) => ['-f', file])];
  return Project.parse(JSON.parse(await compose([...args, 'config', '--format', 'json'], options)));
}

/** The options of a network that affect only the copy's own bridge. */
const OWN_BRIDGE =
  /^com\.docker\.network\.(driver\.mtu|bridge\.(enable_icc|enable_ip_masquerade|host_binding_ipv4))$/;

type Copied = Pick<Description, 'name' | 'file' | 'services'>;

/**
 * The result still has the host's mounts: pass it through `withCopiedMounts` before starting it.
 * @throws BadFileError listing all reasons to refuse the project
 */
export function copyOf(project: Project, target: Copied, labels: Readonly<Record<string, string>>): Project {
  const refusals = [...refusalsOf(project, target)];
  if (refusals.length > 0) throw new BadFileError(refusals.map((why) => `${target.file}: ${why}`).join('\n'));
  const renamed = (all: Project['networks']): Project['networks'] =>
    mapValues(all, (one, name) => ({
      ...one,
      name: `${project.name}_${name}`,
      labels: { ...one.labels, ...labels },
    }));
  // A build must not replace an image of the user's. Other services may run the same image.
  const builtAs = (name: string): string => `aethel-target/${target.name}-${name.toLowerCase()}`;
  const builders = Object.entries(project.services).filter(([, { build }]) => build !== undefined);
  const services = mapValues(project.services, (service, name) => {
    const { container_name: fixed, scale, deploy, build, ports: _published, ...rest } = service;
    const { tags: _tags, cache_to: _cache, ...building } = build ?? {};
    const isItsImage = ([, { image }]: (typeof builders)[number]): boolean =>
      image !== undefined && image === service.image;
    const builder = build === undefined ? builders.find(isItsImage)?.[0] : name;
    const struck = Object.hasOwn(target.services, name) ? target.services[name] : undefined;
    return {
      ...rest,
      ...(build !== undefined && { build: building }),
      ...(builder !== undefined && { image: builtAs(builder) }),
      ...(fixed !== undefined && aliased(rest['networks'], fixed)),
      // Drop the user's labels: with them, a proxy on this machine could send real requests to the copy.
      labels,
      deploy: { ...deploy, replicas: struck?.replicas ?? scale ?? deploy?.replicas ?? 1 },
      ports: [...new Set(Object.values(struck?.ports ?? {}))].map((port) => ({
        target: port,
        host_ip: '127.0.0.1',
      })),
    };
  });
  return { ...project, services, networks: renamed(project.networks), volumes: renamed(project.volumes) };
}

/** Other services may know a container by its fixed name. */
function aliased(networks: unknown, name: string): object {
  if (networks === undefined) return {};
  const joined = networks as Readonly<Record<string, { readonly aliases?: readonly string[] } | null>>;
  return { networks: mapValues(joined, (one) => ({ ...one, aliases: [...(one?.aliases ?? []), name] })) };
}

function* refusalsOf(project: Project, target: Copied): Generator<string> {
  const { services, networks, volumes, secrets = {}, configs = {} } = project;
  const reaches = (who: string, source: string): string =>
    `${who} can reach into this machine through ${source}: sockets, devices, the kernel or the engine's files`;
  for (const name of Object.keys(target.services)) {
    if (!Object.hasOwn(services, name))
      yield `the compose project has no service ${name}, only ${Object.keys(services).join(', ')}`;
    else if (services[name]?.network_mode !== undefined) yield `${name} has no network of its own to disturb`;
  }
  for (const [name, service] of Object.entries(services)) {
    const { network_mode: mode = 'none', pid = '', volumes_from: lent = [], volumes: mounts = [] } = service;
    if (mode !== 'none' && !mode.startsWith('service:'))
      yield `${name} uses a network outside the project: ${mode}`;
    if (pid !== '' && !pid.startsWith('service:')) yield `${name} sees processes outside the project: ${pid}`;
    if (/^(host|container:)/.test(service.ipc ?? '')) yield `${name} shares memory outside the project`;
    for (const power of powersOf(service)) yield `${name} has power over this machine: ${power}`;
    for (const from of lent) if (from.startsWith('container:')) yield `${name} uses the volumes of ${from}`;
    for (const { type, source = '' } of mounts)
      if (type === 'npipe' || (type === 'bind' && leadsIntoMachine(source))) yield reaches(name, source);
  }
  // Compose mounts these files.
  for (const [kind, all] of Object.entries({ secret: secrets, config: configs }))
    for (const [name, { file }] of Object.entries(all))
      if (file !== undefined && leadsIntoMachine(file)) yield reaches(`the ${kind} ${name}`, file);
  for (const [name, { external = false, driver = 'bridge', driver_opts: options = {} }] of Object.entries(
    networks,
  )) {
    if (external !== false) yield `the network ${name} is external`;
    else if (driver !== 'bridge') yield `the network ${name} reaches beyond this machine: ${driver}`;
    else
      for (const option of Object.keys(options))
        if (!OWN_BRIDGE.test(option))
          yield `the network ${name} configures this machine's network: ${option}`;
  }
  for (const [name, volume] of Object.entries(volumes)) {
    const { external = false, driver = 'local', driver_opts: options } = volume;
    const remedy = 'mount a plain volume or a directory instead, in a second compose file';
    const { device = 'tmpfs', type = 'tmpfs' } = options ?? {};
    const isElsewhere = driver !== 'local' || device !== 'tmpfs' || type !== 'tmpfs';
    if (external !== false) yield `the volume ${name} is external; ${remedy}`;
    else if (typeof device === 'string' && leadsIntoMachine(device))
      yield reaches(`the volume ${name}`, device);
    else if (isElsewhere && boundPathOf(volume) === null)
      yield `the volume ${name} stores its data outside the project, where the lab cannot copy it; ${remedy}`;
  }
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

export function mapValues<A, B>(
  all: Readonly<Record<string, A>>,
  map: (one: A, name: string) => B,
): Record<string, B> {
  return Object.fromEntries(Object.entries(all).map(([name, one]) => [name, map(one, name)]));
}
