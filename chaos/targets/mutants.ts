/**
 * Tests the lab on a target: plants a defect between the lab and the target, which the lab must notice. The same
 * experiment runs first without a defect, because otherwise a lab that fails everything would score best.
 */
import type { Fault } from '../kernel/fault.ts';
import { english } from '../kernel/messages/message.ts';
import type { Adapter } from './adapter-types.ts';
import { Experiment } from './experiment.ts';
import type { ClaimName } from './experiment.ts';
import { mapValues } from './project.ts';
import type { ExperimentOptions } from './run.ts';
import { servesClients } from './target.ts';
import type { Target } from './target.ts';
import type { Run } from '../reports/results.ts';

export interface Mutant {
  readonly name: string;
  readonly options: Pick<ExperimentOptions, 'target' | 'experiment' | 'tamper'>;
  /** @returns the evidence that the lab's verdict was right; null: it was wrong */
  readonly proofIn: (run: Pick<Run, 'results' | 'proofs'>) => string | null;
}

/** A planted defect treats the nth request differently: every nth write, or the nth read of a key. */
const EVERY = 3;
/** No target that we know listens on this port. */
const UNUSED_PORT = 9;

/** The mutants that apply to this target. A data defect applies only if the target makes a claim that it breaks. */
export function mutantsOf(target: Target): readonly Mutant[] {
  const { adapter, claims, variables } = target;
  const experimentOf = (name: string, step: object): Experiment =>
    Experiment.parse({
      name,
      hypothesis: 'The lab notices a planted defect, and only that.',
      steps: [{ ...step, for: 1_000 }],
      claims: { ...claims, availability: false },
      variables,
    });
  const servers = Object.values(target.services).filter((service) => servesClients(service, target));
  const freeze = { freeze: servers.some(({ replicas }) => replicas > 1) ? 'follower' : 'one' };
  const ofData = (name: string, plant: (honest: Adapter) => Adapter, by: readonly ClaimName[]): Mutant[] =>
    adapter === null || !by.some((claim) => claims[claim] === true)
      ? []
      : [
          {
            name,
            options: {
              target: { ...target, adapter: plant(adapter) },
              experiment: experimentOf(name, freeze),
            },
            proofIn: (run) => brokenAmong(by, run),
          },
        ];
  const isAlone = Object.values(target.services).reduce((sum, { replicas }) => sum + replicas, 0) === 1;
  const wrongPort: Mutant = {
    name: 'cut-of-an-unused-port',
    options: {
      target: withUnusedPort(target),
      experiment: experimentOf('cut-of-an-unused-port', { isolate: 'one', ports: ['unused'] }),
    },
    proofIn: unproven,
  };
  return [
    {
      name: 'no-defect',
      options: { target, experiment: experimentOf('no-defect', freeze) },
      proofIn: ({ results }) => (results.verdict === 'pass' ? 'passes' : null),
    },
    ...ofData('stale-cache', behindCache, [
      'no-stale-reads',
      'monotonic-reads',
      'linearizable',
      'convergence',
    ]),
    ...ofData('lying-adapter', lying, ['no-lost-writes']),
    {
      name: 'kill-that-misses',
      options: { target, experiment: experimentOf('kill-that-misses', { kill: 'one' }), tamper: missing },
      proofIn: unproven,
    },
    ...(isAlone ? [] : [wrongPort]),
  ];
}

/**
 * A caching proxy in front of one node. It keeps its first answer for each key. One read bypasses it, so that
 * the client also sees a value go back.
 */
function behindCache(honest: Adapter): Adapter {
  const cache = new Map<string, { readonly value: string | null; hits: number }>();
  let cached: string | undefined;
  const read: Adapter['read'] = async (call) => {
    if ((cached ??= call.node.name) !== call.node.name) return honest.read(call);
    const first = cache.get(call.key) ?? { value: await honest.read(call), hits: 0 };
    cache.set(call.key, first);
    return (first.hits += 1) === EVERY ? honest.read(call) : first.value;
  };
  return Object.assign(Object.create(honest) as Adapter, { read });
}

/** An adapter that reports success for writes that it never sent. */
function lying(honest: Adapter): Adapter {
  let writes = 0;
  const write: Adapter['write'] = async (call, value) =>
    (writes += 1) % EVERY === 0 || honest.write(call, value);
  return Object.assign(Object.create(honest) as Adapter, { write });
}

function missing(fault: Fault): Fault {
  const inject: Fault['inject'] = async () => ({ beganAt: Date.now(), completeAt: Date.now() });
  return { ...fault, inject };
}

function withUnusedPort(target: Target): Target {
  const services = mapValues(target.services, (one) => ({
    ...one,
    ports: { ...one.ports, unused: UNUSED_PORT },
  }));
  return { ...target, services };
}

function brokenAmong(claims: readonly string[], { results }: Pick<Run, 'results'>): string | null {
  const broken = results.checks.filter(
    ({ checker, verdict }) => verdict === 'fail' && claims.includes(checker),
  );
  return results.verdict === 'fail' && broken.length > 0
    ? `breaks ${broken.map(({ checker }) => checker).join(', ')}`
    : null;
}

function unproven({ results, proofs }: Pick<Run, 'results' | 'proofs'>): string | null {
  const missed = proofs.flatMap(({ evidence }) => evidence.checks).find(({ holds }) => !holds);
  return results.verdict === 'inconclusive' && missed !== undefined
    ? `not proven: ${english(missed.claim)}`
    : null;
}
