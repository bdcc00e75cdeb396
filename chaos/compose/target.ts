/**
 * A target is a file that describes somebody's compose project to the lab: which services may get faults, their ports,
 * how to ask them, what they claim, and which scenarios make up their gate.
 *
 * @see docs/reference/targets.md
 */
import path from 'node:path';
import { z } from 'zod';
import { NODES_MAX } from '../core/fault-spec.ts';
import { isTcp, numberOf } from '../core/util/port.ts';
import { adapterOf, Operations } from './adapter.ts';
import type { Adapter } from '../workloads/adapter/adapter-types.ts';
import { OF_DATA } from '../workloads/adapter/index.ts';
import { CLAIMS, Claims, Except, VariableValues } from './claims.ts';
import { BadFileError, Duration, Name, parseText, readText } from '../core/util/files.ts';
import { importUserModule } from '../workloads/custom/module.ts';
import type { Hosted } from '../workloads/custom/module.ts';
import type { Lacks } from './abilities.ts';
import { commandWorkload } from './command-workload.ts';
import { Probe, templatesOf } from './probe.ts';
import type { Project } from './project.ts';
import { fill, problemsOf } from './template.ts';
import type { Variables } from './template.ts';

const File = z.string().min(1).max(1_000);

const NO_PORT = 'must be a port from 1 to 65535, like 8080 or 7946/udp';
const Port = z
  .union([z.int(), z.templateLiteral([z.int(), '/udp'])], NO_PORT)
  .refine((port) => /^[1-9]/.test(String(port)) && numberOf(port) <= 65_535, NO_PORT);

const Service = z.strictObject({
  replicas: z.int().min(1).max(NODES_MAX).default(1),
  ports: z.record(Name, Port).default({}).describe('all ports, by role; a bare number is TCP'),
  ready: Probe.optional().describe('default: its ports are open, and its health check passes'),
  disk: z
    .string()
    .regex(/^(\/[\w.-]{1,100}){1,20}$/, 'must be an absolute path, like /data')
    .optional()
    .describe('the directory with its data, for power-loss and disk-full'),
  'depends-on': z.array(z.string().max(100)).max(NODES_MAX).optional().describe('the services that it dials'),
  'may-restart': z
    .boolean()
    .optional()
    .describe('it may end by itself, if its restart policy brings it back'),
});
export type Service = z.infer<typeof Service>;

const Entry = z.strictObject({
  scenario: File,
  name: Name.optional(),
  nodes: z.int().min(1).max(NODES_MAX).optional().describe('replicas of the services that clients use'),
  claims: Claims,
  except: Except,
  variables: VariableValues,
  breaks: z
    .array(z.enum(Object.keys(CLAIMS)))
    .default([])
    .describe('claims that are known to break here'),
});
export type Entry = z.infer<typeof Entry>;

const Fields = z.strictObject({
  name: Name,
  compose: z.array(File).min(1).max(10),
  profiles: z.array(z.string().min(1).max(100)).max(50).default([]).describe("as compose's --profile"),
  'env-files': z.array(File).max(10).default([]).describe("as compose's --env-file"),
  'start-limit': Duration.optional().describe('how long the nodes may take to get ready'),
  env: z.record(z.string().regex(/^\w{1,100}$/), z.string().max(2_000)).default({}),
  'copy-limit-mib': z.int().min(1).default(2_048).describe('how much the lab may copy from host mounts'),
  variables: VariableValues,
  services: z.record(z.string().regex(/^[a-zA-Z0-9][\w.-]{0,62}$/), Service),
  clients: z.strictObject({
    port: Name.describe('the role of the port that clients use'),
    every: Duration.refine((ms) => ms >= 10, 'must be at least 10ms').default(100),
    timeout: Duration.refine((ms) => ms >= 10, 'must be at least 10ms').default(1_000),
  }),
  leader: Probe.optional().describe('succeeds only on the leader'),
  setup: z.array(Probe).max(20).default([]).describe('each is repeated until it is ok on one node'),
  steady: Probe.optional().describe('what clients ask of a target without an adapter'),
  adapter: Operations.optional(),
  module: File.optional().describe('exports your own workloads, checks, faults or adapter'),
  command: z.string().min(1).max(2_000).optional().describe('a workload: one client runs it again and again'),
  claims: Claims,
  gate: z.array(Entry).max(100).default([]),
});
type Fields = z.infer<typeof Fields>;

