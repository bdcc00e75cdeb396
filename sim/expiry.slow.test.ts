/** Values that expire (ADR 59): gone everywhere, never early, and no other write goes with them. */
import { isExpiryTombstone } from '../node/protocol/state/expiry.ts';
import { getReservedPrefix } from '../node/protocol/state/reserved.ts';
import { distantWorld } from '../test/support/distant-world.ts';
import { testIdentity, testRecord } from '../test/support/records.ts';
import { areAllInMode, haveEqualRoots, startHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { createSeededRng } from './rng.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

const KEY = 'key';
const TTL_MS = 5_000;
const BUDGET_MS = 30_000;
const DAY_MS = 86_400_000;

it('is ended by its author within a second of its time, with one tombstone that is collected', () => {
  const { world, hosts, a } = cluster();
  put(a, '1', TTL_MS);
  pass(world, TTL_MS - 1);
  expect(values(hosts)).toEqual(['1', '1', '1']);
  pass(world, 1_000);
  expect(hosts.map(enders)).toEqual([[a.id], [a.id], [a.id]]);
  expect(hosts.map(({ core }) => core.state.countKeys())).toEqual([0, 0, 0]);
  pass(world, BUDGET_MS);
  expect(hosts.map(({ core }) => core.state.countRecords())).toEqual([0, 0, 0]);
});

it('is ended by one other member when its author is dead, and does not come back with the author', () => {
  const { world, hosts, a, b, c } = cluster();
  put(a, '1', TTL_MS);
  pass(world, 1_000);
  a.kill();
  pass(world, TTL_MS + 3_000);
  const first = b.id < c.id ? b.id : c.id;
  expect([b, c].map(enders)).toEqual([[first], [first]]);
  a.start();
  settle(world, hosts);
  expect(values(hosts)).toEqual([null, null, null]);
});

it('is ended only once, with few exceptions, when members help with a backlog', () => {
  const { world, hosts, a } = cluster(3, 7, distantWorld(7, 100));
  const keys = Array.from({ length: 5_000 }, (_, n) => `k${n}`);
  for (let from = 0; from < keys.length; from += 1_000)
    a.write(
      keys.slice(from, from + 1_000).map((key) => ({ key, value: '1', ttlMs: 3_000 })),
      ({ ok }) => expect(ok).toBe(true),
    );
  pass(world, 2_000);
  const serialBefore = a.core.state.lastSerial;
  expect(world.runUntil(() => a.core.state.countKeys() === 0, world.now + BUDGET_MS)).toBe(true);
  settle(world, hosts);
  expect((a.core.state.lastSerial - serialBefore) / keys.length).toBeLessThan(1.25);
});

it('is ended after all nodes were down at its time', () => {
  const { world, hosts, a } = cluster();
  put(a, '1', TTL_MS);
  pass(world, 1_000);
  for (const host of hosts) host.kill();
  pass(world, BUDGET_MS);
  for (const host of hosts) host.start();
  expect(world.runUntil(() => values(hosts).every((value) => value === null), world.now + BUDGET_MS)).toBe(
    true,
  );
  expect(hosts.map(enders)).toEqual([[a.id], [a.id], [a.id]]);
});

it('lives on when it is renewed, and for ever when it is written without a time', () => {
  const { world, hosts, a, b } = cluster();
  for (let round = 0; round < 4; round++) {
    put(round % 2 === 0 ? a : b, '1', TTL_MS);
    pass(world, TTL_MS - 1_000);
    expect(values(hosts)).toEqual(['1', '1', '1']);
  }
  put(a, '2');
  pass(world, BUDGET_MS);
  expect(values(hosts)).toEqual(['2', '2', '2']);
});

describe('a write on the other side of a partition', () => {
  it.each([
    ['older', -100],
    ['of the same millisecond', 0],
    ['newer', 100],
  ])('that is %s stays, and its conflict ends with the expiry', (_, laterMs) => {
    for (const isFirst of [true, false]) {
      const { world, hosts, a, b } = cluster();
      const [brief, lasting] = isFirst ? [a, b] : [b, a];
      world.decideDelivery = () => 'drop';
      world.scheduleAfter(100, () => put(brief, '1', TTL_MS));
      world.scheduleAfter(100 + laterMs, () => put(lasting, '2'));
      pass(world, 2 * TTL_MS);
      const version = lasting.core.state.getKeyVersion(KEY);
      world.decideDelivery = () => 'pass';
      settle(world, hosts);
      expect(values(hosts)).toEqual(['2', '2', '2']);
      expect(hosts.map(({ core }) => core.state.getKeyVersion(KEY))).toEqual([version, version, version]);
      pass(world, BUDGET_MS);
      expect(hosts.map(({ core }) => core.state.countRecords())).toEqual([1, 1, 1]);
    }
  });

  it('that renews the value stays, although the others have ended the old one', () => {
    const { world, hosts, a, b, c } = cluster();
    put(a, '1', TTL_MS);
    pass(world, 1_000);
    world.decideDelivery = (from, to) => (from === 0 || to === 0 ? 'drop' : 'pass');
    put(a, '2', DAY_MS);
    pass(world, 2 * TTL_MS);
    expect(values([b, c])).toEqual([null, null]);
    world.decideDelivery = () => 'pass';
    settle(world, hosts);
    expect(values(hosts)).toEqual(['2', '2', '2']);
  });
});

describe('a wrong clock', () => {
  it.each([
    ['the author, ahead', 0, 50_000],
    ['the author, behind', 0, -50_000],
    ['another member, ahead', 1, 50_000],
    ['another member, far ahead', 1, DAY_MS],
  ])('of %s shortens no life and keeps no value for ever', (_, wrong, offsetMs) => {
    const { world, hosts, a } = cluster();
    for (const host of hosts.slice(wrong, wrong + 1)) host.clockOffsetMs = offsetMs;
    pass(world, 2_000);
    put(a, '1', TTL_MS);
    pass(world, TTL_MS - 100);
    expect(values(hosts)).toEqual(['1', '1', '1']);
    pass(world, 55_000);
    expect(values(hosts)).toEqual([null, null, null]);
    // At about this time they collect the tombstone, each by its own clock.
    expect(world.runUntil(() => haveEqualRoots(hosts), world.now + 2_000)).toBe(true);
  });

  it.each([false, true])(
    'that jumps on a node that is cut off ends nothing (restarted: %s)',
    (isRestarted) => {
      const { world, hosts, a } = cluster();
      put(a, '1', DAY_MS);
      pass(world, 1_000);
      world.decideDelivery = (from, to) => (from === 0 || to === 0 ? 'drop' : 'pass');
      pass(world, 40_000);
      if (isRestarted) a.kill();
      a.clockOffsetMs = 2 * DAY_MS;
      if (isRestarted) a.start();
      pass(world, 40_000);
      expect(values(hosts)).toEqual(['1', '1', '1']);
      expect(hosts.map(({ core }) => core.expirySuspensionReason)).toEqual([
        expect.stringMatching(/clock/),
        null,
        null,
      ]);
    },
  );
});

describe('a liar', () => {
  const liar = testIdentity(99);

  it('cannot make members write into its reserved keys', () => {
    const { world, hosts, a } = cluster();
    const key = `${getReservedPrefix(liar.id)}bait`;
    a.injectRecords([testRecord({ author: liar, key, value: '1', expiresAt: 0 })]);
    settle(world, hosts);
    pass(world, BUDGET_MS);
    expect(hosts.map(({ core }) => core.state.getLiveRecords(key).map(isExpiryTombstone))).toEqual([
      [false],
      [false],
      [false],
    ]);
  });

  it('gets no delete with a fresh stamp out of a crowd of expiries', () => {
    const { world, hosts, a } = cluster();
    const stamp = { wallMs: a.getWallClockMs(), counter: 65_535 };
    const authors = Array.from({ length: 18 }, (_, n) => testIdentity(100 + n));
    a.injectRecords(authors.map((author) => testRecord({ author, key: KEY, value: null, stamp })));
    expect(
      world.runUntil(() => a.core.state.getLiveRecords(KEY).length < authors.length, world.now + BUDGET_MS),
    ).toBe(true);
    settle(world, hosts);
    expect(new Set(a.core.state.getLiveRecords(KEY).map(isExpiryTombstone))).toEqual(new Set([true]));
  });

  it('takes no other value along with its own, whatever its stamp', () => {
    const { world, hosts, a } = cluster();
    put(a, '1');
    const stamp = { wallMs: a.getWallClockMs() + 5_000, counter: 65_535 };
    a.injectRecords([testRecord({ author: liar, key: KEY, value: '666', expiresAt: 0, stamp })]);
    pass(world, BUDGET_MS);
    expect(values(hosts)).toEqual(['1', '1', '1']);
    expect(haveEqualRoots(hosts)).toBe(true);
  });
});

it.each([1, 2, 3])('ends all that is due and nothing else, under cuts, kills and skew (seed %d)', (seed) => {
  const { world, hosts } = cluster(5, seed);
  const rng = createSeededRng(seed);
  const below = (count: number): number => Math.floor(rng() * count);
  for (const host of hosts) host.clockOffsetMs = below(6_000) - 3_000;
  const lasting: string[] = [];
  for (let round = 0; round < 60; round++) {
    const host = hosts[below(hosts.length)];
    if (host === undefined) throw new Error('five hosts');
    const sides = hosts.map(() => below(2));
    if (round % 6 === 0) world.decideDelivery = (from, to) => (sides[from] === sides[to] ? 'pass' : 'drop');
    if (!host.isUp) host.start();
    else if (round % 7 === 0) host.kill();
    // Each key has several writes that expire. After them, some get one that does not.
    const key = `k${round % 12}`;
    const isLasting = round >= 54;
    const entry = { key, value: '1', ...(!isLasting && { ttlMs: 1 + below(8_000) }) };
    // Stamps of clocks that differ must not put a later write before an earlier one.
    if (round === 54) pass(world, 6_000);
    host.write([entry], ({ ok }) => {
      if (ok && isLasting) {
        lasting.push(key);
      }
    });
    pass(world, 100 + below(600));
  }
  world.decideDelivery = () => 'pass';
  for (const host of hosts) if (!host.isUp) host.start();
  pass(world, BUDGET_MS);
  settle(world, hosts);
  expect(lasting.length).toBeGreaterThan(0);
  for (const { core } of hosts) {
    const entries = core.state.listEntriesAfter(null, 100);
    expect(entries.map(({ key }) => key)).toEqual(lasting.toSorted());
    expect(entries.filter(({ winner }) => winner.expiresAt !== undefined)).toEqual([]);
  }
});

interface Cluster extends Readonly<Record<'a' | 'b' | 'c', Host>> {
  readonly world: World;
  readonly hosts: readonly Host[];
}

function cluster(nodes = 3, seed = 7, world = new World({ ...WORLD_DEFAULTS, seed })): Cluster {
  const hosts = startHosts(world, seed, nodes);
  expect(world.runUntil(() => areAllInMode(hosts, 'P2P'), BUDGET_MS)).toBe(true);
  pass(world, 1_000);
  const [a, b, c] = hosts;
  if (a === undefined || b === undefined || c === undefined) throw new Error('three hosts at least');
  return { world, hosts, a, b, c };
}

function put(host: Host, value: string, ttlMs?: number): void {
  host.write([{ key: KEY, value, ...(ttlMs !== undefined && { ttlMs }) }], ({ ok }) => expect(ok).toBe(true));
}

function pass(world: World, ms: number): void {
  world.runTo(world.now + ms);
}

function settle(world: World, hosts: readonly Host[]): void {
  expect(world.runUntil(() => haveEqualRoots(hosts), world.now + BUDGET_MS)).toBe(true);
}

function values(hosts: readonly Host[]): readonly (string | null)[] {
  return hosts.map(({ core }) => core.state.get(KEY)?.winner.value ?? null);
}

/** Who wrote the tombstones that end the key here. */
function enders({ core }: Host): readonly string[] {
  return core.state
    .getLiveRecords(KEY)
    .flatMap((record) => (isExpiryTombstone(record) ? record.dot.author : []));
}
