/**
 * Implements the command `chaos new`, which writes a first target file and a first scenario for a compose project. A
 * target file describes the project to the lab, and a scenario lists the faults to inject.
 *
 * The draft starts from what the compose files suggest (./survey.ts). By default, the lab also starts a copy of the
 * project once to correct those guesses (./observation.ts).
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { stringify } from 'yaml';
import { MAX_NODES } from '../core/fault-spec.ts';
import { BadFileError, toPortablePath } from '../core/util/files.ts';
import { mapValues } from '../core/util/map-values.ts';
import { Secrets } from '../core/util/secrets.ts';
import { START_LIMIT_MS } from './cluster.ts';
import { observeProject } from './observation.ts';
import type { Observation, ObservationOptions } from './observation.ts';
import { readProject } from './project.ts';
import type { Project, ComposeSources } from './project.ts';
import { requireIsolatableProject } from './refusals.ts';
import { findComposeSources, findOverrideFile } from './sources.ts';
import { findEntryPoint, isProbablyJob, listReachableServices, surveyServices } from './survey.ts';
import type { EntryPoint, SurveyedPort, SurveyedService } from './survey.ts';
import { createComposeEnvironment, readTargetDescription } from './target.ts';

/** The choices that the user makes on the command line. */
export interface ScaffoldChoices {
  /** If false, the lab drafts the target from the files alone, without starting the project. Default: true. */
  readonly start?: boolean | undefined;
  readonly profiles?: readonly string[] | undefined;
  readonly envFiles?: readonly string[] | undefined;
  /** How long the services may take to get ready. */
  readonly startLimitMs?: number | undefined;
  /**
   * The user's own workload, which the command `sweep` passes. The target then has no `steady` probe (the request that
   * the lab's own clients would repeat), and allows no service to restart.
   */
  readonly workload?: { readonly module: string } | { readonly command: string } | undefined;
}

export type ScaffoldOptions = ScaffoldChoices & ObservationOptions;

/** The fields of a target file that determine how its project starts. They have not been validated yet. */
type StartFields = Partial<Record<'profiles' | 'env-files' | 'env' | 'variables' | 'start-limit', unknown>>;

/** What is known about a project. If the project was not started, only its services are known. */
type ProjectKnowledge = Pick<Observation, 'services'> & Partial<Observation>;

/** The roles (the names in a target file) of well-known ports. */
const ROLE_BY_PORT: Readonly<Record<number, string>> = {
  1433: 'mssql',
  2181: 'zookeeper',
  3306: 'mysql',
  4222: 'nats',
  5432: 'postgres',
  5672: 'amqp',
  6379: 'redis',
  9092: 'kafka',
  11_211: 'memcached',
  27_017: 'mongodb',
};

/** The drafted time limits allow this multiple of the time that the project took to start. */
const STARTUP_SAFETY_FACTOR = 2;
const MIN_RECOVERY_BUDGET_MS = 30_000;
/** The drafted recovery budget is rounded up to a multiple of this time. */
const RECOVERY_BUDGET_STEP_MS = 10_000;
/** A duration in a target file may be at most ten minutes. */
const MAX_DURATION_SECONDS = 600;
const MAX_TARGET_NAME_CHARS = 40;

/** Matches a duration as compose writes it, such as `1m30s`, and captures the hours, minutes and seconds. */
const COMPOSE_DURATION = /^(?:(\d+)h)?(?:(\d+)m(?!s))?(?:([\d.]+)s)?/;

const NO_PORT_MESSAGE = 'no service names a port; add `expose`, or leave out --no-start';

// The following texts are the comments at the top of the generated files.
const OBSERVED_TARGET_HEADER =
  '# Drafted from one start. Unlisted services run undisturbed. Check one thing:\n';
const GUESSED_TARGET_HEADER = `# A guess from the files alone. Do not list jobs. Check two things:
#   ports    the lab proves a cut by probing these, so list all on which the services talk to each other
`;
const STEADY_PROBE_HEADER = `#   steady   should fail when your users would notice:
#            a page that needs the database is better than /health, or the run is inconclusive
#            after a fault, every node must answer with the same class of status (2xx, 3xx or 4xx) as before
`;
const SCENARIO_HEADER = `# Steps: kill, stop, crash, freeze, isolate, link, loss, latency or dns.
# Each waits for the recovery from the one before. With \`at: 3s\`, it may overlap instead.
# To limit outages, add: claims: { availability: 5s }
`;

