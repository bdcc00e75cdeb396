/**
 * Checks whether the chaos lab may start a copy of a user's Docker Compose project. The lab refuses a project in two
 * cases:
 *
 * - The copy would share something with the host.
 * - The project does not match its target file, in which the user describes the project to the lab.
 *
 * Each refusal names the line that causes it, and a remedy. These checks guard against accidents. They are not a
 * sandbox.
 */
import { BlockList, isIPv6 } from 'node:net';
import { connectEngine } from '../backends/docker/engine.ts';
import { BadFileError, findSettingLocation } from '../core/util/files.ts';
import { isSensitiveHostPath, listHostAccessSettings } from './host-access.ts';
import { listAwaitedJobs, findBoundHostPath, findNetworkOwner } from './project.ts';
import type { ComposeService, ContainerSettings, Project } from './project.ts';
import type { TargetDescription } from './target.ts';

/** The parts of a target file that the checks need. */
type TargetSummary = Pick<TargetDescription, 'file' | 'compose' | 'services' | 'build'>;

/** One reason to refuse a project. */
interface Refusal {
  /** The YAML keys that lead to the offending setting. */
  readonly settingPath: readonly string[];
  /** True if the setting is in the target file. Otherwise it is in the compose files. */
  readonly isInTargetFile?: true;
  readonly reason: string;
  readonly remedy: string;
}

/** A setting of a service or a hook that the lab cannot isolate. */
interface UnsafeSetting {
  /** Completes a sentence whose subject is the service or the hook. */
  readonly reason: string;
  /** The YAML keys that lead from the service or the hook to the setting. */
  readonly keys: readonly [string, ...string[]];
}

/** An existing network, as the container engine lists it. */
interface EngineNetwork {
  readonly Name: string;
  readonly IPAM?:
    | { readonly Config?: readonly { readonly Subnet?: string | undefined }[] | undefined }
    | undefined;
}

/** Part of most remedies. A second compose file overrides settings, so the user's own file can stay unchanged. */
const IN_SECOND_FILE = 'in a second compose file';
const VOLUME_REMEDY = `Mount a plain volume or a directory instead, ${IN_SECOND_FILE}`;
const SUBNET_REMEDY =
  // The overlapping network usually belongs to the user's own running project.
  `Remove that network first (\`docker compose down\`), or change the subnet and its addresses ${IN_SECOND_FILE}`;

/** Matches the driver options of a network that affect only the copy's own bridge. */
const HARMLESS_BRIDGE_OPTION =
  /^com\.docker\.network\.(driver\.mtu|bridge\.(enable_icc|enable_ip_masquerade|host_binding_ipv4))$/;

/**
 * Checks that the lab can start an isolated copy of the project.
 *
 * @param listNetworks Lists the networks that exist in the container engine. Tests replace this function.
 * @throws BadFileError with one line for each reason to refuse the project.
 */
export async function requireIsolatableProject(
  project: Project,
  target: TargetSummary,
  listNetworks = listEngineNetworks,
): Promise<void> {
  const refusals = [
    ...checkTargetServices(project, target),
    ...checkBuiltServices(project, target),
    ...checkComposeServices(project),
    ...checkJobs(project),
    ...checkSecretsAndConfigs(project),
    ...checkNetworks(project),
    ...checkVolumes(project),
  ];
  refusals.push(...(await checkSubnets(project, listNetworks)));

  const lines = refusals.map(({ settingPath, isInTargetFile, reason, remedy }) => {
    const files = isInTargetFile ? [target.file] : target.compose;
    return `${findSettingLocation(files, settingPath)}: ${reason}. ${remedy}`;
  });
  if (lines.length > 0) throw new BadFileError(lines.join('\n'));
}

