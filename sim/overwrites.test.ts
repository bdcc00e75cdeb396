/** What overwrites and deletes cost a healthy cluster, beyond their gossip. */
import { distantWorld } from '../test/support/distant-world.ts';
import { testIdentity, testRecord } from '../test/support/records.ts';
import { haveEqualRoots, startHosts } from './cluster.ts';
import { CLUSTER_SETTLE_MS, startLargeCluster } from './large-cluster.ts';

const SEED = 1;
const STARTED_MS = 10_000;
const LOOK_EVERY_MS = 20;

it('a value that its delete overtakes leaves no hole, so sessions repeat little of the gossip', () => {
  const { world, hosts, churn, movedSince } = cluster(30);
  churn(2_000, 5);
  world.runTo(world.now + 1_000);
  expect(hosts.map(({ core }) => core.state.vector.rangeCount)).toEqual(hosts.map(() => hosts.length));
  expect(movedSince(STARTED_MS)).toBeLessThan(400);
}, 60_000);

it('sessions repeat little of the gossip after a rolling restart has left holes in all vectors', () => {
  const { world, hosts, churn, movedSince } = cluster(30);
  for (const host of hosts) {
    host.kill();
    churn(
      200,
      5,
      hosts.filter((other) => other !== host),
    );
    host.start();
    world.runTo(world.now + 2_000);
  }
  world.runTo(world.now + 20_000);
  for (const { core } of hosts) expect(core.state.vector.rangeCount).toBeGreaterThan(64);
  const since = world.now;
  churn(1_000, 10);
  expect(movedSince(since)).toBeLessThan(400);
}, 60_000);

it('members end each round of the collection with the same tombstones', () => {
  const { world, hosts, churn } = cluster(2);
  churn(2_000, 3);
  let unlikeMs = 0;
  for (let ms = 0; ms < 16_000; ms += LOOK_EVERY_MS) {
    world.runTo(world.now + LOOK_EVERY_MS);
    if (!haveEqualRoots(hosts)) unlikeMs += LOOK_EVERY_MS;
  }
  expect(hosts.map(({ core }) => core.state.tombstoneCount)).toEqual(hosts.map(() => 0));
  expect(unlikeMs).toBeLessThan(1_000);
}, 60_000);

it('a round collects all tombstones of its age, although roots have differed since', () => {
  const { world, hosts, churn } = cluster(30);
  world.runTo(12_000);
  churn(1_250, 10);
  const collected = hosts.map(({ events }) =>
    events.reduce((sum, { event }) => sum + (event.type === 'collected' ? event.tombstones : 0), 0),
  );
  // The round at 24 s takes the deletes before 14 s.
  expect(collected).toEqual(hosts.map(() => 200));
}, 60_000);

it('sessions repeat little of the gossip after 100 past members have written', () => {
  const { world, hosts, churn, movedSince } = cluster(30);
  const records = ofPastMembers(100);
  for (const host of hosts) host.injectRecords(records);
  world.runTo(world.now + 2_000);
  for (const { core } of hosts) expect(core.state.vector.authorCount).toBeGreaterThanOrEqual(100);
  const since = world.now;
  churn(400, 10);
  expect(movedSince(since)).toBeLessThan(100);
}, 60_000);

it.each([
  { nodes: 4, carried: true },
  { nodes: 20, carried: false },
])('heartbeats of $nodes members carry a vector of 100 authors: $carried', ({ nodes, carried }) => {
  const { world, hosts } = startLargeCluster(SEED, nodes);
  world.runTo(CLUSTER_SETTLE_MS);
  const authors: number[] = [];
  for (const host of hosts.slice(0, 1)) {
    const beat = host.p2p.sendHeartbeat.bind(host.p2p);
    host.p2p.sendHeartbeat = (peer, beacon) => {
      authors.push(beacon.vector?.authorCount ?? 0);
      beat(peer, beacon);
    };
    host.injectRecords(ofPastMembers(100));
  }
  expect(world.runUntil(() => authors.length > 0, world.now + 10_000)).toBe(true);
  expect(Math.max(...authors) >= 100).toBe(carried);
});

function ofPastMembers(count: number) {
  return Array.from({ length: count }, (_, n) =>
    testRecord({ author: testIdentity(n + 1), key: `past/${n}` }),
  );
}

function cluster(latencyMs: number) {
  const world = distantWorld(SEED, latencyMs);
  const hosts = startHosts(world, SEED, 4);
  world.runTo(STARTED_MS);
  let keys = 0;
  /** The members take turns to write a new key and delete it. */
  const churn = (count: number, everyMs: number, writers = hosts): void => {
    for (const end = keys + count; keys < end; keys += 1) {
      const key = `key/${keys}`;
      const host = writers[keys % writers.length];
      host?.write([{ key, value: '1' }], () => host.write([{ key, value: null }], () => {}));
      world.runTo(world.now + everyMs);
    }
  };
  /** Records in sessions. */
  const movedSince = (since: number): number =>
    hosts
      .flatMap(({ events }) => events.filter(({ at }) => at > since))
      .reduce(
        (sum, { event }) => sum + (event.type === 'reconciliation' ? event.pulled + event.pushed : 0),
        0,
      );
  return { world, hosts, churn, movedSince };
}
