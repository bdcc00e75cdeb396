/** Creates a container like one that compose made. Compose itself cannot give one replica settings of its own. */
import { isDeepStrictEqual } from 'node:util';
import type { ContainerRuntimeClient } from 'testcontainers';
import type { Container, ContainerInspection } from './engine.ts';

export interface ContainerChanges {
  /** default: the original's, which must be gone by then */
  readonly name?: string;
  readonly image?: string;
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  /** added to the original's */
  readonly env?: Readonly<Record<string, string>>;
  /** added to the original's */
  readonly labels?: Readonly<Record<string, string>>;
  /** by path in the container: the volume that is mounted there instead */
  readonly volumes?: Readonly<Record<string, string>>;
}

const ANONYMOUS_VOLUME = /^[0-9a-f]{64}:/;

/** The clone does not run yet. Its anonymous volumes are new. */
export async function cloneContainer(
  engine: ContainerRuntimeClient,
  original: ContainerInspection,
  changes: ContainerChanges,
): Promise<Container> {
  const { dockerode } = engine.container;
  const oldName = original.Name.slice(1);
  const { name = oldName, image, entrypoint, command, env = {}, labels, volumes = {} } = changes;
  const config =
    image === undefined
      ? original.Config
      : withoutDefaults(original.Config, (await dockerode.getImage(original.Image).inspect()).Config);
  const { Binds, Mounts } = original.HostConfig;
  // Podman lists an anonymous volume as a bind. Given by its name, it would outlive the clone.
  const { anonymous = [], named = [] } = Object.groupBy(Binds ?? [], (bind) =>
    ANONYMOUS_VOLUME.test(bind) ? 'anonymous' : 'named',
  );
  const anonymousMounts = anonymous.map((bind) => ({
    Type: 'volume' as const,
    Source: '',
    Target: bind.split(':')[1] ?? '',
  }));
  const stays = (target = ''): boolean => !Object.hasOwn(volumes, target);
  const networks = Object.entries(original.NetworkSettings.Networks).map(([network, joined]) => {
    const aliases = (joined.Aliases ?? []) as readonly string[];
    const Aliases = aliases.filter((alias) => alias !== oldName && !original.Id.startsWith(alias));
    return [network, { Aliases, IPAMConfig: joined.IPAMConfig as object }] as const;
  });
  return dockerode.createContainer({
    ...config,
    name,
    Image: image ?? original.Config.Image,
    ...(name !== oldName && { Hostname: '' }),
    ...(entrypoint !== undefined && { Entrypoint: [...entrypoint] }),
    ...(command !== undefined && { Cmd: [...command] }),
    Env: [
      ...(config.Env ?? []).filter((line) => !Object.hasOwn(env, line.split('=', 1)[0] ?? '')),
      ...Object.entries(env).map((pair) => pair.join('=')),
    ],
    Labels: { ...config.Labels, ...labels },
    HostConfig: {
      ...original.HostConfig,
      Binds: named.filter((bind) => stays(bind.split(':')[1])),
      Mounts: [
        ...[...(Mounts ?? []), ...anonymousMounts].filter(({ Target }) => stays(Target)),
        ...Object.entries(volumes).map(([Target, Source]) => ({ Type: 'volume' as const, Source, Target })),
      ],
    },
    NetworkingConfig: { EndpointsConfig: Object.fromEntries(networks) },
  });
}

type Config = Partial<ContainerInspection['Config']>;

/** The engine has merged the image's settings into the container's. Another image must bring its own. */
function withoutDefaults(config: Config, image: Pick<Config, 'Env' | 'Labels'>): Config {
  const own = <T extends object>(all: T, defaults: object): Partial<T> =>
    Object.fromEntries(
      Object.entries(all).filter(([key, value]) => !isDeepStrictEqual(value, Reflect.get(defaults, key))),
    ) as Partial<T>;
  return {
    ...own(config, image),
    Env: (config.Env ?? []).filter((line) => image.Env?.includes(line) !== true),
    Labels: own(config.Labels ?? {}, image.Labels ?? {}) as Record<string, string>,
  };
}