/**
 * Drafts a target file and a scenario, and writes both to the output directory.
 *
 * @param composeFiles If this list is empty, the lab uses the files that compose would use in the current directory.
 * @returns The paths of the target file and of the scenario, in this order.
 * @throws BadFileError if the project is unusable, or if one of the two files exists already.
 */
export async function scaffold(
  composeFiles: readonly string[],
  outputDirectory: string,
  options: ScaffoldOptions,
): Promise<readonly string[]> {
  const { profiles = [], envFiles = [], startLimitMs, workload } = options;
  const targetFile = path.join(outputDirectory, 'target.yml');
  const scenarioFile = path.join(outputDirectory, 'first.yml');
  const existingFile = [targetFile, scenarioFile].find((file) => existsSync(file));
  if (existingFile !== undefined) throw new BadFileError(`${existingFile} exists; choose another --out`);

  const sources = findComposeSources({ compose: composeFiles, profiles, 'env-files': envFiles });
  reportComposeFiles(sources.compose, options);

  const startLimitField = startLimitMs === undefined ? {} : { 'start-limit': formatSeconds(startLimitMs) };
  const { target, scenario } = await examineAndDraft({ ...sources, ...startLimitField }, options);

  const { name, ...draftedFields } = target;
  const workloadFields =
    workload === undefined ? {} : createWorkloadFields(workload, target.services, outputDirectory);
  const completeTarget = {
    name,
    ...createSourceFields(sources, outputDirectory),
    ...draftedFields,
    ...workloadFields,
    ...startLimitField,
    gate: [{ scenario: 'first.yml' }],
  };

  const targetText = getTargetHeader(options) + stringify(completeTarget);
  const scenarioText = SCENARIO_HEADER + stringify(scenario);
  mkdirSync(outputDirectory, { recursive: true });
  writeFileSync(targetFile, targetText, { flag: 'wx' });
  writeFileSync(scenarioFile, scenarioText, { flag: 'wx' });
  return [targetFile, scenarioFile];
}

/**
 * Starts the project once, and returns the fields of a target file for it, except `gate`. No file is written.
 *
 * @throws BadFileError if the project is unusable.
 */
export async function draftTarget(
  composeFiles: readonly string[],
  options: ObservationOptions,
  fields: StartFields = {},
): Promise<object> {
  const startFields = {
    compose: composeFiles,
    profiles: fields.profiles,
    'env-files': fields['env-files'],
    env: fields.env,
    variables: fields.variables,
    'start-limit': fields['start-limit'],
  };
  const { target } = await examineAndDraft(startFields, options);
  return { compose: composeFiles, ...target };
}

/**
 * Drafts the fields of a target file and of a first scenario from what is known about a project.
 *
 * @throws BadFileError if no service has a port.
 */
export function draftTargetAndScenario(
  project: Project,
  knowledge: ProjectKnowledge,
  reportProgress = (_line: string): void => {},
) {
  const entryPoint = findEntryPoint(knowledge.services);
  if (entryPoint === null) {
    throw new BadFileError(wasProjectStarted(knowledge) ? 'no service keeps a port open' : NO_PORT_MESSAGE);
  }

  const listedServices = selectListedServices(entryPoint.service, knowledge.services);
  reportProgress(`clients will ask ${entryPoint.service.name}:${entryPoint.port.number}`);

  const serviceEntries = listedServices.map(
    (service) => [service.name, draftServiceFields(service, entryPoint, listedServices)] as const,
  );
  const target = {
    name: toTargetName(project),
    services: Object.fromEntries(serviceEntries),
    ...draftClientFields(entryPoint, project),
    ...draftTimeLimitFields(knowledge),
  };
  const scenario = draftScenario(project, knowledge, entryPoint, listedServices, reportProgress);
  return { target, scenario };
}

/** Reports which compose files the lab reads, and warns if it leaves out the override file next to them. */
function reportComposeFiles(composeFiles: readonly string[], { reportProgress }: ObservationOptions): void {
  reportProgress(`reading ${toRelativePaths('.', composeFiles).join(', ')}`);

  const overrideFile = findOverrideFile(composeFiles[0] ?? '');
  if (overrideFile !== undefined && !composeFiles.includes(overrideFile)) {
    const relativePath = path.relative('.', overrideFile);
    reportProgress(`not reading ${relativePath}, like compose with -f; name it too if you use it`);
  }
}

