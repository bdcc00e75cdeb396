/** Turns what a test has told its builder into a target. */
import type { Request } from '../api/protocol.ts';
import type { TargetFields } from '../api/types.ts';
import { defaultsOf, propertiesOf, readScenarioFile, scenarioOf } from '../core/scenario/file.ts';
import { importTarget, isTargetModule } from '../core/target-module.ts';
import type { Target } from '../core/target.ts';
import { extend } from '../workloads/custom/index.ts';
import type { Hosted } from '../workloads/custom/module.ts';
import { IS_PACKAGED } from '../core/util/program.ts';
import type { RunOptions } from '../core/run/run.ts';
import { targetOf } from '../compose/open.ts';
import { draftTarget } from '../compose/scaffold.ts';
import { findSources, overrideOf } from '../compose/sources.ts';
import { readDescription } from '../compose/target.ts';
import type { Description } from '../compose/target.ts';
import { NODES_MAX } from '../core/fault-spec.ts';

type Options = Pick<RunOptions, 'signal' | 'progress'>;

type Subject = Pick<RunOptions, 'target' | 'nodes'>;

/** What the module of a plug-in exports, so that a test can `use` it. */
export interface PluginModule {
  /** @param request the files of `Lab.compose`, and the replicas of `scale` by service. @throws if it does not fit */
  readonly subjectOf: (request: {
    readonly compose: readonly string[];
    readonly scale: Readonly<Record<string, number>>;
  }) => Subject;
}

/** @param own the test's functions. @throws TypeError, RangeError, BadFileError */
export async function subjectOf(request: Request, own: Hosted, options: Options): Promise<Subject> {
  const { subject, use, scale = {}, backend = 'containers' } = request;
  if (IS_PACKAGED && backend !== 'containers') throw new TypeError('the package runs only containers');
  if (use !== undefined && 'plugin' in use) {
    const compose = 'compose' in subject ? subject.compose : [];
    return withOwn(((await import(use.plugin)) as PluginModule).subjectOf({ compose, scale }), own);
  }
  if ('target' in subject && use !== undefined)
    throw new TypeError('a target file takes no use(); change it with claims(), variables() or scale()');
  if ('target' in subject && isTargetModule(subject.target))
    return withOwn(
      { target: await importTarget(subject.target), nodes: Object.values(scale)[0] ?? null },
      own,
    );
  if (backend !== 'containers') throw new TypeError('a compose project runs only on containers');
  if ('containers' in subject && Object.keys(scale).length > 0)
    throw new TypeError('the lab cannot scale containers that it has not started');
  const description =
    'target' in subject
      ? await readDescription(subject.target, undefined, [own])
      : await describe(subject, use ?? {}, own, options);
  const services = { ...description.services };
  for (const [name, replicas] of Object.entries(scale)) {
    const service = services[name];
    if (service === undefined) throw new RangeError(`there is no service ${name} to scale`);
    services[name] = { ...service, replicas: within(replicas, 1) };
  }
  // The steps of the gate may name replicas that this scale does not have.
  return { target: targetOf({ ...description, services, gate: [] }), nodes: null };
}

/** The target of a plug-in, with the test's functions. */
function withOwn({ target: plain, nodes }: Subject, own: Hosted): Subject {
  const target: Target = {
    ...plain,
    ...extend(plain, [own]),
    parse: (source, { file }) => {
      const read = readScenarioFile(file, target, nodes, source);
      return scenarioOf(read, propertiesOf([defaultsOf(target), read]));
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
  const hasAdapter = given.adapter !== undefined || given['adapter-module'] !== undefined;
  const read = (fields: object): Promise<Description> =>
    readDescription('use()', JSON.stringify({ name: 'test', ...fields }), [functions]);
  const own = {
    ...(hasAdapter && { steady: undefined, claims: { 'no-lost-writes': true, convergence: true } }),
    ...given,
  };
  if ('compose' in subject) {
    const sources = findSources({ ...given, compose: subject.compose });
    const override = overrideOf(sources.compose[0] ?? '');
    if (override !== undefined && !sources.compose.includes(override))
      console.error(`aethel-chaos: not reading ${override}; name it too, or give Lab.compose the directory`);
    const draft =
      given.services === undefined && (await draftTarget(sources.compose, options, { ...given, ...sources }));
    return read({ ...draft, ...own, ...sources });
  }
  const { containers } = subject;
  const services = Object.entries(containers).map(
    ([name, { length: replicas }]) => [name, { ...given.services?.[name], replicas }] as const,
  );
  const strange = Object.keys(given.services ?? {}).find((name) => !Object.hasOwn(containers, name));
  if (strange !== undefined) throw new RangeError(`no container was given for the service ${strange}`);
  return {
    ...(await read({ ...own, compose: ['none'], services: Object.fromEntries(services) })),
    containers,
  };
}

function within(replicas: number, min: number): number {
  if (Number.isInteger(replicas) && replicas >= min && replicas <= NODES_MAX) return replicas;
  throw new RangeError(`the number of replicas must be from ${min} to ${NODES_MAX}, not ${replicas}`);
}
