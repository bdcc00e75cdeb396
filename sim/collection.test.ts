/** When tombstones may be collected although roots differ, and when they must be (ADR 36). */
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import type { Digest } from '../node/protocol/ids.ts';
import { signRecord, type VerifiedRecord } from '../node/protocol/state/record.ts';
import type { VersionVector } from '../node/protocol/state/version-vector.ts';
import { haveEqualRoots, createHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { createTopology } from './topology.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

const SEED = 1;
const QUOTA = 20_000;

it('keeps a tombstone while the value that lost against it is on its way', () => {
  const { world, a, b, run, isolate } = cluster(Infinity, Infinity);
  run(1_000, b, { other: '1' });
  isolate(b);
  run(3_000, b, { k: '1' });
  run(100, a, { k: '2' });
  run(40_000, a, { k: null });
  // The link returns for a moment, and loses what `b` pushes.
  const askOfA = a.exchanges.sendRequest.bind(a.exchanges);
  const askOfB = b.exchanges.sendRequest.bind(b.exchanges);
  a.exchanges.sendRequest = (peer, lung, exchange, message) => {
    if (message.type === 'compare') isolate(b);
    a.scheduleAfter(200, () => askOfA(peer, lung, exchange, message));
  };
  b.exchanges.sendRequest = (peer, lung, exchange, message) => {
    if (!('records' in message) || message.records.length === 0) askOfB(peer, lung, exchange, message);
  };
  world.decideDelivery = (_from, _to, lung) => (lung === 'http' ? 'pass' : 'drop');
  run(20_000);
  a.exchanges.sendRequest = askOfA;
  b.exchanges.sendRequest = askOfB;
  isolate(null);
  run(15_000);
  expect([a, b].map(({ core }) => core.state.get('k')?.winner.value)).toEqual([null, null]);
});

it('keeps a tombstone while there is no room for the value that lost against it', () => {
  const { a, b, run, isolate } = cluster(QUOTA, Infinity, QUOTA);
  run(100, a, { filler: `"${'x'.repeat(0.94 * QUOTA)}"` });
  isolate(b);
  run(3_000, b, { k: `"${'x'.repeat(0.2 * QUOTA)}"` });
  run(100, a, { k: '2' });
  run(100, a, { k: null });
  isolate(null);
  run(5_000);
  // The other two now have equal roots, so they forget what they refused.
  isolate(b);
  run(5_000, b, { other: '1' });
  isolate(null);
  run(10_000);
  expect([a, b].map(({ core }) => core.state.tombstoneCount)).toEqual([1, 1]);
});

it('keeps a key deleted although a member says that it has collected the tombstone', () => {
  const { a, b, run, isolate } = cluster(Infinity, Infinity);
  isolate(b);
  run(3_000, b, { k: '1' });
  run(100, a, { k: '2' });
  run(100, a, { k: null });
  const tombstones = a.core.state.getLiveRecords('k');
  b.injectRecords(tombstones as VerifiedRecord[]);
  // One false heartbeat makes `a` collect too early.
  tellRoot(a, b, a.core.state.getRoot(), null);
  run(20_000);
  expect(a.core.state.tombstoneCount).toBe(0);
  isolate(null);
  run(15_000);
  expect([a, b].map(({ core }) => core.state.get('k')?.winner.value)).toEqual([null, null]);
});

it('keeps a tombstone for an absent member although another one repeats our root', () => {
  const { a, b, hosts, run, isolate } = cluster(Infinity, Infinity, Infinity);
  run(1_000, a, { k: '1' });
  isolate(a);
  run(100, a, { k: null });
  tellRoot(a, b, a.core.state.getRoot(), null);
  run(20_000);
  expect(a.core.state.tombstoneCount).toBe(1);
  isolate(null);
  run(15_000);
  expect(hosts.some(({ core }) => core.state.hasValue('k'))).toBe(false);
});

it('never serves a deleted value again although false roots made it collect the tombstone', () => {
  const { world, a, hosts, run, isolate } = cluster(Infinity, Infinity, Infinity);
  run(1_000, a, { k: '1' });
  isolate(a);
  run(100, a, { k: null });
  for (const liar of hosts.slice(1)) tellRoot(a, liar, a.core.state.getRoot(), null);
  run(20_000);
  expect(a.core.state.tombstoneCount).toBe(0);
  isolate(null);
  expect(world.runUntil(() => a.core.state.hasValue('k'), world.now + 15_000)).toBe(false);
  expect(haveEqualRoots(hosts)).toBe(true);
});

it('keeps a tombstone although an old root of a member arrives after its newer version vector', () => {
  const { a, b, run, isolate } = cluster(Infinity, Infinity);
  isolate(b);
  run(100, a, { k: '0' });
  b.injectRecords(a.core.state.getLiveRecords('k') as VerifiedRecord[]);
  const oldRoot = b.core.state.getRoot();
  run(100, b, { k: '1' });
  tellRoot(a, b, b.core.state.getRoot(), b.core.state.vector.clone());
  tellRoot(a, b, oldRoot, null);
  run(100, a, { k: null });
  b.injectRecords(a.core.state.getLiveRecords('k') as VerifiedRecord[]);
  for (let second = 0; second < 20; second += 1) {
    tellRoot(a, b, b.core.state.getRoot(), b.core.state.vector.clone());
    run(1_000);
  }
  expect(a.core.state.tombstoneCount).toBe(1);
});

it('collects without equal roots once no member has the record that was refused for its stamp', () => {
  const { a, b, run } = cluster(Infinity, Infinity);
  const stamp = { wallMs: a.getWallClockMs() + 1e9, counter: 0 };
  const fields = { key: 'ahead', value: '1', dot: { author: b.id, sequence: 1 }, context: [], stamp };
  a.injectRecords([signRecord(fields, (bytes) => b.sign(bytes))]);
  // As under steady writes, `a` never hears its own root.
  const step = a.step.bind(a);
  const root = '1'.repeat(64) as Digest;
  a.step = (input) => {
    if (input.type === 'request-received' || input.type === 'response-received') return;
    const beacon = input.type === 'peer-seen' ? input.beacon : null;
    if (input.type !== 'peer-seen' || beacon === null) return step(input);
    step({ ...input, beacon: { ...beacon, root, vector: b.core.state.vector.clone() } });
  };
  run(100, a, { k: '1' });
  run(30_000, a, { k: null });
  expect(a.core.state.tombstoneCount).toBe(1);
  run(45_000);
  expect(a.core.state.tombstoneCount).toBe(0);
});

it('does not count a record as handed over to a member that was restored and has no room for it', () => {
  const { a, b, core, run, isolate } = cluster(Infinity, Infinity);
  const backup = b.createBackup();
  isolate(b);
  run(100, a, { k: `"${'x'.repeat(2 * QUOTA)}"` });
  // Only an equal root shows that `b` has the record, so `a` never sees its version vector shrink.
  b.injectRecords(a.core.state.getLiveRecords('k') as VerifiedRecord[]);
  tellRoot(a, b, b.core.state.getRoot(), null);
  b.kill();
  b.restore(backup);
  core.maxStoreBytes = QUOTA;
  b.start();
  isolate(null);
  run(1_000, b, { other: '1' });
  const { lastSerial } = a.core.state;
  for (let second = 0; second < 30; second += 1) run(1_000, b, { other: '1' });
  expect(b.core.state.getLiveRecords('k')).toEqual([]);
  // A later serial would let `a` leave (runtime/cluster-departure.ts).
  expect(a.core.getPeerReports()[0]?.stableSerial).toBeLessThanOrEqual(lastSerial);
});

it('collects although one member takes no requests, and has collected first', () => {
  const { world, a, b, hosts, run } = cluster(Infinity, Infinity, Infinity);
  world.decideDelivery = (_from, _to, lung) => (lung === 'http' ? 'pass' : 'drop');
  world.isFirewalled = (host) => host === b.number;
  run(10_000, a, { k: '1' });
  run(45_000, a, { k: null });
  expect(hosts.map(({ core }) => core.state.getLiveRecords('k').length)).toEqual([0, 0, 0]);
  expect(haveEqualRoots(hosts)).toBe(true);
});

it('recovers after both sides of a partition filled up with tombstones', () => {
  const { a, b, run, isolate } = cluster(QUOTA, QUOTA);
  isolate(b);
  for (const host of [a, b]) {
    for (let n = 0; host.core.getSpaceUsage().store.bytes < 0.7 * QUOTA; n += 1)
      for (const value of ['1', null]) run(20, host, { [`${host.number}/${n}`]: value });
    run(20, host, { [host.number]: '1' });
  }
  run(10_000);
  isolate(null);
  run(20_000);
  expect(haveEqualRoots([a, b])).toBe(true);
  expect([a.core.state.countKeys(), a.core.state.tombstoneCount]).toEqual([2, 0]);
});

/** Hands `to` a heartbeat in the name of `from`. */
function tellRoot(to: Host, from: Host, root: Digest, vector: VersionVector | null): void {
  const beacon = {
    root,
    vector,
    records: 1,
    wallMs: from.getWallClockMs(),
    isWatching: false,
    isResting: false,
  };
  to.step({ type: 'peer-seen', peer: from.id, lung: 'p2p', rttMs: null, beacon });
}

/** @param quotas of each host's store, in bytes */
function cluster(...quotas: readonly number[]) {
  const world = new World({ ...WORLD_DEFAULTS, seed: SEED });
  const core = { ...CORE_DEFAULTS, maxStoreBytes: Infinity };
  const hosts = createHosts(world, {
    seed: SEED,
    hosts: quotas.map(() => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    topology: createTopology(SEED, quotas.length, null),
    wire: false,
    core,
    plantedBugs: {},
    observer: null,
    keepsEvents: false,
  });
  for (const host of hosts) {
    core.maxStoreBytes = quotas[host.number] ?? Infinity;
    host.start();
  }
  const [a, b] = hosts;
  if (a === undefined || b === undefined) throw new RangeError('two hosts are needed');
  /** Writes the values, if any, and lets the time pass. */
  const run = (ms: number, writer?: Host, values: Readonly<Record<string, string | null>> = {}): void => {
    const entries = Object.entries(values).map(([key, value]) => ({ key, value }));
    writer?.write(entries, () => {});
    world.runTo(world.now + ms);
  };
  const isolate = (host: Host | null): void => {
    world.decideDelivery = (from, to) => (from === host?.number || to === host?.number ? 'drop' : 'pass');
  };
  run(3_000);
  return { world, hosts, a, b, core, run, isolate };
}