/** Returns the target's fields that name the compose files, the profiles and the env files. */
function createSourceFields(sources: Required<ComposeSources>, outputDirectory: string): object {
  const fields: Record<string, readonly string[]> = {
    compose: toRelativePaths(outputDirectory, sources.compose),
  };
  if (sources.profiles.length > 0) fields['profiles'] = sources.profiles;
  if (sources['env-files'].length > 0)
    fields['env-files'] = toRelativePaths(outputDirectory, sources['env-files']);
  return fields;
}

/** Returns the target's fields that change if the user has a workload. The YAML output omits undefined fields. */
function createWorkloadFields(
  workload: NonNullable<ScaffoldChoices['workload']>,
  services: Readonly<Record<string, object>>,
  outputDirectory: string,
): object {
  const workloadField =
    'module' in workload ? { module: toPortablePath(outputDirectory, workload.module) } : workload;
  return {
    services: mapValues(services, (service) => ({ ...service, 'may-restart': undefined })),
    steady: undefined,
    ...workloadField,
  };
}

function getTargetHeader({ start, workload }: ScaffoldChoices): string {
  if (workload !== undefined) return '';

  const introduction = start === false ? GUESSED_TARGET_HEADER : OBSERVED_TARGET_HEADER;
  return introduction + STEADY_PROBE_HEADER;
}

/** Reads the compose project, starts a copy unless the user has declined that, and drafts a target and a scenario. */
async function examineAndDraft(startFields: object, options: ScaffoldOptions) {
  // The start fields are validated as part of a target file, which gets placeholders for its other required fields.
  const placeholderFields = {
    name: 'new',
    services: { none: { ports: { none: 1 } } },
    clients: { port: 'none' },
    steady: { connect: true },
  };
  const description = await readTargetDescription(
    'new',
    JSON.stringify({ ...placeholderFields, ...startFields }),
  );
  const target = { ...description, services: {} };

  // A real run generates the variable `secret`. Any value will do for reading the compose files.
  const env = createComposeEnvironment(target, { ...target.variables, secret: 'secret' });
  const project = await readProject(target, null, { env, signal: options.signal });
  // The check uses another project name. Otherwise it would mistake the user's running project for the lab's copy.
  await requireIsolatableProject({ ...project, name: 'new' }, target);

  const guesses = await surveyServices(project);
  if (options.start === false) {
    return draftTargetAndScenario(project, {
      services: guesses.filter((service) => !isProbablyJob(service)),
    });
  }

  // Logs and the output of health checks may contain a secret, so all progress lines and errors are redacted.
  const secrets = collectSecrets(project);
  const reportRedactedProgress = (line: string): void => options.reportProgress(secrets.redact(line));
  try {
    const namedTarget = { ...target, name: toTargetName(project) };
    const observation = await observeProject(namedTarget, guesses, {
      ...options,
      reportProgress: reportRedactedProgress,
    });
    return draftTargetAndScenario(project, observation, options.reportProgress);
  } catch (error) {
    options.signal.throwIfAborted();
    if (!(error instanceof BadFileError)) throw error;
    throw new BadFileError(
      `${secrets.redact(error.message)}\n\`new --no-start\` drafts a target from the files alone`,
    );
  }
}

/**
 * Selects the services that the target file lists, within its limit on the number of nodes. The service that clients
 * use comes first, then the services that it needs, and then all others.
 */
function selectListedServices(
  entryService: SurveyedService,
  services: readonly SurveyedService[],
): readonly SurveyedService[] {
  const servicesByPriority = new Set([...listReachableServices(entryService, services), ...services]);
  const listedServices: SurveyedService[] = [];
  let remainingNodes = MAX_NODES;

  for (const service of servicesByPriority) {
    // The service that clients use must be listed, so it is scaled down if it has too many replicas.
    const replicas = service === entryService ? Math.min(service.replicas, remainingNodes) : service.replicas;
    if (replicas > remainingNodes) continue;

    listedServices.push({ ...service, replicas });
    remainingNodes -= replicas;
  }
  return listedServices;
}

/** Drafts the entry of one service in the target's `services`. */
function draftServiceFields(
  service: SurveyedService,
  entryPoint: EntryPoint,
  listedServices: readonly SurveyedService[],
): object {
  const ports = hasOwnNetwork(service) ? service.ports : [];
  const portEntries = ports.map((port) => {
    const role = isClientPort(service, port, entryPoint) ? 'client' : choosePortRole(port);
    return [role, port.isUdp ? `${port.number}/udp` : port.number];
  });
  const fields: Record<string, unknown> = {
    replicas: service.replicas,
    ports: Object.fromEntries(portEntries),
  };

  const dependencyNames = listDependencyNames(service, listedServices);
  if (dependencyNames.length > 0) fields['depends-on'] = dependencyNames;
  if (hasRestartPolicy(service)) fields['may-restart'] = true;
  return fields;
}

