/**
 * Guesses the ports and dependencies of a compose project's services from its files and images, and chooses the port to
 * which users most likely send their requests. The command `chaos new` (./scaffold.ts) drafts a target file from the
 * result, after ./observation.ts has corrected the guesses on a running copy of the project.
 *
 * Jobs (services that do one task and then exit, such as migrations) are left out where they can be recognised.
 */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { connectEngine } from '../backends/docker/engine.ts';
import { inspectImage } from '../backends/docker/image.ts';
import type { Probe } from './probe.ts';
import { listAwaitedJobs, toHealthCheckCommand } from './project.ts';
import type { ComposeService, Project } from './project.ts';

/** What is known about a service that is expected to keep running. */
export interface SurveyedService {
  readonly name: string;
  readonly replicas: number;
  /** The service's settings in the compose files. */
  readonly settings: ComposeService;
  readonly ports: readonly SurveyedPort[];
  /** The names of the services that this service depends on or connects to. */
  readonly calledServices: readonly string[];
  /** The command of the service's health check, or null if it has no health check. */
  readonly healthCheckCommand: readonly string[] | null;
}

export interface SurveyedPort {
  readonly number: number;
  readonly isUdp: boolean;
  /**
   * How the lab learned of the port:
   *
   * - `published`: the compose file lists it in `ports`.
   * - `exposed`: the compose file lists it in `expose`.
   * - `found`: the image exposes it, or the running container listens on it.
   */
  readonly source: 'published' | 'exposed' | 'found';
  /** A request to which the port responds. Undefined if the port's protocol is unknown. */
  readonly probe?: ProbeDraft | undefined;
}

/**
 * A probe (a request to a node) as it is written in a target file, with its regular expressions still as strings.
 * `until` matches the end of the response, and `ok` matches a successful response.
 */
export type ProbeDraft = Pick<Probe, 'http' | 'tcp' | 'tls' | 'connect'> & { until?: string; ok?: string };

/** The port to which the project's users send their requests, and the service that has this port. */
export interface EntryPoint {
  readonly service: SurveyedService;
  readonly port: SurveyedPort;
}

/** The probe for Redis. A server that demands a password counts as responding. */
export const REDIS_PROBE = { tcp: 'PING\r\n', until: '\\n', ok: '^(\\+PONG|-NOAUTH)' };

const REDIS_PORT = 6379;
/** The ports that are assumed to use HTTP. Others, such as 5000 and 9000, too often use a different protocol. */
const COMMON_HTTP_PORTS = [80, 8080, 8000, 3000, 4200, 5173, 5601, 8008, 8081, 8888, 9090, 9200, 15_672];
const COMMON_HTTPS_PORTS = [443, 8443];
const DEFAULT_HTTP_PORT = 80;
const DEFAULT_HTTPS_PORT = 443;

// A port earns these points towards being chosen as the entry point.
const PUBLISHED_PORT_POINTS = 3;
const HTTP_PORT_POINTS = 2;
const HAS_DEPENDENCIES_POINTS = 2;

/** Matches the typical names of jobs. */
const JOB_NAME = /(^|[-_.])(init|setup|seed(er)?|migrat(e|or|ions?)|bootstrap)($|[-_.])/i;
/** Matches the names and images of administration and monitoring tools, which only inspect the other services. */
const TOOL_NAME =
  /adminer|admin4|pgadmin|myadmin|mongo-express|commander|insight|mailhog|mailpit|exporter|flower|-ui\b/;
/** Matches a URL or a local address in a command, and captures its scheme, its port and its path. */
const URL_IN_COMMAND = /(?:(https?):\/\/[\w.-]+|localhost|127\.0\.0\.1)(?::(\d+))?(\/[\w./-]*)?/;

/**
 * Surveys the services that have a network and at least one replica, and that are not known to be jobs.
 *
 * @param listImagePorts Lists the ports that a service's image exposes. Tests replace this function.
 */
