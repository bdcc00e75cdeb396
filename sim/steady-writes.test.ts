/** Anti-entropy between distant members whose clients never pause, so that their roots are never equal (ADR 11). */
import { signRecord } from '../node/protocol/state/record.ts';
import { distantWorld } from '../test/support/distant-world.ts';
import { itInFull } from '../chaos/test/support/volume.ts';
import { startHosts } from './cluster.ts';

const WRITE_EVERY_MS = 25;
/** More than gossip announces. */
const DELETED = Array.from({ length: 150 }, (_, i) => `deleted/${i}`);

describe.each([
  { lung: 'p2p', seed: 1, downMs: 0 },
  { lung: 'p2p', seed: 2, downMs: 0 },
  { lung: 'http', seed: 1, downMs: 0 },
  { lung: 'http', seed: 2, downMs: 0 },
  // Requests fail while it is down, so the others ask it for short replies afterwards.
  { lung: 'http', seed: 1, downMs: 5_000 },
])('a member restored from a backup ($lung, seed $seed, down for $downMs ms)', ({ lung, seed, downMs }) => {
  it('drops the values that were deleted since', () => {
    const { world, a, c, writeFor } = distant(seed);
    const writeAll = (value: string | null): void => {
      a.write(
        DELETED.map((key) => ({ key, value })),
        () => {},
      );
      world.runTo(world.now + 25_000);
    };
    const served = (): number => DELETED.filter((key) => c.core.state.hasValue(key)).length;
    writeAll('1');
    const backup = c.createBackup();
    writeAll(null);
    expect(a.core.state.tombstoneCount).toBe(0);
    world.decideDelivery = (_from, _to, used) => (used === 'p2p' && lung === 'http' ? 'drop' : 'pass');
    writeFor(downMs);
    c.kill();
    writeFor(downMs);
    c.restore(backup);
    c.start();
    expect(served()).toBe(DELETED.length);
    writeFor(10_000);
    expect(served()).toBe(0);
  }, 60_000);
});

itInFull(
  'a restored member drops many deleted values over a slow link that several sessions share',
  () => {
    const { world, hosts, a, c, writeFor } = distant(1);
    const keys = Array.from({ length: 10_000 }, (_, i) => `deleted/${i}`);
    const writeAll = (value: string | null): void => {
      for (let from = 0; from < keys.length; from += 100) {
        a.write(
          keys.slice(from, from + 100).map((key) => ({ key, value })),
          () => {},
        );
        world.runTo(world.now + WRITE_EVERY_MS);
      }
      world.runTo(world.now + 30_000);
    };
    const served = (): number => keys.filter((key) => c.core.state.hasValue(key)).length;
    writeAll('1');
    const backup = c.createBackup();
    writeAll(null);
    expect(a.core.state.tombstoneCount).toBe(0);
    for (const { exchanges } of hosts) exchanges.bandwidthBytesPerMs = 125;
    c.kill();
    c.restore(backup);
    c.start();
    for (let second = 0; second < 300 && served() > 0; second += 1) writeFor(1_000);
    expect(served()).toBe(0);
  },
  120_000,
);

it('members find two records with one sequence number', () => {
  const { hosts, a, b, c, writeFor } = distant(1);
  writeFor(1_000);
  for (const host of hosts) {
    const stamp = { wallMs: Math.floor(c.getWallClockMs()), counter: 0 };
    const fields = {
      key: host === a ? 'one' : 'other',
      value: '1',
      dot: { author: c.id, sequence: 1 },
      context: [],
      stamp,
    };
    host.injectRecords([signRecord(fields, (bytes) => c.sign(bytes))]);
  }
  writeFor(7_000);
  expect([a.core.state.hasValue('other'), b.core.state.hasValue('one')]).toEqual([true, true]);
}, 60_000);

it('a member drops a tombstone that the others have collected, although sessions miss overwritten records', () => {
  const { world, hosts, a, b, c } = distant(1);
  const [asker = a, ...others] = hosts.toSorted((one, other) => (one.id < other.id ? -1 : 1));
  const recordOf = (author: typeof a, value: string | null, ageMs: number) => {
    const stamp = { wallMs: Math.floor(a.getWallClockMs()) - ageMs, counter: 0 };
    const fields = { key: 'cold', value, dot: { author: author.id, sequence: 1 }, context: [], stamp };
    return signRecord(fields, (bytes) => author.sign(bytes));
  };
  const tombstone = recordOf(b, null, 1_000);
  const value = recordOf(c, '1', 0);
  for (const host of hosts) host.injectRecords([tombstone]);
  world.runTo(world.now + 1_000);
  const backup = asker.createBackup();
  world.runTo(world.now + 20_000);
  asker.kill();
  asker.restore(backup);
  asker.start();
  for (const host of hosts) host.injectRecords([value]);
  expect(asker.core.state.getLiveRecords('cold')).toHaveLength(2);
  for (let n = 0; n < 10_000 / WRITE_EVERY_MS; n += 1) {
    others[n % 2]?.write([{ key: `hot/${n % 2}`, value: '1' }], () => {});
    world.runTo(world.now + WRITE_EVERY_MS);
  }
  expect(hosts.map(({ core }) => core.state.getLiveRecords('cold').length)).toEqual([1, 1, 1]);
}, 60_000);

it('sessions repeat little of the gossip, also after a member has missed overwrites', () => {
  const { world, hosts, c, writeFor } = distant(1);
  c.kill();
  writeFor(2_000);
  c.start();
  writeFor(20_000);
  const since = world.now;
  writeFor(40_000);
  const events = hosts
    .flatMap((host) => host.events.filter(({ at }) => at > since))
    .map(({ event }) => event);
  const sessions = events.filter((event) => event.type === 'reconciliation');
  const moved = sessions.reduce((sum, { pulled, pushed }) => sum + pulled + pushed, 0);
  expect(moved).toBeLessThan((0.05 * 40_000) / WRITE_EVERY_MS);
}, 60_000);

/** Three members, 60 ms apart. */
function distant(seed: number) {
  const world = distantWorld(seed, 60);
  const hosts = startHosts(world, seed, 3);
  const [a, b, c] = hosts;
  if (a === undefined || b === undefined || c === undefined) throw new RangeError('three hosts are needed');
  world.runTo(10_000);
  /** `a` and `b` overwrite twenty keys in turn. */
  const writeFor = (ms: number): void => {
    for (let n = 0; n < ms / WRITE_EVERY_MS; n += 1) {
      (n % 2 === 0 ? a : b).write([{ key: `k${n % 20}`, value: '1' }], () => {});
      world.runTo(world.now + WRITE_EVERY_MS);
    }
  };
  return { world, hosts, a, b, c, writeFor };
}