/** Whether a `module` exports an adapter is not known here. `readDescription` checks that once it has loaded it. */
export const TargetFile = createTargetSchema(null);

/** @param hasModuleAdapter null: the module has not been loaded */
function createTargetSchema(hasModuleAdapter: boolean | null) {
  return Fields.superRefine(
    (target, context) => {
      for (const [place, message] of findContradictions(target, hasModuleAdapter))
        context.addIssue({ code: 'custom', path: [...place], message });
    },
    { when: ({ issues }) => issues.length === 0 },
  );
}

/** A target file as it was read. */
export interface Description extends Omit<Fields, 'adapter' | 'module'> {
  /** the user's own functions: those of `module`, and those of a test */
  readonly extensions: readonly Hosted[];
  /** the probes that `adapter` is made of, unless it is a module */
  readonly operations?: Operations | undefined;
  /** absolute, like the files in `compose` */
  readonly file: string;
  readonly adapter: Adapter | null;
  /** the compose project, once it has been read */
  readonly project?: Project | undefined;
  /** A test chooses its faults later, so the services that others dial get a proxy from the start. */
  readonly isOpenEnded?: boolean;
  /** by service: the capabilities that its image rules out, and why */
  readonly lacks?: Readonly<Record<string, Lacks>>;
  /** Containers that run already take the place of the compose project. Their ids, by service. */
  readonly containers?: Readonly<Record<string, readonly string[]>>;
}

/** Reads the file, and its modules. @param own the functions of a test. @throws BadFileError */
export async function readDescription(
  given: string,
  source = readText(given),
  own: readonly Hosted[] = [],
): Promise<Description> {
  const { adapter: operations, module, gate, ...fields } = parseText(source, TargetFile, given);
  const beside = (name: string): string => path.join(path.isAbsolute(name) ? '' : path.dirname(given), name);

  const exported = module === undefined ? null : await importUserModule(path.resolve(beside(module)));
  // The first parse must come before the module's code runs. Only this one can check what depends on its adapter.
  if (exported !== null) parseText(source, createTargetSchema(exported.adapter !== null), given);

  const adapter = operations === undefined ? (exported?.adapter ?? null) : adapterOf(operations);
  const extensions = [
    ...(exported?.extensions ? [exported.extensions] : []),
    ...(fields.command === undefined
      ? []
      : [commandWorkload(fields.command, path.dirname(beside(fields.compose[0] ?? '')))]),
    ...own,
  ];
  const hasWorkload = extensions.some(({ outline }) => Object.keys(outline.workloads).length > 0);
  if (!hasWorkload && adapter === null && fields.steady === undefined)
    throw new BadFileError(`${given}:1: needs an adapter, a steady probe or a workload`);
  return {
    ...fields,
    extensions,
    file: path.resolve(given),
    compose: fields.compose.map((name) => path.resolve(beside(name))),
    'env-files': fields['env-files'].map((name) => path.resolve(beside(name))),
    adapter,
    operations,
    gate: gate.map((entry) => ({ ...entry, scenario: beside(entry.scenario) })),
  };
}

/** The target, with this many replicas of each service that clients use. */
export function scaled(target: Description, replicas: number | null): Description {
  const services = Object.entries(target.services).map(
    ([name, service]) =>
      [
        name,
        replicas !== null && servesClients(service, target) ? { ...service, replicas } : service,
      ] as const,
  );
  return { ...target, services: Object.fromEntries(services) };
}

/** The environment variables for the compose files. */
export function environmentOf(target: Description, variables: Variables): Variables {
  const { services, env } = target;
  const serving = Object.values(services).find((service) => servesClients(service, target));
  return {
    ...(serving !== undefined && { LAB_REPLICAS: String(serving.replicas) }),
    ...Object.fromEntries(Object.entries(env).map(([name, text]) => [name, fill(text, variables)])),
  };
}

export function servesClients({ ports }: Service, { clients }: Pick<Fields, 'clients'>): boolean {
  return Object.hasOwn(ports, clients.port);
}

/** The nodes of a service; none if the target does not list it. */
export function nodeNamesOf(name: string, { services }: Pick<Description, 'services'>): readonly string[] {
  const service = services[name];
  return service ? Array.from({ length: service.replicas }, (_, i) => nodeNameOf(name, service, i + 1)) : [];
}