export async function surveyServices(
  project: Project,
  listImagePorts = readExposedPorts,
): Promise<readonly SurveyedService[]> {
  const jobs = listAwaitedJobs(project);

  const surveyService = async (name: string, settings: ComposeService): Promise<SurveyedService> => {
    const declaredPorts = listDeclaredPorts(settings);

    // A background worker often runs the web server's image with another command, and does not use its ports.
    const isWorker =
      declaredPorts.length === 0 && Boolean(settings['command']) && isImageShared(name, settings, project);
    const imagePortTexts = isWorker ? [] : await listImagePorts(settings);
    const imagePorts = imagePortTexts.flatMap((text) => parsePort(text, 'found'));

    const healthCheckCommand = findHealthCheckCommand(settings);
    const ports = deduplicatePorts([...declaredPorts, ...imagePorts]);
    return {
      name,
      settings,
      healthCheckCommand,
      replicas: settings.scale ?? settings.deploy?.replicas ?? 1,
      ports: ports.map((port) => ({ ...port, probe: guessProbe(port, healthCheckCommand) })),
      calledServices: Object.keys(settings.depends_on ?? {}),
    };
  };

  const services = await Promise.all(
    Object.entries(project.services).map(([name, settings]) => surveyService(name, settings)),
  );
  return services.filter((candidate) => {
    const hasNetwork = candidate.settings.network_mode !== 'none';
    return hasNetwork && candidate.replicas > 0 && !jobs.has(candidate.name);
  });
}

/** Checks whether the service has the typical name of a job, and no setting suggests that it keeps running. */
export function isProbablyJob(candidate: SurveyedService): boolean {
  const restartPolicy = candidate.settings.restart;
  const isKeptRunning = restartPolicy === 'always' || restartPolicy === 'unless-stopped';
  const hasDeclaredPort = candidate.ports.some(({ source }) => source !== 'found');
  return JOB_NAME.test(candidate.name) && !isKeptRunning && !hasDeclaredPort;
}

/** Returns the port to which users most likely send their requests, or null if no service has a port. */
export function findEntryPoint(services: readonly SurveyedService[]): EntryPoint | null {
  const servicesWithOwnNetwork = services.filter(
    (candidate) => candidate.settings.network_mode === undefined,
  );
  const candidates = servicesWithOwnNetwork.flatMap((service) =>
    service.ports.map((port) => ({ service, port, rank: computeRank(service, port, services) })),
  );
  const bestFirst = candidates.toSorted((a, b) => compareRanks(a.rank, b.rank));
  return bestFirst[0] ?? null;
}

/** Lists the given service and all services that it calls, directly or indirectly. The nearest come first. */
export function listReachableServices(
  start: SurveyedService,
  services: readonly SurveyedService[],
): readonly SurveyedService[] {
  // This is a breadth-first search, because iterating over a set also visits the elements that are added meanwhile.
  const reachedServices = new Set([start]);
  for (const caller of reachedServices) {
    for (const service of services) {
      if (caller.calledServices.includes(service.name)) reachedServices.add(service);
    }
  }
  return [...reachedServices];
}

/** Returns the HTTP request that a health check sends to this port, or undefined if it sends none. */
export function findHealthCheckProbe(
  healthCheckCommand: SurveyedService['healthCheckCommand'],
  portNumber: number,
): ProbeDraft | undefined {
  const commandLine = healthCheckCommand?.join(' ') ?? '';
  const urlMatch = URL_IN_COMMAND.exec(commandLine);
  if (urlMatch === null) return undefined;

  const [, scheme, explicitPort, urlPath = '/'] = urlMatch;
  const isHttp = scheme !== undefined || /curl|wget/.test(commandLine);
  const isHttps = scheme === 'https';
  const defaultPort = isHttps ? DEFAULT_HTTPS_PORT : DEFAULT_HTTP_PORT;
  if (!isHttp || Number(explicitPort ?? defaultPort) !== portNumber) return undefined;

  const http = `GET ${urlPath}`;
  return isHttps ? { http, tls: 'insecure' } : { http };
}

/** Keeps only the first occurrence of each port. */
export function deduplicatePorts(ports: readonly SurveyedPort[]): readonly SurveyedPort[] {
  return ports.filter((port, index) => {
    const firstIndex = ports.findIndex((otherPort) => isSamePort(port, otherPort));
    return firstIndex === index;
  });
}

export function isSamePort(a: Pick<SurveyedPort, 'number' | 'isUdp'>, b: SurveyedPort): boolean {
  return a.number === b.number && a.isUdp === b.isUdp;
}

/**
 * Ranks a port as a candidate for the entry point. The rank is a list of criteria, the most important first. For each
 * criterion, a lower number is better, and false (0) is better than true (1).
 */
