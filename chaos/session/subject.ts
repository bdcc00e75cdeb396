/** Turns what a test has told its builder into a target. */
import path from 'node:path';
import type { Request } from '../api/protocol.ts';
import type { TargetFields } from '../api/types.ts';
import type { Backend } from '../core/cluster.ts';
import { defaultsOf, propertiesOf, readScenarioFile, toScenario } from '../core/scenario/file.ts';
import { importTarget, isTargetModule } from '../core/target-module.ts';
import type { Target } from '../core/target.ts';
import { extend } from '../workloads/custom/index.ts';
import { importUserModule } from '../workloads/custom/module.ts';
import type { Hosted } from '../workloads/custom/module.ts';
import type { RunOptions } from '../core/run/run.ts';
import { connectEngine } from '../backends/docker/engine.ts';
import { targetOf } from '../compose/open.ts';
import { draftTarget } from '../compose/scaffold.ts';
import { findSources, overrideOf } from '../compose/sources.ts';
import { readDescription } from '../compose/target.ts';
import type { Description } from '../compose/target.ts';
import { NODES_MAX } from '../core/fault-spec.ts';

/** See `LabBuilder.shared`. */
const SHARED_STABLE_MS = 1_500;

/** The labs of a shared project observe it only once. */
const DRAFTS = new Map<string, object>();

type Options = Pick<RunOptions, 'signal' | 'progress'>;

type Subject = Pick<RunOptions, 'target' | 'nodes'>;

/** What the module of a plug-in exports, so that a test can `use` it. */
export interface PluginModule {
  /** @param request the files of `Lab.compose`, and the replicas of `scale` by service. @throws if it does not fit */
  readonly createSubject: (request: {
    readonly compose: readonly string[];
    readonly scale: Readonly<Record<string, number>>;
  }) => Subject;
}

/** @param own the test's functions. @param stableMs see `targetOf`. @throws TypeError, RangeError, BadFileError */
export async function createSubject(
  request: Request,
  own: Hosted,
  options: Options,
  stableMs?: number,
): Promise<Subject> {
  const { subject, use, scale = {}, backend = 'containers', isShared = false } = request;
  if (isShared && ('plugin' in (use ?? {}) || ('target' in subject && isTargetModule(subject.target))))
    throw new TypeError('a plug-in cannot be shared');
  if (use !== undefined && 'plugin' in use) {
    const compose = 'compose' in subject ? subject.compose : [];
    const plugin = (await import(use.plugin)) as PluginModule;
    const pluginSubject = plugin.createSubject({ compose, scale });
    requireBackend(pluginSubject.target, backend);
    return withOwn(pluginSubject, own);
  }
  if ('target' in subject && use !== undefined)
    throw new TypeError('a target file takes no use(); change it with claims(), variables() or scale()');
  if ('target' in subject && isTargetModule(subject.target)) {
    const target = await importTarget(subject.target);
    requireBackend(target, backend);
    return withOwn({ target, nodes: Object.values(scale)[0] ?? null }, own);
  }
  if (backend !== 'containers') throw new TypeError('a compose project runs only on containers');
  if ('containers' in subject && Object.keys(scale).length > 0)
    throw new TypeError('the lab cannot scale containers that it has not started');
  const description =
    'target' in subject
      ? await readDescription(subject.target, undefined, [own])
      : await describe(subject, use ?? {}, own, options);
  if (isShared && description.adapter !== null)
    throw new TypeError("an adapter's checks need a project without data, so it cannot be shared");
  const services = { ...description.services };
  for (const [name, replicas] of Object.entries(scale)) {
    const service = services[name];
    if (service === undefined) throw new RangeError(`there is no service ${name} to scale`);
    services[name] = { ...service, replicas: within(replicas, 1) };
  }
  // The steps of the gate may name replicas that this scale does not have.
  const whole = { ...description, services, gate: [], isOpenEnded: true };
  return { target: targetOf(whole, stableMs ?? (isShared ? SHARED_STABLE_MS : undefined)), nodes: null };
}