/** Checks whether this is the entry point's port, or the same port on a replica of the entry point's service. */
function isClientPort(service: SurveyedService, port: SurveyedPort, entryPoint: EntryPoint): boolean {
  // The comparison ignores where the two ports were declared.
  const isEqualPort = isDeepStrictEqual(port, { ...entryPoint.port, source: port.source });
  return areReplicas(service, entryPoint.service) && isEqualPort;
}

/** Returns a name for a port that clients do not use, such as `postgres` or `http-8080`. */
function choosePortRole({ number, isUdp, probe }: SurveyedPort): string {
  if (isUdp) return `udp-${number}`;

  const prefix = probe?.http ? 'http' : 'port';
  return ROLE_BY_PORT[number] ?? `${prefix}-${number}`;
}

/** Lists the other services in the target file to which this service can open TCP connections and which it calls. */
function listDependencyNames(
  service: SurveyedService,
  listedServices: readonly SurveyedService[],
): readonly string[] {
  const dependencies = listedServices.filter((candidate) => {
    const isCalled = candidate.name !== service.name && service.calledServices.includes(candidate.name);
    const hasTcpPort = hasOwnNetwork(candidate) && candidate.ports.some(({ isUdp }) => !isUdp);
    return isCalled && hasTcpPort;
  });
  return dependencies.map(({ name }) => name);
}

/**
 * Drafts the fields `clients` and `steady`. The steady probe is the request that the lab's clients repeat. The first
 * choice is the probe of the entry point's port, then the service's health check, and then a plain connection.
 */
function draftClientFields({ service, port }: EntryPoint, project: Project) {
  if (port.probe !== undefined && isSafeToPublish(port.probe.http ?? '', project)) {
    return { clients: { port: 'client' }, steady: port.probe };
  }

  const command = service.healthCheckCommand;
  if (command !== null && isSafeToPublish(command.join(' '), project)) {
    // Running a command takes the container engine a tenth of a second, so the clients are slowed down.
    return { clients: { port: 'client', every: '500ms', timeout: '5s' }, steady: { command } };
  }

  return { clients: { port: 'client' }, steady: { connect: true } };
}

/** Drafts the claim `recovery`, and also a `start-limit` if the project started too slowly for the default limit. */
function draftTimeLimitFields(knowledge: ProjectKnowledge) {
  // Without a measurement, the longest start period of a health check is taken to include the safety factor.
  const allowedStartupMs =
    knowledge.startupMs === undefined
      ? getLongestStartPeriodMs(knowledge.services)
      : STARTUP_SAFETY_FACTOR * knowledge.startupMs;

  const needsLongerStartLimit = wasProjectStarted(knowledge) && allowedStartupMs > START_LIMIT_MS;
  const startLimitField = needsLongerStartLimit ? { 'start-limit': formatSeconds(allowedStartupMs) } : {};

  const roundedStartupMs = Math.ceil(allowedStartupMs / RECOVERY_BUDGET_STEP_MS) * RECOVERY_BUDGET_STEP_MS;
  const recoveryBudgetMs = Math.max(MIN_RECOVERY_BUDGET_MS, roundedStartupMs);
  return { ...startLimitField, claims: { recovery: formatSeconds(recoveryBudgetMs) } };
}