/** Who dials whom among the listed services: as the target says, or else as the compose files do once they are read. */
export function dependenciesOf({
  services,
  project,
}: Description): readonly (readonly [from: string, to: string])[] {
  return Object.entries(services).flatMap(([from, service]) =>
    (service['depends-on'] ?? Object.keys(project?.services[from]?.depends_on ?? {}))
      .filter((to) => Object.values(services[to]?.ports ?? {}).some(isTcp))
      .map((to) => [from, to] as const),
  );
}

/** `db` for a single container; `web-1`, `web-2` for replicas. */
export function nodeNameOf(name: string, { replicas }: Service, number: number): string {
  return replicas === 1 ? name : `${name}-${number}`;
}

type Problem = readonly [place: readonly (string | number)[], message: string];

function* findContradictions(target: Fields, hasModuleAdapter: boolean | null): Generator<Problem> {
  const { services, clients, adapter, leader, steady, setup, claims, gate } = target;
  const serving = Object.values(services).filter((service) => servesClients(service, target));
  if (serving.length === 0) yield [['clients', 'port'], `no service has a port ${clients.port}`];
  if (Object.values(services).reduce((sum, { replicas }) => sum + replicas, 0) > NODES_MAX)
    yield [['services'], `more than ${NODES_MAX} containers`];
  for (const [name, service] of Object.entries(services))
    for (const other of service['depends-on'] ?? [])
      if (!Object.hasOwn(services, other))
        yield [['services', name, 'depends-on'], `there is no service ${other}`];
  const hasAdapter = adapter !== undefined || hasModuleAdapter === true;
  const mayGetAdapter = target.module !== undefined && hasModuleAdapter === null;
  if (adapter !== undefined && hasModuleAdapter === true)
    yield [['adapter'], 'remove this: the module exports an adapter'];
  if (steady !== undefined && hasAdapter) yield [['steady'], 'remove this: the adapter says what clients do'];
  if (!hasAdapter && !mayGetAdapter) {
    yield* dataClaimsOf(claims, ['claims']);
    for (const [i, entry] of gate.entries()) yield* dataClaimsOf(entry.claims, ['gate', i, 'claims']);
  }
  const always = ['secret', ...Object.keys(target.variables)];
  for (const [name, text] of Object.entries(target.env))
    for (const problem of problemsOf(text, always)) yield [['env', name], problem];
  for (const [i, entry] of gate.entries()) yield* strangeVariablesOf(entry, target, ['gate', i]);
  function* of(place: Problem[0], probe: Probe | undefined, more: readonly string[] = [], at = serving) {
    if (probe === undefined) return;
    const role = probe.port ?? clients.port;
    if (probe.command === undefined && at.some(({ ports }) => !Object.hasOwn(ports, role)))
      yield [place, `there is no port ${role} here`] as const;
    const needsTcp = probe.command === undefined && (probe.connect === undefined || Boolean(probe.tls));
    if (needsTcp && at.some(({ ports }) => !isTcp(ports[role] ?? 0)))
      yield [
        place,
        `the port ${role} is UDP; use a command or connect, or name a TCP port in \`port\``,
      ] as const;
    for (const text of templatesOf(probe))
      for (const problem of problemsOf(text, [...more, 'node', 'body', ...always]))
        yield [place, problem] as const;
  }
  for (const [name, service] of Object.entries(services))
    yield* of(['services', name, 'ready'], service.ready, [], [service]);
  yield* of(['leader'], leader);
  yield* of(['steady'], steady);
  for (const [i, probe] of setup.entries()) yield* of(['setup', i], probe);
  yield* of(['adapter', 'read'], adapter?.read, ['key', 'id']);
  yield* of(['adapter', 'write'], adapter?.write, ['key', 'value', 'id']);
  yield* of(['adapter', 'cas'], adapter?.cas, ['key', 'from', 'value', 'id']);
  yield* of(['adapter', 'list'], adapter?.list, ['id']);
  yield* of(['adapter', 'transfer'], adapter?.transfer, ['from', 'to', 'id']);
  yield* of(['adapter', 'balances'], adapter?.balances, ['id']);
}

function* dataClaimsOf(claims: Fields['claims'], place: Problem[0]): Generator<Problem> {
  for (const { name } of OF_DATA) if (claims[name] === true) yield [[...place, name], 'needs an adapter'];
}

function* strangeVariablesOf(
  { variables }: Entry,
  target: Pick<Fields, 'name' | 'variables'>,
  place: Problem[0],
): Generator<Problem> {
  for (const name of Object.keys(variables))
    if (!Object.hasOwn(target.variables, name))
      yield [[...place, 'variables', name], `${target.name} has no such variable`];
}
