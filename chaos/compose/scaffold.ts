/** `chaos new`: writes a first target and a first scenario for a compose project. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { stringify } from 'yaml';
import { NODES_MAX } from '../core/fault-spec.ts';
import { BadFileError, toPortablePath } from '../core/util/files.ts';
import { mapValues } from '../core/util/map-values.ts';
import { Secrets } from '../core/util/secrets.ts';
import { START_LIMIT_MS } from './cluster.ts';
import { observe } from './observe.ts';
import type { Observation, Observing } from './observe.ts';
import { readProject } from './project.ts';
import type { Project } from './project.ts';
import { refuseUnfit } from './refusals.ts';
import { findSources, overrideOf } from './sources.ts';
import { frontOf, looksLikeJob, reachedFrom, surveyOf } from './survey.ts';
import type { Port, Surveyed } from './survey.ts';
import { environmentOf, readDescription } from './target.ts';

export interface ScaffoldChoices {
  /** false: draft from the files alone */
  readonly start?: boolean | undefined;
  readonly profiles?: readonly string[] | undefined;
  readonly envFiles?: readonly string[] | undefined;
  readonly startLimitMs?: number | undefined;
  /** For a sweep. It replaces the steady probe, and no service may restart. */
  readonly workload?: { readonly module: string } | { readonly command: string } | undefined;
}

type ScaffoldOptions = ScaffoldChoices & Observing;

/** The fields of a target that say how its project starts, not yet validated. */
type Starting = Partial<Record<'profiles' | 'env-files' | 'env' | 'variables' | 'start-limit', unknown>>;

