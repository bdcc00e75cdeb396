/** No wrong clock ends a time-to-live early, even if no other clock contradicts it (ADR 59). */
import { haveEqualRoots, startHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

const TTL_MS = 40_000;
const HOUR_MS = 3_600_000;

describe.each([1, 3])('in a cluster of %i whose clocks all jump ahead', (hostCount) => {
  it.each([
    ['a time-to-live', () => ({ ttlMs: TTL_MS })],
    ['an expiry time', (host: Host) => ({ expiresAt: host.getWallClockMs() + TTL_MS })],
  ])('a value with %s lives as long as requested', (_kind, getExpiry) => {
    const { hosts, a, pass, expectLifetime } = startCluster(hostCount);
    write(a, getExpiry(a));
    pass(1_000);

    for (const host of hosts) host.clockOffsetMs = HOUR_MS;

    expectLifetime(TTL_MS - 1_000);
  });

  it('a value expires in time after the clocks are set back', () => {
    const { hosts, a, pass, expectLifetime } = startCluster(hostCount);
    write(a, { ttlMs: TTL_MS });
    for (const host of hosts) host.clockOffsetMs = HOUR_MS;
    pass(10_000);

    for (const host of hosts) host.clockOffsetMs = 0;

    expectLifetime(TTL_MS - 10_000);
  });

  it('a value that is written after the jump expires in time', () => {
    const { hosts, a, pass, expectLifetime } = startCluster(hostCount);
    for (const host of hosts) host.clockOffsetMs = HOUR_MS;
    pass(5_000);

    write(a, { ttlMs: TTL_MS });

    expectLifetime(TTL_MS);
  });
});

describe.each([
  ['30 s', 30_000],
  ['an hour', HOUR_MS],
])('a node whose clock is %s behind, and that has not compared clocks', (_lag, lagMs) => {
  it.each([
    ['stays wrong', 3, -lagMs],
    ['is corrected', 3, 0],
    ['is corrected, beside one other member', 2, 0],
  ])('gives a value its whole time-to-live if the clock %s', (_case, hostCount, laterOffsetMs) => {
    const { world, a, pass, expectLifetime } = startWithSlowHostCutOff(hostCount, lagMs);
    write(a, { ttlMs: TTL_MS });
    pass(5_000);

    a.clockOffsetMs = laterOffsetMs;
    world.decideDelivery = () => 'pass';
    pass(5_000);

    expectLifetime(TTL_MS - 10_000, laterOffsetMs === 0 ? 5_000 : 8_000);
  });

  it('gives a value its whole time-to-live although it restarts before it reaches a member', () => {
    const { world, a, pass, expectLifetime } = startWithSlowHostCutOff(3, lagMs);
    write(a, { ttlMs: TTL_MS });
    pass(2_000);
    a.kill();
    a.start();
    pass(3_000);

    world.decideDelivery = () => 'pass';
    pass(5_000);

    expectLifetime(TTL_MS - 10_000, 8_000);
  });

  it('gives a value its whole time-to-live although a minority shares its wrong clock', () => {
    const { world, a, pass, expectLifetime } = startWithSlowHostCutOff(5, lagMs, 2);
    write(a, { ttlMs: TTL_MS });
    pass(5_000);

    world.decideDelivery = () => 'pass';
    pass(5_000);

    expectLifetime(TTL_MS - 10_000, 8_000);
  });

  it('leaves an explicit expiry time as it is', () => {
    const { world, hosts, a, pass } = startWithSlowHostCutOff(3, lagMs);
    const expiresAt = a.getWallClockMs() + 2 * HOUR_MS;
    write(a, { expiresAt });

    world.decideDelivery = () => 'pass';
    a.clockOffsetMs = 0;
    pass(10_000);

    expect(haveEqualRoots(hosts)).toBe(true);
    expect(a.core.state.get('key')?.winner.expiresAt).toBe(expiresAt);
  });
});

it('does not rewrite a value if the first comparison confirms the clock', () => {
  const { world, a, pass } = startWithSlowHostCutOff(3, 0);
  write(a, { ttlMs: TTL_MS });
  pass(1_000);
  const version = a.core.state.getKeyVersion('key');

  world.decideDelivery = () => 'pass';
  pass(10_000);

  expect(a.core.state.getKeyVersion('key')).toBe(version);
});

function write(host: Host, expiry: { readonly ttlMs: number } | { readonly expiresAt: number }): void {
  host.write([{ key: 'key', value: '1', ...expiry }], ({ ok }) => expect(ok).toBe(true));
}

/** The first hosts restart with slow clocks, and reach only each other. */
function startWithSlowHostCutOff(
  hostCount: number,
  lagMs: number,
  slowCount = 1,
): ReturnType<typeof startCluster> {
  const cluster = startCluster(hostCount);
  const { world, hosts, pass } = cluster;
  world.decideDelivery = (from, to) => (from < slowCount === to < slowCount ? 'pass' : 'drop');
  for (const host of hosts.slice(0, slowCount)) {
    host.kill();
    host.clockOffsetMs = -lagMs;
    host.start();
  }
  // A node whose records are ahead of its clock refuses writes for a while.
  pass(35_000);
  return cluster;
}

function startCluster(hostCount: number) {
  const world = new World({ ...WORLD_DEFAULTS, seed: 1 });
  const hosts = startHosts(world, 1, hostCount);
  const [a] = hosts;
  if (a === undefined) throw new RangeError('a host is needed');
  const pass = (ms: number): void => world.runTo(world.now + ms);
  const countHolders = (): number => hosts.filter(({ core }) => core.state.hasValue('key')).length;

  /** Expects that all hosts have the value for this much longer, and that it expires soon afterwards. */
  const expectLifetime = (remainingMs: number, maxDelayMs = 5_000): void => {
    const endsAt = world.now + remainingMs;
    pass(100);
    expect(world.runUntil(() => countHolders() < hostCount, endsAt - 100)).toBe(false);
    expect(world.runUntil(() => countHolders() === 0, endsAt + maxDelayMs)).toBe(true);
  };

  pass(3_000);
  return { world, hosts, a, pass, expectLifetime };
}
