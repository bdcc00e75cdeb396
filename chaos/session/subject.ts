/** Turns what a test has told its builder into a target. */
import path from 'node:path';
import type { Request } from '../api/protocol.ts';
import type { TargetFields } from '../api/types.ts';
import { LATTICE_SERVICE } from '../lattice/cluster/ports.ts';
import { IS_PACKAGED } from '../core/util/program.ts';
import { lattice } from '../lattice/target.ts';
import type { RunOptions } from '../core/run/run.ts';
import { targetOf } from '../compose/open.ts';
import { draftTarget } from '../compose/scaffold.ts';
import { findSources, overrideOf } from '../compose/sources.ts';
import { readDescription } from '../compose/target.ts';
import type { Description } from '../compose/target.ts';
import { NODES_MAX } from '../core/fault-spec.ts';

type Options = Pick<RunOptions, 'signal' | 'progress'>;

const LATTICE_NODES_MIN = 3;

/** @throws TypeError, RangeError, BadFileError */
export async function subjectOf(
  request: Request,
  options: Options,
): Promise<Pick<RunOptions, 'target' | 'nodes'>> {
  const { subject, use, scale = {}, backend = 'containers' } = request;
  if (IS_PACKAGED && backend !== 'containers') throw new TypeError('the package runs only containers');
  if (use === 'lattice') return latticeOf(request);
  if (backend !== 'containers') throw new TypeError('only the lattice runs as processes');
  if ('target' in subject && use !== undefined)
    throw new TypeError('a target file takes no use(); change it with claims(), variables() or scale()');
  if ('containers' in subject && Object.keys(scale).length > 0)
    throw new TypeError('the lab cannot scale containers that it has not started');
  const description =
    'target' in subject ? await readDescription(subject.target) : await describe(subject, use ?? {}, options);
  const services = { ...description.services };
  for (const [name, replicas] of Object.entries(scale)) {
    const service = services[name];
    if (service === undefined) throw new RangeError(`there is no service ${name} to scale`);
    services[name] = { ...service, replicas: within(replicas, 1) };
  }
  // The steps of the gate may name replicas that this scale does not have.
  return { target: targetOf({ ...description, services, gate: [] }), nodes: null };
}

function latticeOf({ subject, scale = {} }: Request): Pick<RunOptions, 'target' | 'nodes'> {
  const [file = '', ...more] = 'compose' in subject ? subject.compose : [];
  if (path.basename(file) !== 'docker-compose.yml' || more.length > 0)
    throw new TypeError('use(lattice) needs Lab.compose() with the docker-compose.yml of Aethel Lattice');
  const { [LATTICE_SERVICE]: replicas, ...others } = scale;
  if (Object.keys(others).length > 0) throw new RangeError(`the lattice scales only ${LATTICE_SERVICE}`);
  return {
    target: lattice({ checkout: path.dirname(path.resolve(file)) }),
    nodes: replicas === undefined ? null : within(replicas, LATTICE_NODES_MIN),
  };
}

async function describe(
  subject: Exclude<Request['subject'], { readonly target: string }>,
  given: TargetFields,
  options: Options,
): Promise<Description> {
  const hasAdapter = given.adapter !== undefined || given['adapter-module'] !== undefined;
  const read = (fields: object): Promise<Description> =>
    readDescription('use()', JSON.stringify({ name: 'test', ...fields }));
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
