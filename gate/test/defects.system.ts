/**
 * Tests the lab on etcd: plants a defect between the lab and the target, which the lab must notice. The same
 * scenario runs first without a defect, because otherwise a lab that fails everything would score best.
 */
import type { Adapter } from 'aethel-chaos';
import type { Fault, FaultKind, Run, Target } from 'aethel-chaos/plugin';
import { listFailedCheckers } from '../../chaos/core/run/results.ts';
import { readTargetDescription } from '../../chaos/compose/target.ts';
import { createComposeTarget } from '../../chaos/compose/compose-target.ts';
import { playOnce } from './play-once.ts';

/** A planted defect treats the nth request differently: every nth write, or the nth read of a key. */
const EVERY = 3;
/** No target that we know listens on this port. */
const UNUSED_PORT = 9;

const etcd = await readTargetDescription('chaos/examples/etcd/target.yml');
const freeze = { freeze: 'follower' };

it('passes without a defect', async () => {
  expect((await play(createComposeTarget(etcd), freeze)).results).toMatchObject({
    verdict: 'pass',
    reasons: [],
  });
});

it.each([
  ['a stale cache', behindCache, /no-stale-reads|monotonic-reads|linearizable|convergence/],
  ['an adapter that lies', lying, /no-lost-writes/],
])('fails with %s', async (_name, plant, claims) => {
  const { results } = await play(
    createComposeTarget({ ...etcd, adapter: etcd.adapter && plant(etcd.adapter) }),
    freeze,
  );
  expect(results.verdict).toBe('fail');
  expect(listFailedCheckers(results).join()).toMatch(claims);
});

it('is inconclusive if a kill misses', async () => {
  expect(isUnproven(await play(withMissingFaults(createComposeTarget(etcd)), { kill: 'one' }))).toBe(true);
});

it('is inconclusive if a cut hits an unused port', async () => {
  const services = Object.entries(etcd.services).map(
    ([name, one]) => [name, { ...one, ports: { ...one.ports, unused: UNUSED_PORT } }] as const,
  );
  const target = createComposeTarget({ ...etcd, services: Object.fromEntries(services) });
  expect(isUnproven(await play(target, { isolate: 'one', ports: ['unused'] }))).toBe(true);
});

function play(target: Target, fault: object): Promise<Run> {
  const steps = [{ ...fault, after: '2s', for: '1s' }];
  const source = JSON.stringify({
    name: 'defect',
    except: { availability: 'only the defect is judged' },
    steps,
  });
  const scenario = target.parse(source, { file: 'defect', nodes: null });
  return playOnce({ target, scenario, backend: 'containers', seed: 1 });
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
    first.hits += 1;
    return first.hits === EVERY ? honest.read(call) : first.value;
  };
  return Object.assign(Object.create(honest) as Adapter, { read });
}

/** An adapter that reports success for writes that it never sent. */
function lying(honest: Adapter): Adapter {
  let writes = 0;
  const write: Adapter['write'] = async (call, value) => {
    writes += 1;
    return writes % EVERY === 0 || honest.write(call, value);
  };
  return Object.assign(Object.create(honest) as Adapter, { write });
}

/** Its faults say that they are injected, and do nothing. */
function withMissingFaults(target: Target): Target {
  const inject: Fault['inject'] = async () => ({ beganAt: Date.now(), completeAt: Date.now() });
  const faults = target.faults.map((kind): FaultKind => ({
    ...kind,
    create: (spec, cluster) => ({ ...kind.create(spec, cluster), inject }),
  }));
  return { ...target, faults };
}

function isUnproven({ results, proofs }: Run): boolean {
  const checks = proofs.flatMap(({ evidence }) => evidence.checks);
  return results.verdict === 'inconclusive' && checks.some(({ holds }) => !holds);
}
