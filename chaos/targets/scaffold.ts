/** `chaos new`: writes a first target and a first experiment for a compose project, from what compose knows of it. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { stringify } from 'yaml';
import { BadFileError } from '../kernel/files.ts';
import { readProject } from './project.ts';
import type { ComposeService, Project } from './project.ts';

const COMPOSE_FILES = ['compose.yaml', 'compose.yml', 'docker-compose.yaml', 'docker-compose.yml'];

/** Roles of well-known non-HTTP ports. Every other port is assumed to speak HTTP. */
const ROLES: ReadonlyMap<number, string> = new Map([
  [2181, 'zookeeper'],
  [3306, 'mysql'],
  [4222, 'nats'],
  [5432, 'postgres'],
  [5672, 'amqp'],
  [6379, 'redis'],
  [9092, 'kafka'],
  [11_211, 'memcached'],
  [27_017, 'mongodb'],
]);

/** @returns the TCP ports that an image or a Dockerfile exposes */
export type ExposedBy = (service: ComposeService) => Promise<readonly number[]>;

/**
 * @param given the compose file; null: the one that compose would take in the current directory
 * @returns the files that it wrote. @throws BadFileError, also instead of overwriting a file
 */
export async function scaffold(
  given: string | null,
  out: string,
  exposedBy: ExposedBy,
): Promise<readonly string[]> {
  const file = given ?? COMPOSE_FILES.find((name) => existsSync(name));
  if (file === undefined)
    throw new BadFileError(`found no ${COMPOSE_FILES.join(', ')}; name the compose file`);
  const project = await readProject([file], null, {});
  const texts = Object.entries(await draftsOf(project, path.relative(out, file), exposedBy));
  const taken = texts.find(([name]) => existsSync(path.join(out, name)));
  if (taken !== undefined) throw new BadFileError(`${path.join(out, taken[0])} exists; choose another --out`);
  mkdirSync(out, { recursive: true });
  return texts.map(([name, text]) => {
    writeFileSync(path.join(out, name), text, { flag: 'wx' });
    return path.join(out, name);
  });
}

/** @returns the file contents, by file name */
export async function draftsOf(project: Project, compose: string, exposedBy: ExposedBy) {
  const jobs = new Set(Object.values(project.services).flatMap(awaitedJobsOf));
  const lasting = Object.entries(project.services).filter(
    ([name, service]) => !jobs.has(name) && service.network_mode === undefined,
  );
  const services = await Promise.all(
    lasting.map(async ([name, service]) => {
      const published = (service.ports ?? []).flatMap(({ target, protocol }) =>
        protocol === 'udp' ? [] : target,
      );
      const exposed = (service.expose ?? []).map((port) => Number(String(port).replace('/tcp', '')));
      const ports = [
        ...new Set([...published, ...exposed.filter(Number.isInteger), ...(await exposedBy(service))]),
      ];
      return { name, ports, published, replicas: service.scale ?? service.deploy?.replicas ?? 1, service };
    }),
  );
  const isHttp = (port: number): boolean => !ROLES.has(port);
  const front =
    services.find(({ published }) => published.some(isHttp)) ??
    services.find(({ published }) => published.length > 0) ??
    services.find(({ ports }) => ports.length > 0);
  if (front === undefined) throw new BadFileError(`${compose}: no service has a port; add ports or expose`);
  const clientPort = front.ports.find(isHttp) ?? front.ports[0] ?? 0;
  const roleOf = (name: string, port: number): string =>
    name === front.name && port === clientPort ? 'client' : (ROLES.get(port) ?? `port-${port}`);
  const target = {
    name: project.name.replaceAll('_', '-').slice(0, 40),
    compose: [compose],
    services: Object.fromEntries(
      services.map(({ name, ports, replicas, service }) => [
        name,
        {
          replicas,
          ports: Object.fromEntries(ports.map((port) => [roleOf(name, port), port])),
          ...(restarts(service) && { 'may-restart': true }),
        },
      ]),
    ),
    clients: { port: 'client' },
    steady: isHttp(clientPort)
      ? { http: `GET ${healthPathOf(front.service)}`, ok: '^[234]' }
      : greetingOf(clientPort),
    claims: { recovery: '30s' },
    gate: [{ experiment: 'first.yml' }],
  };
  const kills = services.map(({ name, replicas, service }) => {
    const who = replicas > 1 ? `${name}-1` : name;
    return restarts(service) ? { crash: who } : { kill: who, for: '3s' };
  });
  const cut = { isolate: front.replicas > 1 ? `${front.name}-1` : front.name, for: '3s' };
  const hasPeers = services.length > 1 || front.replicas > 1;
  const experiment = {
    name: 'first',
    hypothesis:
      'The project serves again after each of its services was killed, and after a cut of the network.',
    steps: hasPeers ? [...kills, cut] : kills,
  };
  return {
    'target.yml': TARGET_HEAD + stringify(target),
    'first.yml': EXPERIMENT_HEAD + stringify(experiment),
  };
}

const TARGET_HEAD = `# A first guess. Check two things:
#   ports    the lab proves a cut by probing these, so list all on which the services talk to each other
#   steady   should fail when your users would notice; a page that needs the database is better than /health
#            after a fault, every node must answer with the same class of status (2xx, 3xx or 4xx) as before
`;
const EXPERIMENT_HEAD = `# Steps: kill, stop, crash, freeze, isolate, lose, delay or no-dns.
# Each waits for the recovery from the one before. With \`at: 3s\`, it may overlap instead.
# To limit outages, add: claims: { availability: 5s }
`;

/** The services that must complete before this one starts, such as migrations. */
function awaitedJobsOf(service: ComposeService): readonly string[] {
  const awaited = (service['depends_on'] ?? {}) as Readonly<Record<string, { readonly condition?: string }>>;
  return Object.keys(awaited).filter((name) => awaited[name]?.condition === 'service_completed_successfully');
}

function restarts({ restart = 'no' }: ComposeService): boolean {
  return restart !== 'no';
}

function healthPathOf({ healthcheck }: ComposeService): string {
  return /https?:\/\/[\w.-]+(?::\d+)?(\/[\w./-]*)/.exec(JSON.stringify(healthcheck ?? ''))?.[1] ?? '/';
}

/** Most servers answer a line with a line, if only with an error. */
function greetingOf(port: number): object {
  return { tcp: 'PING\r\n', until: ROLES.get(port) === 'redis' ? 'PONG' : '.' };
}