/** Checks that the services in the target file match the compose project. */
function* checkTargetServices(project: Project, target: TargetSummary): Generator<Refusal> {
  const { services } = project;
  const jobs = listAwaitedJobs(project);

  for (const [name, { ports, replicas }] of Object.entries(target.services)) {
    const createRefusal = (reason: string, remedy: string): Refusal => ({
      settingPath: ['services', name],
      isInTargetFile: true,
      reason,
      remedy,
    });

    if (!Object.hasOwn(services, name)) {
      const reason = `the compose project has no service ${name}. Its services are ${Object.keys(services).join(', ')}`;
      yield createRefusal(
        reason,
        'Correct the name, or if the service belongs to a profile, add that profile to `profiles`',
      );
    } else if (jobs.has(name)) {
      yield createRefusal(
        `${name} is a one-off job, because other services wait for it to complete`,
        'Remove it from `services` in the target file',
      );
    } else if (findNetworkOwner(name, project) === null && Object.keys(ports).length > 0) {
      yield createRefusal(
        `${name} has no network, so its ports cannot be reached`,
        'Remove its `ports` from the target file',
      );
    } else if (replicas > 1 && hasFixedAddress(services[name])) {
      const reason = `${name} has a fixed address, which ${replicas} replicas cannot share`;
      yield createRefusal(reason, 'Set `replicas: 1`');
    }
  }
}

/** Checks that the target's `build` names services that can be built. */
function* checkBuiltServices({ services }: Project, target: TargetSummary): Generator<Refusal> {
  for (const name of target.build ?? []) {
    if (services[name]?.build !== undefined) continue;

    yield {
      settingPath: ['build', name],
      isInTargetFile: true,
      reason: `the compose project has no service ${name} with a \`build\``,
      remedy: 'Correct the name, or remove it from `build` in the target file',
    };
  }
}

/** Checks the settings of each service, and of the containers that run its `pre_start` hooks. */
function* checkComposeServices({ services }: Project): Generator<Refusal> {
  for (const [name, service] of Object.entries(services)) {
    const createRefusal = (subject: string, { reason, keys }: UnsafeSetting): Refusal => ({
      settingPath: ['services', name, ...keys],
      reason: `${subject} ${reason}`,
      remedy:
        `The lab runs only projects that it can isolate. Remove the setting ${IN_SECOND_FILE} with ` +
        `\`${keys[0]}: !reset null\` or \`!override\`, or move ${name} to a profile that is not enabled`,
    });

    const serviceSettings = [...listUnsafeSettings(service)];
    for (const setting of serviceSettings) yield createRefusal(name, setting);

    for (const hook of service.pre_start ?? []) {
      for (const { reason, keys } of listUnsafeSettings(hook)) {
        const isInherited = serviceSettings.some((setting) => setting.reason === reason);
        if (!isInherited)
          yield createRefusal(`a pre_start hook of ${name}`, { reason, keys: ['pre_start', ...keys] });
      }
    }
  }
}

/** Lists the settings by which a container shares a namespace, a device, a socket or a volume with the outside. */
function* listUnsafeSettings(settings: ContainerSettings): Generator<UnsafeSetting> {
  // An unset `network_mode` is as harmless as `none`. The mode `service:<name>` stays within the project.
  const networkMode = settings.network_mode ?? 'none';
  if (networkMode !== 'none' && !networkMode.startsWith('service:')) {
    yield { reason: `uses a network outside the project: ${networkMode}`, keys: ['network_mode'] };
  }

  const pidMode = settings.pid ?? '';
  if (pidMode !== '' && !pidMode.startsWith('service:')) {
    yield { reason: `can access processes outside the project: ${pidMode}`, keys: ['pid'] };
  }

  if (/^(host|container:)/.test(settings.ipc ?? '')) {
    yield { reason: 'shares memory outside the project', keys: ['ipc'] };
  }

  if (settings['models'] !== undefined) {
    yield { reason: 'uses `models`, which Docker Model Runner serves outside the project', keys: ['models'] };
  }

  for (const unsafeSetting of listHostAccessSettings(settings)) {
    // For example, `build.privileged` becomes the YAML keys `build` and `privileged`, and `cap_add SYS_ADMIN` becomes
    // `cap_add` and `SYS_ADMIN`.
    const [key = '', ...nestedKeys] = unsafeSetting.split(/[. ]/);
    yield { reason: `has privileged access to this machine: ${unsafeSetting}`, keys: [key, ...nestedKeys] };
  }

  for (const volumeSource of settings.volumes_from ?? []) {
    if (volumeSource.startsWith('container:')) {
      yield { reason: `uses the volumes of ${volumeSource}`, keys: ['volumes_from', volumeSource] };
    }
  }

  for (const { type, source = '', target = '' } of settings.volumes ?? []) {
    // An `npipe` mount is a named pipe of a Windows host.
    const givesHostAccess = type === 'npipe' || (type === 'bind' && isSensitiveHostPath(source));
    if (givesHostAccess) yield { reason: describeHostAccess(source), keys: ['volumes', target] };
  }
}