/** Drafts a scenario that kills each listed service, and then cuts off each dependency from the network. */
function draftScenario(
  project: Project,
  knowledge: ProjectKnowledge,
  entryPoint: EntryPoint,
  listedServices: readonly SurveyedService[],
  reportProgress: (line: string) => void,
) {
  // After a `crash`, the restart policy starts the node again. After a `kill`, the lab starts it.
  const killSteps = listedServices.map((service) => {
    const node = getFirstNodeName(service);
    return hasRestartPolicy(service) ? { crash: node } : { kill: node, for: '3s' };
  });
  const dependencySteps = draftDependencyCuts(project, entryPoint, listedServices);

  // If there is no dependency to cut off, the scenario isolates one service instead.
  const isolationSteps = [];
  if (dependencySteps.length === 0) {
    const networkedServices = knowledge.services.filter(hasOwnNetwork);
    const hasSeveralNodes = networkedServices.length > 1 || entryPoint.service.replicas > 1;
    // The lab can only verify the isolation of a service that has traffic. If the project was not started, every
    // service is assumed to have traffic, provided that there is another node.
    const hasTraffic = ({ name }: SurveyedService): boolean =>
      knowledge.busyServices?.includes(name) ?? hasSeveralNodes;

    const serviceToIsolate = listedServices.find(hasTraffic);
    if (serviceToIsolate !== undefined) {
      isolationSteps.push({ isolate: getFirstNodeName(serviceToIsolate), for: '5s' });
    } else if (hasSeveralNodes) {
      reportProgress('no cut: the services exchanged no packets while a client was asking');
    }
  }

  const hasNetworkFault = dependencySteps.length > 0 || isolationSteps.length > 0;
  const networkFaultClause = hasNetworkFault ? ', and after a cut' : '';
  return {
    name: 'first',
    hypothesis: `The project serves again after each service was killed${networkFaultClause}.`,
    // The steps are reversed so that the service which clients use is hit last.
    steps: [...killSteps.toReversed(), ...dependencySteps.toReversed(), ...isolationSteps],
  };
}

/** Drafts a network fault for each service that another service depends on, except for the services of the clients. */
function draftDependencyCuts(
  project: Project,
  entryPoint: EntryPoint,
  listedServices: readonly SurveyedService[],
) {
  const dependencyNames = listedServices.flatMap((service) => listDependencyNames(service, listedServices));
  const dependencies = listedServices.filter(
    (service) => dependencyNames.includes(service.name) && !areReplicas(service, entryPoint.service),
  );

  // The fault `link` does not work in networks with IPv6.
  const hasIPv6 = Object.values(project.networks).some((network) => network['enable_ipv6'] === true);
  return dependencies.map((service) =>
    hasIPv6
      ? { isolate: getFirstNodeName(service), for: '3s' }
      : { link: service.name, 'black-hole': true, for: '3s' },
  );
}

/**
 * Checks whether a text may go into the target file, which is meant to be committed. The text must contain no secret,
 * and nothing that the lab would read as a placeholder.
 */
function isSafeToPublish(text: string, project: Project): boolean {
  const containsSecret = collectSecrets(project).redact(text) !== text;
  return !containsSecret && !text.includes('{{');
}

function collectSecrets({ services }: Project): Secrets {
  const secrets = new Secrets();
  secrets.registerFromSettings(services);
  return secrets;
}

/** Returns the longest `start_period` among the services' health checks, or 0 if no service has one. */
function getLongestStartPeriodMs(services: readonly SurveyedService[]): number {
  const periodsMs = services.map((surveyedService) => {
    const startPeriod = surveyedService.settings.healthcheck?.start_period ?? '';
    const [, hours = 0, minutes = 0, seconds = 0] = COMPOSE_DURATION.exec(startPeriod) ?? [];
    return (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds)) * 1_000;
  });
  return Math.max(0, ...periodsMs);
}

/** Formats a duration for a target file, such as `30s`. The result is rounded up, and capped at the maximum. */
function formatSeconds(durationMs: number): string {
  return `${Math.min(MAX_DURATION_SECONDS, Math.ceil(durationMs / 1_000))}s`;
}

function toRelativePaths(directory: string, files: readonly string[]): readonly string[] {
  return files.map((file) => toPortablePath(directory, file));
}

function toTargetName(project: Project): string {
  return project.name.replaceAll('_', '-').slice(0, MAX_TARGET_NAME_CHARS);
}

function getFirstNodeName({ name, replicas }: SurveyedService): string {
  return replicas > 1 ? `${name}-1` : name;
}

/**
 * Checks whether two services have the same name apart from a trailing number. Services such as etcd1 and etcd2 are
 * treated as replicas of each other.
 */
function areReplicas(first: SurveyedService, second: SurveyedService): boolean {
  const getBaseName = ({ name }: SurveyedService): string => name.replace(/\d+$/, '');
  return getBaseName(first) === getBaseName(second);
}

/** Only a started project has a list of busy services. */
function wasProjectStarted(knowledge: ProjectKnowledge): boolean {
  return knowledge.busyServices !== undefined;
}

function hasOwnNetwork(surveyedService: SurveyedService): boolean {
  return surveyedService.settings.network_mode === undefined;
}

function hasRestartPolicy(surveyedService: SurveyedService): boolean {
  const restartPolicy = surveyedService.settings.restart ?? 'no';
  return restartPolicy !== 'no';
}