function requireBackend({ name, backends = ['containers'] }: Target, backend: Backend): void {
  if (backends.includes(backend)) return;
  throw new TypeError(`${name} does not run on ${backend}; choose ${backends.join(' or ')} with on()`);
}

/** The target of a plug-in, with the test's functions. */
function withOwn({ target: plain, nodes }: Subject, own: Hosted): Subject {
  const target: Target = {
    ...plain,
    ...extend(plain, [own]),
    parse: (source, { file }) => {
      const read = readScenarioFile(file, target, nodes, source);
      return toScenario(read, propertiesOf([defaultsOf(target), read]));
    },
  };
  return { target, nodes: nodes === null ? null : within(nodes, plain.nodesMin ?? 1) };
}

async function describe(
  subject: Exclude<Request['subject'], { readonly target: string }>,
  given: TargetFields,
  functions: Hosted,
  options: Options,
): Promise<Description> {
  const exported = given.module === undefined ? null : await importUserModule(path.resolve(given.module));
  const hasAdapter = (given.adapter ?? exported?.adapter ?? null) !== null;
  const hasClients =
    hasAdapter ||
    (given.module ?? given.command) !== undefined ||
    Object.keys(functions.outline.workloads).length > 0;
  const read = (project: string, fields: object): Promise<Description> => {
    const name =
      project
        .toLowerCase()
        .match(/[a-z0-9]+/g)
        ?.join('-')
        .slice(0, 40) ?? 'project';
    return readDescription('use()', JSON.stringify({ name, ...fields }), [functions]);
  };
  const own = {
    ...(hasAdapter && { steady: undefined, claims: { 'no-lost-writes': true, convergence: true } }),
    ...given,
  };
  if ('compose' in subject) {
    const sources = findSources({ ...given, compose: subject.compose });
    const override = overrideOf(sources.compose[0] ?? '');
    if (override !== undefined && !sources.compose.includes(override))
      console.error(`aethel-chaos: not reading ${override}; name it too, or give Lab.compose the directory`);
    const starting = { ...given, ...sources };
    const key = JSON.stringify(starting);
    if (given.services === undefined && !DRAFTS.has(key))
      DRAFTS.set(key, await draftTarget(sources.compose, options, starting));
    return read(path.basename(path.dirname(sources.compose[0] ?? '')), {
      ...DRAFTS.get(key),
      ...(hasClients && { steady: undefined }),
      ...own,
      ...sources,
    });
  }
  const { containers } = subject;
  const services = await Promise.all(
    Object.entries(containers).map(async ([name, ids]) => {
      const { ports = await exposedBy(ids[0] ?? ''), ...rest } = given.services?.[name] ?? {};
      return [name, { ...rest, ports, replicas: ids.length }] as const;
    }),
  );
  const [port = 'none'] = services.flatMap(([, { ports }]) => Object.keys(ports));
  const defaults = { clients: { port }, ...(!hasClients && { steady: { connect: true } }) };
  const strange = Object.keys(given.services ?? {}).find((name) => !Object.hasOwn(containers, name));
  if (strange !== undefined) throw new RangeError(`no container was given for the service ${strange}`);
  return {
    ...(await read(Object.keys(containers).join('-'), {
      ...defaults,
      ...own,
      compose: ['none'],
      services: Object.fromEntries(services),
    })),
    containers,
  };
}

/** The published TCP ports of a container, with roles like `port-5432`. None if there is no such container. */
async function exposedBy(id: string): Promise<Readonly<Record<string, number>>> {
  const found = await (
    await connectEngine()
  ).container
    .getById(id)
    .inspect()
    .catch(() => null);
  const ports = Object.entries(found?.NetworkSettings.Ports ?? {}).flatMap(([port, published]) =>
    port.endsWith('/tcp') && published?.[0] ? Number.parseInt(port, 10) : [],
  );
  return Object.fromEntries(ports.map((port) => [`port-${port}`, port]));
}

function within(replicas: number, min: number): number {
  if (Number.isInteger(replicas) && replicas >= min && replicas <= NODES_MAX) return replicas;
  throw new RangeError(`the number of replicas must be from ${min} to ${NODES_MAX}, not ${replicas}`);
}
