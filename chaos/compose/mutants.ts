/**
 * Tests the lab on a target: plants a defect between the lab and the target, which the lab must notice. The same
 * experiment runs first without a defect, because otherwise a lab that fails everything would score best.
 */
import type { Fault } from '../core/fault.ts';
import type { Adapter } from '../workloads/adapter/adapter-types.ts';
import type { FaultSpec } from '../faults/registry.ts';
import { PLANTED } from '../core/run/replay.ts';
import type { RunOptions } from '../core/run/run.ts';
import type { Target } from '../core/target.ts';
import { propertiesOf } from '../core/scenario/file.ts';
import type { Scenario } from '../core/scenario/scenario.ts';
import { scheduled } from '../core/scenario/scheduled.ts';
import { select } from '../core/scenario/selectors.ts';
import { isolate } from '../core/grudges.ts';
import { targetOf } from './open.ts';
import { mapValues } from './project.ts';
import type { Description } from './target.ts';
import type { Run } from '../core/run/results.ts';

export interface Mutant {
  readonly name: string;
  readonly options: Pick<RunOptions, 'target' | 'scenario'>;
  /** @returns the evidence that the lab's verdict was right; null: it was wrong */
  readonly proofIn: (run: Pick<Run, 'results' | 'proofs'>) => string | null;
}

/** A planted defect treats the nth request differently: every nth write, or the nth read of a key. */
const EVERY = 3;
/** No target that we know listens on this port. */
const UNUSED_PORT = 9;

/** The mutants that apply to this target. A data defect applies only if the target makes a claim that it breaks. */
export function mutantsOf(description: Description): readonly Mutant[] {
  const { adapter, claims, services } = description;
  const target = targetOf(description);
  const { nodes: all, servers } = target.layout(null);
  const except = { availability: 'the fault may hit the only node' };
  const scenarioOf = (name: string, who: string, specOf: (nodes: readonly string[]) => FaultSpec): Scenario =>
    scheduled({
      name,
      says: 'The lab notices a planted defect, and only that.',
      settings: { [PLANTED]: name },
      ...propertiesOf([description, { except }]),
      steps: (cast) =>
        select(who, cast).map(({ nodes, ...leader }) => ({
          ...leader,
          at: 2_000,
          holdMs: 1_000,
          spec: specOf(nodes),
        })),
    });
  const freeze = (name: string): Scenario =>
    scenarioOf(name, servers.length > 1 ? 'follower' : 'one', (nodes) => ({ kind: 'freeze', nodes }));
  const ofData = (name: string, plant: (honest: Adapter) => Adapter, by: readonly string[]): Mutant[] => {
    if (adapter === null || !by.some((claim) => claims[claim] === true)) return [];
    const options = { target: targetOf({ ...description, adapter: plant(adapter) }), scenario: freeze(name) };
    return [{ name, options, proofIn: (run) => brokenAmong(by, run) }];
  };
  const withUnused = mapValues(services, (one) => ({ ...one, ports: { ...one.ports, unused: UNUSED_PORT } }));
  const wrongPort: Mutant = {
    name: 'cut-of-an-unused-port',
    options: {
      target: targetOf({ ...description, services: withUnused }),
      scenario: scenarioOf('cut-of-an-unused-port', 'one', ([node = '']) => ({
        kind: 'partition',
        grudges: isolate(all, node),
        ports: ['unused'],
        how: 'drop',
      })),
    },
    proofIn: unproven,
  };
  return [
    {
      name: 'no-defect',
      options: { target, scenario: freeze('no-defect') },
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
      options: {
        target: withMissingFaults(target),
        scenario: scenarioOf('kill-that-misses', 'one', (nodes) => ({ kind: 'kill', nodes })),
      },
      proofIn: unproven,
    },
    ...(all.length === 1 ? [] : [wrongPort]),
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

/** Its faults say that they are injected, and do nothing. */
function withMissingFaults(target: Target): Target {
  const inject: Fault['inject'] = async () => ({ beganAt: Date.now(), completeAt: Date.now() });
  const open: Target['open'] = async (options) => {
    const opened = await target.open(options);
    const make = opened.cluster.fault.bind(opened.cluster);
    opened.cluster.fault = (spec) => ({ ...make(spec), inject });
    return opened;
  };
  return { ...target, open };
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
  return results.verdict === 'inconclusive' && missed !== undefined ? `not proven: ${missed.claim}` : null;
}