function computeRank(
  candidate: SurveyedService,
  port: SurveyedPort,
  services: readonly SurveyedService[],
): readonly number[] {
  const dependencyCount = listReachableServices(candidate, services).length - 1;
  const isTool = TOOL_NAME.test(`${candidate.name} ${candidate.settings.image}`);

  let points = 0;
  if (port.source === 'published') points += PUBLISHED_PORT_POINTS;
  if (port.probe?.http) points += HTTP_PORT_POINTS;
  if (dependencyCount > 0) points += HAS_DEPENDENCIES_POINTS;

  const hasUnknownProtocol = port.probe === undefined;
  // ./observation.ts sets this pattern if the best response that it got from the port had a 4xx status.
  const respondsWith4xx = port.probe?.ok === '^4';

  // Among the common ports, those that are listed earlier win. All other ports come after them.
  const commonPorts = [...COMMON_HTTP_PORTS, ...COMMON_HTTPS_PORTS];
  const portOrder = commonPorts.includes(port.number) ? commonPorts.indexOf(port.number) : commonPorts.length;

  // The points and the dependencies are negated, because more of them are better.
  const criteria = [
    port.isUdp,
    isTool,
    -points,
    -dependencyCount,
    hasUnknownProtocol,
    respondsWith4xx,
    portOrder,
  ];
  return criteria.map(Number);
}

/** Compares two ranks by the first criterion in which they differ. */
function compareRanks(a: readonly number[], b: readonly number[]): number {
  const differences = a.map((value, index) => value - (b[index] ?? 0));
  return differences.find((difference) => difference !== 0) ?? 0;
}

/** Lists the ports in the service's `ports` and `expose` settings. */
function listDeclaredPorts({ ports = [], expose = [] }: ComposeService): readonly SurveyedPort[] {
  const publishedPorts = ports.flatMap(({ target, protocol }) =>
    parsePort(`${target}/${protocol}`, 'published'),
  );
  const exposedPorts = expose.flatMap((port) => parsePort(String(port), 'exposed'));
  return [...publishedPorts, ...exposedPorts];
}

/** Checks whether another service of the project has the same image or the same build settings. */
function isImageShared(name: string, settings: ComposeService, project: Project): boolean {
  const getImageKey = ({ image, build }: ComposeService): string => JSON.stringify(build ?? image);
  return Object.entries(project.services).some(
    ([otherName, otherSettings]) =>
      otherName !== name && getImageKey(otherSettings) === getImageKey(settings),
  );
}

/** Returns the command of the health check in the compose files, or null if there is none or it is disabled. */
function findHealthCheckCommand({ healthcheck }: ComposeService): readonly string[] | null {
  const test = healthcheck?.disable === true ? [] : (healthcheck?.test ?? []);
  // Compose prints a literal dollar sign as `$$`.
  return toHealthCheckCommand(test.map((word) => word.replaceAll('$$', '$')));
}

/**
 * Parses a port such as `80` or `53/udp`. Of a range of ports, only the first counts.
 *
 * @returns A list with the port, or an empty list if the text does not begin with a port number.
 */
function parsePort(text: string, source: SurveyedPort['source']): readonly SurveyedPort[] {
  const number = Number.parseInt(text, 10);
  return number > 0 ? [{ number, isUdp: text.endsWith('/udp'), source }] : [];
}

/** Guesses a probe from the port's number and the service's health check. Returns undefined if nothing fits. */
function guessProbe(
  { number, isUdp }: SurveyedPort,
  healthCheckCommand: SurveyedService['healthCheckCommand'],
): ProbeDraft | undefined {
  if (isUdp) return undefined;
  if (number === REDIS_PORT) return REDIS_PROBE;

  const healthCheckProbe = findHealthCheckProbe(healthCheckCommand, number);
  if (healthCheckProbe !== undefined) return healthCheckProbe;

  // The status of the root page is unknown, so the probe accepts 2xx, 3xx and 4xx.
  const rootPageProbe = { http: 'GET /', ok: '^[234]' };
  if (COMMON_HTTP_PORTS.includes(number)) return rootPageProbe;
  if (COMMON_HTTPS_PORTS.includes(number)) return { ...rootPageProbe, tls: 'insecure' };
  return undefined;
}

/**
 * Lists the ports that a service's image or Dockerfile exposes. This function never pulls or builds an image. If the
 * image or the container engine is not available, it returns an empty list.
 */
async function readExposedPorts({ image = '', build }: ComposeService): Promise<readonly string[]> {
  if (build === undefined) {
    const engine = await connectEngine().catch(() => null);
    if (engine === null) return [];

    const imageInfo = await inspectImage(engine, image);
    return imageInfo?.ports ?? [];
  }

  const dockerfile = path.resolve(build.context ?? '.', build.dockerfile ?? 'Dockerfile');
  if (!existsSync(dockerfile)) return [];

  const exposeInstructions = [...readFileSync(dockerfile, 'utf8').matchAll(/^EXPOSE +(.*)$/gim)];
  return exposeInstructions.flatMap(([, portList = '']) => portList.trim().split(/ +/));
}
