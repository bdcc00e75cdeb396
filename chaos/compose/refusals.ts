/**
 * Why the lab will not start a copy of a project: it would share something with the machine, or it cannot work. This
 * guards against accidents; it is not a sandbox. Each refusal names the line that causes it, and a remedy.
 */
import { BlockList, isIPv6 } from 'node:net';
import { connectEngine } from '../backends/docker/engine.ts';
import { BadFileError, placeOf } from '../core/util/files.ts';
import { leadsIntoMachine, powersOf } from './powers.ts';
import { awaitedJobsOf, boundPathOf, networkOwnerOf } from './project.ts';
import type { Project } from './project.ts';
import type { Description } from './target.ts';

type Checked = Pick<Description, 'file' | 'compose' | 'services'>;
/** `place` leads to the setting: in the compose files, or with `isOfTarget` in the target's. */
type Refusal = readonly [place: readonly string[], why: string, remedy: string, isOfTarget?: true];

/** A network of the engine. */
interface Taken {
  readonly Name: string;
  readonly IPAM?:
    | { readonly Config?: readonly { readonly Subnet?: string | undefined }[] | undefined }
    | undefined;
}

const ELSEWHERE = 'in a second compose file';
const PLAIN_VOLUME = `Mount a plain volume or a directory instead, ${ELSEWHERE}`;

/** @param networks of the engine. @throws BadFileError with all reasons to refuse the project */
export async function refuseUnfit(
  project: Project,
  target: Checked,
  networks = networksOfEngine,
): Promise<void> {
  const refusals = [
    ...ofTarget(project, target),
    ...ofServices(project),
    ...ofShared(project),
    ...(await ofSubnets(project, networks)),
  ];
  const lines = refusals.map(
    ([place, why, remedy, isOfTarget]) =>
      `${placeOf(isOfTarget ? [target.file] : target.compose, place)}: ${why}. ${remedy}`,
  );
  if (lines.length > 0) throw new BadFileError(lines.join('\n'));
}

function* ofTarget(project: Project, target: Checked): Generator<Refusal> {
  const [{ services }, jobs] = [project, awaitedJobsOf(project)];
  for (const [name, { ports, replicas }] of Object.entries(target.services)) {
    const refusal = (why: string, remedy: string): Refusal => [['services', name], why, remedy, true];
    if (!Object.hasOwn(services, name)) {
      const why = `the compose project has no service ${name}, only ${Object.keys(services).join(', ')}`;
      yield refusal(why, 'If it belongs to a profile, name that in `profiles`');
    } else if (jobs.has(name))
      yield refusal(`${name} is a job: others wait for its end`, 'Remove it from the target');
    else if (networkOwnerOf(name, project) === null && Object.keys(ports).length > 0)
      yield refusal(`${name} has no network, so nobody can reach its ports`, 'Remove them from the target');
    else if (replicas > 1 && /"ipv[46]_address"/.test(JSON.stringify(services[name]?.['networks'] ?? {})))
      yield refusal(
        `${name} has a fixed address, which ${replicas} replicas cannot share`,
        'Set `replicas: 1`',
      );
  }
}

function* ofServices({ services }: Project): Generator<Refusal> {
  for (const [name, service] of Object.entries(services)) {
    const refusal = (why: string, setting: string, ...inside: string[]): Refusal => [
      ['services', name, setting, ...inside],
      `${name} ${why}`,
      `Remove that ${ELSEWHERE} with \`${setting}: !reset null\` or \`!override\`, ` +
        `or give ${name} a profile that is off`,
    ];
    const { network_mode: mode = 'none', pid = '', volumes_from: lent = [], volumes: mounts = [] } = service;
    if (mode !== 'none' && !mode.startsWith('service:'))
      yield refusal(`uses a network outside the project: ${mode}`, 'network_mode');
    if (pid !== '' && !pid.startsWith('service:'))
      yield refusal(`sees processes outside the project: ${pid}`, 'pid');
    if (/^(host|container:)/.test(service.ipc ?? ''))
      yield refusal('shares memory outside the project', 'ipc');
    for (const power of powersOf(service)) {
      const [setting = '', ...inside] = power.split(/[. ]/);
      yield refusal(`has power over this machine: ${power}`, setting, ...inside);
    }
    for (const from of lent)
      if (from.startsWith('container:')) yield refusal(`uses the volumes of ${from}`, 'volumes_from', from);
    for (const { type, source = '', target = '' } of mounts)
      if (type === 'npipe' || (type === 'bind' && leadsIntoMachine(source)))
        yield refusal(reaches(source), 'volumes', target);
  }
}