/** Roles of well-known ports. */
const ROLES: Readonly<Record<number, string>> = {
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

/**
 * @param composeFiles none: those that compose would take in the current directory
 * @returns the files that it wrote, the target first. @throws BadFileError, also instead of overwriting a file
 */
export async function scaffold(
  composeFiles: readonly string[],
  out: string,
  options: ScaffoldOptions,
): Promise<readonly string[]> {
  const { profiles = [], envFiles = [], startLimitMs, workload, progress } = options;
  const files = ['target.yml', 'first.yml'].map((name) => path.join(out, name));
  const taken = files.find((file) => existsSync(file));
  if (taken !== undefined) throw new BadFileError(`${taken} exists; choose another --out`);
  const sources = findSources({ compose: composeFiles, profiles, 'env-files': envFiles });
  const below = (directory: string, all: readonly string[]) =>
    all.map((file) => toPortablePath(directory, file));
  progress(`reading ${below('.', sources.compose).join(', ')}`);
  const override = overrideOf(sources.compose[0] ?? '');
  if (override !== undefined && !sources.compose.includes(override))
    progress(`not reading ${path.relative('.', override)}, like compose with -f; name it too if you use it`);
  const limit = startLimitMs !== undefined && { 'start-limit': secondsOf(startLimitMs) };
  const { target, scenario } = await draft({ ...sources, ...limit }, options);
  const { name, ...fields } = target;
  const recorded = {
    compose: below(out, sources.compose),
    ...(sources.profiles.length > 0 && { profiles: sources.profiles }),
    ...(sources['env-files'].length > 0 && { 'env-files': below(out, sources['env-files']) }),
  };
  const own = workload && {
    services: mapValues(fields.services, (service) => ({ ...service, 'may-restart': undefined })),
    steady: undefined,
    ...('module' in workload ? { module: toPortablePath(out, workload.module) } : workload),
  };
  const whole = { name, ...recorded, ...fields, ...own, ...limit, gate: [{ scenario: 'first.yml' }] };
  const head = options.start === false ? GUESSED_HEAD : OBSERVED_HEAD;
  const texts = [(own ? '' : head + STEADY_HEAD) + stringify(whole), SCENARIO_HEAD + stringify(scenario)];
  mkdirSync(out, { recursive: true });
  for (const [i, file] of files.entries()) writeFileSync(file, texts[i] ?? '', { flag: 'wx' });
  return files;
}

/** Starts the project once. @returns the fields of a target for it, without `gate`. @throws BadFileError */
export async function draftTarget(
  compose: readonly string[],
  options: Observing,
  { profiles, 'env-files': envFiles, env, variables, 'start-limit': limit }: Starting = {},
): Promise<object> {
  const starting = { compose, profiles, 'env-files': envFiles, env, variables, 'start-limit': limit };
  return { compose, ...(await draft(starting, options)).target };
}

async function draft(starting: object, options: ScaffoldOptions) {
  const placeholders = { services: { none: { ports: { none: 1 } } }, clients: { port: 'none' } };
  const text = JSON.stringify({ name: 'new', ...placeholders, steady: { connect: true }, ...starting });
  const target = { ...(await readDescription('new', text)), services: {} };
  const env = environmentOf(target, { ...target.variables, secret: 'secret' });
  const project = await readProject(target, null, { env, signal: options.signal });
  // Under its own name, the user's running project would pass for the copy.
  await refuseUnfit({ ...project, name: 'new' }, target);
  const guesses = await surveyOf(project);
  if (options.start === false)
    return draftOf(project, { services: guesses.filter((one) => !looksLikeJob(one)) });
  // Logs and the output of health checks may repeat a secret.
  const secrets = secretsOf(project);
  const progress = (line: string): void => options.progress(secrets.redact(line));
  try {
    const seen = await observe({ ...target, name: nameOf(project) }, guesses, { ...options, progress });
    return draftOf(project, seen, options.progress);
  } catch (error) {
    options.signal.throwIfAborted();
    if (!(error instanceof BadFileError)) throw error;
    throw new BadFileError(
      `${secrets.redact(error.message)}\n\`new --no-start\` drafts a target from the files alone`,
    );
  }
}

/** @param known without a start, only the services. @throws BadFileError */
export function draftOf(
  project: Project,
  known: Pick<Observation, 'services'> & Partial<Observation>,
  tell = (_line: string): void => {},
) {
  const { services, busy, startMs = startPeriodOf(services) / 2 } = known;
  const front = frontOf(services);
  if (front === null) throw new BadFileError(busy ? 'no service keeps a port open' : NO_PORT);
  const listed = listedOf(front.service, services);
  tell(`clients will ask ${front.service.name}:${front.port.number}`);
  // Numbered services, such as etcd1 and etcd2, are replicas in all but name.
  const stemOf = ({ name }: Surveyed): string => name.replace(/\d+$/, '');
  const entryOf = (one: Surveyed, port: Port): [role: string, port: number | string] => {
    const { number, isUdp, probe } = port;
    const isFront =
      stemOf(one) === stemOf(front.service) &&
      isDeepStrictEqual(port, { ...front.port, source: port.source });
    const role = isUdp ? `udp-${number}` : (ROLES[number] ?? `${probe?.http ? 'http' : 'port'}-${number}`);
    return [isFront ? 'client' : role, isUdp ? `${number}/udp` : number];
  };
  const canBeDialled = (one: Surveyed): boolean => hasNetwork(one) && one.ports.some(({ isUdp }) => !isUdp);
  const dialledBy = ({ name: own, calls }: Surveyed): readonly string[] =>
    listed.flatMap((one) =>
      one.name !== own && calls.includes(one.name) && canBeDialled(one) ? one.name : [],
    );
  const describe = (one: Surveyed): object => ({
    replicas: one.replicas,
    ports: Object.fromEntries(hasNetwork(one) ? one.ports.map((port) => entryOf(one, port)) : []),
    ...(dialledBy(one).length > 0 && { 'depends-on': dialledBy(one) }),
    ...(restarts(one) && { 'may-restart': true }),
  });
  const probe = isHarmless(front.port.probe?.http ?? '', project) ? front.port.probe : undefined;
  const { health } = front.service;
  const command = probe === undefined && isHarmless(health?.join(' ') ?? '', project) ? health : null;
  const target = {
    name: nameOf(project),
    services: Object.fromEntries(listed.map((one) => [one.name, describe(one)])),
    // A command costs the engine a tenth of a second.
    clients: { port: 'client', ...(command !== null && { every: '500ms', timeout: '5s' }) },
    steady: probe ?? (command === null ? { connect: true } : { command }),
    ...(busy && 2 * startMs > START_LIMIT_MS && { 'start-limit': secondsOf(2 * startMs) }),
    claims: { recovery: secondsOf(Math.max(30_000, Math.ceil(startMs / 5_000) * 10_000)) },
  };
  const nodeOf = ({ name, replicas }: Surveyed): string => (replicas > 1 ? `${name}-1` : name);
  const kills = listed.map((one) =>
    restarts(one) ? { crash: nodeOf(one) } : { kill: nodeOf(one), for: '3s' },
  );
  const hasPeers = services.filter(hasNetwork).length > 1 || front.service.replicas > 1;
  const dependencies = listed.filter(
    (one) =>
      stemOf(one) !== stemOf(front.service) && listed.some((other) => dialledBy(other).includes(one.name)),
  );
  const hasIPv6 = Object.values(project.networks).some((network) => network['enable_ipv6'] === true);
  const links = dependencies.map((one) =>
    hasIPv6 ? { isolate: nodeOf(one), for: '3s' } : { link: one.name, 'black-hole': true, for: '3s' },
  );
  const cut = links.length > 0 ? undefined : listed.find((one) => busy?.includes(one.name) ?? hasPeers);
  if (cut === undefined && hasPeers && links.length === 0)
    tell('no cut: the services exchanged no packets while a client was asking');
  const andCut = cut || links.length > 0 ? ', and after a cut' : '';
  const scenario = {
    name: 'first',
    hypothesis: `The project serves again after each service was killed${andCut}.`,
    steps: [
      ...kills.toReversed(),
      ...links.toReversed(),
      ...(cut === undefined ? [] : [{ isolate: nodeOf(cut), for: '5s' }]),
    ],
  };
  return { target, scenario };
}

const NO_PORT = 'no service names a port; add `expose`, or leave out --no-start';
const OBSERVED_HEAD = '# Drafted from one start. Unlisted services run undisturbed. Check one thing:\n';
const GUESSED_HEAD = `# A guess from the files alone. Do not list jobs. Check two things:
#   ports    the lab proves a cut by probing these, so list all on which the services talk to each other
`;
const STEADY_HEAD = `#   steady   should fail when your users would notice:
#            a page that needs the database is better than /health, or the run is inconclusive
#            after a fault, every node must answer with the same class of status (2xx, 3xx or 4xx) as before
`;
const SCENARIO_HEAD = `# Steps: kill, stop, crash, freeze, isolate, link, loss, latency or dns.
# Each waits for the recovery from the one before. With \`at: 3s\`, it may overlap instead.
# To limit outages, add: claims: { availability: 5s }
`;

/** As many as a target may have: the front, then those that it needs, then the others. */
function listedOf(front: Surveyed, services: readonly Surveyed[]): readonly Surveyed[] {
  const listed: Surveyed[] = [];
  let room = NODES_MAX;
  for (const one of new Set([...reachedFrom(front, services), ...services])) {
    const replicas = one === front ? Math.min(one.replicas, room) : one.replicas;
    if (replicas > room) continue;
    listed.push({ ...one, replicas });
    room -= replicas;
  }
  return listed;
}

/** A target is meant to be committed, so it takes no text with a password, or with what looks like a placeholder. */
function isHarmless(text: string, project: Project): boolean {
  return secretsOf(project).redact(text) === text && !text.includes('{{');
}

function secretsOf({ services }: Project): Secrets {
  const secrets = new Secrets();
  secrets.learn(services);
  return secrets;
}

/** The longest one. Compose writes it like `1m30s`. */
function startPeriodOf(services: readonly Surveyed[]): number {
  const periods = services.map(({ service }) => {
    const [, h = 0, m = 0, s = 0] =
      /^(?:(\d+)h)?(?:(\d+)m(?!s))?(?:([\d.]+)s)?/.exec(service.healthcheck?.start_period ?? '') ?? [];
    return (Number(h) * 3_600 + Number(m) * 60 + Number(s)) * 1_000;
  });
  return Math.max(0, ...periods);
}

/** A duration in a target is at most ten minutes. */
function secondsOf(ms: number): string {
  return `${Math.min(600, Math.ceil(ms / 1_000))}s`;
}

function nameOf({ name }: Project): string {
  return name.replaceAll('_', '-').slice(0, 40);
}

function hasNetwork({ service }: Surveyed): boolean {
  return service.network_mode === undefined;
}

function restarts({ service }: Surveyed): boolean {
  return (service.restart ?? 'no') !== 'no';
}
