/** A client that asks for signatures gets one from each counted member, however the acknowledgement came (ADR 33). */
import type { WriteOutcome } from '../node/protocol/inputs-effects.ts';
import { isValidAcknowledgement } from '../node/protocol/state/acknowledgement.ts';
import { startHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { CLUSTER_SETTLE_MS, startLargeCluster } from './large-cluster.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

it.each([
  ['by gossip', false, 1],
  ['by gossip, in several batches', false, 12],
  ['over HTTP', true, 1],
  ['over HTTP, in several questions', true, 40],
])('a write has the signatures that came %s', (_how, isCut, count) => {
  const world = new World({ ...WORLD_DEFAULTS, seed: 7 });
  const hosts = startHosts(world, 7, 3) as readonly [Host, Host, Host];
  world.runTo(3_000);
  if (isCut) world.decideDelivery = (_from, _to, lung) => (lung === 'p2p' ? 'drop' : 'pass');
  world.runTo(world.now + 3_000);
  const outcome = written(world, hosts[0], 'all', count);
  expect(holdersOf(outcome)).toEqual(hosts.map(({ id }) => id).sort());
  expect((outcome.acknowledgements?.length ?? 0) > 1).toBe(count > 1);
});

it('a write has the signatures that were relayed along the mesh', () => {
  const { world, hosts } = startLargeCluster(7, 20);
  world.runTo(world.now + CLUSTER_SETTLE_MS);
  expect(holdersOf(written(world, hosts[0] as Host, 'all'))).toHaveLength(20);
});

it('a write that waits for nobody has the signature of its author', () => {
  const world = new World({ ...WORLD_DEFAULTS, seed: 7 });
  const [host] = startHosts(world, 7, 3) as readonly [Host];
  world.runTo(3_000);
  expect(holdersOf(written(world, host, 1))).toEqual([host.id]);
});

type Done = Extract<WriteOutcome, { ok: true }>;

/** Writes `count` values of 50 KB. */
function written(world: World, writer: Host, need: number | 'all', count = 1): Done {
  const value = JSON.stringify('x'.repeat(50_000));
  const entries = Array.from({ length: count }, (_, i) => ({ key: `k${i}`, value }));
  const outcomes: WriteOutcome[] = [];
  writer.write(entries, (one) => outcomes.push(one), { need, timeoutMs: 10_000, withSignatures: true });
  world.runUntil(() => outcomes.length > 0, world.now + 11_000);
  const [outcome] = outcomes;
  if (outcome?.ok !== true) throw new Error(`not written: ${JSON.stringify(outcome)}`);
  return outcome;
}

/** The members whose genuine signatures cover the whole write. They must be as many as it counts. */
function holdersOf({ written, acks, acknowledgements = [] }: Done): readonly string[] {
  const holdersOfEach = written.map(({ version }) =>
    acknowledgements
      .filter(({ records }) => records.some((id) => id === version))
      .flatMap(({ records, signatures }) =>
        signatures.filter(({ member, signature }) =>
          isValidAcknowledgement(
            signature,
            member,
            records.map((id) => ({ id })),
          ),
        ),
      )
      .map(({ member }) => member),
  );
  const holders = [...new Set(holdersOfEach[0])].filter((one) =>
    holdersOfEach.every((all) => all.includes(one)),
  );
  expect(holders).toHaveLength(acks);
  return holders.sort();
}