/** Checks that no job has a schedule. Compose registers such a job with the engine, where it would outlive the copy. */
function* checkJobs({ jobs = {} }: Project): Generator<Refusal> {
  for (const [name, { triggers }] of Object.entries(jobs)) {
    if (triggers?.['schedule'] === undefined) continue;

    yield {
      settingPath: ['jobs', name, 'triggers', 'schedule'],
      reason: `the job ${name} has a \`schedule\`, so the engine would go on running it after the lab has ended`,
      remedy: `Remove the job ${IN_SECOND_FILE}: \`jobs: { ${name}: !reset null }\``,
    };
  }
}

/** Checks the files of secrets and configs, which compose mounts like any other host path. */
function* checkSecretsAndConfigs({ secrets = {}, configs = {} }: Project): Generator<Refusal> {
  for (const [kind, definitions] of Object.entries({ secret: secrets, config: configs })) {
    for (const [name, { file }] of Object.entries(definitions)) {
      if (file === undefined || !isSensitiveHostPath(file)) continue;

      yield {
        settingPath: [`${kind}s`, name],
        reason: `the ${kind} ${name} ${describeHostAccess(file)}`,
        remedy: `Point it to an ordinary file ${IN_SECOND_FILE}`,
      };
    }
  }
}

/** Checks that each network is a plain bridge that belongs to the project. */
function* checkNetworks({ networks }: Project): Generator<Refusal> {
  for (const [name, network] of Object.entries(networks)) {
    const { external = false, driver = 'bridge', driver_opts: driverOptions = {} } = network;
    const createRefusal = (reason: string, ...nestedKeys: string[]): Refusal => ({
      settingPath: ['networks', name, ...nestedKeys],
      reason: `the network ${name} ${reason}`,
      remedy: `Make it a plain network ${IN_SECOND_FILE}: \`networks: { ${name}: !override {} }\``,
    });

    if (external !== false) {
      yield createRefusal('is external, so faults could affect containers outside the project', 'external');
    } else if (driver !== 'bridge') {
      yield createRefusal(`uses the driver ${driver}, which can reach beyond this machine`, 'driver');
    } else {
      const unsafeOptions = Object.keys(driverOptions).filter(
        (option) => !HARMLESS_BRIDGE_OPTION.test(option),
      );
      for (const option of unsafeOptions) {
        yield createRefusal(
          `has an option that changes this machine's network: ${option}`,
          'driver_opts',
          option,
        );
      }
    }
  }
}

