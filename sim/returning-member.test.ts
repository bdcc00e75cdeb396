/** A member returns with values whose tombstones the others have collected, or even forgotten (ADR 36). */
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import type { VerifiedRecord } from '../node/protocol/state/record.ts';
import type { Replica } from '../node/protocol/state/replica.ts';
import { createHosts, haveEqualRoots } from './cluster.ts';
import type { Host } from './host.ts';
import { createTopology } from './topology.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

const GRACE_MS = 20_000;
/** Long enough for the grace period to end, and for tombstones to be collected. */
const ABSENCE_MS = GRACE_MS + 30_000;
const KEYS = Array.from({ length: 40 }, (_, n) => `key/${n}`);

it.each([2, 3, 5])('drops the values whose tombstones are forgotten, in a cluster of %i', (hostCount) => {
  const { hosts, a, away, run } = startCluster(hostCount, 4);
  run(1_000, a, [...KEYS, 'kept'], '1');
  away.kill();
  run(ABSENCE_MS, a, KEYS, null);
  expect(a.core.state.collectedTombstones.listAfter(0, Infinity).length).toBeLessThanOrEqual(4);
  run(1_000, a, ['key/0'], '2');

  away.start();
  run(5_000);

  expect(haveEqualRoots(hosts)).toBe(true);
  expect(listValues(away)).toEqual({ kept: ['1'], 'key/0': ['2'] });
  expect(hosts.flatMap(({ events }) => events.map(({ event }) => event.type))).toContain('deleted_again');
});

it('keeps the writes that nobody else has seen, although they are older than a forgotten tombstone', () => {
  const { hosts, a, away, run, isolate } = startCluster(3, 4);
  run(1_000, a, KEYS, '1');
  isolate(away);
  run(1_000, away, ['unshared'], '1');
  run(ABSENCE_MS, a, KEYS, null);

  isolate(null);
  run(10_000);

  expect(hosts.map(listValues)).toEqual(hosts.map(() => ({ unshared: ['1'] })));
});

it('does not take the records that a member has lost for deleted', () => {
  const { hosts, a, run } = startCluster(3, 4);
  run(1_000, a, [...KEYS, 'kept'], '1');
  run(30_000, a, KEYS, null);

  a.restartWithoutStore();
  run(10_000);

  expect(hosts.map(listValues)).toEqual(hosts.map(() => ({ kept: ['1'] })));
});

it('drops a deleted value although every member that saw the delete has lost its store since', () => {
  const { hosts, a, away, run } = startCluster(3);
  const manyKeys = Array.from({ length: 900 }, (_, n) => `key/${n}`);
  run(1_000, a, [...manyKeys, 'kept'], '1');
  away.kill();
  run(ABSENCE_MS, a, manyKeys, null);

  for (const host of hosts.filter(({ isUp }) => isUp)) {
    host.kill();
    host.restore({ records: new Map(), meta: null });
    host.start();
    run(15_000);
    expect(host.core.state.collectedTombstones.listAfter(0, Infinity)).toHaveLength(manyKeys.length);
  }
  away.start();
  run(10_000);

  expect(hosts.map(listValues)).toEqual(hosts.map(() => ({ kept: ['1'] })));
});

it('is not misled by a live tombstone that a member passes off as collected', () => {
  const { hosts, a, away, run, isolate } = startCluster(2);
  run(1_000, a, ['key'], '1');
  isolate(away);
  run(100, a, ['key'], null);
  const [tombstone] = a.core.state.getLiveRecords('key') as readonly VerifiedRecord[];
  if (tombstone === undefined) throw new Error('no tombstone');

  (away.core.state as Replica).addCollectedTombstone(tombstone, away.getWallClockMs());
  isolate(null);
  run(5_000);

  expect(hosts.map(listValues)).toEqual([{}, {}]);
});

it('lets a write lose against a concurrent delete, although the tombstone was collected meanwhile', () => {
  const { hosts, a, away, run, isolate } = startCluster(3);
  run(1_000, a, ['early', 'late'], '1');
  isolate(away);
  run(1_000, away, ['early'], '2');
  run(1_000, a, ['early', 'late'], null);
  run(ABSENCE_MS, away, ['late'], '2');
  expect(a.core.state.tombstoneCount).toBe(0);

  isolate(null);
  run(10_000);

  for (const { core } of hosts) {
    expect(core.state.getLiveRecords('early').map(({ value }) => value)).toEqual([null, '2']);
    expect(core.state.get('late')?.winner.value).toBe('2');
  }
});

/** Returns all values of each key that has a value, including those that lose a conflict. */
function listValues({ core: { state } }: Host): Record<string, readonly string[]> {
  const entries = state.listEntriesAfter(null, Infinity).map(({ key }) => {
    const values = state.getLiveRecords(key).flatMap(({ value }) => value ?? []);
    return [key, values] as const;
  });
  return Object.fromEntries(entries);
}

function startCluster(hostCount: number, maxCollectedTombstones = 1_000) {
  const seed = 1;
  const world = new World({ ...WORLD_DEFAULTS, seed });
  const hosts = createHosts(world, {
    seed,
    hosts: Array.from({ length: hostCount }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    topology: createTopology(seed, hostCount, null),
    wire: true,
    core: {
      ...CORE_DEFAULTS,
      maxCollectedTombstones,
      policy: { ...CORE_DEFAULTS.policy, graceMs: GRACE_MS },
    },
    plantedBugs: {},
    observer: null,
    keepsEvents: true,
  });
  const [a, away] = hosts;
  if (a === undefined || away === undefined) throw new RangeError('two hosts are needed');

  /** Writes the value to the keys, if any, and lets the time pass. */
  const run = (
    ms: number,
    writer?: Host,
    keys: readonly string[] = [],
    value: string | null = null,
  ): void => {
    const entries = keys.map((key) => ({ key, value }));
    writer?.write(entries, ({ ok }) => expect(ok).toBe(true));
    world.runTo(world.now + ms);
  };
  const isolate = (host: Host | null): void => {
    world.decideDelivery = (from, to) => (from === host?.number || to === host?.number ? 'drop' : 'pass');
  };

  for (const host of hosts) host.start();
  run(3_000);
  return { hosts, a, away, run, isolate };
}