function* ofShared({ networks, volumes, secrets = {}, configs = {} }: Project): Generator<Refusal> {
  // Compose mounts these files.
  for (const [kind, all] of Object.entries({ secret: secrets, config: configs }))
    for (const [name, { file }] of Object.entries(all))
      if (file !== undefined && leadsIntoMachine(file))
        yield [
          [`${kind}s`, name],
          `the ${kind} ${name} ${reaches(file)}`,
          `Name an ordinary file ${ELSEWHERE}`,
        ];
  for (const [name, network] of Object.entries(networks)) {
    const { external = false, driver = 'bridge', driver_opts: options = {} } = network;
    const refusal = (why: string, ...inside: string[]): Refusal => [
      ['networks', name, ...inside],
      `the network ${name} ${why}`,
      `Make it a plain network ${ELSEWHERE}: \`networks: { ${name}: !override {} }\``,
    ];
    if (external !== false) yield refusal('is external', 'external');
    else if (driver !== 'bridge') yield refusal(`reaches beyond this machine: ${driver}`, 'driver');
    else
      for (const option of Object.keys(options).filter((one) => !OWN_BRIDGE.test(one)))
        yield refusal(`configures this machine's network: ${option}`, 'driver_opts', option);
  }
  for (const [name, volume] of Object.entries(volumes)) {
    const { external = false, driver = 'local', driver_opts: options } = volume;
    const refusal = (why: string): Refusal => [['volumes', name], `the volume ${name} ${why}`, PLAIN_VOLUME];
    const { device = 'tmpfs', type = 'tmpfs' } = options ?? {};
    const isElsewhere = driver !== 'local' || device !== 'tmpfs' || type !== 'tmpfs';
    if (external !== false) yield refusal('is external');
    else if (typeof device === 'string' && leadsIntoMachine(device)) yield refusal(reaches(device));
    else if (isElsewhere && boundPathOf(volume) === null)
      yield refusal('stores its data outside the project, where the lab cannot copy it');
  }
}

/** The options of a network that affect only the copy's own bridge. */
const OWN_BRIDGE =
  /^com\.docker\.network\.(driver\.mtu|bridge\.(enable_icc|enable_ip_masquerade|host_binding_ipv4))$/;

/** The copy keeps fixed subnets, because its services may have the addresses in their settings. */
async function ofSubnets(
  project: Project,
  networks: () => Promise<readonly Taken[]>,
): Promise<readonly Refusal[]> {
  const fixed = Object.entries(project.networks).flatMap(([name, { ipam }]) =>
    (ipam?.config ?? []).flatMap(({ subnet }) => (subnet === undefined ? [] : { name, subnet })),
  );
  const taken = fixed.length === 0 ? [] : await networks();
  return fixed.flatMap(({ name, subnet }) =>
    taken
      .filter(({ Name }) => Name !== `${project.name}_${name}`)
      .filter(({ IPAM }) =>
        IPAM?.Config?.some(({ Subnet = '' }) => contains(subnet, Subnet) || contains(Subnet, subnet)),
      )
      .map(({ Name }): Refusal => [
        ['networks', name, 'ipam', 'config', 'subnet'],
        `the subnet ${subnet} of the network ${name} overlaps that of the Docker network ${Name}`,
        `Remove that network first (\`docker compose down\`), or change the subnet and its addresses ${ELSEWHERE}`,
      ]),
  );
}

/** Without an engine, nothing can clash yet. */
async function networksOfEngine(): Promise<readonly Taken[]> {
  const engine = await connectEngine().catch(() => null);
  return engine === null ? [] : engine.container.dockerode.listNetworks();
}

/** Whether the first subnet has the base address of the second. */
function contains(outer: string, inner: string): boolean {
  const [[base = '', bits], [address = '']] = [outer.split('/'), inner.split('/')];
  const [list, family] = [new BlockList(), isIPv6(base) ? ('ipv6' as const) : ('ipv4' as const)];
  try {
    list.addSubnet(base, Number(bits), family);
    return list.check(address, family);
  } catch {
    // The engine explains a malformed subnet.
    return false;
  }
}

function reaches(source: string): string {
  return `can reach into this machine through ${source}: sockets, devices, the kernel or the engine's files`;
}