/** Checks that each volume is a plain volume, a volume in memory, or a host directory that the lab can copy. */
function* checkVolumes({ volumes }: Project): Generator<Refusal> {
  for (const [name, volume] of Object.entries(volumes)) {
    const createRefusal = (reason: string): Refusal => ({
      settingPath: ['volumes', name],
      reason: `the volume ${name} ${reason}`,
      remedy: VOLUME_REMEDY,
    });

    const { external = false, driver = 'local', driver_opts: driverOptions } = volume;
    // A plain volume has no device and no type. It is as harmless as a volume in memory, so both default to `tmpfs`.
    const { device = 'tmpfs', type = 'tmpfs' } = driverOptions ?? {};
    const hasExternalStorage = driver !== 'local' || device !== 'tmpfs' || type !== 'tmpfs';

    if (external !== false) {
      yield createRefusal('is external, so faults could damage data outside the project');
    } else if (typeof device === 'string' && isSensitiveHostPath(device)) {
      yield createRefusal(describeHostAccess(device));
    } else if (hasExternalStorage && findBoundHostPath(volume) === null) {
      // The only external storage that the lab can copy is a host directory, and this volume binds none.
      yield createRefusal('stores its data outside the project, where the lab cannot copy it');
    }
  }
}

/**
 * Checks that no fixed subnet of the project overlaps an existing network. The copy cannot move to another subnet,
 * because the settings of its services may contain addresses from the original subnet.
 */
async function checkSubnets(
  project: Project,
  listNetworks: () => Promise<readonly EngineNetwork[]>,
): Promise<readonly Refusal[]> {
  const fixedSubnets = listFixedSubnets(project);
  if (fixedSubnets.length === 0) return [];

  const existingNetworks = await listNetworks();
  const refusals: Refusal[] = [];
  for (const { networkName: name, subnet } of fixedSubnets) {
    for (const existing of existingNetworks) {
      const belongsToCopy = existing.Name === `${project.name}_${name}`;
      if (belongsToCopy || !hasOverlappingSubnet(existing, subnet)) continue;

      refusals.push({
        settingPath: ['networks', name, 'ipam', 'config', 'subnet'],
        reason: `the subnet ${subnet} of the network ${name} overlaps that of the Docker network ${existing.Name}`,
        remedy: SUBNET_REMEDY,
      });
    }
  }
  return refusals;
}

function listFixedSubnets(project: Project) {
  const fixedSubnets: { readonly networkName: string; readonly subnet: string }[] = [];
  for (const [networkName, { ipam }] of Object.entries(project.networks)) {
    for (const { subnet } of ipam?.config ?? []) {
      if (subnet !== undefined) fixedSubnets.push({ networkName, subnet });
    }
  }
  return fixedSubnets;
}

/** Returns an empty list if no container engine is reachable, because no network can conflict in that case. */
async function listEngineNetworks(): Promise<readonly EngineNetwork[]> {
  const engine = await connectEngine().catch(() => null);
  return engine === null ? [] : engine.container.dockerode.listNetworks();
}

/** Two CIDR ranges overlap exactly if one of them contains the base address of the other. */
function hasOverlappingSubnet(network: EngineNetwork, subnet: string): boolean {
  const configs = network.IPAM?.Config ?? [];
  return configs.some(
    ({ Subnet: otherSubnet = '' }) =>
      containsBaseAddress(subnet, otherSubnet) || containsBaseAddress(otherSubnet, subnet),
  );
}

/** Checks whether the first subnet contains the base address of the second. Both are in CIDR notation. */
function containsBaseAddress(outerSubnet: string, innerSubnet: string): boolean {
  const [outerAddress = '', prefixLength] = outerSubnet.split('/');
  const [innerAddress = ''] = innerSubnet.split('/');
  const family = isIPv6(outerAddress) ? 'ipv6' : 'ipv4';

  const outerRange = new BlockList();
  try {
    outerRange.addSubnet(outerAddress, Number(prefixLength), family);
    return outerRange.check(innerAddress, family);
  } catch {
    // The subnet is malformed. The container engine will report that when the project starts.
    return false;
  }
}

/** Searches the settings as JSON text, which finds a fixed address in any of the service's networks. */
function hasFixedAddress(service: ComposeService | undefined): boolean {
  const networkSettings = JSON.stringify(service?.['networks'] ?? {});
  return /"ipv[46]_address"/.test(networkSettings);
}

function describeHostAccess(source: string): string {
  return `can access this machine's sockets, devices, kernel or container engine files through ${source}`;
}
